# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's checks of a key's destination, which key_recovery and recovery_request share."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.record import Record
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.key_recovery import KeyItem
from ....module_utils._stores.age import item_options as age_options
from ..archive import age_identities
from . import disk_requests


def prepare(item: KeyItem, revisions: Sequence[Record], disk_key: disk_requests.DiskKey | None) -> None:
    """Set the item's ``format`` if its key is an age identity; raise OptionError if the item does not suit its key."""
    if disk_key:
        disk_requests.require_plain_file(disk_key, item)
        return
    item["format"] = age_identities.choose_format(item, revisions)
    if item["format"] != "age":  # this format has rules of its own
        return
    age_options.check(item)
    if revisions and revisions[-1].algorithm != "x25519":
        remedy = offer("recover it to a file of its own", "correct")
        raise OptionError(f"keys: {item['key']}: key {item['key_id'][:16]}... is not an age identity", remedy)
