# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the letters that are due, and withdraws all others."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.recovery_agents import Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DECLINED,
    FAILED,
    Addressee,
    Letter,
    Step,
    hash_contents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.mailbox import SentLetter
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour, excerpts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.armour import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.excerpts import Scope, Wanted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_OWN_FILE = re.compile(r".*-([0-9a-f]{12})\.letter(?:\.\d+of(\d+))?\.txt")


@dataclass(frozen=True)
class Outbox:
    """Where letters go. Without a directory, they travel only through the vault server."""

    vault: Vault
    directory: str | None
    check_mode: bool

    def write(self, wanted: Wanted, optional: Collection[tuple[Addressee, Step]]) -> tuple[list[Row], bool]:
        """Return a row for each open letter, and whether any letter is new or withdrawn.

        An unanswered letter stays as it is: new keys join the next round.
        """
        files = self._list_files()
        earlier = {(sent.letter.to, sent.letter.step): sent for sent in mailbox.read_open(self.vault)}
        rows: dict[str, Row] = {}
        for (to, step), scope in sorted(wanted.items(), key=lambda item: item[0][0].name):
            sent = earlier.get((to, step))
            own = files.get(sent.letter_id[:12], []) if sent else []
            if sent is None or (self.directory and (not _is_whole(own) or sent.state == FAILED)):
                sent, own = self._write_letter(to, step, scope, sent)
            rows[sent.letter_id] = {
                **sent.describe(),
                "files": own,
                "new": own != files.get(sent.letter_id[:12], []),
                "optional": (to, step) in optional,
            }
        changed = mailbox.publish(self.vault, rows) or any(row["new"] for row in rows.values())
        if not self.check_mode:
            for name in files.keys() - {letter_id[:12] for letter_id in rows}:
                for path in files[name]:
                    safe_files.remove(path)
        return list(rows.values()), changed

    def _write_letter(
        self, to: Addressee, step: Step, scope: Scope, sent: SentLetter | None
    ) -> tuple[SentLetter, list[str]]:
        objects = excerpts.read(self.vault, to, step, scope) if self.directory else {}
        contents = hash_contents(objects) if self.directory else ""
        if sent is None or sent.letter.contents != contents:
            letter = Letter(to, step, times.write_time(times.now()), os.urandom(16).hex(), contents)
            sent = SentLetter(letter.make_id(), letter)
            self.vault.create({paths.letter(sent.letter_id): letter.dump()})
        if not self.directory or self.check_mode:
            return sent, []
        name = sent.letter.make_file_name()
        greeting = f"For {to.name}. Save this text in a file, and run: keyops-agent answer FILE"
        message = Message(sent.letter.dump(), objects)
        return sent, armour.write(armour.LETTER, message, f"{self.directory}/outbox/{name}.letter", greeting)

    def _list_files(self) -> dict[str, list[str]]:
        """Return the files of letters, by the beginning of their IDs."""
        files: dict[str, list[str]] = {}
        for path in sorted(Path(self.directory, "outbox").glob("*.txt")) if self.directory else ():
            if match := _OWN_FILE.fullmatch(path.name):
                files.setdefault(match[1], []).append(str(path))
        return files

    def describe(self, letters: Sequence[Row], codes: Mapping[str, str]) -> list[str]:
        """Return the lines that tell the officer what to send, and which codes to give by telephone."""
        lines = []
        for row in letters:
            lines.append(mailbox.write_line(row))
            lines += [f"  {'send' if row['new'] else 'sent'}: {path}" for path in row["files"]]
        if any(row["state"] == DECLINED and row["step"] in ("repair", "reshare") for row in letters):
            lines.append(
                "If the recipient or the prover has declined, set another in the group (docs/reference/agents.md)."
            )
        lines += [f"Code for {what}; tell it by telephone: {code}" for what, code in codes.items()]
        if not letters:
            return lines
        if self.check_mode:
            lines.append("(check mode) No letter was written. Run without --check to write the new ones.")
        elif self.directory:
            lines.append(f"Save the replies in {self.directory}/inbox.")
        else:
            lines.append("Each runs: keyops-agent answer")
        if self.directory:
            misplaced = sorted(Path(self.directory, "outbox").glob("*.reply*.txt"))
            lines += [f"{path} is a reply. Move it to the inbox." for path in misplaced]
        return lines


def _is_whole(files: Sequence[str]) -> bool:
    match = _OWN_FILE.fullmatch(files[0]) if files else None
    return bool(match and len(files) == int(match[2] or 1))
