# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the letters to recovery agents that are due, and withdraw all others."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.recovery_agents import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DECLINED,
    FAILED,
    Addressee,
    Letter,
    Step,
    hash_contents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import disk_requests, mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.mailbox import SentLetter
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour, excerpts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.armour import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.excerpts import DueLetters, LetterScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.carried import CarriedVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The name of a letter's file. The groups are the first 12 digits of the letter's ID, and the number of its parts.
_LETTER_FILE_NAME = re.compile(r".*-([0-9a-f]{12})\.letter(?:\.\d+of(\d+))?\.txt")
_LOST_KEYS_REMEDY = "If an agent has lost their keys, add the name to the group's lost, and give them a successor."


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
        existing_files = self._list_files()
        open_letters = {(sent.letter.to, sent.letter.step): sent for sent in mailbox.read_outstanding(self.vault)}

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

        has_new_list = mailbox.publish(self.vault, rows)
        has_new_files = any(row["new"] for row in rows.values())

        if not self.check_mode:
            open_ids = {letter_id[:12] for letter_id in rows}
            for withdrawn_id in existing_files.keys() - open_ids:
                for path in existing_files[withdrawn_id]:
                    safe_files.remove(path)
        return list(rows.values()), has_new_list or has_new_files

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

    def describe(self, letters: Sequence[Row], codes: Mapping[str, str]) -> list[str]:
        """Return instructions for the operator: which task files (letters) to send to which recovery agents.

        ``codes`` has, by purpose, the digits that the operator reads out by telephone to authenticate the letters.
        """
        lines = []
        for row in letters:
            lines.append(mailbox.format_status_line(row))
            label = "send" if row["new"] else "sent"
            for path in row["files"]:
                lines.append(f"  {label}: {path}")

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
            lines.append(f"(check mode) No letter was written. {remedy}")
        elif self.directory:
            lines.append(offer(f"Save the replies in {self.directory}/inbox.", "collect_replies"))
        else:
            lines.append(offer("Each runs: keyops-agent answer", "collect_replies"))
        lines += _explain_silence(letters)

        if self.directory:
            for misplaced in sorted(Path(self.directory, "outbox").glob("*.reply*.txt")):
                lines.append(f"{misplaced} is a reply. Move it to the inbox.")
        return lines


def _list_volumes(objects: Mapping[str, bytes], scope: LetterScope) -> list[str]:
    """Describe the volumes of a letter's disk keys, from the records that it encloses."""
    enclosed = CarriedVault(dict(objects), on_create=lambda _statements: None)
    return disk_requests.describe_for_agents(records.read_valid(enclosed, scope.key_ids))


def _explain_silence(letters: Sequence[Row]) -> list[str]:
    """Return what to do if the agents who still owe the reply to an earlier letter can never send it."""
    names = [row["agent"] for row in letters if not row["new"] and not row["optional"]]
    for name in names:
        offer(_LOST_KEYS_REMEDY, "replace_agent", agent=name)
    return [_LOST_KEYS_REMEDY] if names else []


def _has_all_parts(files: Sequence[str]) -> bool:
    """Return whether all files of a multi-part message exist, judging by the ``1ofN`` in the first file's name."""
    if not files:
        return False
    match = _LETTER_FILE_NAME.fullmatch(files[0])
    if not match:
        return False
    part_count = int(match[2] or 1)
    return len(files) == part_count
