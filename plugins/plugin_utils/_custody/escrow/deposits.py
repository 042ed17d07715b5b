# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track escrow deposits in the owner's vault: the revisions in each deposit, and the escrow agencies' receipts."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.statements.deposit_statement import DepositReceipt
from ..._state.vault import numbered, paging
from ..._state.vault.contract import Vault

_VERSION = "keyops-deposit-index/1"
#: The number of keys in one page of an index, which keeps the page small enough for every vault backend.
_KEYS_PER_INDEX_PAGE = 5000
#: The prefixes that the escrow agency itself writes to, and that the deposit's digest therefore excludes.
_MUTABLE_PREFIXES = ("requests", "approvals", "lifts", "deliveries", "events", "deposits")
#: The number of objects whose contents are in memory at once.
_PAGE_SIZE = 200


@dataclass(frozen=True)
class Deposit:
    """The owner's information about one escrow deposit.

    Attributes:
        index: By key ID, the number of the key's last revision in the deposit. None if the vault has no such index.
    """

    group: str
    created: str
    digest: str
    index: Mapping[str, int] | None = field(repr=False)

    def find_last_revision(self, revisions: Sequence[Record]) -> int:
        """Return the number of the newest version of an archived key's metadata known to be in this deposit, or 0.

        A deposit is a copy of the key archive for a third party. ``revisions`` are all versions of that metadata.
        """
        if self.index is not None:
            return self.index.get(revisions[0].key_id, 0)

        # Only the first revision of each sealed key has a reliable time, because a handover copies that time.
        first_revisions: dict[str, Record] = {}
        for revision in revisions:
            first_revisions.setdefault(revision.sealed_key, revision)
        numbers = [revision.number for revision in first_revisions.values() if revision.created <= self.created]
        return max(numbers, default=0)


def encode_index(digest: str, index: Mapping[str, int]) -> dict[str, bytes]:
    """Encode the table of contents of an escrow deposit (a copy of the key archive for a third party).

    Args:
        digest: The digest that identifies the deposit.
        index: By key ID, the number of the newest deposited revision of the key's archive record.

    Returns:
        The pages of the table as JSON, by the vault path at which to store them.
    """
    items = sorted(index.items())
    pages = {}
    for number, start in enumerate(range(0, len(items), _KEYS_PER_INDEX_PAGE), start=1):
        path = paths.deposit_index(digest, number)
        revisions = dict(items[start : start + _KEYS_PER_INDEX_PAGE])
        pages[path] = canonical.dumps({"format": _VERSION, "revisions": revisions})
    return pages


def read(vault: Vault, receipt: DepositReceipt) -> Deposit:
    """Describe the escrow deposit (a copy of the key archive for a third party) that the party's receipt confirms.

    The result lists the deposited keys and the revisions of their archive records, if the vault has that list.
    """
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
    """Return for each third party the newest escrow deposit (copy of the key archive) whose receipt it has confirmed.

    ``groups`` are the names of the third parties' groups of recovery agents. Signatures are not checked here, because
    the module deposit_receipt verified them before storing the receipts.
    """
    group_hashes = [hash_group(name) for name in sorted(groups)]
    stored = numbered.read(vault, paths.deposit_receipt, group_hashes)

    newest: dict[str, DepositReceipt] = {}
    for group_hash, envelopes in stored.items():
        for receipt in DepositReceipt.iter_unverified(envelopes):
            if group_hash not in newest or receipt.deposited >= newest[group_hash].deposited:
                newest[group_hash] = receipt
    return [read(vault, receipt) for receipt in newest.values()]


def hash_group(name: str) -> str:
    """Return the SHA-256 digest of the name of a third party's group of recovery agents.

    It identifies the group in the vault paths of its receipts for escrowed keys.
    """
    return canonical.hash_bytes(name.encode())


def compute_digest(vault: Vault) -> tuple[int, str]:
    """Return the number of objects in an escrow deposit, and one digest over their paths and contents.

    ``vault`` is the deposit: a copy of the key archive for a third party. Objects that this party may add, such as
    recovery requests and events, are excluded.
    """
    lines = []
    listed = _walk_immutable_paths(vault)
    while page := list(islice(listed, _PAGE_SIZE)):
        contents = vault.read(page)
        for path in page:
            digest = canonical.hash_bytes(contents[path]) if path in contents else "missing"
            lines.append(f"{digest} {path}")

    listing = "\n".join(sorted(lines))
    return len(lines), canonical.hash_bytes(listing.encode())


def _walk_immutable_paths(vault: Vault) -> Iterator[str]:
    """Yield the object paths in an escrow deposit (a copy of the key archive), except where its holder may write."""
    for prefix in paths.PREFIXES:
        if prefix not in _MUTABLE_PREFIXES:
            yield from paging.walk_paths(vault, f"{prefix}/")
