# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the current revisions of archive records: those that are neither superseded nor retired.

A revision is superseded when its agents have handed their shares over to successors
(_custody/membership/successions.py).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record
from ....module_utils._custody.membership import successions
from ..vault import numbered
from ..vault.contract import Vault
from . import destroyed_archives, records, retired_revisions
from .records import ValidRevisions

#: The number of keys whose records are read at once.
_KEYS_PER_BATCH = 256


def read_current(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    """Return, by key ID, the valid revisions of each key's archive record whose recovery agents are still in charge.

    A revision is left out if its agents handed their secret shares to successors, or if its shares were deliberately
    destroyed.
    """
    _valid, current = read_valid_and_current(vault, key_ids)
    return current


def read_valid_and_current(vault: Vault, key_ids: Iterable[str]) -> tuple[ValidRevisions, ValidRevisions]:
    """Return, by key ID, all valid revisions of each key's archive record, and separately the current ones.

    A revision is not current if its agents handed their secret shares to successors, or if its shares were deliberately
    destroyed.
    """
    valid = records.read_valid(vault, key_ids)
    superseded = find_superseded(vault, valid)
    return valid, _exclude_superseded(valid, superseded)


def iterate_valid_and_current(vault: Vault) -> Iterator[tuple[ValidRevisions, ValidRevisions]]:
    """Yield, for one batch of keys at a time, all valid revisions of their archive records and then the current ones.

    A revision is not current if its recovery agents handed their secret shares to successors, or if its shares or the
    whole archived key were deliberately destroyed.
    """
    listing = records.list_objects(vault)
    statements: dict[successions.StatementKey, list[bytes]] = {}
    while key_ids := [key_id for key_id, _paths in islice(listing, _KEYS_PER_BATCH)]:
        valid = records.read_valid(vault, key_ids)
        superseded = find_superseded(vault, valid, statements)
        destroyed = destroyed_archives.find(vault, valid)
        remaining = {key_id: revisions for key_id, revisions in valid.items() if key_id not in destroyed}
        yield valid, _exclude_superseded(remaining, superseded)


def _exclude_superseded(valid: ValidRevisions, superseded: Mapping[str, frozenset[int]]) -> ValidRevisions:
    """Return the revisions of each key's archive record, except those whose numbers are listed in ``superseded``."""
    current = {}
    for key_id, revisions in valid.items():
        current[key_id] = [revision for revision in revisions if revision.number not in superseded[key_id]]
    return current


def find_superseded(
    vault: Vault,
    valid: Mapping[str, Sequence[Record]],
    statements: dict[successions.StatementKey, list[bytes]] | None = None,
) -> dict[str, frozenset[int]]:
    """Return, by key ID, the numbers of the archive record revisions that are obsolete.

    A revision is obsolete if its recovery agents handed their secret shares to successors, or if its shares were
    deliberately destroyed.

    Args:
        valid: By key ID, the valid revisions of the archive record.
        statements: A cache of the signed statements in which agents name a successor. Those that are read are added.
    """
    if statements is None:
        statements = {}
    pairs: set[successions.StatementKey] = set()
    for revisions in valid.values():
        pairs.update(successions.list_statement_keys(revisions))
    unread_pairs = pairs - statements.keys()
    if unread_pairs:
        statements.update(read_succession_statements(vault, unread_pairs))

    retired = retired_revisions.find(vault, valid)
    superseded = {}
    for key_id, revisions in valid.items():
        handed_over = successions.find_superseded(revisions, statements)
        superseded[key_id] = handed_over | retired.get(key_id, frozenset())
    return superseded


def read_succession_statements(
    vault: Vault, pairs: Iterable[successions.StatementKey]
) -> dict[successions.StatementKey, list[bytes]]:
    """Return the signed statements in which agents name a successor, for each pair of successor ID and agent ID."""
    pairs_by_name = {f"{successor_id}/{agent_id}": (successor_id, agent_id) for successor_id, agent_id in pairs}

    def build_path(name: str, number: int) -> str:
        """Return the vault path of a statement in which an agent names a successor; ``name`` is ``successor/agent``."""
        successor_id, agent_id = pairs_by_name[name]
        return paths.succession(successor_id, agent_id, number)

    try:
        statements_by_name = numbered.read(vault, build_path, pairs_by_name)
    except vault.tolerated_refusal:  # the archiver may not read them, and treats no revision as superseded
        return {}
    return {pairs_by_name[name]: statements for name, statements in statements_by_name.items()}
