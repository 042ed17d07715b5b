# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the names of a role's certificate in the runs that see only the inventory's line for that role.

Only the role's own call changes these names. Another run takes them from the installed certificate, which comes from
the host. So it first verifies that the certificate is for the host's key, and from a CA that the controller knows:
otherwise a host could choose its own names.
"""

from __future__ import annotations

from collections.abc import Iterable

from ...module_utils._base.errors import CertificateRefused, FormatError, KeyNotFound
from ...module_utils._base.formats import key_id_placeholder
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._pki.ca import trusted_cas
from ...module_utils._pki.usage import csr_profiles
from ...module_utils._protocol import csr
from .._items.declarations import Declaration
from .._items.unknown_names import Names
from . import current_certificates
from .issued import IssuedCertificate
from .issuer_kinds.issuer import SubjectKey

#: RFC 4514 has no name for this attribute, so a formatted subject has its OID.
_EMAIL_ADDRESS = "1.2.840.113549.1.9.1="


def read(certificate: IssuedCertificate) -> Names:
    """Return a certificate's names as the options of a CSR."""
    subject, alt_names = certificate.names
    if certificate.facts.is_authority:
        subject = key_id_placeholder.restore(subject, certificate.facts.key_id)
    return {"subject": subject.replace(_EMAIL_ADDRESS, "emailAddress=") or None, "subject_alt_name": list(alt_names)}


def differ(installed: IssuedCertificate, asked: str | None, item: csr.KeyItem, issuer_id: str | None) -> bool:
    """Return whether a certificate was requested with other names than those of an item of the module csr.

    Args:
        asked: The digest of the certificate's own CSR, if the host has noted it. A CA may have changed the names.
    """
    usage = item["usage"]
    if usage is None:
        return False
    algorithm = installed.description["algorithm"] or ""
    content = csr_profiles.build_desired_content(item, usage, installed.facts.key_id, algorithm)
    desired = current_certificates.HostCsr("", content, usage, SubjectKey(algorithm))
    if asked and not current_certificates.is_outdated(installed, asked, desired, item, issuer_id):
        return False
    return current_certificates.has_other_names(installed, desired, item, issuer_id)


def is_vouched_for(installed: IssuedCertificate, cas: Iterable[str]) -> bool:
    """Return whether one of these PEM certificates has signed a certificate, directly or through its chain."""
    try:
        anchors = trusted_cas.load(cas)
    except FormatError:  # the caller reports that nothing vouches for it
        return False
    leaf = installed.chain[0]
    intermediates = [parsed for parsed, part in zip(installed.chain[1:], installed.parts[1:]) if part.is_authority]
    return any(trusted_cas.has_issued(ca, leaf) for ca in trusted_cas.list_under(anchors, intermediates))


def is_self_signed(installed: IssuedCertificate) -> bool:
    """Return whether a certificate's own key has signed it."""
    leaf = installed.chain[0]
    return trusted_cas.has_issued(leaf, leaf)


def explain_listed_names(item: Declaration) -> Message:
    """Return the advice for a successor that does not get the names of a self-signed certificate."""
    cause = (
        f"{item.key}: its new key gets the names in the list of the role {item.role}. The old key's certificate has "
        "other names, but it is self-signed, so those names cannot be verified"
    )
    return Message("role-names-replaced", escape_controls(cause), place=item.key)


def explain_kept_names(item: Declaration) -> Message:
    """Return the advice for a certificate that keeps other names than the role's list has."""
    cause = (
        f"{item.key}: its certificate keeps other names than those in the list of the role {item.role}. Only that "
        "role's own call changes them"
    )
    remedy = _offer_own_call(item) + ". If another tool has installed that certificate, remove it first"
    return Message("role-names-kept", escape_controls(cause), remedy, place=item.key)


def explain_missing(item: Declaration, missing: str) -> Message:
    """Return the advice for a key or a certificate that the role has yet to create."""
    cause = f"{item.key}: the role {item.role} has not created its {missing} yet"
    remedy = _offer_own_call(item) + ", which must pass its list to the role provision as keyops_keys"
    return Message("role-has-not-run", escape_controls(cause), remedy, place=item.key)


def explain_unreplaced(item: Declaration) -> KeyNotFound:
    """Return the error for a lost key whose certificate is gone too, or has other names than the role's list."""
    cause = (
        f"{item.key}: the key is gone, and no certificate confirms the names in the role's list. So only the role's "
        "own call can replace it"
    )
    return KeyNotFound(escape_controls(cause), _offer_own_call(item))


def explain_unverified(item: Declaration) -> CertificateRefused:
    """Return the refusal to certify either the inventory's names or those of a certificate of unknown origin."""
    return CertificateRefused(
        f"{item.key}: its certificate has other names than the inventory yields for the role {item.role}, and neither "
        "its issuer nor keyops_trusted_roots vouches for that certificate",
        _offer_own_call(item) + ". If that does not replace the certificate, remove the certificate and repeat both "
        "runs",
    )


def _offer_own_call(item: Declaration) -> Remedy:
    return offer(escape_controls(f"Run the play with the role {item.role}"), "run_role", role=str(item.role))
