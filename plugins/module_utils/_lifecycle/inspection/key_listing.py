# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine the keys that the stores report with those that a search of directories has found."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ..._base.locations.batches import map_by_kind
from ..._base.locations.location import KeyLocation, StoreKind
from ..._pki.discovery.search import LocatedKey
from ..._protocol.private_key_info import KeyItem
from .store import InspectedKey, Inspection, build_found_item


def combine(
    items: Sequence[KeyItem], by_kind: Mapping[StoreKind, Inspection], found_keys: Sequence[LocatedKey], state_dir: str
) -> Inspection:
    """Return all keys of the host. ``by_kind`` is in the order in which stores are processed."""
    named = map_by_kind(items, lambda item: KeyLocation.of_item(item).kind, lambda kind, _items: by_kind[kind].named)
    host = Inspection(named)
    if found_keys:
        _add_found_files(host, items, found_keys, state_dir)

    for inspection in by_kind.values():
        host.certificates += inspection.certificates
        host.decrypted_digests |= inspection.decrypted_digests
    for inspection in reversed(list(by_kind.values())):  # in the result, keys in files come first
        host.others += inspection.others
        host.kept += inspection.kept
        host.problems += inspection.problems
    return host


def _add_found_files(
    host: Inspection, items: Sequence[KeyItem], found_keys: Sequence[LocatedKey], state_dir: str
) -> None:
    """Add the keys that the search found, except those in files that the option ``keys`` names."""
    # Imported here, because only a search needs it.
    from . import kept_keys

    host.kept += kept_keys.find_in_files(items, found_keys, state_dir, host.problems)
    kept_facts = {kept.location: kept.facts for kept in host.kept}
    named_paths = {key.path for key in host.named}
    for found in found_keys:
        key = _convert_found_key(found)
        if key.path in named_paths:
            continue
        if key.facts is None and key.path in kept_facts:  # decrypted with the passphrase of the key to which it belongs
            key = replace(key, facts=kept_facts[key.path], error=None)
        host.others.append(key)


def _convert_found_key(found: LocatedKey) -> InspectedKey:
    return InspectedKey(
        item=build_found_item(found.file_info.path),
        exists=True,
        facts=found.key.facts,
        error=found.key.error,
        encrypted=found.key.encrypted,
        container=found.key.container,
        path=found.file_info.path,
        file_info=found.file_info,
        part=found.part,
        is_embedded=found.key.is_embedded,
    )
