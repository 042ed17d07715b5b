# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Raise the alarm for an archived key that its issuer has certified for signing, and freeze the key.

Such a certificate is never installed, but it is valid until it is revoked. It counts only if it was issued to a host
that has archived the key: that host could have signed with the key anyway, and no other host can cause a freeze.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.usage import certificate_reading, usages, vouched_certificates
from ..log.task_log import TaskLog
from ..vault.contract import Vault
from . import alarms, records, unexpired_certificates
from .commands import format_assignment
from .entries import freezes, key_notes, reported_revocations
from .unexpired_certificates import Certificate


def find(vault: Vault, host: str, key_ids: Collection[str], accepted: Iterable[str] = ()) -> list[Certificate]:
    """Return the unexpired signing certificates that a host has received for those of the keys that it has archived.

    Args:
        accepted: The digests of certificates that have passed validation, and need not be read.
    """
    noted = key_notes.read_other_certificates(vault, key_ids, accepted)
    received = unexpired_certificates.parse_unexpired(note.der for note in noted if note.host == host)
    found = []
    for certificate in filter(_allows_signing, received):
        revisions = records.read_valid(vault, [certificate.key_id])[certificate.key_id]
        if any(revision.host == host for revision in revisions) and not _was_vouched_for(certificate, revisions):
            found.append(certificate)
    return found


def _was_vouched_for(certificate: Certificate, revisions: Iterable[Record]) -> bool:
    """Return whether a certificate without a key usage was archived with its key, which requires vouching for it."""
    if not any(certificate.der in revision.certificates for revision in revisions):
        return False
    facts = certificate_reading.read_tolerantly(certificate.der, "")
    return bool(vouched_certificates.read_covering_entries(facts))


def _allows_signing(certificate: Certificate) -> bool:
    facts = certificate_reading.read_tolerantly(certificate.der, "")
    if not facts.key_usage:
        return not facts.is_for_efs
    return any(bit not in usages.NONSIGNING_BITS for bit in facts.key_usage)


def raise_alarms(vault: Vault, log: TaskLog, certificates: Sequence[Certificate]) -> None:
    """Freeze the keys of these certificates, and log an alarm once for each key. Check mode writes nothing."""
    if log.check_mode or not certificates:
        return
    reasons = {}
    for certificate in certificates:
        reason = f"archived, and certified for signing with serial {certificate.description['serial']}"
        # The audit recognizes evidence by this digest, and so does not freeze the key for it again.
        evidence = f"SHA-256 {certificate.digest}: it allows signing: {canonical.encode_base64(certificate.der)}"
        freezes.freeze(vault, certificate.key_id, reason, [evidence])
        reasons[certificate.key_id] = reason

    raised = alarms.read(vault, reasons)
    new_alarms = {key_id: reason for key_id, reason in reasons.items() if key_id not in raised}
    if new_alarms:
        log.write("freeze", "alarm", list(new_alarms.items()))
        alarms.add(vault, new_alarms)


def describe_unrevoked(vault: Vault, certificates: Sequence[Certificate]) -> list[Message]:
    """Return a message for each of these certificates that is not known to be revoked."""
    if not certificates:
        return []
    revoked = reported_revocations.find(vault, [certificate.digest for certificate in certificates])
    return [
        Message(
            "archived-key-certified-for-signing",
            "ALARM: a CA has certified an archived key for signing, so that key is frozen and must be replaced",
            Remedy(
                f"Revoke {certificate.summary}: run compromise with "
                f"{format_assignment('keyops_compromised_keys', certificate.key_id)} and keyops_reason"
            ),
            key_id=certificate.key_id,
        )
        for certificate in certificates
        if certificate.digest not in revoked
    ]
