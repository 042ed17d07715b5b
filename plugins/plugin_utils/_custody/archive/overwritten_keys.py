# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report a declared, archived key that an unknown key has overwritten, until it is recovered or given up.

The new key stays in use and is archived. The former key is recovered under the name of an old key, next to the new one.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import differences, overwrites, records
from ..._state.ledger.overwrites import Overwrite
from ..._state.log import event_log
from . import lost_keys


def report(host: ManagedHost, found: Mapping[str, str], gone: Mapping[str, str], matches: Collection[str]) -> None:
    """Report each expected key that an unknown key has overwritten. Only a difference causes a read.

    Args:
        found: By declared location, the IDs of the host's keys.
        gone: By key ID, the declared locations of the expected or superseded keys that the host lacks.
        matches: The locations that a pattern declares. Its item cannot have ``lost``.
    """
    replaced = {
        key_id: key_id for key_id, key in gone.items() if key in found and not KeyLocation.parse(key).is_successor
    }
    former_ids = set(differences.select_lost(host.vault, replaced).values())
    if not former_ids:
        return

    vault = host.required_vault
    overwritten = [key for key in overwrites.find(vault, {host.name: found})[host.name] if key.former_id in former_ids]
    revisions = records.read_valid(vault, [key_id for key in overwritten for key_id in (key.former_id, key.new_id)])
    if any(revisions[key.new_id] for key in overwritten):  # only an archived key can have been recovered
        overwritten = overwrites.exclude_recoveries(overwritten, host.name, event_log.verify(vault).events)

    for key in overwritten:
        if revisions[key.former_id]:
            remedy = offer_recovery(key, revisions[key.former_id], host.name, host.inventory, key.location in matches)
            remedy = replace(remedy, text=escape_controls(remedy.text))
            cause = escape_controls(f"{key.location}: {describe(key)} Its archive stays")
            messages.report(Message("archived-key-overwritten", cause, remedy, key.location, key.former_id))


def describe(overwrite: Overwrite) -> str:
    """Return what has happened at the key's location."""
    return f"the archived key {overwrite.former_id[:16]}... was overwritten by the key {overwrite.new_id[:16]}..."


def offer_recovery(
    overwrite: Overwrite, revisions: Sequence[Record], host: str, inventory: Sequence[str], is_match: bool = False
) -> Remedy:
    """Return the advice on an overwritten key, which ends in the command that requests it."""
    location = KeyLocation.parse(overwrite.location)
    request = lost_keys.offer_request_as_predecessor(host, inventory, location, overwrite.former_id, revisions)
    item = "an item for this file, without match," if is_match else "its item"
    return (
        f"If its data is not needed, set 'lost: replace' in {item} for one run of {APPLY.name}. "
        "To get the former key back next to the new one, "
    ) + request
