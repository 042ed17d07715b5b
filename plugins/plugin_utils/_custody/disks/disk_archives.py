# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Present disk keys to key_archive, so that its rules and its order of writes apply to them unchanged."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.formats import canonical
from ....module_utils._pki.disks import locations
from ....module_utils._pki.keys import identity
from ....module_utils._protocol import disk_keys, key_archive
from ....module_utils._protocol.key_archive import FactsReply, FactsRow, KeyItem
from ..._ansible.host_connection import HostConnection
from ..._ansible.host_reply import HostReply
from ..._state.ledger.slot_notes import SlotNote
from ..archive.archive_decisions import predict_new_key
from ..archive.sealer import Sealer

_USAGE = "key_agreement"


def describe_planned_key(uuid: str) -> FactsRow:
    """Return the facts of a disk key that has yet to be generated."""
    return predict_new_key(locations.build(uuid), _USAGE)


def describe_new_key(key: disk_keys.NewKey) -> FactsRow:
    """Return the facts of a disk key that is to be archived."""
    row = describe_planned_key(key["uuid"])
    algorithm = identity.read_algorithm_name(canonical.decode_base64(key["public_key"]))
    return {
        **row,
        "key_id": key["key_id"],
        "algorithm": algorithm,
        "container": "luks",
        "public_key": key["public_key"],
    }


def describe_enrolled_key(note: SlotNote) -> FactsRow:
    """Return the facts with which to check a disk key's archive. The note serves as the receipt."""
    return {**describe_planned_key(note.uuid), "key_id": note.key_id, "receipt": note.sealed_key}


def build_report(rows: Sequence[FactsRow]) -> HostReply[FactsReply, FactsRow]:
    """Return the report that a host would send for these keys, which have no certificates."""
    relay = FactsReply(certificates={row["key_id"]: [] for row in rows if row["key_id"]}, heads=[])
    return HostReply(False, list(rows), relay, {})


def build_item(row: FactsRow) -> KeyItem:
    """Return the item of key_archive's option ``keys`` for a disk key."""
    # Imported here, so that a host without disks loads no readers of key files on the controller.
    from ....module_utils._lifecycle.archiving import keys_to_archive

    return {**keys_to_archive.build_default_item(row["key"]), "usage": _USAGE}


class DiskSealer(Sealer):
    """Has the host seal new disk keys. The caller sends the receipts with its next call."""

    def __init__(
        self, connection: HostConnection, keys: Sequence[disk_keys.NewKey], settings: key_archive.ArchiveSettings
    ) -> None:
        """Prepare to have the host seal these keys."""
        super().__init__(connection)
        self._keys = list(keys)
        self._settings = settings

    def seal(self, request: key_archive.SealRequest, _items: Sequence[KeyItem], /) -> key_archive.SealReply:
        """Have the host seal all the keys and answer their challenges."""
        reply = self._connection.call(
            disk_keys.SEAL,
            disk_keys.SealRequest(keys=self._keys, challenges=request["challenges"]),
            disks=[],
            key_owner=self._settings["key_owner"],
            recovery_groups=self._settings["recovery_groups"],
        )
        return reply.relay

    def _send_receipts(self, request: key_archive.ReceiptRequest) -> None:
        """Send nothing."""
