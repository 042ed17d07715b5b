# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn a host that may have been renamed, long before its former name keeps a key on a token from being replaced.

Only the operator can tell a former name from a host of another inventory. So the warning is given once, in the run that
first records the key for this host (token_users.py).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import holders
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.key_evidence import KeyEvidence


def report(host: ManagedHost, keys: Mapping[str, str], recorded_ids: Iterable[str]) -> None:
    """Warn of each user of the host's unrecorded keys that the inventory lacks.

    Args:
        keys: The IDs of the keys that the run has found, by location.
        recorded_ids: The keys that the vault had under the host's present name before this run.
    """
    on_tokens = {
        key_id: location for location, key_id in keys.items() if KeyLocation.parse(location).may_have_other_users
    }
    new_ids = sorted(on_tokens.keys() - set(recorded_ids))
    if host.vault is None or not new_ids:
        return

    locations_by_name: dict[str, list[str]] = {}
    for key_id, users in holders.find_token_users(KeyEvidence(host.vault, new_ids), host.all_names).items():
        for name in users - {host.name, *host.all_names}:
            locations_by_name.setdefault(name, []).append(on_tokens[key_id])
    for name, locations in sorted(locations_by_name.items()):
        messages.report(_explain(host, name, sorted(locations)))


def _explain(host: ManagedHost, name: str, locations: list[str]) -> Message:
    retire = offer("retire that name", "retire_if_gone", host=name)
    command = format_command(
        host.inventory,
        "retire_host",
        format_variable("keyops_host", name),
        "keyops_reason=renamed",
        "keyops_host_is_gone=true",
    )
    cause = (
        f"The inventory lacks {name}, which is recorded as another user of {', '.join(locations)}. {host.name} cannot "
        "replace such a key alone"
    )
    remedy = f"If that is its former name, run {APPLY.name}, and then " + retire + escape_controls(f": {command}")
    return Message("possible-former-host-name", escape_controls(cause), remedy, place=locations[0])
