# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates that no host uses any longer. No key is banned, and no key's other certificates are touched.

The operator names each certificate. If one of them may be in use (certificate_uses.py), none is revoked.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.errors import FormatError, OptionError
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.masking import quote_value
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.incidents import IncidentOptions
from ..._state.ledger import certificate_uses, known_keys, revocable_certificates, unexpired_certificates
from ..._state.ledger.unexpired_certificates import Certificate
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault
from . import revocations

_ACTION = "revoke"
_OPTION = "keyops_unused_certificates (the option unused_certificates)"


def record(
    vault: Vault, log: TaskLog, digests: Sequence[str], options: IncidentOptions, check_mode: bool
) -> revocations.RevocationStatus:
    """Record the revocations that the options report, and return the unexpired certificates by status.

    Raises:
        OptionError: A certificate is unknown, or may be in use.
    """
    certificates = unexpired_certificates.parse_unexpired(_read_certificates(vault, digests))
    _require_unused(vault, revocable_certificates.select(vault, certificates))
    status = revocations.group_by_status(vault, certificates, options["revoked"], options["revoked_by_hand"])
    if status.newly_revoked and not check_mode:
        log.write(_ACTION, "success", revocations.list_event_keys(certificates, status), options["reason"])
        revocations.record(vault, certificates, status)
    return status


def _read_certificates(vault: Vault, digests: Sequence[str]) -> list[bytes]:
    remedy = offer("Copy the command that apply has printed", "correct")
    for digest in digests:
        try:
            canonical.check_digest(digest)
        except FormatError as error:
            raise OptionError(f"{_OPTION}: {quote_value(digest)} is not a SHA-256 fingerprint", remedy) from error
    certificates = known_keys.read_certificates(vault, digests)
    if unknown := set(digests).difference(map(canonical.hash_bytes, certificates)):
        raise OptionError(f"{_OPTION}: the vault has no certificate with the fingerprint {min(unknown)}", remedy)
    return certificates


def _require_unused(vault: Vault, certificates: Sequence[Certificate]) -> None:
    uses = certificate_uses.find(vault, certificates)
    for certificate in certificates:
        if uses[certificate.digest]:
            cause = f"{_OPTION}: nothing was revoked, because {certificate.summary} "
            update = offer(f"If a host has given it up since, run {APPLY.playbook}", "run", playbook="apply")
            remedy = update + ", and then this again. Otherwise " + offer("leave it out", "correct")
            raise OptionError(escape_controls(cause + uses[certificate.digest][0].describe()), remedy)
