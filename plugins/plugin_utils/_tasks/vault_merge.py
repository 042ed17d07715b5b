# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What agents have signed in a copy of the vault comes into the vault itself, which was in use meanwhile.

A statement is taken when its name ends with the ID of an agent, and that agent has signed it. Where the vault has
another one of the same number, it gets the next free number. What was destroyed by a decision since does not come back.
Whoever reads statements verifies what they say, as ever.
The events that only the copy has are kept, too, and so are its holds and destruction marks (merged_history.py).
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError, SignatureInvalid
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import vault_merge as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, key_summary
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._copies import merged_history
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import acceptances, event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging, thinned_series
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.named import naming_option
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault

_NOT_REASONS = ("", "yes", "no", "y", "n", "true", "false", "on", "off", "0", "1", "none", "null", "reason")
_AFTER_ROLLBACK = "Approved destructions can be carried out again: compare decisions and holds in the status first."
#: Where agents write.
_FOLDERS = ("approvals/", "lifts/")
#: Statements in memory at once: some have half a megabyte.
_PAGE = 8


@dataclass
class _Agent:
    """Who may sign as an agent ID: the same keys may have several certificates."""

    name: str
    certificates: set[bytes] = field(default_factory=set)


#: The next run of the playbook agents writes these again.
_NOTES_OF_AGENTS = ("freezes/agent/", "freezes/successor/", "freezes/alarm/")


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Merge a copy; then accept a rollback or a new vault, if the task says so and nothing was rejected."""
    path = task.params["copy"]
    given = {
        acceptances.ROLLBACK: task.params["accept_rollback"],
        acceptances.NEW_VAULT: task.params["accept_new_vault"],
    }
    reasons = {option: reason for option, reason in given.items() if reason}
    if not path and not reasons:
        raise OptionError("copy: is required, unless accept_rollback or accept_new_vault is given")
    for option, reason in reasons.items():
        if reason.strip().lower() in _NOT_REASONS:
            raise OptionError(f"{option}: is a reason for the event log, not a switch; omit it to accept nothing")
    if path and not os.path.isabs(path):
        raise OptionError("copy: is not an absolute path")
    result: protocol.Result = {"changed": False, "results": [], "rejected": [], "summary": [], "warnings": []}
    if path:
        with naming_option("copy"):
            copy = open_vault({"backend": "sqlite", "path": path}, check_mode=True, make=False)
        with copy:
            result = _merge(task, copy)
    if result["rejected"]:
        reasons = {}
    for option, reason in reasons.items():
        changed, outcome = _ACCEPTANCES[option](task, reason)
        result["changed"] |= changed
        result["summary"] = [*result["summary"], outcome]
    if acceptances.ROLLBACK not in reasons:
        result["warnings"] += known_heads.list_warnings(task.vault)
    return dict(result)


def _accept_rollback(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Return whether there was a rollback, and the line for the summary."""
    lost = known_heads.find_lost(task.vault)
    if not lost:
        return False, "There is no rollback to accept."
    if not task.check_mode:
        detail = f"the log had event {lost[-1].number}, {lost[-1].digest}: {reason}"
        task.log.write(acceptances.ROLLBACK, "success", detail=detail)
        known_heads.forget(task.vault, lost)
    return True, f"The rollback {'would be' if task.check_mode else 'was'} accepted. {_AFTER_ROLLBACK}"


def _accept_new_vault(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Return whether the acceptance is new, and the line for the summary."""
    if acceptances.is_recorded(task.vault, [acceptances.NEW_VAULT]):
        return False, "This vault is already accepted."
    if not task.check_mode:
        task.log.write(acceptances.NEW_VAULT, "success", detail=reason)
    return True, (
        f"This vault {'would be' if task.check_mode else 'was'} accepted for hosts whose keys were archived elsewhere. "
        "Run the playbook archive: until then, this vault cannot recover their keys."
    )


#: By option, which is also the action of its event.
_ACCEPTANCES = {acceptances.ROLLBACK: _accept_rollback, acceptances.NEW_VAULT: _accept_new_vault}


def _merge(task: ControllerTask[protocol.Options], copy: Vault) -> protocol.Result:
    agents = _list_agents(task)
    new, strange, destroyed = _find_new(copy, task.vault, agents)
    retention = merged_history.read_missing(copy, task.vault)
    states = dict.fromkeys(sorted(retention.held), "holds from the copy")
    states.update({key_id: f"marked as destroyed by decision {name}" for key_id, name in retention.marked.items()})
    counted = Counter(path.split("/")[-2] for path in new)
    log = merged_history.read_own_events(copy, task.vault)
    if (new or log or states) and not task.check_mode:
        # The event comes first, as with an approval.
        names = ", ".join(f"{agents[agent_id].name} ({number})" for agent_id, number in sorted(counted.items()))
        head = event_log.read_head(copy)
        detail = f"statements of {names or 'nobody'}, from a copy whose log had event {head.number}, {head.digest}"
        written = task.log.write("merge", "success", states.items(), detail)
        task.log.remember_head(written, binds_copies=bool(states))
        task.vault.create(log)
        for path in new:
            thinned_series.add(task.vault, _name_series(path), copy.read([path])[path])
        task.vault.create(retention.objects)
    results: list[protocol.Row] = [
        {"agent": agents[agent_id].name, "agent_id": agent_id, "statements": number}
        for agent_id, number in sorted(counted.items(), key=lambda item: (agents[item[0]].name, item[0]))
    ]
    return {
        "changed": bool(new or log or states),
        "results": results,
        "rejected": [*strange, *retention.rejected],
        "summary": key_summary.summarize(copy, states),
        "warnings": list(_list_warnings(copy, task.vault, strange, destroyed, retention)),
    }


def _list_warnings(
    copy: Vault, vault: Vault, strange: list[str], destroyed: int, retention: merged_history.Retention
) -> Iterator[str]:
    if strange:
        text = f"{len(strange)} statements were not merged, such as {strange[0]}: no known agent has signed them"
        yield f"{text}. A successor must be listed in recovery_groups"
    if destroyed:
        yield f"{destroyed} statements were skipped: a decision has destroyed them in the vault"
    for decision_id in sorted(set(retention.marked.values())):
        yield f"destroyed keys are back in the vault: run the playbook decide again with the decision {decision_id}"
    if write_offs := set(copy.list(paths.WRITE_OFFS)) - set(vault.list(paths.WRITE_OFFS)):
        yield f"{len(write_offs)} write-off(s) are only in the copy and are not merged; run the playbook status"
    only_in_copy = {*copy.list("records/"), *copy.list("freezes/")} - {*vault.list("records/"), *vault.list("freezes/")}
    if newer := sorted(path for path in only_in_copy if not path.startswith(_NOTES_OF_AGENTS)):
        yield (
            f"{len(newer)} record(s) or freeze(s) are only in the copy and are not merged, such as {newer[0]}; keep "
            "the copy, and run the playbooks archive and audit"
        )


def _name_series(path: str) -> str:
    return path.rsplit("/", 1)[0] + "/"


def _list_agents(task: ControllerTask[protocol.Options]) -> dict[str, _Agent]:
    """By ID the agents of all records and of the option ``recovery_groups``."""
    agents: dict[str, _Agent] = {}
    for sound, dummy in current_revisions.walk_present(task.vault):
        for revision in (revision for series in sound.values() for revision in series):
            for agent in (agent for group in revision.groups for agent in group.agents):
                agents.setdefault(agent.agent_id, _Agent(agent.name)).certificates.add(agent.signing_certificate)
    groups = task.params["recovery_groups"]
    for group in parse_groups(groups, task.params["minimum_threshold"], None) if groups else ():
        for successor in group.agents:
            known = agents.setdefault(successor.agent_id, _Agent(successor.name))
            known.certificates.add(successor.signing_certificate)
    return agents


def _find_new(copy: Vault, vault: Vault, agents: Mapping[str, _Agent]) -> tuple[list[str], list[str], int]:
    """Names of statements that the vault lacks, in the order of their numbers; of those that nobody signed; and how
    many it had before they were destroyed."""
    new: list[str] = []
    strange: list[str] = []
    destroyed = 0
    known: dict[str, _Known] = {}
    listed = (path for folder in _FOLDERS for path in paging.walk_paths(copy, folder))
    while names := list(islice(listed, _PAGE)):
        theirs = copy.read(names)
        ours = vault.read(names)
        for path in (path for path in names if path in theirs and theirs[path] != ours.get(path)):
            series = _name_series(path)
            own = known.get(series) or known.setdefault(series, _read_known(vault, series))
            if path in own.names and path not in ours:
                destroyed += 1
            elif canonical.hash_bytes(theirs[path]) not in own.digests:
                (new if _is_signed(path, theirs[path], agents) else strange).append(path)
    return sorted(new, key=lambda path: (_name_series(path), int(path.rsplit("/", 1)[1]))), strange, destroyed


@dataclass(frozen=True)
class _Known:
    """What a series of the vault has: all names that it ever had, and the digests of what is there."""

    names: frozenset[str]
    digests: frozenset[str]


def _read_known(vault: Vault, series: str) -> _Known:
    digests = frozenset(canonical.hash_bytes(content) for dummy, content in thinned_series.walk(vault, series))
    return _Known(frozenset(vault.list(series)), digests)


def _is_signed(path: str, envelope: bytes, agents: Mapping[str, _Agent]) -> bool:
    """Whether the agent whose ID is in the name has signed it, and the name ends with a number."""
    agent_id, number = path.split("/")[-2:]
    try:
        kind = canonical.loads(envelope).get("payloadType", "")
    except (FormatError, AttributeError):
        return False
    for certificate in agents[agent_id].certificates if agent_id in agents and number.isdecimal() else ():
        try:
            public_keys.verify(envelope, kind, certificate)
        except (FormatError, SignatureInvalid):
            continue
        return True
    return False
