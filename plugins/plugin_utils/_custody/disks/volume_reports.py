# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask private_key_info for a host's LUKS headers, and parse its return value ``volumes``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._protocol.disk_keys import DiskItem, Volume
from ..._state.ledger.slot_notes import FORMER, SlotNote
from . import slot_checks

_FIELDS = {"headers": list, "crypttab": list, "declared": list, "notes_digest": str}
_ITEM_FIELDS = {"device": str, "retired": bool}
_MAX_VOLUMES = 2000


@dataclass(frozen=True)
class VolumeReport:
    """The headers that one host has reported.

    Attributes:
        headers: By device. Each declared device has one, and so has each in ``crypttab``.
        declared: The items of ``keyops_disks``, without credentials.
        notes_digest: Identifies the host's notes as they were before the headers were read.
    """

    headers: dict[str, Volume]
    crypttab: list[str]
    declared: list[DiskItem]
    notes_digest: str

    def list_declared_headers(self) -> list[Volume]:
        """Return the header of each declared device that is not retired."""
        return [self.headers[item["device"]] for item in self.declared if not item["retired"]]


def list_devices(declared: Sequence[DiskItem], notes: Sequence[SlotNote]) -> list[str]:
    """Return the devices that are declared or have a disk key."""
    devices = [item["device"] for item in declared]
    return devices + [note.device for note in notes if note.state != FORMER]


def hash_notes(notes: Sequence[SlotNote]) -> str:
    """Return a digest that changes whenever a run changes one of a host's notes."""
    return canonical.hash_bytes(canonical.dumps({"notes": [asdict(note) for note in notes]}))


def parse(value: Any) -> VolumeReport | None:
    """Validate a host's report; None stays None.

    Raises:
        ValueError: It is malformed.
    """
    if value is None:
        return None
    try:
        canonical.check_fields(value, _FIELDS, "volumes")
        devices = [header["device"] for header in value["headers"]]
        headers = dict(zip(devices, slot_checks.read_volumes(value["headers"], devices)))
        declared = [_parse_item(item) for item in value["declared"]]
        missing = {*list_devices(declared, ()), *value["crypttab"]}.difference(headers)
    except (FormatError, KeyError, TypeError) as error:
        raise ValueError("the volumes are malformed") from error
    if missing or len(headers) > _MAX_VOLUMES:
        raise ValueError("the volumes are incomplete or too many")
    return VolumeReport(headers, value["crypttab"], declared, value["notes_digest"])


def _parse_item(item: Any) -> DiskItem:
    canonical.check_fields(item, _ITEM_FIELDS, "a disk")
    return DiskItem(device=item["device"], retired=item["retired"], passphrase=None, key_file=None)
