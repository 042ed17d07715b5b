# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The base classes of errands: work for which a module needs a task of its own (kinds.py).

An errand and its reply pass through the board and through loop items, so they contain JSON values and no secret. An
errand that needs an issuer's settings names the position of an item with that issuer, and its task evaluates it.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Self, TypedDict

from ..._ansible import run_notes
from ..._ansible.failures import Failure, FailureValues
from ..._ansible.module_calls import Call, CallResult
from ..._ansible.play_access import Entry, PlayAccess

#: The topic of the run's note that an errand has changed something, so that a CA may have signed a further CRL.
CHANGES = "changes by errands"
#: The subclasses of Errand, by name.
_KINDS: dict[str, type[Errand[Any]]] = {}


class DumpedAnswer(TypedDict):
    """An answer on the board or in a journal."""

    reply: Any
    failure: FailureValues | None


class DumpedErrand(TypedDict):
    """An errand on the board."""

    kind: str
    fields: dict[str, Any]


@dataclass(frozen=True)
class Answer[ReplyT]:
    """The result of an errand. ``reply`` is None if it was not carried out, or has nothing to report."""

    reply: ReplyT | None = None
    failure: Failure | None = None

    def dump(self) -> DumpedAnswer:
        """Return the answer as JSON values."""
        return DumpedAnswer(reply=self.reply, failure=self.failure.dump() if self.failure else None)

    @classmethod
    def load(cls, dumped: DumpedAnswer) -> Answer[Any]:
        """Return the answer that ``dump`` has described."""
        return cls(dumped["reply"], Failure.read(dumped["failure"]) if dumped["failure"] else None)


class IssuerOption(TypedDict, total=False):
    """An issuer as the user wrote it, with the kinds whose settings an errand needs."""

    authority: Mapping[str, object]
    acme: object


@dataclass(frozen=True)
class Supplies:
    """The context of the task that runs an errand. It must not be stored on the board.

    Attributes:
        issuer: The issuer of the item at the errand's ``position``.
        options: The options ``vault`` and ``policy``, if the task has them.
        earlier_reply: What an earlier task of the same errand has replied, or None.
    """

    play: PlayAccess
    issuer: IssuerOption = dataclasses.field(repr=False)
    options: Mapping[str, Any] = dataclasses.field(repr=False)
    earlier_reply: Any = None

    def call[OptionsT: Mapping[str, object], ValuesT](
        self,
        call: Call[OptionsT, ValuesT],
        options: OptionsT,
        settings: Mapping[str, object],
        entry: Entry | None = None,
        fails_if_unreachable: bool = False,
    ) -> CallResult[ValuesT]:
        """Run a module as ``PlayAccess.run_module`` does. ``settings`` are the user's options, passed on unread."""
        return call.read(self.play.run_module(call.module, {**settings, **options}, entry, fails_if_unreachable))

    def select_vault(self) -> Mapping[str, Any]:
        """Return the option ``vault`` for a module: the task's own, or else the archiver's."""
        if "vault" in self.options:
            return {"vault": self.options["vault"]}
        return self.play.select_vault("archiver")


@dataclass(frozen=True, kw_only=True)
class Errand[ReplyT]:
    """Work for Ansible, whose reply has the type ``ReplyT``.

    Attributes:
        position: The index of the item whose issuer the task needs; None if it needs none.
        batch: Errands with the same text are performed together, by one of their hosts. If empty, it runs alone.
    """

    #: Whether one answer serves all errands of a batch, including those that hosts of the play send later.
    has_common_answer: ClassVar[bool] = False

    position: int | None = None
    batch: str = ""

    def __init_subclass__(cls) -> None:
        """Register a kind of errand, so that a later task can read it from the board."""
        super().__init_subclass__()
        _KINDS[cls.__name__] = cls

    @classmethod
    def perform(cls, errands: Sequence[Self], supplies: Supplies) -> Sequence[Answer[Any]]:
        """Carry out a batch of errands within their task, and return an answer for each."""
        raise NotImplementedError

    def note_change(self) -> None:
        """Let the rest of the run know that performing this errand has changed something."""
        run_notes.add(CHANGES, "changed")

    def is_news(self, answer: Answer[ReplyT]) -> bool:
        """Return whether a host that has finished everything else must continue because of this answer."""
        return True

    def dump(self) -> DumpedErrand:
        """Return the errand as JSON values."""
        return {"kind": type(self).__name__, "fields": dataclasses.asdict(self)}


@dataclass(frozen=True, kw_only=True)
class CaErrand[ReplyT](Errand[ReplyT]):
    """An errand whose task is delegated to a CA's host.

    Attributes:
        host: That host; empty for the controller.
        label: Names the CA in the task's output.
    """

    host: str
    label: str


@dataclass(frozen=True, kw_only=True)
class HostErrand[ReplyT](Errand[ReplyT]):
    """An errand whose tasks run for the host that has sent it."""

    #: The file in playbooks/tasks/errands/ with those tasks, which get the errand's fields.
    task_file: ClassVar[str]
    #: Whether the hosts run those tasks one after the other.
    is_exclusive: ClassVar[bool] = False
    #: Whether it has succeeded unless its tasks record a failure. Otherwise they must record an answer.
    succeeds_silently: ClassVar[bool] = True

    def describe_failure(self, message: str) -> str:
        """Return the message for a task that has failed. ``message`` is the task's own, or empty if it is hidden."""
        raise NotImplementedError


def load(dumped: DumpedErrand) -> Errand[Any]:
    """Return the errand that ``Errand.dump`` has described."""
    return _KINDS[dumped["kind"]](**dumped["fields"])
