# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect a lost key whose location is not empty, because a key that a rotation has replaced is back there.

That is what restoring a token or a file from an older backup leaves. The current key is always named. The former key
is refused, and so is not certified, unless there is a sign that the operator wants it:

- Its own certificate is installed, as after a rollback by hand. A file whose item has no certificate counts as such.
- The agents have recovered it to this host since the rotation.
- The item has ``lost: replace``, or the run is asked to replace the key.

The vault is read only for a key that is not the recorded one, that lacks its certificate, or that is a CA's.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base import remedies
from ....module_utils._base.errors import KeyLost
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import differences, holdings, location_notes, records
from ..._state.ledger.commands import format_rotation_option
from ..._state.log import event_log
from ..._state.vault.contract import Vault
from . import lost_keys


@dataclass(frozen=True)
class FoundKey:
    """A key that a run has found at a declared location.

    Attributes:
        has_certificate: Whether the item's certificate is this key's; None if the item names none.
        is_accepted: Whether an option accepts the loss of another key at this location.
        is_ca: Whether its usage is a CA's, so that a lost key cannot be replaced.
    """

    location: KeyLocation
    key_id: str
    has_certificate: bool | None = None
    is_accepted: bool = False
    is_ca: bool = False


@dataclass(frozen=True)
class Displacement:
    """The key ``former_id`` is at the location of the key ``lost_id``, whose archive records are ``revisions``."""

    location: KeyLocation
    former_id: str
    lost_id: str
    revisions: Sequence[Record]
    is_refused: bool

    def explain_refusal(self, host: ManagedHost) -> KeyLost:
        """Return the error for a former key that the operator is not known to want."""
        key = self.location.text
        keep = offer(
            f"set 'lost: replace' in its item for one run of {APPLY.name}",
            "set_option",
            key=key,
            option="lost",
            value="replace",
            key_id=self.lost_id,
        )
        rotate = offer(
            f"run {APPLY.playbook} with {format_rotation_option(self.former_id)}",
            "replace_key",
            key_id=self.former_id,
        )
        remedy = "Restore a newer backup if there is one. Otherwise " + rotate + ", which generates a new key"
        remedy += ". (To use the former key again, " + keep + ".)"
        if self.revisions:
            remedy += " " + self._offer_recovery(host)
        return KeyLost(f"{self._describe()} The former key was not certified", remedy)

    def explain_loss(self, host: ManagedHost) -> Message:
        """Return the message for a run that goes on with the former key."""
        remedy = self._offer_recovery(host) if self.revisions else remedies.NONE
        place = self.location.text.partition("?")[0]
        return Message("former-key-is-back", self._describe(), remedy, place, self.lost_id)

    def _describe(self) -> str:
        return (
            f"{escape_controls(self.location.text)}: the key {self.lost_id[:16]}... is lost from this location. The "
            f"former key {self.former_id[:16]}... is back there, as after a rollback or the restore of an older backup."
        )

    def _offer_recovery(self, host: ManagedHost) -> Remedy:
        """Return how to recover the lost key under the name of an old key, so that no other key has to make way."""
        request = lost_keys.offer_request_as_predecessor(
            host.name, host.inventory, self.location, self.lost_id, self.revisions
        )
        return "The lost key is archived. To decrypt its data, " + request


def find(host: ManagedHost, found: Sequence[FoundKey], recorded: Mapping[str, str]) -> dict[str, Displacement]:
    """Return, by location, each of these keys that has taken the place of a later one.

    Args:
        recorded: By declared location, the ID of the key that the vault expects there, if it expects one.
    """
    vault = host.vault
    suspects = [key for key in found if _is_unexpected(key, recorded.get(key.location.text))]
    if vault is None or not suspects:
        return {}

    present_ids = {key.key_id for key in found}
    rotations = holdings.find_rotations(vault, host.name, [key.key_id for key in suspects])
    displacements = {}
    for key in suspects:
        rotation = rotations.get(key.key_id)
        if rotation is None or KeyLocation.parse(rotation.location).identity != key.location.identity:
            continue
        lost_id = recorded.get(key.location.text)
        if not lost_id or lost_id == key.key_id:
            lost_id = holdings.follow_rotations(vault, host.name, key.key_id)
        if lost_id in present_ids or not differences.select_lost(vault, {key.location.text: lost_id}):
            continue
        revisions = records.read_valid(vault, [lost_id])[lost_id]
        if revisions and lost_id not in location_notes.find_expected(vault, host.name).values():
            continue  # it was removed on purpose
        is_refused = not _is_wanted(vault, host.name, key, lost_id)
        displacements[key.location.text] = Displacement(key.location, key.key_id, lost_id, revisions, is_refused)
    return displacements


def _is_unexpected(key: FoundKey, recorded_id: str | None) -> bool:
    if key.location.capabilities.holds_key_history:  # each of its keys has a location of its own
        return False
    if recorded_id and recorded_id != key.key_id:
        return True
    return key.has_certificate is False or key.is_ca


def _is_wanted(vault: Vault, host: str, key: FoundKey, lost_id: str) -> bool:
    """Return whether there is a sign that the operator has put a former key back, or accepts that it is back."""
    if key.is_accepted or key.has_certificate:
        return True
    if key.has_certificate is None and key.location.capabilities.can_restore_previous_key:
        return True
    return _was_recovered_since(vault, host, key.key_id, lost_id)


def _was_recovered_since(vault: Vault, host: str, former_id: str, lost_id: str) -> bool:
    """Return whether the former key was recovered to a host after the rotation to the lost key. Reads all events."""
    for event in reversed(event_log.verify(vault).events):
        if event.host != host or event.outcome != "success":
            continue
        key_ids = [key_id for key_id, _detail in event.keys]
        if event.action == "recover" and former_id in key_ids:
            return True
        if event.action == "rotate" and lost_id in key_ids:
            return False
    return False
