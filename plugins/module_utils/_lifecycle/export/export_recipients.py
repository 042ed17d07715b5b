# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out which private keys an owner needs to open an export, so that a delivery does not remove their last copy."""

from __future__ import annotations

from ..._base.errors import FormatError, OptionError
from ..._base.formats import canonical
from ..._pki.keys import identity, pem
from .export_options import ExportSpec
from .export_plan import Plan
from .export_sources import describe_export


def find_key_ids(plan: Plan) -> list[str] | None:
    """Return the IDs of the keys to which an export or its password is encrypted, once the plan is applied.

    Return None if the destination is not known to hold the export that the options describe.
    """
    spec = plan.spec
    if plan.action == "delivered" and not _is_as_described(plan):
        return None

    key_ids = _list_password_recipients(spec)
    if spec.envelope_certificate:
        key_ids.append(identity.key_id_of_certificate(spec.envelope_certificate))
    return sorted(set(key_ids))


def _is_as_described(plan: Plan) -> bool:
    """Return whether a file that can no longer be written again is unchanged, and has the options' recipients."""
    if plan.existing is None or canonical.hash_bytes(plan.existing.content) != plan.history[-1].digest:
        return False
    desired = describe_export(plan.spec, plan.sources)
    has_same_password = plan.facts.get("password_to") == desired["password_to"]
    return has_same_password and plan.facts.get("encrypted_to") == desired["encrypted_to"]


def _list_password_recipients(spec: ExportSpec) -> list[str]:
    options = spec.item["password_to"]
    if options is None or spec.password_delivery is None:
        return []
    recipient = spec.password_delivery.recipient
    if options["certificate"] is None:
        key_ids = [identity.key_id(recipient)]
    else:
        key_ids = [identity.key_id_of_certificate(recipient)]

    if options["post_quantum_certificate"]:
        try:
            certificate = pem.read_single_block(options["post_quantum_certificate"], pem.CERTIFICATE)
            key_ids.append(identity.key_id_of_certificate(certificate))
        except FormatError as error:
            raise OptionError(f"password_to.post_quantum_certificate: {error}") from error
    return key_ids
