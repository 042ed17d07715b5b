# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the identities that key_archive examines in addition to the first one of each age identity file."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import age_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import replaced_keys


@dataclass
class FurtherIdentities:
    """The identities after the first, and the lost ones.

    Attributes:
        indexes: By location, the index of the file's item.
        replaced: The locations of those that a rotation has replaced, which are predecessors.
        incomplete: The ``key`` of each item whose file has lost an identity.
    """

    indexes: dict[str, int] = field(default_factory=dict)
    replaced: set[str] = field(default_factory=set)
    incomplete: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def find(items: Sequence[KeyItem], expected: Collection[str], state_dir: str) -> FurtherIdentities:
    """Read the items' identity files. ``expected`` has the locations of archived keys."""
    further = FurtherIdentities()
    for index, item in enumerate(items):
        if not age_locations.get_reference(item).endswith(age_locations.FIRST):
            continue
        file = age_files.read(item["key"])
        missing = file.list_missing(expected)
        further.indexes.update(dict.fromkeys(list(file.keys)[1:] + missing, index))
        further.warnings += file.list_warnings()
        if missing:
            further.incomplete.append(item["key"])
        for key_id in replaced_keys.read(state_dir, file.path):
            further.replaced.add(age_locations.locate(file.path, key_id))
    return further
