# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the volumes that have a disk key although a task does not list them, so that the status stays true."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._protocol.disk_keys import INSPECT, DiskItem
from ..._ansible import late_warnings
from ..._ansible.host_reply import CallStep
from ..._state.ledger import slot_notes, standing
from ..._state.ledger.slot_notes import FORMER, STALE, SlotNote
from ..._state.vault.contract import Vault
from . import slot_checks


def check(call: CallStep, vault: Vault, host: str, notes: Sequence[SlotNote], check_mode: bool) -> None:
    """Inspect the devices of these notes, store the result, and report each volume."""
    current = [note for note in notes if note.state != FORMER]
    if not current or standing.read_host(vault, host).is_out_of_service:
        return
    devices = sorted({note.device for note in current})
    items = [DiskItem(device=device, passphrase=None, key_file=None, retired=False) for device in devices]
    volumes = slot_checks.read_volumes(call(INSPECT, None, disks=items).relay, devices)
    checked = slot_checks.check(current, volumes)
    if not check_mode:
        slot_notes.update(vault, host, current, checked)
    for note in slot_notes.find_current(checked).values():
        late_warnings.report_undeclared(host, note.device, f"volume {note.uuid}", _explain(note))


def _explain(note: SlotNote) -> Message:
    cause = f"{note.device} is not in keyops_disks, so its disk key is never replaced"
    if note.state == STALE:
        cause += f", although it is STALE ({note.problem})"
    return Message("undeclared-disk", escape_controls(cause), place=note.device, key_id=note.key_id)
