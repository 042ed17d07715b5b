# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the operators' reports that a key owner has left or has returned. The latest report is in effect.

An owner who has left gets no keys, certificates or deliveries. Their archives are not affected. A damaged report counts
as a departure, so damage never leads to a certificate.
"""

from __future__ import annotations

from collections.abc import Iterable

from .....module_utils._base.formats import canonical, paths, times
from ...vault import journal, numbered
from ...vault.contract import Vault
from ..owner_spellings import normalize
from . import notes

LEFT = "left"
RETURNED = "returned"
_UNFINISHED = "unfinished"
_OPEN_STEPS = "steps"
_STATE_FORMAT = "keyops-owner-state/1"
_KEY_FORMAT = "keyops-departed-key/1"


def read_states(vault: Vault, owners: Iterable[str]) -> dict[str, str]:
    """Return ``left`` or ``returned`` by normalized name, for those of the owners that have a report."""
    reports = numbered.read_last(vault, _build_state_path, {normalize(owner) for owner in owners})
    states = {}
    for owner, content in reports.items():
        _name, states[owner] = parse_report(content)
    return states


def parse_report(content: bytes) -> tuple[str, str]:
    """Return the owner and the state in a stored report. A damaged report has no name, and counts as a departure."""
    report = notes.load(content, _STATE_FORMAT, ("key_owner", "state", "reason"))
    if report is None:
        return "", LEFT
    return report["key_owner"], RETURNED if report["state"] == RETURNED else LEFT


def add_state(vault: Vault, owner: str, state: str, reason: str) -> None:
    """Record that an owner has left or has returned."""
    name = normalize(owner)
    content = notes.dump(_STATE_FORMAT, key_owner=name, state=state, reason=reason)
    numbered.add(vault, _build_state_path, {name: lambda _number: content})


def add_keys(vault: Vault, owner: str, key_ids: Iterable[str]) -> None:
    """Mark keys as those of an owner who has left, unless they are marked already."""
    key_ids_by_path = {paths.departed_key(key_id): key_id for key_id in key_ids}
    objects = {}
    for path in key_ids_by_path.keys() - vault.exists(key_ids_by_path):
        objects[path] = notes.dump(_KEY_FORMAT, key_id=key_ids_by_path[path], key_owner=normalize(owner))
    vault.create(objects)


def read_key_owners(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return, by key ID, the owner at whose departure each key was marked. The owner may have returned since."""
    marks = notes.read(vault, map(paths.departed_key, key_ids), _KEY_FORMAT, ("key_id", "key_owner"))
    return {mark["key_id"]: mark["key_owner"] for mark in marks}


def set_unfinished(vault: Vault, owner: str, is_unfinished: bool) -> None:
    """Record whether certificates of an owner who has left remain to be revoked."""
    _set_listed(vault, _UNFINISHED, owner, is_unfinished)


def list_unfinished(vault: Vault) -> list[str]:
    """Return the owners whose certificates remain to be revoked."""
    return _list_owners(vault, _UNFINISHED)


def set_open_steps(vault: Vault, owner: str, has_steps: bool) -> None:
    """Record whether the departure of a listed person has left a step to the operator."""
    _set_listed(vault, _OPEN_STEPS, owner, has_steps)


def list_with_open_steps(vault: Vault) -> list[str]:
    """Return the people whose departure each run of the playbook people examines again."""
    return _list_owners(vault, _OPEN_STEPS)


def _set_listed(vault: Vault, table_name: str, owner: str, is_listed: bool) -> None:
    def revise(table: journal.Table) -> journal.Entries:
        entries = dict(table.entries)
        if is_listed:
            entries.setdefault(normalize(owner), {"added": times.format_time(times.now())})
        else:
            entries.pop(normalize(owner), None)
        return entries

    journal.update(vault, paths.owner_journal, table_name, revise)


def _list_owners(vault: Vault, table_name: str) -> list[str]:
    return sorted(journal.read(vault, paths.owner_journal, [table_name])[table_name].entries)


def _build_state_path(owner: str, number: int) -> str:
    digest = canonical.hash_bytes(owner.encode("utf-8", "surrogatepass"))
    return paths.owner_state(digest, number)
