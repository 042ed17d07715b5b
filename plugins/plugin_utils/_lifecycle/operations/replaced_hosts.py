# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the archived keys of former hosts in whose place a host would have another key of the same owner.

Provisioning does not generate such a key. One that exists is archived, with a warning. The vault has no index by owner,
so all records are read, but only for a new key with another owner than its host. One worker does it for the run.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence, Set

from ....module_utils._base import messages
from ....module_utils._base.errors import SharingRefused
from ....module_utils._base.formats import age_locations, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ..._ansible import run_notes
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import difference_texts
from ..._custody.archive.archive_decisions import ArchiveDecision
from ..._items import typed
from ..._items.declarations import Declaration
from ..._state.ledger import differences, holdings, location_notes, records
from ..._state.ledger.commands import format_command, format_variables
from ..._state.ledger.differences import Difference

_MAX_WARNINGS = 10


def find_refusals(
    host: ManagedHost, declared: Sequence[Declaration], default_owner: str | None, expected: Collection[str]
) -> dict[str, SharingRefused]:
    """Return, by location, why none of these archived items may get a new key.

    Args:
        expected: The locations of the host's own archived keys.
    """
    archived = {age_locations.get_file(location) for location in expected}
    owners = {}
    for item in declared:
        is_waived = item.options.get("lost") == "replace" or typed.is_true(item.options.get("split_shared"))
        if not is_waived and location_notes.normalize(item.key) not in archived:
            owners[item.key] = str(item.options.get("key_owner") or default_owner or host.name)
    found = _find_left_keys(host, owners, own_ids=set())
    return {key.location: _explain_refusal(host, key, owners[key.location]) for key, _revisions in found}


def _explain_refusal(host: ManagedHost, key: Difference, owner: str) -> SharingRefused:
    former = escape_controls(key.former_host)
    cause = (
        f"{key.location} was not generated, because {former}, which is not in the inventory, had the key "
        f"{key.key_id[:16]}... at this location for the same owner"
    )
    keys = [{"key_id": key.key_id, "key": key.location}]
    variables = {"keyops_host": host.name, "keyops_reason": "lost", "keyops_key_owner": owner}
    command = format_command(host.inventory, "request", format_variables({**variables, "keyops_request_keys": keys}))
    text = "set lost: replace in the item for one run"
    start_anew = offer(text, "set_option", key=key.location, option="lost", value="replace", key_id=key.key_id)
    request = offer("request that key by its ID", "recover", keyops_request_keys=json.dumps(keys), **variables)
    remedy = f"If {former} is still in service, set split_shared: true. If its data is not needed, " + start_anew
    remedy += f". If {host.name} replaces it, " + request + f": {command}"
    return Message("second-key-for-owner", cause, remedy, place=key.location).build_error(SharingRefused)


def report(host: ManagedHost, decisions: Sequence[ArchiveDecision]) -> None:
    """Report each key of a former host in whose place this host archives one of its first keys."""
    to_seal = [decision for decision in decisions if decision.state == "seal"]  # in check mode, also future keys
    owners = {new.row["key"]: new.key_owner for new in to_seal}
    found = _find_left_keys(host, owners, {decision.row["key_id"] for decision in decisions})
    for key, revisions in found[:_MAX_WARNINGS]:
        text = difference_texts.explain(key, revisions, host.inventory)
        cause = escape_controls(f"{key.location}: {text.detail}")
        remedy = text.build_remedy()
        remedy = Remedy(escape_controls(remedy.text), remedy.steps)
        messages.report(Message("former-hosts-key-missing", cause, remedy, key.location, key.key_id))
    if len(found) > _MAX_WARNINGS:
        cause = f"it lacks {len(found) - _MAX_WARNINGS} more keys of former hosts"
        messages.report(Message("former-hosts-key-missing", cause, Remedy("run the audit")))


def _find_left_keys(
    host: ManagedHost, owners: Mapping[str, str], own_ids: Set[str | None]
) -> list[tuple[Difference, Sequence[Record]]]:
    """Return the keys that former hosts had at these locations for their owners, each with its archive record."""
    # No former host had a key in the working directory of a delivery.
    owners = {key: owner for key, owner in owners.items() if owner != host.name and WORK_DIRECTORY not in key}
    former_hosts = _find_former_hosts(host, set(owners.values())) if owners else set()
    if not former_hosts:
        return []

    expected = holdings.find_archived_keys(host.required_vault, former_hosts)
    key_ids = {key_id for keys in expected.values() for key_id in keys.values()}
    archives = records.read_valid(host.required_vault, key_ids - own_ids)
    left = differences.LeftKeys(expected, archives)
    now = times.format_time(times.now())
    found = [key for location, owner in owners.items() for key in left.match(host.name, location, owner, now)]
    return [(key, archives[key.key_id]) for key in found]


def _find_former_hosts(host: ManagedHost, owners: Iterable[str]) -> set[str]:
    """Return the hosts outside the inventory that have archived keys for these owners."""
    topic = f"former hosts in {host.required_vault.address}"
    with run_notes.lock(topic):
        if run_notes.read(topic):
            return {name for owner in owners for name in run_notes.read(f"{topic} of {owner}")}

        index = differences.index_former_hosts(
            records.iterate_all_valid(host.required_vault), [host.name, *host.all_names]
        )
        for owner, names in index.items():
            for name in names:
                run_notes.add(f"{topic} of {owner}", name)
        run_notes.add(topic, "complete")
    return {name for owner in owners for name in index.get(owner, ())}
