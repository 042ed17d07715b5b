# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the letters to recovery agents that are due, and withdraw all others.

A job may mail the letters that recovery_agents reports as new. A letter that a recovery request writes therefore has an
empty marker file in the outbox, until that module has reported it.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import paths, times
from ....module_utils._base.fs import safe_files
from ....module_utils._base.fs.draft_files import NewFile
from ....module_utils._base.remedies import Remedy, offer, offer_each
from ....module_utils._pki.statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    JOINT,
    Addressee,
    Letter,
    Step,
    hash_contents,
)
from ....module_utils._protocol.recovery_agents import Row
from ..._custody.approvals import disk_requests, mailbox, stored_requests
from ..._custody.approvals.mailbox import SentLetter
from ..._state.ledger import decisions, records
from ..._state.vault.carried import CarriedVault
from ..._state.vault.contract import Vault
from . import armour, excerpts
from .armour import Message
from .excerpts import DueLetters, LetterScope
from .joint_letters import JointFiles

#: The name of a letter's file. The groups are the first 12 digits of the letter's ID, and the number of its parts.
_LETTER_FILE_NAME = re.compile(r".*-([0-9a-f]{12})\.letter(?:\.\d+of(\d+))?\.txt")
_LOST_KEYS_REMEDY = "If an agent has lost their keys, add the name to the group's lost, and give them a successor."
_FAILED_HANDOVER_REMEDY = (
    "If a handover keeps failing, add the departing agent to the group's lost, and name the new one in successors. "
    "The others then restore the shares."
)


def choose_directory(vault: Vault, letters_dir: str | None) -> str | None:
    """Return the directory for letters and replies.

    For a SQLite vault, the default is ``letters`` in the database's directory. For a vault server it is None, and the
    letters are exchanged only through that server.
    """
    if letters_dir:
        if not os.path.isabs(letters_dir):
            raise OptionError("letters_dir: is not an absolute path")
        return letters_dir
    _backend, _space, path = vault.address.partition(" ")
    return os.path.join(os.path.dirname(path), "letters") if vault.is_local_database else None


def create_directories(directory: str) -> None:
    """Create the inbox and the outbox, unless they exist."""
    for name in ("inbox", "outbox"):
        safe_files.create_private_directory(f"{directory}/{name}")


@dataclass(frozen=True)
class JointLetter:
    """An agent's joint letter, with the requests that await this agent."""

    agent: str
    request_ids: set[str]
    files: list[str]


@dataclass(frozen=True)
class Outbox:
    """The destination of letters to recovery agents. Without a directory, they travel only through the vault server."""

    vault: Vault
    directory: str | None
    check_mode: bool

    def write(self, due_letters: DueLetters, optional: Collection[tuple[Addressee, Step]]) -> tuple[list[Row], bool]:
        """Write the letters (task files for recovery agents) that are due, and delete the files of all others.

        The vault's list of open letters is updated to match. An unanswered letter is not rewritten: keys that were
        archived since it was written go into a later letter.

        Args:
            optional: The addressee and task of each letter that needs no reply.

        Returns:
            The status and files of each open letter, and whether any letter is new or was withdrawn.
        """
        existing_ids = self._list_files().keys()
        unreported_ids = self._list_unreported()
        listed = mailbox.read_listed(self.vault)
        rows, _replaced_ids = self._write_due(due_letters, optional, listed)
        for letter_id, row in rows.items():
            row["new"] |= letter_id[:12] in unreported_ids and row["state"] != DECLINED
        approvals = {(addressee, step.subject_id) for addressee, step in due_letters if step.name == "approve"}
        joint_ids = [
            sent.letter_id
            for sent in listed
            if any((sent.letter.to, request_id) in approvals for request_id in sent.letter.step.request_ids)
        ]
        has_new_list = mailbox.publish(self.vault, [*rows, *joint_ids])
        self._remove_files(existing_ids - {letter_id[:12] for letter_id in rows})
        self._write_joint_files(mailbox.read_listed(self.vault) if joint_ids else [])
        self._remove_markers(unreported_ids)
        return list(rows.values()), has_new_list or any(row["new"] for row in rows.values())

    def add(self, due_letters: DueLetters) -> tuple[list[Row], bool]:
        """Do the same as ``write``, but leave all other letters open. The next ``write`` reports these as new."""
        rows, replaced_ids = self._write_due(due_letters, (), mailbox.read_listed(self.vault))
        # Before the vault lists the letters: if the run is killed earlier, the next one writes new ones.
        self._mark_unreported([letter_id for letter_id, row in rows.items() if row["new"]])
        has_new_list = mailbox.amend(self.vault, rows, replaced_ids)
        self._remove_files(replaced_ids)
        return list(rows.values()), has_new_list or any(row["new"] for row in rows.values())

    def join(self, request_ids: Collection[str]) -> tuple[list[JointLetter], bool]:
        """Write a joint letter to each agent with open letters about these requests, in place of earlier ones.

        Returns:
            The joint letters, and whether anything has changed.
        """
        step = Step(JOINT, request_ids=tuple(sorted(request_ids)))
        listed = mailbox.read_listed(self.vault)
        earlier = [sent for sent in listed if set(request_ids).intersection(sent.letter.step.request_ids)]
        reusable = {sent.letter.to: sent.letter for sent in earlier if sent.letter.step == step}
        created = times.format_time(times.now())
        joints: dict[str, Letter] = {}
        for addressee in sorted({sent.letter.to for sent in listed}, key=lambda addressee: addressee.name):
            joint = reusable.get(addressee) or Letter(addressee, step, created, os.urandom(16).hex(), "")
            if mailbox.select_covered(joint, listed):
                joints[joint.compute_id()] = joint

        earlier_ids = {sent.letter_id for sent in earlier}
        for letter_id in joints.keys() - earlier_ids:
            self.vault.create({paths.letter(letter_id): joints[letter_id].dump()})
        changed = mailbox.amend(self.vault, joints, earlier_ids)
        changed |= self._write_joint_files(mailbox.read_listed(self.vault) if changed else listed)
        written = []
        for joint in joints.values():
            open_ids = {sent.letter.step.subject_id for sent in mailbox.select_covered(joint, listed)}
            written.append(JointLetter(joint.to.name, open_ids, self._list_joint_files([joint])))
        return written, changed

    def withdraw(self, is_withdrawn: Callable[[Letter], bool]) -> None:
        """Remove the selected letters from the vault's list of open letters, and delete their files."""
        listed = mailbox.read_listed(self.vault)
        letter_ids = {sent.letter_id for sent in listed if is_withdrawn(sent.letter)}
        if not letter_ids:
            return
        self._remove_files(letter_ids)
        if self.directory and not self.check_mode:
            kept = [sent.letter for sent in listed if sent.letter_id not in letter_ids]
            self._joint_files.keep_only(self._list_joint_files(kept))
        mailbox.amend(self.vault, (), letter_ids)

    @property
    def _joint_files(self) -> JointFiles:
        return JointFiles(Path(f"{self.directory}/joint"))

    def _list_joint_files(self, joints: Collection[Letter]) -> list[str]:
        return self._joint_files.list_files(joints) if self.directory else []

    def _write_joint_files(self, listed: Sequence[SentLetter]) -> bool:
        """Make the files of joint letters match the open single letters, and return whether any was written."""
        if not self.directory or self.check_mode:
            return False
        joints = [sent.letter for sent in listed if sent.letter.is_joint]
        existing = self._list_joint_files(joints)
        single_files = self._list_files()
        current = []
        for joint in joints:
            covered = [single_files.get(sent.letter_id[:12], []) for sent in mailbox.select_covered(joint, listed)]
            complete = list(filter(_has_all_parts, covered))
            if complete:
                current += self._joint_files.write(joint, complete)
        self._joint_files.keep_only(current)
        return not set(current).issubset(existing)

    def _write_due(
        self, due_letters: DueLetters, optional: Collection[tuple[Addressee, Step]], listed: Sequence[SentLetter]
    ) -> tuple[dict[str, Row], set[str]]:
        """Write the missing letters. Return the row of each due letter by its ID, and the IDs of replaced letters."""
        existing_files = self._list_files()
        open_letters = {(sent.letter.to, sent.letter.step): sent for sent in listed if sent.state != DONE}

        rows: dict[str, Row] = {}
        for addressee, step in sorted(due_letters, key=lambda letter: letter[0].name):
            sent = open_letters.get((addressee, step))
            files = existing_files.get(sent.letter_id[:12], []) if sent else []
            if sent is None or self._needs_new_files(sent, files):
                sent, files = self._write_letter(addressee, step, due_letters[addressee, step], sent)
            rows[sent.letter_id] = {
                **sent.describe(),
                "files": files,
                "new": files != existing_files.get(sent.letter_id[:12], []),
                "optional": (addressee, step) in optional,
            }

        earlier_ids = {sent.letter_id for subject, sent in open_letters.items() if subject in due_letters}
        return rows, earlier_ids - rows.keys()

    def _remove_files(self, letter_ids: Collection[str]) -> None:
        """Delete the files of these letters, except in check mode. The first 12 digits of an ID suffice."""
        if self.check_mode:
            return
        existing_files = self._list_files()
        for letter_id in letter_ids:
            for path in existing_files.get(letter_id[:12], ()):
                safe_files.remove(path)
        self._remove_markers(self._list_unreported() & {letter_id[:12] for letter_id in letter_ids})

    def _get_marker_path(self, letter_id: str) -> str:
        return f"{self.directory}/outbox/.{letter_id[:12]}.unreported"

    def _list_unreported(self) -> set[str]:
        """Return the first 12 digits of the ID of each letter that has a marker."""
        if not self.directory:
            return set()
        return {path.stem[1:] for path in Path(self.directory, "outbox").glob(".*.unreported")}

    def _mark_unreported(self, letter_ids: Collection[str]) -> None:
        if not self.check_mode:
            safe_files.write_new([NewFile(self._get_marker_path(letter_id), b"") for letter_id in letter_ids])

    def _remove_markers(self, letter_ids: Collection[str]) -> None:
        if not self.check_mode:
            for letter_id in letter_ids:
                safe_files.remove(self._get_marker_path(letter_id))

    def _needs_new_files(self, sent: SentLetter, files: Sequence[str]) -> bool:
        """Return whether the task files for a recovery agent must be rewritten: one is missing, or the task failed."""
        if not self.directory:
            return False
        return not _has_all_parts(files) or sent.state == FAILED

    def _write_letter(
        self, addressee: Addressee, step: Step, scope: LetterScope, sent: SentLetter | None
    ) -> tuple[SentLetter, list[str]]:
        """Store a letter (a task for a recovery agent) in the vault, write its files, and return it with their paths.

        The earlier letter ``sent`` is reused if the vault objects that it encloses have not changed. No files are
        written in check mode, or without an outbox directory.
        """
        objects: dict[str, bytes] = {}
        contents_digest = ""
        if self.directory:
            objects = excerpts.read_letter_objects(self.vault, addressee, step, scope)
            contents_digest = hash_contents(objects)

        if sent is None or sent.letter.contents != contents_digest:
            created = times.format_time(times.now())
            nonce = os.urandom(16).hex()
            letter = Letter(addressee, step, created, nonce, contents_digest)
            sent = SentLetter(letter.compute_id(), letter)
            self.vault.create({paths.letter(sent.letter_id): letter.dump()})
        if not self.directory or self.check_mode:
            return sent, []

        name = sent.letter.build_file_name()
        greeting = f"For {addressee.name}. Save this text in a file, and run: keyops-agent answer FILE"
        greeting += "\nOn Windows, you can drop the file on keyops-agent.exe instead."
        expires = _read_expiry(objects, step)
        if expires:
            greeting += f"\nDeadline: {times.parse(expires):%Y-%m-%d %H:%M} UTC."
        if step.name == "approve":
            for volume in _list_volumes(objects, scope):
                greeting += f"\nThis request unlocks {volume}."
            if step.reason:
                greeting += f"\nThis request is against the policy: {step.reason}."
        message = Message(sent.letter.dump(), objects)
        files = armour.write(armour.LETTER, message, f"{self.directory}/outbox/{name}.letter", greeting)
        return sent, files

    def _list_files(self) -> dict[str, list[str]]:
        """Return the paths of the agents' task files (letters) in the outbox, by the first 12 digits of their ID."""
        if not self.directory:
            return {}

        files: dict[str, list[str]] = {}
        for path in sorted(Path(self.directory, "outbox").glob("*.txt")):
            match = _LETTER_FILE_NAME.fullmatch(path.name)
            if match:
                files.setdefault(match[1], []).append(str(path))
        return files

    def describe(self, letters: Sequence[Row], codes: Mapping[str, str]) -> list[str | Remedy]:
        """Return instructions for the operator: which task files (letters) to send to which recovery agents.

        ``codes`` has, by purpose, the digits that the operator reads out by telephone to authenticate the letters.
        """
        lines: list[str | Remedy] = []
        for row in letters:
            lines.append(mailbox.format_status_line(row))
            label = "send" if row["new"] else "sent"
            for path in row["files"]:
                lines.append(f"  {label}: {path}")

        if self.directory:
            for joint_path in sorted(self._joint_files.directory.glob("*.letter*.txt")):
                lines.append(f"In place of an agent's letters about one order for people, you can send: {joint_path}")
        if any(row["state"] == DECLINED and row["step"] in ("repair", "reshare") for row in letters):
            lines.append(
                "If the recipient or the prover has declined, set another in the group (docs/reference/agents.md)."
            )
        for purpose, code in codes.items():
            lines.append(f"Code for {purpose}; tell it by telephone: {code}")
        if not letters:
            return lines

        if self.check_mode:
            remedy = offer("Run without --check to write the new ones.", "repeat")
            lines.append("(check mode) No letter was written. " + remedy)
        elif self.directory:
            lines.append(offer(f"Save the replies in {self.directory}/inbox.", "collect_replies"))
        else:
            lines.append(offer("Each runs: keyops-agent answer", "collect_replies"))
        lines += _explain_silence(letters)
        lines += _explain_failed_handovers(letters)

        if self.directory:
            for misplaced in sorted(Path(self.directory, "outbox").glob("*.reply*.txt")):
                lines.append(f"{misplaced} is a reply. Move it to the inbox.")
        return lines


def _read_expiry(objects: Mapping[str, bytes], step: Step) -> str | None:
    """Return when the recovery request or decision that a letter encloses expires. Other letters have no deadline."""
    enclosed = CarriedVault(dict(objects), on_create=lambda _statements: None)
    if step.name == "approve":
        return stored_requests.read_verified(enclosed, step.subject_id).expires
    if step.name == "decide":
        return decisions.read(enclosed, step.subject_id).expires
    return None


def _list_volumes(objects: Mapping[str, bytes], scope: LetterScope) -> list[str]:
    """Describe the volumes of a letter's disk keys, from the records that it encloses."""
    enclosed = CarriedVault(dict(objects), on_create=lambda _statements: None)
    return disk_requests.describe_for_agents(records.read_valid(enclosed, scope.key_ids))


def _explain_silence(letters: Sequence[Row]) -> list[Remedy]:
    """Return what to do if the agents who still owe the reply to an earlier letter can never send it."""
    names = [row["agent"] for row in letters if not row["new"] and not row["optional"]]
    return [offer_each(_LOST_KEYS_REMEDY, "replace_agent", [{"agent": name} for name in names])] if names else []


def _explain_failed_handovers(letters: Sequence[Row]) -> list[Remedy]:
    """Return how to replace the agents whose handover has failed, for example because a restore has lost a share."""
    names = [row["agent"] for row in letters if row["step"] == "hand_over" and row["state"] == FAILED]
    return [offer_each(_FAILED_HANDOVER_REMEDY, "replace_agent", [{"agent": name} for name in names])] if names else []


def _has_all_parts(files: Sequence[str]) -> bool:
    """Return whether all files of a multi-part message exist, judging by the ``1ofN`` in the first file's name."""
    if not files:
        return False
    match = _LETTER_FILE_NAME.fullmatch(files[0])
    if not match:
        return False
    part_count = int(match[2] or 1)
    return len(files) == part_count
