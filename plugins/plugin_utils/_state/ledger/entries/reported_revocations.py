# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note each revocation that an issuer reports, so that the status, the audit and rotations know of it.

An incident also notes its revocations once it has logged them (key_notes.py). Only those notes bind a CA.

A CA may record a revocation, and withhold its CRL. The certificate must no longer be used, but clients still accept it.
It is therefore noted as revoked, and also listed as *withheld* until its revocation is confirmed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from .....module_utils._base.errors import VaultError
from .....module_utils._base.formats import paths, times
from .....module_utils._protocol.issuer_types import RevocationRow
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from . import notes

_FORMAT = "keyops-reported-revocation/1"
_WITHHELD = "withheld"


def find(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Return those of the certificate digests that an issuer or an incident has noted as revoked."""
    digests_by_path = {}
    for digest in digests:
        digests_by_path[paths.revocation(digest)] = digest
        digests_by_path[paths.reported_revocation(digest)] = digest
    return {digests_by_path[path] for path in vault.exists(digests_by_path)}


def record(vault: Vault | None, digests: Collection[str]) -> list[str]:
    """Note that these certificates are revoked. Return a warning if that fails, since they are revoked anyway."""
    if not digests or vault is None or isinstance(vault, EmptyVault):
        return []
    try:
        new = set(digests) - find(vault, digests)
        if new:
            vault.create({paths.reported_revocation(digest): notes.dump(_FORMAT) for digest in new})
    except VaultError as error:
        return [_explain_failure(digests, error)]
    return []


def record_answer(vault: Vault | None, rows: Collection[RevocationRow]) -> list[str]:
    """Note an issuer's answer, with the revocations that it withholds or has now published. Return warnings."""
    digests = list_digests(rows)
    if not digests or vault is None or isinstance(vault, EmptyVault):
        return []
    confirmed = {row["digest"] for row in rows if row["state"] == "revoked"}
    try:
        # This comes first, so that a kill never leaves a withheld revocation noted as done.
        update_withheld(vault, withheld=set(digests) - confirmed, confirmed=confirmed)
    except VaultError as error:
        return [_explain_failure(digests, error)]
    return record(vault, digests)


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


def _explain_failure(digests: Collection[str], error: VaultError) -> str:
    return f"the status and the audit may not show that {len(digests)} certificate(s) are revoked: {error}"


def list_digests(rows: Iterable[RevocationRow]) -> list[str]:
    """Return the digests of the certificates that an issuer has revoked, or will list on its next CRL."""
    return [row["digest"] for row in rows if row["state"] == "revoked" or row.get("recorded")]
