# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and seal age identities. An item names a file, and all identities in it are archived."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ..._base.formats import age_locations
from ..._base.locations.batches import StoreContext
from ..._lifecycle.archiving.store import FurtherKeys
from ..._lifecycle.key_access import age_files
from ..._lifecycle.rotation import replaced_keys
from ..._protocol.key_archive import KeyItem
from ..files.sealing import KeyFiles


class IdentityFiles(KeyFiles):
    """The age identity files of one call. A single identity is read and sealed like a key file."""

    def __init__(self, context: StoreContext) -> None:
        super().__init__()
        self._state_dir = context.state_dir
        # Without the option format, the items are locations of single identities.
        self._has_whole_files = any(item.get("format") for item in context.items)

    def examine_further_keys(self, item: KeyItem, expected: Collection[str]) -> FurtherKeys:
        """Return the identities after the first, and the lost ones."""
        if not (self._has_whole_files and age_locations.get_reference(item).endswith(age_locations.FIRST)):
            return FurtherKeys()
        file = age_files.read(item["key"])
        file.report_unusable_lines()
        missing = file.list_missing(expected)
        replaced_ids = replaced_keys.read(self._state_dir, file.path)
        return FurtherKeys(
            locations=list(file.keys)[1:] + missing,
            replaced={age_locations.locate(file.path, key_id) for key_id in replaced_ids},
            is_incomplete=bool(missing),
            uses_unsupported_key=file.unsupported_in_use is not None,
        )

    def examine_predecessors(self, item: KeyItem) -> Iterator[tuple[str, str]]:
        """Yield nothing: replaced identities stay in the file, and are among its further keys."""
        yield from ()
