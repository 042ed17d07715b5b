# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the mistakes in an inventory, and what could not be checked."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, cast

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ..._messages.catalogue import entries
from ..._messages.catalogue.entry import Kind

_MAX_LISTED_HOSTS = 3
_PIN_IN_URI = re.compile(r"pin-value=[^&;\s]*", re.IGNORECASE)


@dataclass
class Findings:
    """The messages about one host, or about a value that several hosts share."""

    mistakes: list[str] = field(default_factory=list)
    advice: list[Message] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)

    @contextmanager
    def collect(self, subject: str) -> Iterator[None]:
        """Record the messages of a check, and its error as a mistake, so that the next check still runs."""
        with messages.hold() as reported:  # report_advice names the hosts that share them
            try:
                yield
            except KeyopsError as error:
                self.add_mistake(subject, str(error))
        self.advice += reported

    def add_doubts(self, texts: Iterable[str], is_strict: bool) -> None:
        """Record what may be intended: as mistakes with ``keyops_strict``, and otherwise as advice."""
        if is_strict:
            self.mistakes += texts
        else:
            self.advice += [Message("validation-advice", text) for text in texts]

    def add_mistake(self, subject: str, message: str) -> None:
        """Record a mistake in a key or variable, and name that unless the message does."""
        self.mistakes.append(message if subject in message else f"{subject}: {message}")

    def extend(self, other: Findings) -> None:
        """Add the messages of ``other``."""
        self.mistakes += other.mistakes
        self.advice += other.advice
        self.unchecked += other.unchecked


class RunOnce:
    """A function that runs a check once for each distinct input. Callers share the result, so do not change it."""

    def __init__(self) -> None:
        """Start without results."""
        self._results: dict[tuple[object, str], Any] = {}

    def __call__[Result](self, check: Callable[..., Result], *arguments: object) -> Result:
        """Return the result of ``check`` for these arguments."""
        identity = (check, repr(arguments))
        if identity not in self._results:
            self._results[identity] = check(*arguments)
        return cast(Result, self._results[identity])


def format_lines(texts_by_host: Mapping[str, Iterable[str]]) -> list[str]:
    """Return each distinct text once, after the first hosts that have it."""
    return [_format_line(hosts, text) for text, hosts in _group(texts_by_host).items()]


def report_advice(advice_by_host: Mapping[str, Iterable[Message]]) -> None:
    """Report each distinct message once, after the first hosts that have it. A problem stays one."""
    for message, hosts in _group(advice_by_host).items():
        listed = entries.BY_ID[message.id]
        if listed.kind is Kind.ADVICE:
            remedy = message.remedy or Remedy(listed.remedy)
            messages.report(Message("validation-advice", _format_line(hosts, message.cause), remedy))
        else:
            messages.report(message)


def _group[FoundT: (str, Message)](found_by_host: Mapping[str, Iterable[FoundT]]) -> dict[FoundT, list[str]]:
    """Return the hosts that have each distinct text or message."""
    hosts_by_found: dict[FoundT, list[str]] = {}
    for host, all_found in found_by_host.items():
        for found in dict.fromkeys(all_found):
            hosts_by_found.setdefault(found, []).append(host)
    return hosts_by_found


def _format_line(hosts: Sequence[str], text: str) -> str:
    names = join_first(hosts, _MAX_LISTED_HOSTS)
    return escape_controls(f"{names}: {_PIN_IN_URI.sub('pin-value=...', text)}")
