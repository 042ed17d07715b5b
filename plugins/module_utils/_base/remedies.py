# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a user can do about an error or a message: a text, and its steps for a program (schemas/remedy.schema.json).

A remedy is a field of its error, message, row or failure, and reaches the task's result through them.

A message is stored and passed on as one line, because every text from a host is escaped. ``break_lines`` gives the
remedy, and each further failure, its own line when the message is displayed. Such a line begins with a fixed label, so
a host cannot make it pass for anything else.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from .._protocol.common import RemedyRow
from . import playbook_names

#: A host's remedy for a missing quorum. The controller adds where the replies belong.
COLLECT_REPLIES = "Collect replies from more agents, and run this again"
_LABEL = "Remedy:"
#: The start of the sentence with the entry of ``keyops_audit_accepted``.
ACCEPTANCE_LABEL = "To accept this, add to keyops_audit_accepted:"
_NEXT_FAILURE_LABEL = "Also:"
_LINE_LABELS = (_LABEL, ACCEPTANCE_LABEL, _NEXT_FAILURE_LABEL)
#: A user would copy it with the command.
_FULL_STOP_AFTER_COMMAND = re.compile(r"(ansible-playbook (?:(?!\. ).){0,2000})\.(?=\n)")


@dataclass(frozen=True)
class Remedy:
    """An instruction for the user. ``+`` joins it with words or with another one, and keeps the steps of both.

    Attributes:
        text: Empty if there is no instruction, or if the message that it came with has the text already.
        steps: The parts that a program can follow. Each has its own words in ``text``.
    """

    text: str = ""
    steps: tuple[RemedyRow, ...] = field(default=(), hash=False)

    def __str__(self) -> str:
        """Return the text."""
        return self.text

    def __bool__(self) -> bool:
        """Return whether there is anything to do."""
        return bool(self.text or self.steps)

    def __add__(self, later: Remedy | str) -> Remedy:
        """Return a remedy with more words, or another remedy, at its end."""
        if isinstance(later, str):
            return Remedy(self.text + later, self.steps)
        return Remedy(self.text + later.text, self.steps + later.steps)

    def __radd__(self, earlier: str) -> Remedy:
        """Return a remedy with more words at its start."""
        return Remedy(earlier + self.text, self.steps)


NONE = Remedy()


def offer(text: str, action: str, **details: str) -> Remedy:
    """Return a remedy of one step, which a program can follow."""
    step = {"text": text, "action": action, **details}
    if playbook_names.is_apply() and details.get("playbook") == "apply":
        step["action"] = "repeat"  # the playbook would lack the items of this play
        del step["playbook"]
    return Remedy(text, (step,))


def offer_each(text: str, action: str, subjects: Iterable[Mapping[str, str]]) -> Remedy:
    """Return a remedy with one text, and a step for each of these sets of details."""
    return Remedy(text, tuple(step for details in subjects for step in offer(text, action, **details).steps))


def list_steps(remedies: Iterable[Remedy]) -> list[RemedyRow]:
    """Return the distinct steps of these remedies, as the member ``remedies`` of a result or a row has them."""
    steps = {tuple(step.items()): step for remedy in remedies for step in remedy.steps}
    return [dict(step) for step in steps.values()]


def build_member(remedies: Iterable[Remedy]) -> dict[str, list[RemedyRow]]:
    """Return the member ``remedies`` of a result, which lacks it if there is no step."""
    steps = list_steps(remedies)
    return {"remedies": steps} if steps else {}


def read(values: Mapping[str, object]) -> Remedy:
    """Return the steps in the member ``remedies`` of a result or a row, whose message has their text."""
    steps = values.get("remedies")
    return Remedy(steps=tuple(steps)) if isinstance(steps, (list, tuple)) else NONE


def format_line(cause: str, remedy: Remedy) -> str:
    """Return a cause and its remedy as one line."""
    if not remedy.text:
        return cause
    sentence = cause if cause.endswith((".", "?")) else f"{cause}."
    return f"{sentence} {_LABEL} {remedy.text}"


def join_failures(texts: Sequence[str]) -> str:
    """Return the messages of one or more failures as one line."""
    *earlier, last = texts
    return f". {_NEXT_FAILURE_LABEL} ".join([*(text.removesuffix(".") for text in earlier), last])


def break_lines(text: str) -> str:
    """Return a text for display, in which each remedy, acceptance and further failure begins a line."""
    for label in _LINE_LABELS:
        text = text.replace(f" {label} ", f"\n{label} ")
    return _FULL_STOP_AFTER_COMMAND.sub(r"\1", text)


def join_lines(text: str) -> str:
    """Undo ``break_lines``, for code that reads the ``msg`` of an earlier task."""
    for label in _LINE_LABELS:
        text = text.replace(f"\n{label} ", f" {label} ")
    return text
