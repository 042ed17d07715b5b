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
from ..._state.ledger import released_disk_keys, slot_notes, standing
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
    in_use = slot_notes.find_current(checked).values()
    key_ids = [note.key_id for note in in_use]
    exposed = {*standing.find_banned(vault, key_ids), *released_disk_keys.find_released(vault, key_ids)}
    for note in in_use:
        _report(host, note, is_exposed=note.key_id in exposed)


def _report(host: str, note: SlotNote, is_exposed: bool) -> None:
    """Report a volume. It has a problem only if it needs a new key, since another play may list it."""
    cause = escape_controls(f"{note.device} is not in keyops_disks, so its disk key is never replaced")
    subject = f"volume {note.uuid}"
    if note.state != STALE and not is_exposed:
        message = Message("undeclared-disk", cause, place=note.device, key_id=note.key_id)
        late_warnings.report_undeclared(host, note.device, subject, message)
        return
    defect = f"STALE ({note.problem})" if note.state == STALE else "compromised, or released by a quorum"
    cause += escape_controls(f", although it is {defect}")
    message = Message("undeclared-disk-needs-key", cause, place=note.device, key_id=note.key_id)
    late_warnings.hold_undeclared(host, note.device, subject, message)
