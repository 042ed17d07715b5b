# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge the statements that agents have signed in a copy of the vault into the vault, which was in use meanwhile.

A statement is merged if its path ends with an agent's ID and a number, and that agent has signed it. If the vault has
a different statement under that number, it gets the next free number. A statement that a decision has since destroyed
is not restored, and one for revisions that the vault lacks is skipped (see diverged_handovers.py). Readers verify the
content of statements, as always.

The events, legal holds and destruction marks that only the copy has are merged too (see merged_history.py), and
so are its notes about requests for disk keys.

Bans, freezes and other notes about incidents are unsigned (see lost_incidents.py). They are restored only if the same
call accepts a rollback, by which the operator vouches for the copy. Otherwise a warning names them.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError, SignatureInvalid
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import join_first
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import vault_merge as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import released_disk_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import key_summary
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._copies import diverged_handovers, merged_history
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import lost_incidents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import acceptances, event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging, thinned_series
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.named import rename_option_in_errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault

#: Values that show that the operator mistook a reason option for a switch.
_SWITCH_VALUES = ("", "yes", "no", "y", "n", "true", "false", "on", "off", "0", "1", "none", "null", "reason")
_AFTER_ROLLBACK = (
    "Approved destructions can be carried out again: compare decisions and holds in the status first. Repeat each run "
    "of compromise and retire_host since the backup, unless a newer copy has restored its result."
)
#: The vault prefixes under which agents store their signed statements.
_STATEMENT_PREFIXES = (paths.APPROVALS, paths.UNFREEZE_APPROVALS)
#: The number of statements in memory at once. Some have half a megabyte.
_PAGE_SIZE = 8
#: The number of lost notes that a message names. The summary names all.
_MAX_NAMED_LOSSES = 5


@dataclass
class _Agent:
    """A recovery agent's name and signing certificates. The keys of one agent ID may have several certificates."""

    name: str
    certificates: set[bytes] = field(default_factory=set)


@dataclass(frozen=True)
class _StoredSeries:
    """The state of one numbered series of statements in the vault.

    Attributes:
        names: Every path that the series ever had, including those of destroyed statements.
        digests: The digests of the statements that still exist.
    """

    names: frozenset[str]
    digests: frozenset[str]


@dataclass
class _MissingStatements:
    """The statements that the copy has and the vault lacks.

    Attributes:
        new: The paths of the statements to merge, ordered by series and number.
        unsigned: The paths of the statements that no known agent has signed.
        diverged: The paths of the handovers and takeovers that depend on revisions that the vault lacks.
        destroyed: The number of statements whose paths were destroyed in the vault.
    """

    new: list[str] = field(default_factory=list)
    unsigned: list[str] = field(default_factory=list)
    diverged: set[str] = field(default_factory=set)
    destroyed: int = 0


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add to the vault (the key archive's store) what was written only to an SQLite copy of it.

    The options ``accept_rollback`` and ``accept_new_vault`` also log the operator's consent to use a vault that was
    reset to an earlier state, or that replaces another one. That is skipped if an object of the copy was rejected.
    """
    copy_path = task.params["copy"]
    reasons = _read_reasons(task.params)
    if not copy_path and not reasons:
        raise OptionError("copy: is required, unless accept_rollback or accept_new_vault is given")
    if copy_path and not os.path.isabs(copy_path):
        raise OptionError("copy: is not an absolute path")

    result: protocol.Result = {"changed": False, "results": [], "rejected": [], "summary": [], "warnings": []}
    if copy_path:
        with rename_option_in_errors("copy"):
            copy = open_vault({"backend": "sqlite", "path": copy_path}, check_mode=True, may_create=False)
        with copy:
            result = _merge_copy(task, copy)
            _restore_incidents(task, copy, {} if result["rejected"] else reasons, result)

    if result["rejected"]:
        reasons = {}
    for option, reason in reasons.items():
        accept = _ACCEPTANCES[option]
        changed, summary_line = accept(task, reason)
        result["changed"] |= changed
        result["summary"] = [*result["summary"], summary_line]

    if acceptances.ROLLBACK not in reasons:
        result["warnings"] += known_heads.list_warnings(task.vault)
    return {**result, "left": _list_remaining_steps(result["rejected"])}


def _restore_incidents(
    task: ControllerTask[protocol.Options], copy: Vault, reasons: Mapping[str, str], result: protocol.Result
) -> None:
    """Restore the notes about incidents if the operator vouches for the copy, and name each of them in ``result``."""
    losses = lost_incidents.find(copy, task.vault)
    if not losses:
        return

    # A rollback does not explain a copy with another log, which may be a different vault's file given by mistake.
    first_event = [paths.event(1)]
    is_same_log = copy.read(first_event) == task.vault.read(first_event)
    option = acceptances.ROLLBACK if is_same_log else acceptances.NEW_VAULT
    is_trusted = option in reasons

    descriptions = [loss.description for loss in losses]
    if is_trusted:
        if not task.check_mode:
            detail = f"restored {len(losses)} note(s) about incidents from a copy: {reasons[option]}"
            task.log.write("merge", "success", [("", description) for description in descriptions], detail)
            lost_incidents.restore(copy, task.vault, losses)
        label = "Would be restored" if task.check_mode else "Restored"
        result["changed"] = True
        result["summary"] += [f"{label}: {description}" for description in descriptions]
        return

    result["summary"] += [f"NOT restored: {description}" for description in descriptions]
    result["warnings"].append(_explain_losses(losses, option))


def _explain_losses(losses: Sequence[lost_incidents.Loss], option: str) -> str:
    """Return the message about notes that were not restored. ``option`` is the one that vouches for the copy."""
    examples = join_first([loss.description for loss in losses], _MAX_NAMED_LOSSES)
    variable = f"keyops_{option}"
    restore = offer(f"repeat this command with -e {variable}=REASON", "repeat", **{variable: "REASON"})
    origin = "this vault's newer file" if option == acceptances.ROLLBACK else "the vault that this one replaces"
    return (
        f"{len(losses)} note(s) about incidents are only in the copy, and were not restored: {examples}. They are "
        f"unsigned, and a ban is permanent. If the copy is {origin} and has stayed in your custody, {restore}. "
        "Otherwise find out who changed the copy, and repeat only the runs that your own records confirm."
    )


def _list_remaining_steps(rejected: Sequence[str]) -> list[str]:
    """Return what to do about the statements that were not merged, if there are any."""
    if not rejected:
        return []
    problem = f"{len(rejected)} statement(s) in the copy were not merged, such as {rejected[0]}"
    remedy = (
        "Add the successor to keyops_recovery_groups and run merge again; if there is none, find out who changed the "
        "copy."
    )
    return [f"{problem}: no known agent has signed them. {offer(remedy, 'investigate')}"]


def _read_reasons(params: protocol.Options) -> dict[str, str]:
    """Return the texts of the options ``accept_rollback`` and ``accept_new_vault`` that are set, by option name.

    Each is the operator's reason for using a vault that was restored from a backup or replaced. Raise OptionError for a
    value such as "yes", which shows that the option was mistaken for a boolean.
    """
    given = {
        acceptances.ROLLBACK: params["accept_rollback"],
        acceptances.NEW_VAULT: params["accept_new_vault"],
    }
    reasons = {}
    for option, reason in given.items():
        if not reason:
            continue
        if reason.strip().lower() in _SWITCH_VALUES:
            raise OptionError(f"{option}: is a reason for the event log, not a switch; omit it to accept nothing")
        reasons[option] = reason
    return reasons


def _accept_rollback(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Log that the operator accepts that the vault has gone back to an earlier state, as after restoring a backup.

    Returns:
        Whether there was a rollback, and a line for the summary.
    """
    if not task.log.accept_rollback(reason):
        return False, "There is no rollback to accept."
    verb = "would be" if task.check_mode else "was"
    return True, f"The rollback {verb} accepted. {_AFTER_ROLLBACK}"


def _accept_new_vault(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Record that the operator accepts this vault for hosts whose keys were archived in another vault.

    Returns:
        Whether the acceptance is new, and a line for the summary.
    """
    if acceptances.is_recorded(task.vault, [acceptances.NEW_VAULT]):
        return False, "This vault is already accepted."

    if not task.check_mode:
        task.log.write(acceptances.NEW_VAULT, "success", detail=reason)
    verb = "would be" if task.check_mode else "was"
    return True, (
        f"This vault {verb} accepted for hosts whose keys were archived elsewhere. "
        "Run the playbook archive: until then, this vault cannot recover their keys."
    )


#: The handlers by option name, which is also the action of the event that each one writes.
_ACCEPTANCES = {acceptances.ROLLBACK: _accept_rollback, acceptances.NEW_VAULT: _accept_new_vault}


def _merge_copy(task: ControllerTask[protocol.Options], copy: Vault) -> protocol.Result:
    """Add to the vault what only its copy has, except in check mode, and return the module's result.

    That covers the recovery agents' signed approvals and other messages, log events, legal holds, and the markers which
    record that an archived key was destroyed.
    """
    agents = _list_agents(task)
    statements = _find_missing_statements(copy, task.vault, agents)
    counts_by_agent = Counter(path.split("/")[-2] for path in statements.new)
    retention = merged_history.find_retention_changes(copy, task.vault)
    key_states = _describe_key_states(retention)
    event_objects = merged_history.pack_diverged_events(copy, task.vault)
    disk_notes = released_disk_keys.list_unmerged_notes(copy, task.vault)

    changed = bool(statements.new or event_objects or key_states or disk_notes)
    if changed and not task.check_mode:
        # The event is written first, as for an approval.
        detail = _build_event_detail(copy, agents, counts_by_agent)
        new_head = task.log.write("merge", "success", key_states.items(), detail)
        task.log.remember_head(new_head, binds_copies=bool(key_states))

        task.vault.create(event_objects)
        for key_id, note in disk_notes:
            released_disk_keys.add_note(task.vault, [key_id], note)
        for path in statements.new:
            content = copy.read([path])[path]
            thinned_series.add(task.vault, _get_series_prefix(path), content)
        task.vault.create(retention.objects)

    rows: list[protocol.Row] = []
    for agent_id, count in counts_by_agent.items():
        rows.append({"agent": agents[agent_id].name, "agent_id": agent_id, "statements": count})
    rows.sort(key=lambda row: (row["agent"], row["agent_id"]))
    return {
        "changed": changed,
        "results": rows,
        "rejected": statements.unsigned + retention.rejected,
        "summary": key_summary.summarize(copy, key_states),
        "warnings": list(_list_warnings(copy, task.vault, statements, retention)),
    }


def _describe_key_states(retention: merged_history.RetentionChanges) -> dict[str, str]:
    """Return, by key ID, a log text that says what merging a copy of the vault changes for an archived key.

    Either the key's legal holds change, or it is marked as destroyed. If both apply, only the destruction is named.
    """
    states = dict.fromkeys(sorted(retention.held), "holds from the copy")
    for key_id, decision_id in retention.marked.items():
        states[key_id] = f"marked as destroyed by decision {decision_id}"
    return states


def _build_event_detail(copy: Vault, agents: Mapping[str, _Agent], counts_by_agent: Mapping[str, int]) -> str:
    """Return the text of the log event for merging a copy of the vault into the original.

    It has the number of signed messages merged for each recovery agent, and identifies the copy's last log event.
    """
    entries = [f"{agents[agent_id].name} ({count})" for agent_id, count in sorted(counts_by_agent.items())]
    signers = ", ".join(entries) or "nobody"
    head = event_log.read_head(copy)
    return f"statements of {signers}, from a copy whose log had event {head.number}, {head.digest}"


def _list_warnings(
    copy: Vault, vault: Vault, statements: _MissingStatements, retention: merged_history.RetentionChanges
) -> Iterator[str]:
    """Yield warnings about what cannot be merged from a copy of the vault into the original.

    Also warn about archived keys that are destroyed in the copy but still in the vault: they must be destroyed again.
    """
    unsigned = statements.unsigned
    if unsigned:
        text = f"{len(unsigned)} statements were not merged, such as {unsigned[0]}: no known agent has signed them"
        yield f"{text}. A successor must be listed in recovery_groups"
    if statements.diverged:
        remedy = offer("Run the playbook agents to repeat the change", "run", playbook="agents")
        yield (
            f"{len(statements.diverged)} statement(s) of a change of agents were not merged, such as "
            f"{min(statements.diverged)}: they depend on revisions that the vault lacks. {remedy}, and keep the copy "
            "until it is complete"
        )
    if statements.destroyed:
        yield f"{statements.destroyed} statements were skipped: a decision has destroyed them in the vault"
    for decision_id in sorted(set(retention.marked.values())):
        yield f"destroyed keys are back in the vault: run the playbook decide again with the decision {decision_id}"

    write_offs = set(copy.list(paths.WRITE_OFFS)) - set(vault.list(paths.WRITE_OFFS))
    if write_offs:
        yield f"{len(write_offs)} write-off(s) are only in the copy and are not merged; run the playbook status"

    unmerged = sorted(_list_records_and_disk_checks(copy) - _list_records_and_disk_checks(vault))
    if unmerged:
        yield (
            f"{len(unmerged)} record(s) or disk check(s) are only in the copy and are not merged, such as "
            f"{unmerged[0]}; keep the copy, and run the playbooks archive and audit"
        )


def _list_records_and_disk_checks(vault: Vault) -> set[str]:
    """Return the vault paths of all archive records, and of all notes about tested LUKS keyslots."""
    return set(vault.list(paths.RECORDS) + vault.list(paths.DISK_SLOTS))


def _get_series_prefix(path: str) -> str:
    """Return a vault path without its final sequence number, such as ``a/b/`` for ``a/b/3``."""
    return path.rsplit("/", 1)[0] + "/"


def _list_agents(task: ControllerTask[protocol.Options]) -> dict[str, _Agent]:
    """Return, by ID, the name and signing certificates of every known recovery agent (a holder of key shares).

    They come from the vault's records of archived keys, and from the option ``recovery_groups``.
    """
    agents: dict[str, _Agent] = {}
    for valid_revisions, _current_revisions in current_revisions.iterate_valid_and_current(task.vault):
        for revisions in valid_revisions.values():
            for revision in revisions:
                for recorded_group in revision.groups:
                    for agent in recorded_group.agents:
                        _add_agent(agents, agent.agent_id, agent.name, agent.signing_certificate)

    group_options = task.params["recovery_groups"]
    if group_options:
        for group in parse_groups(group_options, task.params["minimum_threshold"], None):
            for successor in group.agents:
                _add_agent(agents, successor.agent_id, successor.name, successor.signing_certificate)
    return agents


def _add_agent(agents: dict[str, _Agent], agent_id: str, name: str, certificate: bytes) -> None:
    """Add a recovery agent's signing certificate to ``agents``. The first name given for an agent ID is kept."""
    if agent_id not in agents:
        agents[agent_id] = _Agent(name)
    agents[agent_id].certificates.add(certificate)


def _find_missing_statements(copy: Vault, vault: Vault, agents: Mapping[str, _Agent]) -> _MissingStatements:
    """Find the recovery agents' signed messages, such as approvals, that the vault's copy has and the vault lacks.

    The result has the paths to merge, the paths that none of ``agents`` has validly signed, and the number of messages
    that were deliberately destroyed in the vault.
    """
    missing = _MissingStatements()
    stored_by_series: dict[str, _StoredSeries] = {}
    copy_paths = chain.from_iterable(paging.walk_paths(copy, prefix) for prefix in _STATEMENT_PREFIXES)
    while page := list(islice(copy_paths, _PAGE_SIZE)):
        in_copy = copy.read(page)
        in_vault = vault.read(page)
        for path in page:
            if path not in in_copy or in_copy[path] == in_vault.get(path):
                continue

            series = _get_series_prefix(path)
            if series not in stored_by_series:
                stored_by_series[series] = _read_stored_series(vault, series)
            stored = stored_by_series[series]

            if path in stored.names and path not in in_vault:
                missing.destroyed += 1
            elif canonical.hash_bytes(in_copy[path]) in stored.digests:
                continue  # the vault has this statement under another number
            elif _is_signed_by_agent(path, in_copy[path], agents):
                missing.new.append(path)
            else:
                missing.unsigned.append(path)

    missing.diverged = diverged_handovers.find(copy, vault, missing.new)
    missing.new = sorted(set(missing.new) - missing.diverged, key=_split_series_and_number)
    return missing


def _split_series_and_number(path: str) -> tuple[str, int]:
    """Split a vault path into its prefix and its final sequence number: ``a/b/3`` gives ``("a/b/", 3)``."""
    number = int(path.rsplit("/", 1)[1])
    return _get_series_prefix(path), number


def _read_stored_series(vault: Vault, series: str) -> _StoredSeries:
    """Return all paths ever used under the vault prefix ``series``, and the digests of the objects that still exist."""
    digests = frozenset(canonical.hash_bytes(content) for _path, content in thinned_series.walk(vault, series))
    return _StoredSeries(frozenset(vault.list(series)), digests)


def _is_signed_by_agent(path: str, envelope: bytes, agents: Mapping[str, _Agent]) -> bool:
    """Return whether a DSSE envelope is signed by the recovery agent whom its vault path names.

    The path must end with ``/<agent ID>/<number>``, and that ID must be in ``agents``.
    """
    agent_id, number = path.split("/")[-2:]
    try:
        payload_type = canonical.loads(envelope).get("payloadType", "")
    except (FormatError, AttributeError):
        return False
    if agent_id not in agents or not number.isdecimal():
        return False

    for certificate in agents[agent_id].certificates:
        try:
            public_keys.verify(envelope, payload_type, certificate)
        except (FormatError, SignatureInvalid):
            continue
        return True
    return False
