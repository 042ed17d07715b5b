# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store and read the letters to recovery agents, and the agents' replies.

The vault objects that a letter's file carries are not stored a second time.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import partial
from typing import TypedDict, cast

from ....module_utils._base.errors import FormatError, RecoveryError, VaultUnavailable
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements.letter_statement import DONE, STEPS, Letter, LetterAnswer, Mailbox, verify_answer
from ....module_utils._protocol.archive_status import LetterRow
from ..._state.vault import numbered
from ..._state.vault.contract import Vault


class LetterFacts(TypedDict):
    """The members that all rows about a letter have."""

    agent: str
    step: str
    sent: str
    state: str
    reason: str


@dataclass(frozen=True)
class SentLetter:
    """A letter to a recovery agent, and the latest verified reply."""

    letter_id: str
    letter: Letter
    answer: LetterAnswer | None = None

    @property
    def state(self) -> str:
        """The outcome that the recovery agent reported for the requested task, or ``awaited`` without a reply."""
        return self.answer.outcome if self.answer else "awaited"

    def describe(self) -> LetterFacts:
        """Return the recipient, requested task, date and reply status of this message to a recovery agent."""
        return {
            "agent": self.letter.to.name,
            "step": self.letter.step.name,
            "sent": self.letter.created,
            "state": self.state,
            "reason": self.answer.reason if self.answer else "",
        }


def format_status_line(row: LetterFacts) -> str:
    """Return a status sentence: what a recovery agent was asked to do, since when, and any reason in their reply."""
    outcome = f"; {row['state'].upper()}: {row['reason']}" if row["reason"] else ""
    is_optional = cast(LetterRow, row).get("optional")  # not every caller's rows have this member
    optional = "; no reply is required" if is_optional else ""
    return f"{row['agent']} is asked to {STEPS[row['step']]} (since {row['sent'][:10]}{optional}){outcome}"


def read_last_round(vault: Vault) -> list[SentLetter]:
    """Return the messages that currently ask recovery agents to do a task, each with the agent's reply if any.

    These are the ones that the playbook ``agents`` listed as open when it last ran, and those of later requests.
    """
    return [sent for sent in read_listed(vault) if not sent.letter.is_joint]


def read_listed(vault: Vault) -> list[SentLetter]:
    """Return the letters of ``read_last_round``, and the joint letters."""
    _number, letter_ids = _read_latest_letter_list(vault)
    return _read_letters(vault, letter_ids)


def read_history(vault: Vault) -> list[SentLetter]:
    """Return every letter that was ever open, in the order in which they were first listed."""
    list_paths = [paths.mailbox(number) for number in range(1, _find_latest_number(vault) + 1)]
    contents = vault.read(list_paths)
    letter_ids: dict[str, None] = {}  # an ordered set
    for path in list_paths:
        letter_ids.update(dict.fromkeys(_parse_letter_list(contents.get(path, b""))))
    return _read_letters(vault, letter_ids)


def _read_letters(vault: Vault, letter_ids: Iterable[str]) -> list[SentLetter]:
    sent_letters = []
    for letter_id in letter_ids:
        sent = read_letter(vault, letter_id)
        if sent is not None:
            sent_letters.append(sent)
    return sent_letters


def read_outstanding(vault: Vault) -> list[SentLetter]:
    """Return the open letters (task requests to recovery agents) whose task has not been reported as done."""
    return [sent for sent in read_last_round(vault) if sent.state != DONE]


def select_covered(joint: Letter, listed: Iterable[SentLetter]) -> list[SentLetter]:
    """Return the single letters that a joint letter stands for, except those that are done."""
    return [sent for sent in listed if joint.covers(sent.letter) and sent.state != DONE]


def read_letter(vault: Vault, letter_id: str) -> SentLetter | None:
    """Return a letter (a task request to a recovery agent) with its latest verified reply, or None if missing."""
    path = paths.letter(letter_id)
    content = vault.read([path]).get(path, b"")
    try:
        letter = Letter.parse(content)
    except FormatError:
        return None

    answer = None
    for envelope in read_answers(vault, letter):
        with contextlib.suppress(FormatError, RecoveryError):  # not from the agent, whose reply is still awaited
            answer = verify_answer(envelope, letter)

    if canonical.hash_bytes(content) != letter_id:
        return None
    return SentLetter(letter_id, letter, answer)


def read_answers(vault: Vault, letter: Letter) -> list[bytes]:
    """Return a recovery agent's signed replies to a letter (a task request), oldest first and unverified."""
    agent_id = letter.to.agent_id
    path_of = partial(paths.letter_reply, letter.compute_id())
    return numbered.read(vault, path_of, [agent_id])[agent_id]


def add_answer(vault: Vault, letter: Letter, envelope: bytes) -> None:
    """Store a recovery agent's signed reply to a letter (a task request to that agent).

    The caller must first store the signed statements that the reply refers to, such as approvals.
    """
    path_of = partial(paths.letter_reply, letter.compute_id())
    numbered.add(vault, path_of, {letter.to.agent_id: lambda _number: envelope})


def publish(vault: Vault, letter_ids: Iterable[str]) -> bool:
    """Store the list of open letters (task requests to recovery agents), and return whether it has changed."""
    number, current_ids = _read_latest_letter_list(vault)
    desired_ids = tuple(sorted(letter_ids))
    if desired_ids == current_ids:
        return False

    created = vault.create({paths.mailbox(number + 1): Mailbox(desired_ids).dump()})
    if not created:
        remedy = offer("run it again afterwards", "repeat")
        raise VaultUnavailable("another run of the playbook agents is writing letters", remedy)
    return True


def amend(vault: Vault, added: Collection[str], removed: Collection[str]) -> bool:
    """Change some IDs in the list of open letters, and return whether it has changed. No concurrent change is lost."""
    taken_number = 0
    while True:
        number, current_ids = _read_latest_letter_list(vault)
        if number < taken_number:
            raise VaultUnavailable(f"{paths.mailbox(taken_number)} was deleted; see docs/reference/vault.md")
        desired_ids = tuple(sorted(set(current_ids).difference(removed).union(added)))
        if desired_ids == current_ids:
            return False
        if vault.create({paths.mailbox(number + 1): Mailbox(desired_ids).dump()}):
            return True
        taken_number = number + 1


def _find_latest_number(vault: Vault) -> int:
    try:
        listed = set(vault.list(paths.MAILBOXES))
    except vault.tolerated_refusal:  # the duty restorer may only probe
        return numbered.find_ends(vault, lambda _name, number: paths.mailbox(number), [""])[""]

    number = 0
    while paths.mailbox(number + 1) in listed:
        number += 1
    return number


def _read_latest_letter_list(vault: Vault) -> tuple[int, tuple[str, ...]]:
    """Return the sequence number and the IDs in the latest list of open letters (task requests to recovery agents).

    Only consecutive numbers from 1 count, so an attacker who creates a much higher number blocks nothing.
    """
    number = _find_latest_number(vault)
    if number == 0:
        return number, ()
    path = paths.mailbox(number)
    return number, _parse_letter_list(vault.read([path]).get(path, b""))


def _parse_letter_list(content: bytes) -> tuple[str, ...]:
    """Return the IDs in a list of open letters. A damaged list has none, and the next run replaces it."""
    try:
        return Mailbox.parse(content).letters
    except FormatError:
        return ()
