# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep an ACME server's answer about a certificate's renewal until its ``Retry-After`` (RFC 9773 section 4.3).

The file is only a cache: if it cannot be used, there is a warning, and the server is asked.
"""

from __future__ import annotations

import datetime
from dataclasses import dataclass
from typing import TypedDict, cast

from ....module_utils._base import messages
from ....module_utils._base.errors import FileError, FormatError, IssuerUnavailable, UnknownVersion
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from . import delay_files
from .acme_connection import RetryLater

_FORMAT = "keyops-acme-renewal/2"
_FORMAT_1 = "keyops-acme-renewal/1"
_MEMBERS_1 = {"directory": str, "certificate": str, "until": str, "window_start": str, "problem": str}
_MEMBERS = {**_MEMBERS_1, "explanation_url": str}
#: Section 4.3.2 requires a limit. A longer delay could hide that the CA is about to revoke the certificate.
_MAX_DELAY = datetime.timedelta(days=1)


class _AnswerFile(TypedDict):
    format: str
    directory: str
    certificate: str
    until: str
    window_start: str
    explanation_url: str
    problem: str


@dataclass(frozen=True)
class Window:
    """The start of a suggested renewal window, and the CA's page that explains it, if any."""

    start: datetime.datetime
    explanation_url: str = ""


class StoredAnswer:
    """The last answer of one server about the certificate with an RFC 9773 identifier."""

    def __init__(self, directory_url: str, identifier: str) -> None:
        self._directory_url = directory_url
        self._identifier = identifier
        self._path = delay_files.locate("acme-renewals", directory_url, identifier)

    def read_window(self) -> Window | None:
        """Return the stored window, or None if the server may be asked.

        Raises:
            IssuerUnavailable: The answer was an error, and its delay has not passed.
        """
        try:
            existing = safe_files.read_existing(str(self._path))
            if existing is None:
                return None
            members = _load(existing.content)
            until = times.parse(members["until"])
            window_start = times.parse(members["window_start"]) if members["window_start"] else None
        except (FileError, FormatError) as error:
            cause = f"stored renewal information is ignored, because {self._path} is unusable: {error}"
            messages.report(Message("unusable-acme-state", cause, place=str(self._path)))
            return None

        # A time beyond the maximum was stored while the clock was wrong.
        if not datetime.timedelta(0) < until - times.now() <= _MAX_DELAY:
            return None
        if window_start is None:
            raise self._build_error(escape_controls(members["problem"]), until)
        return Window(window_start, escape_controls(members["explanation_url"]))

    def store_window(self, window: Window, seconds: float) -> None:
        """Store a suggested window for so many seconds."""
        delay = datetime.timedelta(seconds=min(seconds, _MAX_DELAY.total_seconds()))
        self._write(times.now() + delay, window, problem="")

    def store_refusal(self, refusal: RetryLater) -> IssuerUnavailable:
        """Store the delay that the server asks for, and return the error that reports it."""
        until = min(refusal.until, times.now() + _MAX_DELAY)
        self._write(until, window=None, problem=refusal.problem)
        return self._build_error(refusal.problem, until)

    def _write(self, until: datetime.datetime, window: Window | None, problem: str) -> None:
        members: _AnswerFile = {
            "format": _FORMAT,
            "directory": self._directory_url,
            "certificate": self._identifier,
            "until": times.format_time(until),
            "window_start": times.format_time(window.start) if window else "",
            "explanation_url": window.explanation_url if window else "",
            "problem": problem,
        }
        try:
            delay_files.write(self._path, members)
        except (OSError, FileError, FormatError) as error:
            cause = f"the controller cannot store a CA's renewal information ({error}), so the next run asks again"
            messages.report(Message("unwritable-acme-state", cause, place=str(self._path)))

    def _build_error(self, problem: str, until: datetime.datetime) -> IssuerUnavailable:
        return IssuerUnavailable(
            f"{self._directory_url} asks to wait ({problem}); it is asked again after {times.format_time(until)}"
        )


def _load(content: bytes) -> _AnswerFile:
    """Parse a file of either version, or raise FormatError."""
    try:
        members = canonical.load_object(content, _FORMAT, _MEMBERS)
    except UnknownVersion:
        members = {**canonical.load_object(content, _FORMAT_1, _MEMBERS_1), "explanation_url": ""}
    return cast(_AnswerFile, members)
