# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Advise on the recovery of keys that no item declares. Only an item supplies a passphrase, an owner and a mode."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls, is_valid_name, join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.receipt_files import normalize_location
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ....module_utils._protocol.lost_key_info import Row
from ..._items.list_advice import RECOVER_IN_PLAY, advise_on_other_role
from . import derived_items

_MAX_NAMED_FILES = 10

FINISH_IN_PLAY = (
    "If a play passes a key to the role apply, finish its recovery there: when the agents have approved, "
    f"{RECOVER_IN_PLAY}. The playbooks recover and restore_host do not know that key's passphrase and owner."
)
_BEFORE_RECOVERY = Remedy(
    f"If a play passes it to the role apply, do not run recover, but {RECOVER_IN_PLAY}. "
    "Otherwise, declare it before you run recover"
)
_AFTER_RECOVERY = Remedy(
    "If a play passes it to the role apply, set old_passphrase: '' in its item and run that play, which encrypts the "
    f"key. Next time, do not run recover, but {RECOVER_IN_PLAY}. "
    "Otherwise, declare it, and add its passphrase as docs/how-to/change-a-key.md describes"
)


def select_lost(rows: Iterable[Row]) -> dict[str, str]:
    """Return, by location, the IDs of the lost keys that have no item, and that an item would have requested.

    Successors and old keys are left out. So is a location that Ansible would evaluate in a printed command: any
    archiver can store one. And so is a location that no recovery request can name.
    """
    lost: dict[str, str] = {}
    for row in rows:
        location = age_locations.get_file(row["key"])
        is_current = KeyLocation.parse(location).without_rotation_suffix == location
        is_printable = "{" not in location and is_valid_name(location, MAX_LOCATION_LENGTH)
        if row["state"] == "lost" and not row["named"] and row["key_id"] and is_current and is_printable:
            lost.setdefault(location, row["key_id"])
    return lost


def drop_matches(destinations: Iterable[str], pattern_texts: Iterable[str]) -> list[str]:
    """Return the destinations that no pattern covers."""
    patterns = [KeyPattern.parse(text) for text in pattern_texts]
    return [location for location in destinations if not any(pattern.covers(location) for pattern in patterns)]


def select(destinations: Iterable[str], listed: Sequence[str]) -> list[str]:
    """Return the destinations that are files without an item. ``listed`` has the locations of the host's items."""
    items = {normalize_location(location): {"key": location} for location in listed}
    files = [location for location in destinations if KeyLocation.parse(location).file]
    return [location for location in files if not derived_items.find_item(normalize_location(location), items)]


def explain_withheld(destinations: Sequence[str], unreadable_lists: str) -> str:
    """Return why keys are not recovered to files whose items may be in a list that cannot be read."""
    paths = escape_controls(join_first(list(dict.fromkeys(destinations)), _MAX_NAMED_FILES))
    return (
        f"No key is recovered to {paths}, because its passphrase and owner are unknown: {unreadable_lists}. To recover "
        "it sooner, give its location and options in keyops_recover_keys"
    )


def describe(
    host: str, user: str, destinations: Iterable[str], listed: Sequence[str], *, is_written: bool
) -> list[Message]:
    """Return a message if a destination is a file without an item.

    Args:
        user: The account that writes the files, as the host has reported it.
        listed: The locations of the host's items.
        is_written: Whether the keys have been recovered, and not only requested.
    """
    unlisted = select(destinations, listed)
    if not unlisted:
        return []

    paths = list(dict.fromkeys(map(age_locations.get_file, unlisted)))
    protection = f"unencrypted, with owner {escape_controls(user)} and mode 0600"
    if any(KeyLocation.parse(location).capabilities.holds_key_history for location in unlisted):
        protection += " (an existing age identity file keeps its own)"
    cause = (
        f"{host} has no item for {join_first(paths, _MAX_NAMED_FILES)}. A key without an item is written {protection}"
    )
    other_role = f". {advise_on_other_role()}"
    if is_written:
        return [Message("key-recovered-without-item", cause, _AFTER_RECOVERY + other_role, place=paths[0])]
    return [Message("key-requested-without-item", cause, _BEFORE_RECOVERY + other_role, place=paths[0])]
