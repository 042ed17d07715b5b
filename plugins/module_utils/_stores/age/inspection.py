# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect age identity files. Every identity after the first is a predecessor; a successor waits in a key file."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ..._base.formats import age_locations
from ..._lifecycle.inspection.store import InspectedKey, Inspection, KeptKey, build_found_item
from ..._lifecycle.key_access import age_files, key_files
from ..._protocol.private_key_info import PREDECESSOR, KeyItem
from ..files.inspection import FileInspection


class AgeInspection(FileInspection):
    """The ``InspectingStore`` for age identities."""

    def inspect_keys(self, items: Sequence[KeyItem], with_kept_keys: bool) -> Inspection:
        """Read each item's identity and, if requested, the further ones of an item that names a whole file."""
        inspection = super().inspect_keys(items, with_kept_keys)
        for first in inspection.named:
            if with_kept_keys and first.item.get("format") and not first.error:
                _add_further_identities(first, inspection)
        return inspection

    def _read_key(self, key: InspectedKey, content: bytes) -> InspectedKey:
        facts = key_files.read_facts(age_locations.get_reference(key.item), None)
        key = replace(key, encrypted=False)
        if facts is None:  # the file lacks this identity
            return replace(key, exists=False)
        return key.with_facts(facts)


def _add_further_identities(first: InspectedKey, inspection: Inspection) -> None:
    file = age_files.read(first.path)
    inspection.problems += file.describe_unsupported()
    for location, key in list(file.keys.items())[1:]:
        inspection.others.append(replace(first, item=build_found_item(location), exists=True, facts=key.facts))
        inspection.kept.append(KeptKey(location, PREDECESSOR, key.facts, first.item))
