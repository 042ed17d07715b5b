# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The choices within a step: drawn at random and written down, or read back from a command."""

from __future__ import annotations

import random
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

#: Faults hide where several things happen to the same object, so these choices often stay what they were last.
_STICKY_CHOICES = ("host", "item", "key")
_STICKINESS = 0.5


class NotApplicable(Exception):
    """A step cannot be taken in the world's current state, for the reason in the message. It has changed nothing."""


@dataclass(frozen=True)
class Command:
    """One line of a history, such as ``rotate limit=host1 kill=7``."""

    step: str
    arguments: dict[str, str] = field(default_factory=dict)

    def __str__(self) -> str:
        """Return the line."""
        return " ".join([self.step, *(f"{name}={value}" for name, value in self.arguments.items())])

    @classmethod
    def parse(cls, line: str) -> Command:
        """Return the command in a line; raise ValueError unless its arguments have the form NAME=VALUE."""
        step, *words = line.split()
        arguments = {}
        for word in words:
            name, _sign, value = word.partition("=")
            if not value:
                raise ValueError(f"{line}: write {word!r} as NAME=VALUE")
            arguments[name] = value
        return cls(step, arguments)


class Choices:
    """The choices of one step. A step makes all of them before it acts.

    Attributes:
        made: By name, each choice as it is written in the command.
        optional: The names of the choices that the command may omit.
    """

    def __init__(
        self,
        chance: random.Random | None = None,
        given: Mapping[str, str] | None = None,
        latest: Mapping[str, str] | None = None,
        omitted: Collection[str] = (),
    ) -> None:
        """Draw the choices with ``chance``, or else take those that are ``given``.

        ``latest`` has the choices of earlier steps. ``maybe`` and ``flag`` never make those that ``omitted`` names.
        """
        self.made: dict[str, str] = {}
        self.optional: list[str] = []
        self._chance = chance
        self._given = given or {}
        self._latest = latest or {}
        self._omitted = omitted

    def one(self, name: str, options: Iterable | Mapping) -> object:
        """Choose one of the options. Those of a mapping are written as their keys.

        Raises:
            NotApplicable: There is no option, or the given one is not among them.
        """
        if not isinstance(options, Mapping):
            options = {getattr(option, "name", option): option for option in options}
        by_label = {str(label): option for label, option in options.items()}
        label = self._draw(name, list(by_label)) if self._chance and by_label else self._given.get(name)
        if label not in by_label:
            raise NotApplicable(f"{name} must be one of: {', '.join(by_label) or '(there is none)'}")
        self.made[name] = label
        return by_label[label]

    def _draw(self, name: str, labels: list[str]) -> str:
        can_stick = name in _STICKY_CHOICES and self._latest.get(name) in labels
        if can_stick and self._chance.random() < _STICKINESS:
            return self._latest[name]
        return self._chance.choice(labels)

    def maybe(self, name: str, options: Iterable | Mapping, probability: float) -> object:
        """Choose one of the options with this probability, and otherwise None. Shrinking tries None."""
        self.optional.append(name)
        if name in self._omitted:
            return None
        is_wanted = self._chance.random() < probability if self._chance else name in self._given
        if not is_wanted or (self._chance and not options):
            return None
        return self.one(name, options)

    def maybe_number(self, name: str, maximum: int, probability: float) -> int | None:
        """Choose a number from 1 to ``maximum`` with this probability. Each order of magnitude is equally likely."""
        if self._chance is None:
            return self.maybe(name, range(1, maximum + 1), probability)
        if self._chance.random() >= probability:
            return None
        number = int((maximum + 1) ** self._chance.random())
        self.made[name] = str(number)
        return number

    def flag(self, name: str, probability: float) -> bool:
        """Return True with this probability."""
        return self.maybe(name, ["yes"], probability) is not None
