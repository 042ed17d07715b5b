# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obey an ACME server's long ``Retry-After`` across runs, with a file on the controller (docs/formats.md).

A delay concerns the orders for one set of names at one server, and never a revocation. It is only advice: a file that
cannot be used causes a warning, and the order is sent.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict, cast

from ....module_utils._base import messages
from ....module_utils._base.errors import FileError, FormatError, IssuerUnavailable
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from . import delay_files
from .acme_connection import MAX_RETRY_DELAY, RetryLater

_FORMAT = "keyops-acme-delay/1"
_MEMBERS = {"directory": str, "names": list, "until": str, "problem": str, "renewals": bool}


class _DelayFile(TypedDict):
    format: str
    directory: str
    names: list[str]
    until: str
    problem: str
    renewals: bool


@dataclass(frozen=True)
class _Delay:
    """A stored delay; ``renewals`` is whether it also applies to an order that names the certificate it replaces."""

    until: datetime.datetime
    problem: str
    renewals: bool

    @property
    def is_current(self) -> bool:
        """Whether the delay has not passed. One beyond the maximum was stored while the clock was wrong."""
        return datetime.timedelta(0) < self.until - times.now() <= MAX_RETRY_DELAY


class OrderDelays:
    """The delay of the orders for one set of names at one ACME server."""

    def __init__(self, directory_url: str, names: Iterable[str]) -> None:
        self._directory_url = directory_url
        self._names = sorted(names)
        self._path = delay_files.locate("acme-delays", directory_url, self._names)

    def require_passed(self, is_renewal: bool) -> None:
        """Raise IssuerUnavailable, with the CA's earlier error, if a stored delay applies to this order."""
        try:
            delay = _read(self._path)
        except (FileError, FormatError) as error:
            cause = f"a delay that a CA asked for is ignored, because {self._path} is unusable: {error}"
            messages.report(Message("unusable-acme-state", cause, place=str(self._path)))
            return
        if delay and delay.is_current and (delay.renewals or not is_renewal):
            raise self._build_error(delay, f", or delete {self._path} to order sooner")

    def store(self, refusal: RetryLater, renewals: bool) -> IssuerUnavailable:
        """Store the delay that the CA asks for, and return the error that reports it.

        Args:
            renewals: Whether it applies to renewals too. Let's Encrypt exempts those that name the old certificate.
        """
        members: _DelayFile = {
            "format": _FORMAT,
            "directory": self._directory_url,
            "names": self._names,
            "until": times.format_time(refusal.until),
            "problem": refusal.problem,
            "renewals": renewals,
        }
        delay = _Delay(refusal.until, refusal.problem, renewals)
        try:
            delay_files.write(self._path, members)
        except (OSError, FileError, FormatError) as error:
            cause = f"the controller cannot store the delay that a CA asks for ({error}), so the next run does not wait"
            messages.report(Message("unwritable-acme-state", cause, place=str(self._path)))
            return self._build_error(delay, "")
        return self._build_error(delay, f", or delete {self._path} to order sooner")

    def _build_error(self, delay: _Delay, other_remedy: str) -> IssuerUnavailable:
        return IssuerUnavailable(
            f"{self._directory_url} asks to delay orders for {self._names[0]} ({delay.problem}); run again after "
            f"{times.format_time(delay.until)}{other_remedy}"
        )


def _read(path: Path) -> _Delay | None:
    """Return the delay in a file, or None if there is no file."""
    existing = safe_files.read_existing(str(path))
    if existing is None:
        return None
    members = cast(_DelayFile, canonical.load_object(existing.content, _FORMAT, _MEMBERS))
    return _Delay(times.parse(members["until"]), escape_controls(members["problem"]), members["renewals"])
