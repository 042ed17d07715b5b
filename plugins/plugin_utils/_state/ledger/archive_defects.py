# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which archived keys should get no new data, because the vault records that no quorum will release them."""

from __future__ import annotations

import enum
from collections.abc import Collection

from ..vault.contract import Vault
from . import destroyed_archives, freeze_standing, key_marks, records, write_offs

#: Up to this many keys are looked up one by one. For more, a listing of each kind of note costs less.
_MAX_KEYS_TO_LOOK_UP = 32


class ArchiveDefect(enum.Enum):
    """What is wrong with a key's archive. The value is the reason that a run gives."""

    SIGNS = "its archive is frozen, because it can sign"
    DESTROYED = "its archive was destroyed"
    WRITTEN_OFF = "its archive was written off"


def find(vault: Vault, key_ids: Collection[str]) -> dict[str, ArchiveDefect]:
    """Return, by key ID, the defect of each of these keys that has one."""
    if not key_ids:
        return {}
    if len(key_ids) > _MAX_KEYS_TO_LOOK_UP:
        marks = key_marks.read(vault)
        key_ids = {*marks.select_written_off(key_ids), *marks.select_destroyed(key_ids), *marks.select_frozen(key_ids)}

    written_off = write_offs.read(vault, records.read_valid(vault, key_ids))
    defects = dict.fromkeys(written_off, ArchiveDefect.WRITTEN_OFF)
    defects.update(dict.fromkeys(destroyed_archives.find(vault, key_ids), ArchiveDefect.DESTROYED))
    defects.update(dict.fromkeys(freeze_standing.find_frozen(vault, key_ids), ArchiveDefect.SIGNS))
    return defects
