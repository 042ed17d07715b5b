# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the owner's vault knows of deposits: the revisions in each one, and the escrow agencies' receipts."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.deposit_statement import DepositReceipt
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered, paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_VERSION = "keyops-deposit-index/1"
#: Keys in one page of an index: it fits any vault.
_KEYS = 5000
#: Folders that the escrow agency writes to itself.
_LIVING = ("requests", "approvals", "lifts", "deliveries", "events", "deposits")
#: Objects whose contents are in memory at once.
_PAGE = 200


@dataclass(frozen=True)
class Deposit:
    """One deposit.

    Attributes:
        index: by key ID, the number of its last revision in the deposit; None if the vault has no index of it.
    """

    group: str
    created: str
    digest: str
    index: Mapping[str, int] | None = field(repr=False)

    def find_last_revision(self, revisions: Sequence[Record]) -> int:
        """The number up to which the revisions of one key are known to be in the deposit; 0 if none is."""
        if self.index is not None:
            return self.index.get(revisions[0].key_id, 0)

        # Only the first revision of each sealed key has a reliable time, because a handover copies that time.
        first_revisions: dict[str, Record] = {}
        for revision in revisions:
            first_revisions.setdefault(revision.sealed_key, revision)
        numbers = [revision.number for revision in first_revisions.values() if revision.created <= self.created]
        return max(numbers, default=0)


def write_index(digest: str, index: Mapping[str, int]) -> dict[str, bytes]:
    """The objects that hold the index of the deposit with this digest."""
    items = sorted(index.items())
    pages = {}
    for number, start in enumerate(range(0, len(items), _KEYS), start=1):
        path = paths.deposit_index(digest, number)
        revisions = dict(items[start : start + _KEYS])
        pages[path] = canonical.dumps({"format": _VERSION, "revisions": revisions})
    return pages


def read(vault: Vault, receipt: DepositReceipt) -> Deposit:
    """The deposit that a receipt acknowledges."""
    pages = numbered.read(vault, paths.deposit_index, [receipt.digest])[receipt.digest]
    index: dict[str, int] = {}
    for page in pages:
        with contextlib.suppress(FormatError):  # the keys of an invalid page are reported as not deposited
            revisions = canonical.load_object(page, _VERSION, {"revisions": dict})["revisions"]
            for key_id, number in revisions.items():
                if isinstance(number, int):
                    index[key_id] = number
    return Deposit(receipt.group, receipt.deposited, receipt.digest, index if pages else None)


def read_received(vault: Vault, groups: Iterable[str]) -> list[Deposit]:
    """The newest deposit for which each group has sent a receipt. ``deposit_receipt`` has verified the signatures."""
    try:
        group_hashes = [hash_group(name) for name in sorted(groups)]
        stored = numbered.read(vault, paths.deposit_receipt, group_hashes)
    except VaultForbidden:
        return []  # a server with the policies of an earlier release has no deposits

    newest: dict[str, DepositReceipt] = {}
    for group_hash, envelopes in stored.items():
        for receipt in DepositReceipt.list_unverified(envelopes):
            if group_hash not in newest or receipt.deposited >= newest[group_hash].deposited:
                newest[group_hash] = receipt
    return [read(vault, receipt) for receipt in newest.values()]


def hash_group(name: str) -> str:
    """What stands for a group in the paths of its receipts."""
    return canonical.hash_bytes(name.encode())


def digest_of(vault: Vault) -> tuple[int, str]:
    """How many objects a deposit holds, and one digest over all their names and contents."""
    lines = []
    listed = _walk_immutable_paths(vault)
    while page := list(islice(listed, _PAGE)):
        contents = vault.read(page)
        for path in page:
            digest = canonical.hash_bytes(contents[path]) if path in contents else "missing"
            lines.append(f"{digest} {path}")

    listing = "\n".join(sorted(lines))
    return len(lines), canonical.hash_bytes(listing.encode())


def _walk_immutable_paths(vault: Vault) -> Iterator[str]:
    """Yield the paths in a deposit, except under the prefixes that the escrow agency writes to."""
    for prefix in paths.FOLDERS:
        if prefix not in _LIVING:
            yield from paging.walk_paths(vault, f"{prefix}/")
