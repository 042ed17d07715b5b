# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a host with the other hosts of its play, to find mistyped names and copies of keys that are not archived.

Each host notes its key IDs for the run (run_notes.py), so that another host reads only the results that concern it.
A mistyped name concerns all hosts, so the first host that finds one notes it for the others.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from typing import Any

from ....module_utils._base.errors import OptionError
from ....module_utils._base.locations import spellings
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._ansible import late_warnings, run_notes
from ..._state.ledger.holders import Sharers
from ..._state.vault.suggestion import list_unknown


@dataclass(frozen=True)
class Peers:
    """The other hosts of the play. Their variables are read only if a check needs them.

    Attributes:
        names: Their names, in the order of the play.
        has_later_batches: Whether the play has ``serial``, and some hosts have yet to start.
        has_own_serial: Whether any batches are those of the user's own play, and not of the collection's playbooks.
        are_sharers_in_batch: Returns whether this batch has all hosts with decryption keys that are not archived.
        list_keys: Yields the references of a host's declared keys.
        have_all_answered: Returns whether every host that can has such a result. That is not so in an early batch.
        uses_other_vault: Returns whether a host is known to use a different vault.
        batch: The hosts that run this task now, and have not failed.
        read_result: Returns a host's latest result of applied_keys; empty if it has none.
        scope: A name that only the hosts of this play with the same vault share; empty if there is none.
        play: A name that all hosts of this play share; empty outside a play.
        may_call_again: Whether the play may pass other items in another call, which may know a name that these lack.
    """

    names: Sequence[str] = ()
    has_later_batches: bool = False
    has_own_serial: bool = False
    are_sharers_in_batch: Callable[[], bool] = lambda: False
    list_keys: Callable[[str], Iterable[str]] = lambda _host: ()
    have_all_answered: Callable[[], bool] = lambda: True
    uses_other_vault: Callable[[str], bool] = lambda _host: False
    batch: Sequence[str] = ()
    read_result: Callable[[str], Mapping[str, Any]] = lambda _host: {}
    scope: str = ""
    play: str = ""
    may_call_again: bool = False

    @property
    def exist(self) -> bool:
        """Whether there is any."""
        return bool(self.names)


def announce(host: str, result: Mapping[str, Any]) -> None:
    """Note the key IDs in a host's result of applied_keys, before Ansible registers it."""
    key_ids = set(_list_known_ids(result))
    for row in result.get("results", ()):
        key_ids.update(old["key_id"] for old in row.get("old", ()))
    for key_id in key_ids:
        run_notes.add(f"key {key_id}", host)


def _list_known_ids(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield the IDs of a host's current keys, and those of the user's IDs that the host or its vault knows."""
    yield from (key_id for key_id, is_known in result.get("key_ids", {}).items() if is_known)
    yield from (row["key_id"] for row in result.get("results", ()) if row.get("key_id"))


def require_known_paths(only: Collection[str], declared: Collection[str], peers: Peers) -> None:
    """Raise OptionError if ``only`` has a location that no host of the play declares in any spelling."""
    if peers.may_call_again:
        _look_for_paths_in_all_calls(only, declared)
        return
    read_keys = cache(lambda host: list(peers.list_keys(host)))

    def find_declaring(text: str, hosts: Sequence[str]) -> str | None:
        return next((host for host in hosts if spellings.choose(text, read_keys(host))), None)

    def describe_unknown(text: str) -> list[str]:
        if run_notes.find_host(f"location {text}", peers.names, partial(find_declaring, text)):
            return []
        return list_unknown([text], set(declared).union(*map(read_keys, peers.names)))

    unknown = []
    for text in sorted(set(only)):
        if not spellings.choose(text, declared):
            unknown += _search_unless_noted(peers.scope, f"location {text}", partial(describe_unknown, text))
    if unknown:
        raise OptionError(
            f"keyops_rotate_only: keyops_keys has no key file {', '.join(unknown)}. Give the paths exactly as in "
            "keyops_keys."
        )


def _look_for_paths_in_all_calls(only: Collection[str], declared: Collection[str]) -> None:
    for text in only:
        topic = f"selected {text}"
        if spellings.choose(text, declared):
            run_notes.add(topic, "found")
        else:
            cause = f"keyops_rotate_only: no call of apply has the key {text}"
            message = Message("selected-key-not-found", cause, offer("Give the paths as in keyops_keys", "correct"))
            late_warnings.report_unless_noted(topic, message)


def require_known_key_ids(is_known_by_id: Mapping[str, bool], own_key_ids: Iterable[str], peers: Peers) -> None:
    """Raise OptionError if the user has named a key ID that neither the vault nor any host of the play knows."""
    known = {key_id for key_id, is_known in is_known_by_id.items() if is_known}
    known.update(own_key_ids)
    for key_id in is_known_by_id:
        for host in run_notes.select(f"key {key_id}", peers.names):
            if key_id in known:
                break
            known.update(_list_known_ids(peers.read_result(host)))
    if peers.may_call_again:
        for key_id in is_known_by_id.keys() - known:
            cause = f"keyops_rotate_key_ids: no call of apply has found the key {key_id}"
            message = Message("selected-key-not-found", cause, offer("Correct the ID", "correct"), key_id=key_id)
            late_warnings.report_unless_noted(f"key {key_id}", message)
    if peers.has_later_batches or peers.may_call_again:
        return

    @cache
    def list_all_known() -> set[str]:
        return known.union(*(_list_known_ids(peers.read_result(host)) for host in peers.names))

    def describe_unknown(key_id: str) -> list[str]:
        return list_unknown([key_id], list_all_known()) if peers.have_all_answered() else []

    unknown = []
    for key_id in is_known_by_id:
        if key_id not in known:
            unknown += _search_unless_noted(peers.play, f"key {key_id}", partial(describe_unknown, key_id))
    if unknown:
        raise OptionError(
            f"keyops_rotate_key_ids: neither a host of this play nor the vault has the key {', '.join(unknown)}",
            offer("Correct the ID, or make sure that the run reaches the host of that key", "correct"),
        )


def _search_unless_noted(scope: str, name: str, describe_unknown: Callable[[], list[str]]) -> list[str]:
    """Return the description of a name that no host knows, or nothing. The hosts of a scope share a description."""
    if not scope:
        return describe_unknown()
    topic = f"unknown {scope} {name}"
    noted = run_notes.read(topic)
    if noted:
        return [min(noted)]
    descriptions = describe_unknown()
    for description in descriptions:
        run_notes.add(topic, description)
    return descriptions


def find_sharers(key_ids: Collection[str], peers: Peers) -> dict[str, Sharers]:
    """Return, by key ID, the vault's other hosts that had one of these keys, in use or old, when the play began."""
    using: dict[str, set[str]] = {key_id: set() for key_id in key_ids}
    replaced: dict[str, set[str]] = {key_id: set() for key_id in key_ids}
    for host in _list_candidates(key_ids, peers):
        for row in peers.read_result(host).get("results", ()):
            using.get(row["key_id"], set()).add(host)
            for old in row["old"]:
                replaced.get(old["key_id"], set()).add(host)

    sharers = {}
    for key_id in key_ids:
        holders = sorted(using[key_id] | replaced[key_id])
        hosts = [host for host in holders if not peers.uses_other_vault(host)]
        if hosts:
            sharers[key_id] = Sharers(
                using=tuple(host for host in hosts if host in using[key_id]),
                replaced=tuple(host for host in hosts if host not in using[key_id]),
            )
    return sharers


def _list_candidates(key_ids: Collection[str], peers: Peers) -> Collection[str]:
    """Return the other hosts whose results may have one of these keys of this host."""
    candidates: set[str] = set()
    for key_id in key_ids:
        holders = run_notes.read(f"key {key_id}")
        if not holders:  # not even this host's note has arrived, so the notes prove nothing
            return peers.names
        candidates |= holders
    return candidates.intersection(peers.names)
