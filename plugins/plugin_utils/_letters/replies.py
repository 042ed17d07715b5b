# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replies in the officer's inbox. One counts only as a whole, for a letter that this vault issued and still needs.

A reply can add what its agent could write to a vault server, and no more. Readers verify each statement, as ever.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    RecoveryError,
    RequestMismatch,
    SignatureInvalid,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DONE,
    STEPS,
    LetterAnswer,
    hash_contents,
    verify_answer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.mailbox import SentLetter
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.armour import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import thinned_series
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


@dataclass(frozen=True)
class Reply:
    """A reply that verifies."""

    files: tuple[str, ...]
    sent: SentLetter
    answer: LetterAnswer
    message: Message


def walk_inbox(vault: Vault, inbox: str, rejected: dict[str, str]) -> Iterator[Reply]:
    """The replies, whatever their files are called; ``rejected`` gets each other file with the reason."""
    names = sorted(name for name in os.listdir(inbox) if not name.startswith(".")) if os.path.isdir(inbox) else []
    files: dict[bytes, list[str]] = {}
    for path in (os.path.join(inbox, name) for name in names):
        try:
            for message_id in dict.fromkeys(part.message_id for part in armour.read_parts(armour.REPLY, path)):
                files.setdefault(message_id, []).append(path)
        except (FormatError, FileError) as error:
            rejected[path] = str(error)
    for message_id, own in files.items():  # read again, so that one reply at a time is in memory
        parts = (part for path in own for part in armour.read_parts(armour.REPLY, path))
        try:
            yield _verify(vault, tuple(own), armour.join([part for part in parts if part.message_id == message_id]))
        except (FormatError, RecoveryError) as error:
            rejected.update(dict.fromkeys(own, str(error)))


def _verify(vault: Vault, files: tuple[str, ...], message: Message) -> Reply:
    sent = mailbox.read_letter(vault, LetterAnswer.read_unverified(message.header).letter_id)
    if sent is None:
        raise RequestMismatch("it is misaddressed: this vault never issued its letter, or the letter was altered")
    answer = verify_answer(message.header, sent.letter)
    own = re.compile(rf"(approvals|lifts)(/[0-9a-z]{{1,64}}){{2}}/{sent.letter.to.agent_id}/[0-9]+")
    if answer.contents != hash_contents(message.objects) or not all(map(own.fullmatch, message.objects)):
        raise SignatureInvalid(f"it contains objects that {sent.letter.to.name} has not signed, or may not write")
    return Reply(files, sent, answer, message)


def is_duplicate(vault: Vault, reply: Reply) -> bool:
    """Whether the vault has this answer, or another one that did the work."""
    return reply.sent.state == DONE or reply.message.header in mailbox.read_answers(vault, reply.sent.letter)


def explain_objection(vault: Vault, decline: Reply) -> str | None:
    """What the officer must know if the agent had agreed before they declined."""
    sent = mailbox.read_letter(vault, decline.sent.letter_id)
    if sent is None or sent.answer is None or sent.state != DONE or decline.answer.created <= sent.answer.created:
        return None
    return (
        f"{sent.letter.to.name} agreed to {STEPS[sent.letter.step.name]}, and then DECLINED: {decline.answer.reason}. "
        "The signature still counts, so this run has carried out nothing. Call them; a hold stops a destruction, and "
        "undoing the inventory stops a change of agents"
    )


def store(vault: Vault, reply: Reply) -> None:
    """Append the statements in the order in which they were signed, then the answer. It can be repeated."""
    known: dict[str, set[str]] = {}
    for path, content in reply.message.objects.items():
        series = path.rpartition("/")[0] + "/"
        if series not in known:
            known[series] = {canonical.hash_bytes(stored) for dummy, stored in thinned_series.walk(vault, series)}
        if canonical.hash_bytes(content) not in known[series]:
            thinned_series.add(vault, series, content)
    mailbox.add_answer(vault, reply.sent.letter, reply.message.header)
