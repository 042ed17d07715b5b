# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run recovery_agents: one round of bringing the vault into line with the inventory's recovery groups.

1. Store the agents' replies.
2. Carry out every step that has all its signatures, with the entry file of that step's module.
3. Write the letters that are due, and withdraw all others.
4. Record in the vault what other credentials cannot find out: absent agents, the state of handovers, and the
   groups to which keys may be sealed.

The vault has all the state, so a killed run can be repeated. In check mode, replies and new objects go to a copy in
memory.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import MissingLibrary, ObjectNotFound
from ...module_utils._base.formats import paths, spoken_code
from ...module_utils._base.formats.freeze import compute_freeze_id
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.formats.record import Record, check_id
from ...module_utils._base.fs import safe_files
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._custody.sealing.groups import parse_groups
from ...module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ...module_utils._pki.statements.codec import check_reason
from ...module_utils._pki.statements.letter_statement import DECLINED, DONE, STEPS, Letter, Step
from ...module_utils._protocol import handover_completion as completion_protocol
from ...module_utils._protocol import key_destruction as destruction_protocol
from ...module_utils._protocol import recovery_agents as protocol
from ...module_utils._protocol import share_protection as protection_protocol
from ...module_utils._protocol.common import GroupOption, TaskResult
from .._ansible import agent_doubts
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import mailbox
from .._custody.approvals.mailbox import SentLetter
from .._custody.membership import absence_recording, allowed_groups, handover_states
from .._custody.membership.group_policy import FindPolicy
from .._custody.recoverability.explanations import format_key_count
from .._custody.retention.revision_retirement import RevisionRetirement
from .._oversight.status.undeclared_items import InventoryItems
from .._state.ledger import alarms, decisions, records, retirement_waits, stored_shares
from .._state.ledger.entries import freezes
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from .._state.vault.predicted import PredictedVault
from .._state.vault.suggestion import suggest_stored
from .._workflows.letters import proof_requests, replies, retirement, revision_retiring, writing_off
from .._workflows.letters.agenda import Agenda, read_agenda
from .._workflows.letters.change_plan import DesiredGroup
from .._workflows.letters.outbox import Outbox, choose_directory, create_directories
from .._workflows.letters.replies import Reply
from .._workflows.letters.retirement import ShareRetirement
from . import handover_completion, key_destruction, share_protection

_BACKUPS_NOTE = "Earlier backups, deposits and letters still contain them."
_FORGED_RECORD_PROBLEM = (
    "Old shares remain, because other records name them too. One of these records is forged, and no run can tell "
    "which. Treat these keys as exposed to the former agents, and find out who has written to the vault."
)
_NO_DESTROYER_PROBLEM = Remedy(
    "Old shares can now be destroyed: set keyops_destroyer_vault to a login with the duty destroyer."
)


def run(task: ControllerTask[protocol.Options], find_policy: FindPolicy | None = None) -> TaskResult:
    """Take the next steps to make the archived keys' recovery agents match those in the inventory.

    This takes several runs. Each one stores the agents' replies, carries out the steps that they have approved, and
    writes the files that ask them for the next steps.

    Args:
        find_policy: Returns the policy of a host's keys; by default, the task's.
    """
    task.vault.require_every_read()
    group_options = task.params["recovery_groups"] or []
    parsed_groups = parse_groups(group_options, task.params["minimum_threshold"], None)
    groups = [DesiredGroup(group, option) for group, option in zip(parsed_groups, group_options)]
    proof_sample = proof_requests.parse_sample(task.params["proof_sample"])
    directory = choose_directory(task.vault, task.params["letters_dir"])
    if directory and not task.check_mode:
        create_directories(directory)
    event_log.require_not_migrated(task.vault)
    if task.check_mode:
        task = replace(task, vault=PredictedVault.of(task.vault))

    work = _Round(task, groups, find_policy or (lambda _host: task.policy), proof_sample)
    outbox = Outbox(task.vault, directory, task.check_mode)
    if directory:
        work.store_replies(os.path.join(directory, "inbox"))
    work.record_objections()

    if not work.has_objection:
        work.write_off()
        work.complete_changes()
        work.add_post_quantum_layers()
        work.retire_revisions()
        work.retire_old_shares()
    work.close_outdated()
    work.record_alarms()

    letters = work.write_letters(outbox)
    work.record_agent_states()
    work.record_groups(parsed_groups)
    return work.build_result(letters, outbox)


def _read_unfreeze_steps(task: ControllerTask[protocol.Options], last_round: Iterable[SentLetter]) -> dict[str, Step]:
    """Return, by key ID, the requests that recovery agents lift the block on a key's recovery (unfreeze it).

    These are the requests that the last run sent to the agents, and the one in this task's option ``unfreeze``.
    """
    steps = {}
    for sent in last_round:
        step = sent.letter.step
        if step.name == "unfreeze":
            steps[step.key_id] = step

    if task.params["unfreeze"]:
        key_id = check_id(task.params["unfreeze"], "unfreeze")
        reason = task.params["reason"] or ""
        check_reason(reason)
        contents = freezes.read_contents(task.vault, [key_id])[key_id]
        if not contents:
            suggestion = suggest_stored(task.vault, paths.FREEZES, key_id)
            remedy = offer("Correct the key ID, or run this without it", "correct")
            raise ObjectNotFound(f"unfreeze: key {key_id} is not frozen{suggestion}", remedy)
        steps[key_id] = Step("unfreeze", compute_freeze_id(key_id, contents), key_id=key_id, reason=reason)
    return steps


class _Round:
    """One run of recovery_agents. It reads the agenda again after each change that affects the remaining work.

    Attributes:
        has_objection: Whether an agent has declined a letter after agreeing to it. The run then carries out nothing.
    """

    def __init__(
        self,
        task: ControllerTask[protocol.Options],
        groups: Sequence[DesiredGroup],
        find_policy: FindPolicy,
        proof_sample: int | None,
    ) -> None:
        """Read from the archive what must be done so that its recovery agents match ``groups``, from the inventory."""
        self._task = task
        items = InventoryItems(task.list_key_locations)
        last_round = mailbox.read_last_round(task.vault)
        unfreezing = _read_unfreeze_steps(task, last_round)
        proof_request = proof_requests.read(task.vault, proof_sample, last_round)
        #: Reads the agenda from the objects themselves, as a write-off and a destruction require.
        self._read_agenda_without_scan = partial(
            read_agenda, task.vault, groups, unfreezing, proof_request, find_policy, items, task.inventory
        )
        self._agenda = self._read_agenda()
        self.has_objection = False
        self._has_new_letters = False
        self._has_new_notes = False
        #: The letters that replies in the inbox have declined, each with the agent's reason.
        self._declines: list[tuple[Letter, str]] = []
        #: A sentence for each change that this run has made.
        self._change_messages: list[str] = []
        self._group_messages: list[str] = []
        self._problems: list[Remedy] = []

    def _read_agenda(self) -> Agenda:
        """Read the work that is due, from a scan if the vault has one."""
        with self._task.vault.scanning(stores_contents=not self._task.check_mode):
            return self._read_agenda_without_scan()

    def _build_task[OptionsT](self, options: OptionsT) -> ControllerTask[OptionsT]:
        """Return a copy of this task with the options of another module."""
        task: ControllerTask[Any] = self._task
        return replace(task, params=options)

    def _write_event(self, action: str, outcome: str, keys: Iterable[tuple[str, str]], detail: str) -> None:
        """Write an event to the event log, except in check mode."""
        if not self._task.check_mode:
            self._task.log.write(action, outcome, keys, detail)

    def store_replies(self, inbox: str) -> None:
        """Store the recovery agents' replies from the inbox directory and delete their files; report rejected files."""
        rejected: dict[str, str] = {}
        used_files: set[str] = set()
        declining_replies: list[Reply] = []
        for reply in replies.walk_inbox(self._task.vault, inbox, rejected):
            outcome = self._store_reply(reply)
            file_names = ", ".join(os.path.basename(path) for path in reply.files)
            self._change_messages.append(f"{escape_controls(file_names)}: {outcome}.")
            used_files.update(reply.files)
            if reply.answer.outcome == DECLINED:
                declining_replies.append(reply)

        for reply in declining_replies:
            self._declines.append((reply.sent.letter, reply.answer.reason))
            objection = replies.explain_objection(self._task.vault, reply)
            if objection:
                for path in reply.files:
                    rejected[path] = objection
                self.has_objection = True

        for path, reason in rejected.items():
            remedy = offer("Remove it from the inbox.", "remove_file", path=path)
            self._problems.append(escape_controls(f"{path}: {reason}. ") + remedy)
        if not self._task.check_mode:
            for path in used_files - rejected.keys():
                safe_files.remove(path)  # the shares in a reply must not outlive those in the vault
        if used_files:
            self._agenda = self._read_agenda()

    def _store_reply(self, reply: Reply) -> str:
        """Log and store a recovery agent's reply unless it is a duplicate or no longer needed; describe the outcome."""
        addressee = reply.sent.letter.to
        step = reply.sent.letter.step
        answer = reply.answer
        reason = f" ({answer.outcome}: {answer.reason})" if answer.reason else ""
        if replies.is_duplicate(self._task.vault, reply):
            return f"duplicate; {addressee.name} has already answered this letter{reason}"
        if (addressee, step) not in self._agenda.due_letters:
            return f"stale; {addressee.name} is no longer asked to {STEPS[step.name]}{reason}"

        if not self._task.check_mode:
            key_ids = () if step.name == "prove" else self._agenda.due_letters[addressee, step].key_ids
            replies.write_event(self._task.log, reply, key_ids)
        replies.store(self._task.vault, reply)
        if answer.outcome == DONE:
            del self._agenda.due_letters[addressee, step]
        return f"{addressee.name} was asked to {STEPS[step.name]}: {answer.outcome}"

    def record_objections(self) -> None:
        """Record former recovery agents' objections to destroying their old secret shares, and postpone that.

        An objection may have come as a file, or through the key archive's server.
        """
        if not self._agenda.revision_retirements:
            return

        vault = self._task.vault
        declines = list(self._declines)
        for sent in mailbox.read_outstanding(vault):
            if sent.state == DECLINED and sent.answer:
                declines.append((sent.letter, sent.answer.reason))

        for letter, reason in declines:
            for pending in self._agenda.revision_retirements:
                if revision_retiring.is_objection(pending, letter):
                    message = revision_retiring.add_objection(vault, self._task.log, pending, letter.to.name, reason)
                    self._change_messages.append(message)
                    self._agenda = self._read_agenda()

    def write_off(self) -> None:
        """Record that nobody can recover the archived keys that the option ``write_off`` selects; destroy nothing."""
        task = self._task
        selectors = task.params["write_off"]
        if not selectors:
            return
        self._agenda = self._read_agenda_without_scan()
        sentences = writing_off.write_off(task.vault, task.log, self._agenda.survey, selectors, task.params["reason"])
        self._change_messages.extend(sentences)
        self._agenda = self._read_agenda()

    def retire_revisions(self) -> None:
        """Take the next step in destroying old secret shares whose own recovery agents are too few to approve that.

        The steps are to ask the current agents for approval, to start a waiting period, and to destroy the shares.
        """
        if any(pending.is_due for pending in self._agenda.revision_retirements):
            self._agenda = self._read_agenda_without_scan()

        vault = self._task.vault
        changes_before = len(self._change_messages)
        for pending in self._agenda.revision_retirements:
            if pending.decision_id is None:
                message = revision_retiring.request_decision(vault, self._task.log, pending)
                self._change_messages.append(message)
            elif pending.is_due:
                self._destroy_revisions(pending)
            elif pending.is_verified and not pending.wait.is_started:
                message = revision_retiring.start_waiting_period(vault, self._task.log, pending)
                self._change_messages.append(message)
        if len(self._change_messages) > changes_before:
            self._agenda = self._read_agenda()

        if self._problems:
            return
        if any(pending.is_due for pending in self._agenda.revision_retirements):
            self._problems.append(offer(_FORGED_RECORD_PROBLEM, "investigate"))

    def _destroy_revisions(self, pending: RevisionRetirement) -> None:
        """Destroy the secret shares of obsolete archive records, now that this is approved and due.

        Raise an error if the archive was rolled back.
        """
        destroyer = self._find_destroyer()
        if destroyer is None:
            return
        expected_heads = key_destruction.read_expected_heads(self._task.params)
        known_heads.require_current(self._task.vault, expected_heads)

        all_revisions = self._walk_all_revisions()
        message = revision_retiring.destroy(self._task.vault, destroyer, self._task.log, pending, all_revisions)
        if message:
            self._change_messages.append(f"{message} {_BACKUPS_NOTE}")

    def _walk_all_revisions(self) -> Iterator[Record]:
        """Yield all valid revisions of all keys' archive records."""
        for status in self._agenda.survey.keys.values():
            yield from status.key.revisions

    def record_alarms(self) -> None:
        """Copy the logged alarms that an archived key is used for signing, which is forbidden, into the key archive.

        Recovery requests and the messages to recovery agents can then show them.
        """
        logged = self._agenda.logged_alarms
        archived_ids = logged.keys() & self._agenda.survey.keys.keys()
        archived_alarms = {key_id: logged[key_id] for key_id in archived_ids}
        self._has_new_notes |= alarms.add_logged(self._task.vault, archived_alarms)

    def close_outdated(self) -> None:
        """Withdraw the records in the key archive that no longer apply.

        These are the waiting periods of destructions of old secret shares that are no longer planned, and an operator's
        statements that nobody can recover a key, if it is recoverable again.
        """
        vault = self._task.vault
        current_ids = {pending.decision_id for pending in self._agenda.revision_retirements}
        self._has_new_notes |= retirement_waits.close_others(vault, current_ids)

        sentences = writing_off.end_outdated(vault, self._task.log, self._agenda.survey)
        self._change_messages.extend(sentences)

    def record_agent_states(self) -> None:
        """Record which recovery agents are unavailable, and the progress of transferring secret shares to new agents.

        An agent who fails a test of decrypting their shares becomes unavailable; one who passes it is available again.
        """
        vault = self._task.vault
        roster = self._agenda.survey.roster
        revisions = list(self._walk_all_revisions())
        groups = self._task.params["recovery_groups"] or []
        self._has_new_notes |= absence_recording.record_absent(vault, groups, revisions, has_all_groups=True)
        self._has_new_notes |= absence_recording.record_proofs(vault, roster)
        handover_states.record(
            vault, roster.agent_ids, self._agenda.incoming_agent_ids, records.collect_agent_ids(revisions)
        )

    def record_groups(self, groups: Sequence[RecoveryGroup]) -> None:
        """Allow keys to be sealed to the inventory's groups, unless the lookup may have read the wrong agents."""
        doubt = agent_doubts.find(self._task.params["recovery_groups"] or [])
        if doubt:
            messages.report(doubt)
            return
        keys = [status.key for status in self._agenda.survey.keys.values()]
        latest = [key.revisions[-1] for key in keys if key.revisions]
        self._group_messages = allowed_groups.record(self._task.vault, groups, latest, self._agenda.pending_groups)
        self._has_new_notes |= bool(self._group_messages)

    def complete_changes(self) -> None:
        """Complete each change of recovery agents that has all its signatures; in check mode, only the first."""
        while self._agenda.completions:
            options = self._agenda.completions[0]
            if options["agent"]:
                subject = f"the replacement of {options['agent']}"
            else:
                subject = f"the new group {options['group']}"
            self._task.show(f"recovery_agents: completing {subject}")

            params = completion_protocol.Options(
                recovery_groups=self._task.params["recovery_groups"],
                minimum_threshold=self._task.params["minimum_threshold"],
                **options,
            )
            with messages.hold():  # add_post_quantum_layers reports a missing library
                result = handover_completion.run(self._build_task(params))
            if not result["changed"]:
                text = f"Cannot complete {subject}: {result.get('msg') or 'a share is missing'}"
                self._problems.append(text + remedies.read(result))
                return

            rows: list[completion_protocol.Row] = result["results"]
            completed_ids = {row["key_id"] for row in rows if row["changed"]}
            self._change_messages.append(f"Completed {subject} for {format_key_count(len(completed_ids))}.")
            if self._task.check_mode:
                return
            self._agenda = self._read_agenda()

    def add_post_quantum_layers(self) -> None:
        """Add post-quantum (ML-KEM) encryption to the secret shares of agents who have a certificate for it."""
        if not _has_post_quantum_agent(self._task.params["recovery_groups"] or []):
            return
        try:
            with messages.hold():  # agents without a post-quantum key are normal here
                rows: list[protection_protocol.Row] = self._protect_shares()["results"]
        except MissingLibrary as error:
            messages.report(stored_shares.describe_missing_layer(error.cause, error.remedy))
            return

        added = sum(row["added"] for row in rows)
        if added:
            self._change_messages.append(f"Added the post-quantum layer to {added} share(s).")
            self._agenda = self._read_agenda()

    def _protect_shares(self) -> TaskResult:
        """Run share_protection, unless a scan shows that no layer is missing. Each write would need a new scan."""
        task = self._task
        if task.check_mode or task.vault.is_remote:
            with task.vault.scanning(stores_contents=not task.check_mode):
                prediction = share_protection.run(replace(task, check_mode=True))
            if task.check_mode or not prediction["changed"]:
                return prediction
        return share_protection.run(task)

    def retire_old_shares(self) -> None:
        """Ask the recovery agents to approve destroying obsolete secret shares, or destroy them once approved."""
        while self._agenda.old_shares:
            old_shares = self._agenda.old_shares
            if not old_shares.decision_id:
                self._request_destruction(old_shares)
            elif self._agenda.is_approved:
                has_destroyed = self._destroy_old_shares(old_shares)
                if not has_destroyed:
                    return
            else:
                return
            self._agenda = self._read_agenda()

    def _request_destruction(self, old_shares: ShareRetirement) -> None:
        """Log and store a new decision to destroy these obsolete secret shares, for the recovery agents to approve."""
        reason = retirement.REASONS[old_shares.purpose]
        decision_id, envelope = retirement.sign_decision(old_shares.purpose, old_shares.targets, reason)
        keys = [(target.key_id, "asked for") for target in old_shares.targets]
        self._write_event(old_shares.purpose, "success", keys, f"decision {decision_id}: {reason}")
        decisions.create(self._task.vault, decision_id, envelope, old_shares.targets)

    def _find_destroyer(self) -> Vault | None:
        """Return an archive connection that may destroy objects; without one, report a problem and return None.

        In check mode, return the copy in memory instead.
        """
        is_server = not self._task.vault.is_local_database
        vault = self._task.vaults.get("destroyer_vault") if is_server else self._task.vault
        if vault is not None and vault.address == self._task.vault.address:
            return self._task.vault if self._task.check_mode else vault

        if _NO_DESTROYER_PROBLEM not in self._problems:
            self._problems.append(_NO_DESTROYER_PROBLEM)
        return None

    def _destroy_old_shares(self, old_shares: ShareRetirement) -> bool:
        """Destroy obsolete secret shares as the recovery agents have approved, and return whether there were any."""
        vault = self._find_destroyer()
        if vault is None:
            return False

        params = destruction_protocol.Options(
            recovery_groups=self._task.params["recovery_groups"] or [],
            expected_heads=self._task.params["expected_heads"],
            decision_id=old_shares.decision_id or "",
            purpose=old_shares.purpose,
            certificate=None,
            signing_key=None,
            signing_key_passphrase=None,
        )
        task = replace(self._build_task(params), vault=vault)
        with messages.hold():  # the letters of this run ask for whatever is missing
            rows: list[destruction_protocol.Row] = key_destruction.run(task)["results"]

        count = sum(row["changed"] for row in rows)
        if count:
            self._change_messages.append(f"Destroyed the old shares of {format_key_count(count)}. {_BACKUPS_NOTE}")
        return bool(count)

    def write_letters(self, outbox: Outbox) -> list[protocol.Row]:
        """Write the due letters (task files for recovery agents), withdraw all others, and describe each open one."""
        letters, has_changed = outbox.write(self._agenda.due_letters, self._agenda.optional_letters)
        self._has_new_letters = has_changed
        return letters

    def build_result(self, letters: list[protocol.Row], outbox: Outbox) -> TaskResult:
        """Build the module's result, with lines that tell the operator what was done and what is left.

        ``letters`` describes the tasks that the recovery agents have yet to answer.
        """
        agenda = self._agenda
        check_mode = self._task.check_mode
        problems = self._problems + agenda.problems
        awaits_replies = any(not row["optional"] for row in letters)
        if agenda.old_shares and not (awaits_replies or problems or check_mode):
            remedy = offer("See the playbook status.", "run", playbook="status")
            problems.append("Old shares remain, but none of today's agents can approve more. " + remedy)
        converged = not (awaits_replies or problems or agenda.completions)

        codes = {} if check_mode else format_codes(agenda.codes)

        prefix = "(check mode) " if check_mode else ""
        lines: list[str | Remedy] = [f"{prefix}{text}" for text in self._change_messages]
        lines += [f"Plan: {text}" for text in agenda.plan]
        lines += [f"{prefix}{text}" for text in self._group_messages]
        lines += outbox.describe(letters, codes)
        if check_mode and agenda.completions:
            lines.append(prefix + offer("Run without --check to complete the change.", "repeat"))
        lines += agenda.notes
        lines += problems
        if converged:
            lines.append("The vault and the inventory agree.")

        messages.report(*agenda.violations)
        return {
            "changed": bool(self._change_messages) or self._has_new_letters or self._has_new_notes,
            "converged": converged,
            "results": letters,
            "problems": [problem.text for problem in problems],
            "codes": codes or None,
            "lines": [escape_controls(str(line)) for line in lines],
            **remedies.build_member(line for line in lines if isinstance(line, Remedy)),
        }


def format_codes(purposes: Mapping[str, str]) -> dict[str, str]:
    """Return the code of each digest by its purpose. Equal purposes are numbered: one name may have several keys."""
    codes = {}
    counts: Counter[str] = Counter()
    for digest, purpose in purposes.items():
        counts[purpose] += 1
        label = purpose if counts[purpose] == 1 else f"{purpose} ({counts[purpose]})"
        codes[label] = spoken_code.format_code(digest)
    return codes


def _has_post_quantum_agent(groups: Iterable[GroupOption]) -> bool:
    """Return whether any agent of these recovery groups has a post-quantum certificate."""
    for group in groups:
        for agent in group["agents"]:
            if agent["post_quantum_certificate"]:
                return True
    return False
