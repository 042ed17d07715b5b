# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a rotation leaves to the own call of the role that declares a key: its first key and certificate, and its names.

role_names.py explains why an installed certificate is verified before its names are used.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused, KeyopsError
from ....module_utils._pki.keys import pem
from ....module_utils._protocol.rotated_keys import CERTIFICATES
from ..._certificates import issued, role_names
from ..._certificates.issued import IssuedCertificate
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import IssuerContext
from ..._state.ledger import standing
from ..trust import trust_lists
from . import recorded_names
from .key_plans import REPLACING_STEPS, NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState


def warn_of_missing(state: RotationState, key: str) -> None:
    """Warn of a role's key that does not exist, and is not lost."""
    messages.report(role_names.explain_missing(state.items.get_declaration(key), "key"))


def skip_uncertified(state: RotationState) -> None:
    """Stop each role's key that would get its first certificate. It fails if its file has another key's."""
    for planned in state.select(NextStep.CERTIFY, NextStep.DISCARD, NextStep.PREPARE):
        item = state.items.get_declaration(planned.key)
        if not (item.role and state.items.can_renew(planned.key)):
            continue
        if _find_certificate(state, planned) or _must_be_replaced_first(state, planned):
            continue
        message = role_names.explain_missing(item, "certificate")
        if planned.plan.is_urgent:
            error = CertificateRefused(
                f"{message.cause}. Its services cannot load it with another key's certificate", message.remedy
            )
            state.progress.fail(planned.key, error)
        else:
            messages.report(message)
            state.progress.of(planned.key).is_stopped = True


def _must_be_replaced_first(state: RotationState, planned: PlannedKey) -> bool:
    """Return whether this run replaces a key that the role's call would refuse: it is banned, or its owner has left."""
    if planned.plan.is_banned:
        return True
    is_replaced = planned.plan.step in REPLACING_STEPS
    return is_replaced and bool(standing.find_departed_keys(state.host.vault, [str(planned.row["key_id"])]))


def has_other_names(state: RotationState, planned: PlannedKey) -> bool:
    """Return whether a key is a role's, and its certificate has other names than the role's list."""
    if not state.items.get_declaration(planned.key).role:
        return False
    try:
        certificate = _find_certificate(state, planned)
        item = state.items.build_csr_item(planned.key)
        issuer_id = planned.inspected.item["issuer_id"]
        return bool(certificate and item and role_names.differ(certificate, planned.row["asked"], item, issuer_id))
    except KeyopsError:  # the step that writes the CSR reports an invalid item
        return False


def keep_names(state: RotationState, planned: PlannedKey) -> None:
    """Have a role's key certified with the names of its present certificate, if the role's list has others.

    The role's call refuses a banned key, or a departed owner's. If such a key's certificate is self-signed, no CA can
    ever vouch for it, so the successor gets the names in the role's list.

    Raises:
        CertificateRefused: No CA that the controller knows has issued that certificate.
    """
    key = planned.key
    if not has_other_names(state, planned):
        return
    issuer = state.items.get_issuer(key)
    certificate = _find_certificate(state, planned)
    if issuer is None or certificate is None:
        return  # the operator's own CA decides
    item = state.items.get_declaration(key)
    certificate = _add_chain(state, key, certificate)
    if certificate.facts.key_id != planned.row["key_id"]:
        raise role_names.explain_unverified(item)
    if not role_names.is_vouched_for(certificate, _list_cas(state, issuer, certificate)):
        if role_names.is_self_signed(certificate) and _must_be_replaced_first(state, planned):
            messages.report(role_names.explain_listed_names(item))
            return
        if not registry.load(issuer).needs_crl_task():
            raise role_names.explain_unverified(item)
        state.progress.unverified[key] = certificate.pem  # the role rotate asks that CA before it sends the CSR

    names = role_names.read(certificate)
    state.items.fill_names(key, names)
    state.progress.names[key] = names
    messages.report(role_names.explain_kept_names(item))


def _find_certificate(state: RotationState, planned: PlannedKey) -> IssuedCertificate | None:
    """Return a key's installed certificate or, if that is gone, the last one that the vault has."""
    row = planned.row
    if row["leaf"]:
        return issued.read(pem.write("CERTIFICATE", bytes.fromhex(row["leaf"])).decode())
    return recorded_names.find(state.host.vault, state.host.name, row["key_id"], None)


def _add_chain(state: RotationState, key: str, certificate: IssuedCertificate) -> IssuedCertificate:
    """Return a certificate with the chain in its file. A rotation does not usually fetch that."""
    path = state.items.rotated[key]["certificate"]
    text = state.connection.call(CERTIFICATES, {key: path}, keys=[]).relay.get(key) if path else None
    return issued.read(certificate.pem + (text or ""))


def _list_cas(state: RotationState, issuer: Mapping[str, Any], certificate: IssuedCertificate) -> list[str]:
    """Return, in PEM, the CAs that may vouch for a certificate: the issuer's, and the trusted roots in files."""
    host = state.host
    context = IssuerContext(host.vault, host.playbook_dir, host.connection.call)
    cas = registry.load(issuer).list_vouching_cas(certificate.pem, context)
    for entry in trust_lists.to_list(state.read_trusted_roots() or []):
        if not isinstance(entry, Mapping):
            cas += trust_lists.read_roots(entry)
    return cas
