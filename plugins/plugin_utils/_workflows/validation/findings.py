# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the mistakes in an inventory, and what could not be checked."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats.names import escape_controls

_MAX_LISTED_HOSTS = 3
_PIN_IN_URI = re.compile(r"pin-value=[^&;\s]*", re.IGNORECASE)


@dataclass
class Findings:
    """The messages about one host, or about a value that several hosts share."""

    mistakes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)

    @contextmanager
    def collect(self, subject: str) -> Iterator[None]:
        """Record the error of a check as a mistake, so that the next check still runs."""
        try:
            yield
        except KeyopsError as error:
            self.add_mistake(subject, str(error))

    def add_mistake(self, subject: str, message: str) -> None:
        """Record a mistake in a key or variable, and name that unless the message does."""
        self.mistakes.append(message if subject in message else f"{subject}: {message}")

    def extend(self, other: Findings) -> None:
        """Add the messages of ``other``."""
        self.mistakes += other.mistakes
        self.warnings += other.warnings
        self.unchecked += other.unchecked


def format_lines(messages_by_host: Mapping[str, Iterable[str]]) -> list[str]:
    """Return each distinct message once, after the first hosts that have it."""
    hosts_by_message: dict[str, list[str]] = {}
    for host, messages in messages_by_host.items():
        for message in dict.fromkeys(messages):
            hosts_by_message.setdefault(message, []).append(host)

    lines = []
    for message, hosts in hosts_by_message.items():
        names = ", ".join(hosts[:_MAX_LISTED_HOSTS])
        if len(hosts) > _MAX_LISTED_HOSTS:
            names += f" and {len(hosts) - _MAX_LISTED_HOSTS} more"
        lines.append(escape_controls(f"{names}: {_PIN_IN_URI.sub('pin-value=...', message)}"))
    return lines
