# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the successors and predecessors of the named keys among a host's other keys.

A name alone proves nothing. A successor has the usage mark with which it was generated. A predecessor is named after
its own key ID, and this host has recorded that a rotation replaced it (_lifecycle/rotation/replaced_keys.py).
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from ..._base.errors import FileError, KeyUnreadable, StateError
from ..._base.locations.location import KeyLocation, build_predecessor_name, build_successor_name
from ..._base.model import KeyFacts
from ..._pki.discovery.search import LocatedKey
from ..._pki.keys import reference
from ..._protocol.private_key_info import PREDECESSOR, SUCCESSOR, KeyItem
from ..key_access import key_bundles, key_files
from ..rotation import replaced_keys, rotation_files
from .store import KeptKey


def find_in_files(
    items: Sequence[KeyItem], found_keys: Sequence[LocatedKey], state_dir: str, problems: list[str]
) -> Iterator[KeptKey]:
    """Yield the successors and predecessors of the items' key files, decrypted with the item's passphrase.

    Args:
        problems: Receives a message for each damaged state file.
    """
    items_by_base: dict[str, KeyItem] = {}
    items_by_staged_path: dict[str, KeyItem] = {}
    for named in items:
        if KeyLocation.of_item(named).file is None:
            continue
        paths = rotation_files.KeyPaths(
            key=named["key"], certificate=named.get("certificate"), rotation_dir=named.get("rotation_dir")
        )
        items_by_base[_resolve_directory(named["key"])] = named
        items_by_base[_resolve_directory(rotation_files.build_base_path(paths, "key"))] = named
        if paths["rotation_dir"] and key_bundles.is_requested(paths):
            items_by_staged_path[
                rotation_files.build_staged_path(named["key"], os.path.realpath(paths["rotation_dir"]))
            ] = named

    for found in found_keys:
        path = found.file_info.path
        base_path = path.rpartition(".")[0]
        item = items_by_staged_path.get(path) or items_by_base.get(base_path)
        if item is None or found.part is not None:
            continue
        facts = found.key.facts or _try_decrypting(path, item)
        if facts is None:
            continue

        if path in items_by_staged_path:
            kind = classify_successor(facts)
        else:
            kind = classify(path, base_path, facts, reference.parse_path_and_name(item["key"])[0], state_dir, problems)
        if kind:
            yield KeptKey(path, kind, facts, item)


def classify(
    name: str, base_name: str, facts: KeyFacts, location: str, state_dir: str, problems: list[str]
) -> str | None:
    """Return whether the key with this path or label is a successor or predecessor of the key at ``location``."""
    if name == build_successor_name(base_name):
        return classify_successor(facts)
    if name == build_predecessor_name(base_name, facts.key_id):
        return classify_predecessor(facts, location, state_dir, problems)
    return None


def classify_successor(facts: KeyFacts) -> str | None:
    """Return SUCCESSOR if a rotation may have generated the key at a successor's location."""
    return SUCCESSOR if facts.bound_usage else None


def classify_predecessor(facts: KeyFacts, location: str, state_dir: str, problems: list[str]) -> str | None:
    """Return PREDECESSOR if this host has recorded that a rotation replaced the key at ``location``."""
    try:
        replaced_key_ids = replaced_keys.read(state_dir, location)
    except (FileError, StateError) as error:
        problems.append(str(error))
        return None
    return PREDECESSOR if facts.key_id in replaced_key_ids else None


def _try_decrypting(path: str, item: KeyItem) -> KeyFacts | None:
    """Return the facts of an encrypted key file if the item's passphrase decrypts it."""
    if not item.get("passphrase"):
        return None
    try:
        return key_files.read_facts(path, item["passphrase"])
    except (FileError, KeyUnreadable):  # the search has already reported the key as unreadable
        return None


def _resolve_directory(path: str) -> str:
    """Return a path as a search reports it: without symbolic links in its directory."""
    directory, name = os.path.split(os.path.normpath(path))
    return os.path.join(os.path.realpath(directory), name)
