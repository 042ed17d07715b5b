# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a host with the other hosts of its play, to find mistyped names and copies of keys that are not archived."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import spellings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.shared_keys import Sharers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import list_unknown


@dataclass(frozen=True)
class Peers:
    """The other hosts of the play. Their variables are read only if a check needs them.

    Attributes:
        exist: Whether there is any.
        has_later_batches: Whether the play has ``serial``, and some hosts have yet to start.
        list_keys: Yields the references of their declared keys.
        list_results: Yields the name and the latest result of rotated_keys of each that has one.
        have_all_answered: Returns whether every host that can has such a result. That is not so in an early batch.
        uses_other_vault: Returns whether a host is known to use a different vault.
        batch: The hosts that run this task now, and have not failed.
        read_result: Returns a host's latest result of rotated_keys; empty if it has none.
    """

    exist: bool = False
    has_later_batches: bool = False
    list_keys: Callable[[], Iterable[str]] = tuple
    list_results: Callable[[], Iterable[tuple[str, Mapping[str, Any]]]] = tuple
    have_all_answered: Callable[[], bool] = lambda: True
    uses_other_vault: Callable[[str], bool] = lambda _host: False
    batch: Collection[str] = ()
    read_result: Callable[[str], Mapping[str, Any]] = lambda _host: {}


def require_known_paths(only: Collection[str], declared: Collection[str], peers: Peers) -> None:
    """Raise OptionError if ``only`` has a location that no host of the play declares in any spelling."""
    missing = {text for text in only if not spellings.choose(text, declared)}
    known = set(declared)
    if not missing:
        return
    for key in peers.list_keys():
        known.add(key)
        missing = {text for text in missing if not spellings.choose(text, [key])}
        if not missing:
            return
    raise OptionError(
        f"keyops_rotate_only: keyops_keys has no key file {', '.join(list_unknown(sorted(missing), known))}. Give the "
        "paths exactly as in keyops_keys."
    )


def require_known_key_ids(is_known_by_id: Mapping[str, bool], own_key_ids: Iterable[str], peers: Peers) -> None:
    """Raise OptionError if the user has named a key ID that neither the vault nor any host of the play knows."""
    if all(is_known_by_id.values()) or not peers.have_all_answered():
        return
    known = {key_id for key_id, is_known in is_known_by_id.items() if is_known}
    known.update(own_key_ids)
    for _host, result in peers.list_results():
        known.update(key_id for key_id, is_known in result.get("key_ids", {}).items() if is_known)
        known.update(row["key_id"] for row in result.get("results", ()) if row["key_id"])
    unknown = list_unknown(is_known_by_id, known)
    if unknown:
        raise OptionError(
            f"keyops_rotate_key_ids: neither a host of this play nor the vault has the key {', '.join(unknown)}. "
            f"{offer('Correct the ID, or make sure that the run reaches the host of that key', 'correct')}."
        )


def find_sharers(key_ids: Collection[str], peers: Peers) -> dict[str, Sharers]:
    """Return, by key ID, the vault's other hosts that had one of these keys, in use or old, when the play began."""
    using: dict[str, set[str]] = {key_id: set() for key_id in key_ids}
    replaced: dict[str, set[str]] = {key_id: set() for key_id in key_ids}
    for host, result in peers.list_results():
        for row in result.get("results", ()):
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
