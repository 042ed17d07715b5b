# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note each revocation that an issuer reports, so that the status, the audit and rotations know of it.

The certificate is stored first, because a CA that has lost its records needs it to verify the note. An incident also
notes its revocations once it has logged them (key_notes.py).

A CA may record a revocation, and withhold its CRL. The certificate must no longer be used, but clients still accept it.
It is therefore noted as revoked, and also listed as *withheld* until its revocation is confirmed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from .....module_utils._base import messages
from .....module_utils._base.errors import VaultError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._base.formats.serial_numbers import SerialNumber
from .....module_utils._base.messages import Message
from .....module_utils._pki.keys import certificate_parts
from .....module_utils._protocol.issuer_types import RevocationRow
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from . import key_notes, notes

_FORMAT = "keyops-reported-revocation/1"
_WITHHELD = "withheld"


def find(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Return those of the certificate digests that an issuer or an incident has noted as revoked."""
    digests_by_path = {}
    for digest in digests:
        digests_by_path[paths.revocation(digest)] = digest
        digests_by_path[paths.reported_revocation(digest)] = digest
    return {digests_by_path[path] for path in vault.exists(digests_by_path)}


def record(vault: Vault | None, digests: Collection[str]) -> None:
    """Note that these certificates are revoked. Only report a failure, since they are revoked anyway."""
    if not digests or vault is None or isinstance(vault, EmptyVault):
        return
    try:
        new = set(digests) - find(vault, digests)
        if new:
            vault.create({paths.reported_revocation(digest): notes.dump(_FORMAT) for digest in new})
    except VaultError as error:
        _report_failure(digests, error)


def record_answer(
    vault: Vault | None, rows: Collection[RevocationRow], certificates: Iterable[bytes], serials: Iterable[str] = ()
) -> None:
    """Note an issuer's answer, with the revocations that it withholds or has now published.

    Args:
        certificates: The DER of the certificates that the issuer was asked to revoke.
        serials: The hexadecimal serial numbers that it has added to its CRL.
    """
    digests = list_digests(rows)
    if not digests or vault is None or isinstance(vault, EmptyVault):
        return
    confirmed = {row["digest"] for row in rows if row["state"] == "revoked"}
    known = filter(None, (key_notes.parse_certificate("", der) for der in certificates))
    revoked = [certificate for certificate in known if canonical.hash_bytes(certificate.der) in digests]
    try:
        key_notes.add_certificates(vault, revoked)
        # This precedes the notes, so that a kill never leaves a withheld revocation noted as done.
        update_withheld(vault, withheld=set(digests) - confirmed, confirmed=confirmed)
        related = _find_related(vault, revoked, serials)
    except VaultError as error:
        _report_failure(digests, error)
    else:
        record(vault, [*digests, *related])


def _find_related(vault: Vault, revoked: Collection[key_notes.KnownCertificate], serials: Iterable[str]) -> set[str]:
    """Return the digests of the keys' other stored certificates that the CA has revoked too, as for a compromise."""
    serials_and_issuers = [_read_serial_and_issuer(certificate.der) for certificate in revoked]
    other_serials = set(serials).difference(serial for serial, _issuer in serials_and_issuers)
    if not other_serials:
        return set()
    issuers = {issuer for _serial, issuer in serials_and_issuers}
    digests = set()
    for certificate in key_notes.read_certificates(vault, {certificate.key_id for certificate in revoked}):
        serial, issuer = _read_serial_and_issuer(certificate.der)
        if serial in other_serials and issuer in issuers:
            digests.add(canonical.hash_bytes(certificate.der))
    return digests


def _read_serial_and_issuer(certificate: bytes) -> tuple[str, bytes]:
    serial, _algorithm, issuer, *_rest = certificate_parts.read(certificate, tolerant=True).fields
    return str(SerialNumber.decode(serial.body)), issuer.whole


def update_withheld(vault: Vault, withheld: Collection[str], confirmed: Collection[str]) -> None:
    """Add certificate digests to the list of withheld revocations, and remove the confirmed ones."""

    def revise(table: journal.Table) -> journal.Entries:
        entries = {digest: entry for digest, entry in table.entries.items() if digest not in confirmed}
        for digest in withheld:
            entries.setdefault(digest, {"added": times.format_time(times.now())})
        return entries

    journal.update(vault, paths.withheld_revocations, _WITHHELD, revise)


def read_withheld(vault: Vault) -> set[str]:
    """Return the digests of the certificates whose revocation was on no CRL when their CA last answered."""
    return set(journal.read(vault, paths.withheld_revocations, [_WITHHELD])[_WITHHELD].entries)


def _report_failure(digests: Collection[str], error: VaultError) -> None:
    cause = (
        f"the status and the audit may not show that {len(digests)} certificate(s) are revoked, and a CA that loses "
        f"its records would forget it: {error.cause}"
    )
    messages.report(Message("vault-not-updated", cause, error.remedy))


def list_digests(rows: Iterable[RevocationRow]) -> list[str]:
    """Return the digests of the certificates that an issuer has revoked, or will list on its next CRL."""
    return [row["digest"] for row in rows if row["state"] == "revoked" or row.get("recorded")]
