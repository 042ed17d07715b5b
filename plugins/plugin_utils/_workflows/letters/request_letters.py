# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exchange the letters of one recovery request, so that a recovery needs no run of the playbook ``agents``.

- The letters are those that ``agents`` would write, and either can continue what the other has begun.
- Letters and replies about anything else are left as they are.
- On a vault server, this needs only the rights of the duty restorer. That duty reads no shares and creates no
  approvals, so it handles no files there.
- A problem with letters never stops a request or a recovery: it is reported, and ``agents`` remains the remedy.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from ....module_utils._base import messages
from ....module_utils._base.errors import FileError, FormatError, ObjectNotFound, RecoveryError, VaultError
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record, RecordedAgent
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements import approval_statement
from ....module_utils._pki.statements.letter_statement import DECLINED, Letter, Step
from ....module_utils._pki.statements.quorum import Poll, count_votes
from ..._custody.approvals import mailbox, stored_requests
from ..._oversight.status import activity
from ..._state.ledger import agent_standing, alarms, current_revisions, history_requests, records, stored_shares
from ..._state.log import policy_notes
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault
from ..._state.vault.predicted import PredictedVault
from . import outbox, replies
from .excerpts import DueLetters, add_due_letter
from .replies import Reply

#: The only line for a request that needs no more letters.
APPROVED = "Enough agents have approved."


@dataclass(frozen=True)
class Dispatch:
    """The outcome of writing letters. ``lines`` are instructions for the operator."""

    changed: bool = False
    lines: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class RequestLetters:
    """The letters of one recovery request.

    Attributes:
        vault: In check mode, a view that only predicts changes.
        directory: The directory with the inbox and the outbox; None on a vault server.
    """

    vault: Vault
    request_id: str
    directory: str | None
    check_mode: bool

    @classmethod
    def open(cls, vault: Vault, request_id: str, letters_dir: str | None, check_mode: bool) -> RequestLetters:
        """Return the letters of a request, with their files in ``letters_dir`` or else in the default directory."""
        directory = _choose_directory(vault, letters_dir)
        return cls(PredictedVault.of(vault) if check_mode else vault, request_id, directory, check_mode)

    def write(self, alarm_reasons: Mapping[str, str]) -> Dispatch:
        """Write a letter to each agent whose approval is awaited, unless the agent already has one.

        ``alarm_reasons`` has the alarms of the requested keys. A letter shows only those that have a note in the vault.
        """
        remedy = "Run the playbook agents for the letters."
        try:
            alarms.add(self.vault, alarm_reasons)
            due_letters = self._find_due_letters()
            if due_letters is None:
                return Dispatch(lines=[f"The current agents cannot recover every key. {remedy}"])
            if self.directory and not self.check_mode:
                outbox.create_directories(self.directory)
            rows, changed = outbox.Outbox(self.vault, self.directory, self.check_mode).add(due_letters)
        except (FileError, VaultError) as error:
            cause = f"the letters were not written: {error.cause}"
            correct = error.remedy or offer("Correct that", "correct")
            write = correct + ", and then " + offer("run the playbook agents", "run", playbook="agents")
            messages.report(Message("letters-not-written", cause, write, place=self.directory or ""))
            return Dispatch(lines=[remedy])

        if not rows:
            return Dispatch(lines=[APPROVED])
        files = [(row["agent"], row["files"]) for row in rows]
        return Dispatch(changed, _describe_sending(files, self.directory, self.check_mode))

    def _find_due_letters(self) -> DueLetters | None:
        """Return the letters to the agents who have yet to approve; None if they are too few for one of the keys."""
        request = stored_requests.read_verified(self.vault, self.request_id)
        violations = policy_notes.read_summary(self.vault, self.request_id, request.key_ids)
        step = Step("approve", self.request_id, reason=violations)

        current = current_revisions.read_current(self.vault, request.key_ids)
        absent_ids = self._find_absent_ids(current.values())
        missing_shares = self._find_missing_shares(current.values())
        approvals = activity.read_approvals(self.vault, self.request_id)
        awaited_agents: set[RecordedAgent] = set()
        for key_id in request.key_ids:
            revisions = [revision for revision in current[key_id] if revision.key_owner == request.key_owner]
            poll = approval_statement.build_poll(self.request_id, request, key_id, approvals.get(key_id, {}))
            awaited = _list_awaited(revisions, poll, absent_ids, missing_shares)
            if awaited is None:  # a key without its shares must not block the others; the agents' answers report it
                awaited = _list_awaited(revisions, poll, absent_ids, missing_shares=set())
            if awaited is None:
                return None
            awaited_agents.update(awaited)

        due_letters: DueLetters = {}
        for agent in awaited_agents:
            add_due_letter(due_letters, agent, step, request.key_ids)
        return due_letters

    def _find_absent_ids(self, revisions_of_keys: Iterable[Sequence[Record]]) -> set[str]:
        """Return the IDs of the agents of these records who are lost or have left, as far as the vault knows."""
        certificates = {}
        for revisions in revisions_of_keys:
            certificates.update({agent.agent_id: agent.signing_certificate for agent in records.list_agents(revisions)})
        return agent_standing.find_lost_or_left(self.vault, certificates)

    def _find_missing_shares(self, revisions_of_keys: Iterable[Sequence[Record]]) -> set[str]:
        """Return the paths of the shares that the vault lacks. An escrow deposit has only those of one group."""
        if not self.vault.is_local_database:  # a server does not show its shares to a restorer, and is no deposit
            return set()
        listed: set[str] = set()
        for revisions in revisions_of_keys:
            for revision in revisions:
                listed.update(_locate_share(agent) for group in revision.groups for agent in group.agents)
        return listed - stored_shares.find(self.vault, listed)

    def store_replies(self, log: TaskLog) -> list[str]:
        """Store the replies to this request from the inbox, remove their files, and describe each unusable file."""
        if not self.directory:
            return []
        try:
            problems = self._store_inbox(log, os.path.join(self.directory, "inbox"))
        except (FileError, VaultError, OSError) as error:
            problems = [f"the replies were not stored: {error}"]

        for path in self.list_misplaced_replies():
            problems.append(f"{path} is a reply. Move it to {self.directory}/inbox")
        return [escape_controls(problem) for problem in problems]

    def list_misplaced_replies(self) -> list[Path]:
        """Return the approvals in the outbox, where ``keyops-agent`` writes a reply to a letter that is still there."""
        if not self.directory:
            return []
        return sorted(Path(self.directory, "outbox").glob("*-approve-*.reply*.txt"))

    def _store_inbox(self, log: TaskLog, inbox: str) -> list[str]:
        rejected: dict[str, str] = {}
        own_replies = []
        kept_files: set[str] = set()
        for reply in replies.walk_inbox(self.vault, inbox, rejected):
            if self._is_own(reply.sent.letter):
                own_replies.append(reply)
            elif not replies.is_stored(self.vault, reply):  # the replies to a joint letter share a file
                kept_files.update(reply.files)

        objections = _find_objections(self.vault, own_replies)
        rejected.update(objections)
        if own_replies and not objections:
            stored_files = self._store_awaited(log, own_replies, rejected)
            if not self.check_mode:
                for path in stored_files - kept_files - rejected.keys():
                    safe_files.remove(path)  # the shares in a reply must not outlive those in the vault
        return [f"{path}: {reason}" for path, reason in rejected.items()]

    def _store_awaited(self, log: TaskLog, own_replies: Sequence[Reply], rejected: dict[str, str]) -> set[str]:
        """Log and store the new replies of agents who are still asked; return the files whose reply the vault has."""
        key_ids = stored_requests.read_verified(self.vault, self.request_id).key_ids
        absent_ids = self._find_absent_ids(records.read_valid(self.vault, key_ids).values())
        asked = {sent.letter.to for sent in mailbox.read_last_round(self.vault) if self._is_own(sent.letter)}

        stored_files: set[str] = set()
        for reply in own_replies:
            addressee = reply.sent.letter.to
            latest = replace(reply, sent=mailbox.read_letter(self.vault, reply.sent.letter_id) or reply.sent)
            if replies.is_duplicate(self.vault, latest):
                stored_files.update(reply.files)
            elif addressee not in asked or addressee.agent_id in absent_ids:
                rejected.update(dict.fromkeys(reply.files, f"{addressee.name} is no longer asked to approve"))
            else:
                if not self.check_mode:
                    replies.write_event(log, reply, key_ids)
                replies.store(self.vault, reply)
                stored_files.update(reply.files)
        return stored_files

    def withdraw(self) -> None:
        """Withdraw the letters of this request, which is complete."""
        try:
            outbox.Outbox(self.vault, self.directory, self.check_mode).withdraw(self._names_request)
        except (FileError, VaultError) as error:
            remedy = offer("The playbook agents withdraws them", "run", playbook="agents")
            cause = f"the letters of this request are still open: {error.cause}"
            remedy = error.remedy + ". " + remedy if error.remedy else remedy
            messages.report(Message("letters-not-withdrawn", cause, remedy, place=self.directory or ""))

    def _names_request(self, letter: Letter) -> bool:
        return self._is_own(letter) or self.request_id in letter.step.request_ids

    def _is_own(self, letter: Letter) -> bool:
        return letter.step.name == "approve" and letter.step.subject_id == self.request_id


def write_joint(
    vault: Vault, request_ids: Sequence[str], letters_dir: str | None, check_mode: bool
) -> tuple[Dispatch, set[str]]:
    """Write each agent one letter for these requests, and also return the IDs of those that are in any such letter."""
    directory = _choose_directory(vault, letters_dir)
    target = outbox.Outbox(PredictedVault.of(vault) if check_mode else vault, directory, check_mode)
    joints, changed = target.join(request_ids)
    lines = _describe_sending([(joint.agent, joint.files) for joint in joints], directory, check_mode)
    return Dispatch(changed, lines), {request_id for joint in joints for request_id in joint.request_ids}


def withdraw_unneeded(vault: Vault, needed: history_requests.Needed, letters_dir: str | None, check_mode: bool) -> bool:
    """Withdraw the letters of the requests that people's histories no longer need; return whether there were any."""
    steps = [sent.letter.step for sent in mailbox.read_last_round(vault)]
    withdrawn = set()
    for request_id in {step.subject_id for step in steps if step.name == "approve"}:
        try:
            request = stored_requests.read_verified(vault, request_id)
        except FormatError, RecoveryError, ObjectNotFound:
            continue  # it belongs to no history, and the playbook agents withdraws its letters
        if history_requests.is_withdrawn(request, needed):
            withdrawn.add(request_id)

    if withdrawn and not check_mode:
        target = outbox.Outbox(vault, _choose_directory(vault, letters_dir), check_mode)
        target.withdraw(lambda letter: not withdrawn.isdisjoint([letter.step.subject_id, *letter.step.request_ids]))
    return bool(withdrawn)


def _choose_directory(vault: Vault, letters_dir: str | None) -> str | None:
    return outbox.choose_directory(vault, letters_dir) if vault.is_local_database else None


def _describe_sending(letters: Sequence[tuple[str, list[str]]], directory: str | None, check_mode: bool) -> list[str]:
    """Return instructions for the operator. Each letter is given by its agent's name and its files."""
    if check_mode:
        return ["(check mode) No letter was written."]
    if not directory:
        names = ", ".join(name for name, _files in letters)
        lines = [f"{names} can answer on the vault server with: keyops-agent answer"]
        return [
            *lines,
            "For letters in files, run the playbook agents with -e keyops_letters_dir=/PATH/TO/DIRECTORY; it needs the "
            "duty migrator. Save the replies in inbox there, and repeat that run to store them.",
        ]
    lines = [escape_controls(f"Send to {name}: {', '.join(files)}") for name, files in letters]
    return [*lines, f"Save the replies in {directory}/inbox."]


def _locate_share(agent: RecordedAgent) -> str:
    return paths.share(agent.agent_id, agent.share)


def _list_awaited(
    revisions: Iterable[Record], poll: Poll, absent_ids: set[str], missing_shares: set[str]
) -> list[RecordedAgent] | None:
    """Return the awaited agents of the groups that are closest to their quorum; None if no group can reach it."""
    awaited_by_missing: dict[int, list[RecordedAgent]] = {}
    for revision in revisions:
        for group in revision.groups:
            tally = count_votes(group, poll)
            present = [agent for agent in tally.awaited if agent.agent_id not in absent_ids]
            available = [agent for agent in present if _locate_share(agent) not in missing_shares]
            if len(available) >= tally.missing:
                awaited_by_missing.setdefault(tally.missing, []).extend(available if tally.missing else ())
    return awaited_by_missing[min(awaited_by_missing)] if awaited_by_missing else None


def _find_objections(vault: Vault, own_replies: Sequence[Reply]) -> dict[str, str]:
    """Return, by file, a message for each reply with which an agent declines after approving."""
    declines = [reply for reply in own_replies if reply.answer.outcome == DECLINED]
    if not declines:
        return {}
    predicted = PredictedVault(vault, {})
    for reply in own_replies:
        if reply.answer.outcome != DECLINED:
            replies.store(predicted, reply)

    objections = {}
    for reply in declines:
        if replies.explain_objection(predicted, reply):
            text = (
                f"{reply.sent.letter.to.name} approved, and then DECLINED: {reply.answer.reason}. Call them; no reply "
                "is stored while this one is in the inbox"
            )
            objections.update(dict.fromkeys(reply.files, text))
    return objections
