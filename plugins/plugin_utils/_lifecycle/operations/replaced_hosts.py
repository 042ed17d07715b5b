# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn a new host that gets its own key where a former host had another key of the same owner.

It only warns, because the other host may be in use in another inventory. The vault has no index by owner, so all
records are read, but only for a host's first archive with an owner other than itself. One worker does it for the run.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._base import messages
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ..._ansible import run_notes
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import difference_texts
from ..._custody.archive.archive_decisions import ArchiveDecision
from ..._state.ledger import differences, holdings, records

_MAX_WARNINGS = 10


def report(host: ManagedHost, decisions: Sequence[ArchiveDecision]) -> None:
    """Report each key of a former host in whose place this host archives one of its first keys."""
    to_seal = [decision for decision in decisions if decision.state == "seal"]  # in check mode, also future keys
    owners = {new.row["key"]: new.key_owner for new in to_seal if new.key_owner != host.name}
    # No former host had a key in the working directory of a delivery.
    owners = {location: owner for location, owner in owners.items() if WORK_DIRECTORY not in location}
    former_hosts = _find_former_hosts(host, set(owners.values())) if owners else set()
    if not former_hosts:
        return

    expected = holdings.find_archived_keys(host.required_vault, former_hosts)
    key_ids = {key_id for keys in expected.values() for key_id in keys.values()}
    archives = records.read_valid(host.required_vault, key_ids - {decision.row["key_id"] for decision in decisions})
    left = differences.LeftKeys(expected, archives)
    now = times.format_time(times.now())
    found = [key for location, owner in owners.items() for key in left.match(host.name, location, owner, now)]
    for key in found[:_MAX_WARNINGS]:
        text = difference_texts.explain(key, archives[key.key_id], host.inventory)
        cause = escape_controls(f"{key.location}: {text.detail}")
        remedy = text.build_remedy()
        remedy = Remedy(escape_controls(remedy.text), remedy.steps)
        messages.report(Message("key-of-replaced-host", cause, remedy, key.location, key.key_id))
    if len(found) > _MAX_WARNINGS:
        cause = f"it lacks {len(found) - _MAX_WARNINGS} more keys of former hosts"
        messages.report(Message("key-of-replaced-host", cause, Remedy("run the audit")))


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
