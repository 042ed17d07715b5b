# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify and store the recovery agents' replies in the officer's inbox.

A reply counts only as a whole, and only for a letter that this vault issued and still needs. It can add what its agent
could write to a vault server, and no more. As always, each statement is verified when it is read.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache, partial

from ....module_utils._base.errors import FileError, FormatError, RecoveryError, RequestMismatch, SignatureInvalid
from ....module_utils._base.formats import canonical
from ....module_utils._pki.statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    STEPS,
    LetterAnswer,
    hash_contents,
    verify_answer,
)
from ..._custody.approvals import mailbox
from ..._custody.approvals.mailbox import SentLetter
from ..._state.log.task_log import TaskLog
from ..._state.vault import thinned_series
from ..._state.vault.contract import Vault
from . import armour
from .armour import Message

#: By a letter's step, the action in the event log, where the two names differ.
_EVENT_ACTIONS = {"unfreeze": "lift", "repair": "replace_agent", "take_new_shares": "take_over"}
#: By a reply's outcome, the outcome in the event log.
_EVENT_OUTCOMES = {DONE: "success", DECLINED: "refused", FAILED: "failed"}


@dataclass(frozen=True)
class Reply:
    """A recovery agent's verified reply to a letter."""

    files: tuple[str, ...]
    sent: SentLetter
    answer: LetterAnswer
    message: Message


def walk_inbox(vault: Vault, inbox: str, rejected: dict[str, str]) -> Iterator[Reply]:
    """Yield the recovery agents' signed replies in the inbox directory that verify, whatever their file names.

    Args:
        rejected: Receives the path of each other file, with the reason for its rejection.
    """
    files_by_message: dict[bytes, list[str]] = {}
    for path in _list_inbox(inbox):
        try:
            for message_id in _read_message_ids(path):
                files_by_message.setdefault(message_id, []).append(path)
        except (FormatError, FileError) as error:
            rejected[path] = str(error)

    # The files are read again, so that only one at a time is in memory. It may have many replies.
    read_parts = lru_cache(maxsize=1)(partial(armour.read_parts, armour.REPLY))
    for message_id, files in files_by_message.items():
        try:
            yield _verify_reply(vault, tuple(files), _read_message(map(read_parts, files), message_id))
        except (FormatError, FileError, RecoveryError) as error:
            for path in files:
                rejected[path] = str(error)


def _list_inbox(inbox: str) -> list[str]:
    """Return the sorted paths in the inbox directory, without hidden files. A missing directory counts as empty."""
    if not os.path.isdir(inbox):
        return []
    return [os.path.join(inbox, name) for name in sorted(os.listdir(inbox)) if not name.startswith(".")]


def _read_message_ids(path: str) -> list[bytes]:
    """Return the distinct IDs of the replies that have a part in this file, in the order of their appearance."""
    message_ids = [part.message_id for part in armour.read_parts(armour.REPLY, path)]
    return list(dict.fromkeys(message_ids))


def _read_message(files: Iterable[list[armour.Part]], message_id: bytes) -> Message:
    """Reassemble the reply with this ID from its parts in these files."""
    parts: list[armour.Part] = []
    for file_parts in files:
        parts.extend(part for part in file_parts if part.message_id == message_id)
    return armour.join_parts(parts)


def _verify_reply(vault: Vault, files: tuple[str, ...], message: Message) -> Reply:
    """Verify and return a recovery agent's reply to a letter (a task file that was sent to them).

    The letter must be stored in this vault, and its addressee must have signed the reply. ``files`` are the paths from
    which ``message`` was read.

    Raises:
        RequestMismatch: The vault never issued the letter.
        SignatureInvalid: The addressee has not signed the reply and its objects, or may not write one of the objects.
    """
    letter_id = LetterAnswer.read_unverified(message.header).letter_id
    sent = mailbox.read_letter(vault, letter_id)
    if sent is None:
        raise RequestMismatch("it is misaddressed: this vault never issued its letter, or the letter was altered")

    answer = verify_answer(message.header, sent.letter)
    allowed_path = re.compile(rf"(approvals|lifts)(/[0-9a-z]{{1,64}}){{2}}/{sent.letter.to.agent_id}/[0-9]+")
    are_objects_signed = answer.contents == hash_contents(message.objects)
    if not are_objects_signed or not all(allowed_path.fullmatch(path) for path in message.objects):
        raise SignatureInvalid(f"it contains objects that {sent.letter.to.name} has not signed, or may not write")
    return Reply(files, sent, answer, message)


def is_duplicate(vault: Vault, reply: Reply) -> bool:
    """Return whether the vault already has this reply of a recovery agent, or another that completed the same task."""
    return reply.sent.state == DONE or is_stored(vault, reply)


def is_stored(vault: Vault, reply: Reply) -> bool:
    """Return whether the vault has exactly this reply."""
    return reply.message.header in mailbox.read_answers(vault, reply.sent.letter)


def explain_objection(vault: Vault, decline: Reply) -> str | None:
    """Return a message if a recovery agent's reply declines a task that they had already agreed to, or else None."""
    sent = mailbox.read_letter(vault, decline.sent.letter_id)
    if sent is None or sent.answer is None or sent.state != DONE:
        return None
    if decline.answer.created <= sent.answer.created:
        return None
    return (
        f"{sent.letter.to.name} agreed to {STEPS[sent.letter.step.name]}, and then DECLINED: {decline.answer.reason}. "
        "The signature still counts, so this run has carried out nothing. Call them; a hold stops a destruction, and "
        "undoing the inventory stops a change of agents"
    )


def write_event(log: TaskLog, reply: Reply, key_ids: Iterable[str]) -> None:
    """Log a reply about these keys. The caller stores it afterwards, so that no reply lacks its event."""
    addressee = reply.sent.letter.to
    step = reply.sent.letter.step
    answer = reply.answer
    keys = [(key_id, f"agent {addressee.name}") for key_id in sorted(key_ids)]
    detail = (
        f"{addressee.name} ({addressee.agent_id[:16]}) by letter {answer.letter_id[:12]} "
        f"{step.subject_id} {answer.reason}"
    )
    log.write(_EVENT_ACTIONS.get(step.name, step.name), _EVENT_OUTCOMES[answer.outcome], keys, " ".join(detail.split()))


def store(vault: Vault, reply: Reply) -> None:
    """Store a recovery agent's reply to a task in the vault. This is idempotent.

    The signed statements in it, such as approvals, are stored first, in the order of signing. The agent's report on
    whether the task was done, declined or failed is stored last.
    """
    stored_digests: dict[str, set[str]] = {}
    for path, content in reply.message.objects.items():
        prefix = path.rpartition("/")[0] + "/"
        if prefix not in stored_digests:
            series = thinned_series.walk(vault, prefix)
            stored_digests[prefix] = {canonical.hash_bytes(stored) for _path, stored in series}
        if canonical.hash_bytes(content) not in stored_digests[prefix]:
            thinned_series.add(vault, prefix, content)
    mailbox.add_answer(vault, reply.sent.letter, reply.message.header)
