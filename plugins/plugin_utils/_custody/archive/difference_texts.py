# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a difference between recorded and present keys, and its remedy, for the status, the audit and warnings."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._state.ledger.commands import format_command, format_key_run, format_variables
from ..._state.ledger.differences import Cause, Difference
from . import lost_keys


class Explanation(NamedTuple):
    """What differs, what to do about it, and the command for that if there is one."""

    detail: str
    advice: Remedy
    command: str | None

    def build_remedy(self) -> Remedy:
        """Return the advice, followed by its command."""
        return self.advice + (f": {self.command}" if self.command else ".")


def explain(
    difference: Difference,
    revisions: Sequence[Record],
    inventory: Sequence[str],
    has_owner_left: bool = False,
    is_written_off: bool = False,
) -> Explanation:
    """Explain a difference. ``revisions`` are those of the key's archive record, if it has one."""
    key = f"the key {difference.key_id[:16]}..."
    if difference.cause is Cause.HOST_REPLACED:
        return _explain_replaced_host(difference, revisions, inventory)
    if difference.cause is Cause.DISPLACED:
        detail = f"{key} is lost from this location, and a former key is back, as after the restore of an older backup"
        advice = offer(
            f"Run {APPLY.name}, which checks the former key and prints how to go on", "run", playbook="apply"
        )
        return Explanation(detail, advice, format_key_run(inventory))
    if not revisions and not difference.is_noted:
        generate = offer(f"Restore the key, or have {APPLY.name} generate a new one", "run", playbook="apply")
        advice = "If someone else may have the key, report it as stolen. " + generate
        advice += ", with lost: replace in its item for that run"
        detail = f"{key} was in service and is now missing from the host"
        return Explanation(detail, advice, format_key_run(inventory))

    on_date = f" on {revisions[0].created[:10]}" if revisions else ""
    detail = f"the key was archived{on_date} and is now missing from the host"
    host, location = difference.host, difference.location
    removal = offer("run once with state: unmanaged, and remove its item", "remove_item", key=location)
    if is_written_off:
        return Explanation(detail, "Its archive is written off. Unless a backup has the file, " + removal, None)
    if not difference.is_noted:
        request, command = _offer_request(difference, revisions, inventory, location)
        return Explanation(detail, "Do not generate a replacement, but " + request, command)
    owner = lost_keys.get_last_owner(revisions, host) if revisions else None
    command = lost_keys.build_request_command(inventory, host, [location], owner)
    if revisions and has_owner_left:
        advice = "Its owner has left, so " + removal
        advice += (
            f"; for the host's next user, set lost: replace instead, and run {APPLY.name}. Only if the host may "
            "still have this key, request it with"
        )
        return Explanation(detail, advice, command)
    request = lost_keys.offer_request("Request its recovery before it is needed", host, [location], owner)
    return Explanation(detail, "Do not generate a replacement. " + request, command)


def _explain_replaced_host(
    difference: Difference, revisions: Sequence[Record], inventory: Sequence[str]
) -> Explanation:
    """Advise recovering the key under the name of an old key, so that the host's own key need not make way."""
    former = difference.former_host
    location = KeyLocation.parse(difference.location)
    by_name = KeyLocation.parse(location.kind.locate_by_name(location.text) or location.text)
    request, command = _offer_request(difference, revisions, inventory, by_name.locate_predecessor(difference.key_id))
    detail = (
        f"{former}, which is not in the inventory, had the key {difference.key_id[:16]}... at this location for the "
        f"same owner. The key of {difference.host} cannot decrypt its data"
    )
    advice = (
        f"If {former} is gone and its data is not needed, run retire_host for it with keyops_host_is_gone=true. "
        f"If {difference.host} replaces it, "
    ) + request
    return Explanation(detail, advice, command)


def _offer_request(
    difference: Difference, revisions: Sequence[Record], inventory: Sequence[str], destination: str
) -> tuple[Remedy, str]:
    """Return the advice and the command that request a key by its ID."""
    owner = lost_keys.hide_template(lost_keys.get_last_owner(revisions, difference.former_host or difference.host))
    variables = {"keyops_host": difference.host, "keyops_reason": "lost", "keyops_key_owner": owner}
    path = "PATH" if "{" in destination else age_locations.get_file(destination)
    items = [{"key_id": difference.key_id, "key": path}]
    advice = offer("request that key by its ID", "recover", **variables, keyops_request_keys=json.dumps(items))
    return advice, format_command(inventory, "request", format_variables({**variables, "keyops_request_keys": items}))
