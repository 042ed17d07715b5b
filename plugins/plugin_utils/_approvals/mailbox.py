# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters and their answers in the vault. The objects that a letter's file carries are not stored a second time."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    RecoveryError,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import LetterRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DONE,
    STEPS,
    Letter,
    LetterAnswer,
    Mailbox,
    verify_answer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class LetterFacts(TypedDict):
    """The members that all rows about a letter have."""

    agent: str
    step: str
    sent: str
    state: str
    reason: str


@dataclass(frozen=True)
class SentLetter:
    """A letter, and the last verified answer to it."""

    letter_id: str
    letter: Letter
    answer: LetterAnswer | None = None

    @property
    def state(self) -> str:
        """``awaited``, or the outcome of the answer."""
        return self.answer.outcome if self.answer else "awaited"

    def describe(self) -> LetterFacts:
        """A row for the status and for the officer."""
        return {
            "agent": self.letter.to.name,
            "step": self.letter.step.name,
            "sent": self.letter.created,
            "state": self.state,
            "reason": self.answer.reason if self.answer else "",
        }


def write_line(row: LetterFacts) -> str:
    """Such a row in words."""
    note = f"; {row['state'].upper()}: {row['reason']}" if row["reason"] else ""
    is_optional = cast(LetterRow, row).get("optional")  # not every caller's rows have this member
    optional = "; no reply is required" if is_optional else ""
    return f"{row['agent']} is asked to {STEPS[row['step']]} (since {row['sent'][:10]}{optional}){note}"


def read_last_round(vault: Vault) -> list[SentLetter]:
    """The letters that the officer's last run left open."""
    return [sent for letter_id in _read_newest(vault)[1] if (sent := read_letter(vault, letter_id))]


def read_open(vault: Vault) -> list[SentLetter]:
    """Those of them that are not done since."""
    return [sent for sent in read_last_round(vault) if sent.state != DONE]


def read_letter(vault: Vault, letter_id: str) -> SentLetter | None:
    """None if the vault has never issued it."""
    content = vault.read([paths.letter(letter_id)]).get(paths.letter(letter_id), b"")
    try:
        letter = Letter.parse(content)
    except FormatError:
        return None
    answer = None
    for envelope in read_answers(vault, letter):
        with contextlib.suppress(FormatError, RecoveryError):  # not the agent's, so they are still awaited
            answer = verify_answer(envelope, letter)
    return SentLetter(letter_id, letter, answer) if canonical.hash_bytes(content) == letter_id else None


def read_answers(vault: Vault, letter: Letter) -> list[bytes]:
    """The envelopes, oldest first and unverified."""
    agent_id = letter.to.agent_id
    return numbered.read(vault, partial(paths.answer, letter.make_id()), [agent_id])[agent_id]


def add_answer(vault: Vault, letter: Letter, envelope: bytes) -> None:
    """Store an answer after the statements that it is about."""
    numbered.add(vault, partial(paths.answer, letter.make_id()), {letter.to.agent_id: lambda _number: envelope})


def publish(vault: Vault, letter_ids: Iterable[str]) -> bool:
    """Make these the open letters; returns whether others were."""
    (number, before), wanted = _read_newest(vault), tuple(sorted(letter_ids))
    if wanted != before and not vault.create({paths.mailbox(number + 1): Mailbox(wanted).dump()}):
        raise VaultUnavailable("another run of the playbook agents is writing letters; run it again afterwards")
    return wanted != before


def _read_newest(vault: Vault) -> tuple[int, tuple[str, ...]]:
    """The end of the series from 1: a number that somebody claims far ahead stops nothing."""
    listed = set(vault.list("requests/mailbox/"))
    number = 0
    while paths.mailbox(number + 1) in listed:
        number += 1
    try:
        return number, Mailbox.parse(vault.read([paths.mailbox(number)]).get(paths.mailbox(number), b"")).letters
    except FormatError:
        return number, ()
