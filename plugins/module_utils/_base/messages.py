# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report advice and problems, and refuse steps, on the controller or on a host (ADR 0052).

Every message has an entry in plugin_utils/_messages/catalogue/, which decides its kind. A task or a call on a host
collects what its code reports, so a message cannot be lost or reworded on its way to the user.

``keyops_audit_accepted`` is honoured here and nowhere else. The controller has validated its entries, and has left
out those that have expired or are for another host.
"""

from __future__ import annotations

import contextlib
import fnmatch
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict, TypeVar

from .._protocol.common import MessageRow
from . import remedies
from .errors import KeyopsError
from .remedies import Remedy

ErrorT = TypeVar("ErrorT", bound=KeyopsError)


@dataclass(frozen=True)
class Message:
    """One occurrence of an entry of the catalogue. It contains no secret.

    Attributes:
        id: The entry's ID, always written as a literal.
        cause: One or two sentences that name the key or file.
        remedy: The one step that ends it, with its command if there is one. Without it, the entry's is shown.
        place: The key, file or person's ID that an acceptance names. It need not repeat the query of a URI.
    """

    id: str
    cause: str
    remedy: Remedy = remedies.NONE
    place: str = ""
    key_id: str = ""

    @classmethod
    def load(cls, row: MessageRow) -> Message:
        """Return a message that the controller has dumped. A host's are read by task_messages.py."""
        remedy = Remedy(row["remedy"], tuple(row["remedies"]))
        return cls(row["id"], row["cause"], remedy, row["place"], row["key_id"])

    def dump(self) -> MessageRow:
        """Return it in JSON."""
        return MessageRow(
            id=self.id,
            cause=self.cause,
            remedy=self.remedy.text,
            remedies=remedies.list_steps([self.remedy]),
            place=self.place,
            key_id=self.key_id,
        )

    def format(self) -> str:
        """Return the cause and the remedy as one line."""
        return remedies.format_line(self.cause, self.remedy)

    def build_error(self, error_class: type[ErrorT]) -> ErrorT:
        """Return the error for a refusal that cannot be accepted."""
        return error_class(f"{self.cause.removesuffix('.')} ({self.id})", self.remedy)

    def build_acceptable_error(self, error_class: type[ErrorT]) -> ErrorT:
        """Return the error for a refusal that the operator has not accepted, with the entry that would do so."""
        remedy = Remedy(self.remedy.text.removesuffix("."), self.remedy.steps) + f". {explain_acceptance(self)}"
        return replace(self, remedy=remedy).build_error(error_class)


class Accepted(TypedDict):
    """An entry of ``keyops_audit_accepted`` that applies to the task's host today. An empty member matches all."""

    id: str
    place: str
    key_id: str


@dataclass
class Collector:
    """The messages of one task, or of one call on a host."""

    accepted: Sequence[Accepted] = ()
    reported: list[Message] = field(default_factory=list)


_collectors: list[Collector] = []


@contextlib.contextmanager
def collect(accepted: Sequence[Accepted] = ()) -> Iterator[Collector]:
    """Collect the messages of a block. Each task, call on a host, lookup and command does that once."""
    collector = Collector(accepted)
    _collectors.append(collector)
    try:
        yield collector
    finally:
        _collectors.pop()


@contextlib.contextmanager
def hold() -> Iterator[list[Message]]:
    """Hold back the messages of a block, such as a prediction. The caller reports those that remain true."""
    with collect(list_accepted()) as collector:
        yield collector.reported


def list_accepted() -> Sequence[Accepted]:
    """Return the acceptances of the present task."""
    return _collectors[-1].accepted


def is_accepted(message: Message) -> bool:
    """Return whether the operator has accepted a problem, or the step that a refusal would stop."""
    return any(_covers(entry, message) for entry in list_accepted())


def report(*reported: Message) -> None:
    """Report advice, which becomes a warning, or a problem, which fails the run at its end unless it is accepted."""
    for message in reported:
        if not is_accepted(message):
            _collectors[-1].reported.append(message)


def refuse(message: Message, error_class: type[KeyopsError]) -> None:
    """Raise an error that shows how to accept the step, unless the operator has done so."""
    if not is_accepted(message):
        raise message.build_acceptable_error(error_class)


def explain_acceptance(message: Message, host: str = "") -> str:
    """Return the sentence with the entry of ``keyops_audit_accepted`` that covers a message."""
    place = re.sub(r"[*?\[]", r"[\g<0>]", _remove_query(message.place))  # an entry's place is a pattern
    names = {"host": host, "place": place} if place else {"host": host, "key_id": message.key_id}
    scope = ", ".join(f"{name}: {_quote(value)}" for name, value in names.items() if value)
    entry = f"{{id: {message.id}, {scope}, reason: WHY, expires: YYYY-MM-DD}}"
    return f"{remedies.ACCEPTANCE_LABEL} {entry}"


def _quote(text: str) -> str:
    """Return a YAML scalar. A host may have chosen the text, so Ansible must not evaluate it."""
    quoted = json.dumps(text)
    return f"!unsafe {quoted}" if "{" in text else quoted


def _covers(entry: Accepted, message: Message) -> bool:
    if entry["id"] != message.id or entry["key_id"] not in ("", message.key_id):
        return False
    places = (message.place, _remove_query(message.place))
    return entry["place"] in ("", *places) or any(fnmatch.fnmatchcase(place, entry["place"]) for place in places)


def _remove_query(place: str) -> str:
    """Return a token's URI without the paths of its library and its PIN, and any other place as it is."""
    return place.partition("?")[0] if place.lower().startswith("pkcs11:") else place
