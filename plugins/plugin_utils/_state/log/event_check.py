# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify the event log in one pass over all objects under ``events/``, in the order of their names.

No problem is fatal here. An object that does not verify is reported, and the next event must still chain to its bytes.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, SignatureInvalid
from ....module_utils._base.formats import canonical, paths
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.statements.event_statement import ZEROS, Event

PAGE = 1000


@dataclass(frozen=True)
class Problem:
    """A part of the event log that does not verify.

    Attributes:
        kind: One of these values:
            ``unparsable``: The object was edited, or never was an event.
            ``misplaced``: The event was reordered, or its name is not an event number.
            ``stranger``: The name is not valid for any vault object.
            ``signature``: The event's signature does not verify.
            ``broken_chain``: The event does not contain the digest of its predecessor.
            ``removed``: A gap in the numbers is followed by a valid event.
            ``claimed_ahead``: A gap in the numbers is followed by something else.
            ``cut_off``: An event that was once the head of the log is missing or has changed.
        number: The event number, or 0 if there is none.
        text: The message for the user.
        mark: A hexadecimal SHA-256 digest that identifies the problem while the same bytes are stored at the same path.
            It is None for ``cut_off``, which cannot be accepted as a known problem.
    """

    kind: str
    number: int
    text: str
    mark: str | None = None


@dataclass(frozen=True)
class LogReport:
    """The result of verifying the event log.

    Attributes:
        events: The events that could be parsed, in the order of their numbers, including those after a gap.
        head: The last event of the unbroken sequence of numbers that starts at 1.
        problems: Empty if the log verifies.
    """

    events: tuple[Event, ...]
    head: Head
    problems: tuple[Problem, ...]


class LogVerifier:
    """The state of one verification pass over the event log, whose objects must be added in the order of names."""

    def __init__(self, signing_certificates: Sequence[bytes], since: int, expected_numbers: set[int]) -> None:
        """Start the verification of an event log.

        Args:
            signing_certificates: The DER certificates that may have signed events.
            since: The number of the first event to collect in ``events``.
            expected_numbers: The numbers of the events whose digests ``find_truncations`` will compare.
        """
        self.events: list[Event] = []
        self.problems: list[Problem] = []
        self.head = Head(0, ZEROS)
        self._last = Head(0, ZEROS)
        self._has_predecessor = True  # whether the bytes of the next event's predecessor are known
        self._digests_by_number = {0: ZEROS}
        self._signing_certificates = signing_certificates
        self._since = since
        self._expected_numbers = expected_numbers
        self._current_object = ""  # identifies the object that is being checked

    def check_object(self, path: str, content: bytes) -> None:
        """Check the name, format, signature and hash chain link of the next object in the event log."""
        digest = canonical.hash_bytes(content)
        self._current_object = f"{path} {digest}"
        name = path[len(paths.EVENTS) :]
        if not re.fullmatch("[0-9]{12}", name) or int(name) == 0:
            self._add_problem("misplaced", 0, f"{path} is not a valid event name; this collection did not write it")
            return

        number = int(name)
        event = self._parse(number, content)
        self._check_gap(number, event)
        if event and self._has_predecessor and event.previous != self._last.digest:
            self._add_problem(
                "broken_chain",
                number,
                f"event {number} does not chain to event {number - 1}: one of the two was altered or replaced",
                self._last.digest,
            )

        if event and number >= self._since:
            self.events.append(event)
        if self.head == self._last and number == self._last.number + 1:
            self.head = Head(number, digest)
        self._last = Head(number, digest)
        self._has_predecessor = True
        if number in self._expected_numbers:
            self._digests_by_number[number] = digest

    def report_invalid_name(self, path: str) -> None:
        """Record the problem that an object in the audit log has a name that this collection would never write."""
        self._current_object = path
        self._add_problem(
            "stranger", 0, f"{path[:100]!r} is not a valid vault object name; this collection did not write it"
        )

    def find_truncations(self, expected: Iterable[Head]) -> Iterator[Problem]:
        """Yield a problem for each ``expected`` event that is missing from the audit log, or has another digest.

        Each is the number and digest of an event that was once the last one, so its loss shows that the log was cut.
        """
        for head in expected:
            if head.number not in self._digests_by_number:
                yield Problem(
                    "cut_off",
                    head.number,
                    f"event {head.number}, an earlier head, is missing: the log was truncated and ends with "
                    f"{self._last.number}, or the event was removed (digest {head.digest})",
                )
            elif self._digests_by_number[head.number] != head.digest:
                yield Problem(
                    "cut_off",
                    head.number,
                    f"event {head.number} has changed since it was the head: the log was truncated before it and "
                    f"rewritten, or the event was altered (digest {head.digest})",
                )

    def _parse(self, number: int, content: bytes) -> Event | None:
        """Parse and verify the event stored under this number. If it is invalid, report a problem and return None."""
        try:
            event = event_statement.parse(content, self._signing_certificates)
        except SignatureInvalid as error:
            self._add_problem("signature", number, f"event {number}: {error}")
            return None
        except FormatError as error:
            self._add_problem("unparsable", number, f"event {number} was edited or is not an event: {error}")
            return None

        if event.number != number:
            self._add_problem(
                "misplaced", number, f"event {number} contains the number {event.number}: events were reordered"
            )
            return None
        return event

    def _check_gap(self, number: int, event: Event | None) -> None:
        """Report a problem if event numbers are missing between the previous object and this one."""
        first = self._last.number + 1
        if number == first:
            return

        if number == first + 1:
            missing = f"event {first} is"
        else:
            missing = f"events {first} to {number - 1} are"

        if event:
            self._add_problem(
                "removed",
                first,
                f"{missing} missing although {number} exists: removed, or {number} was written out of sequence by "
                "other software",
                str(first),
            )
        else:
            self._add_problem(
                "claimed_ahead", number, f"event {number} was written out of sequence: {missing} missing before it"
            )
        self._has_predecessor = False

    def _add_problem(self, kind: str, number: int, text: str, context: str = "") -> None:
        """Record a verification problem of the audit log's event ``number``, with the message ``text``.

        ``kind`` is a category such as ``broken_chain``. The problem gets a fingerprint that identifies it in later
        runs: a digest of ``kind``, the path and content of the object being checked, and the extra text ``context``.
        """
        mark = canonical.hash_bytes(f"{kind} {self._current_object} {context}".encode())
        self.problems.append(Problem(kind, number, text, mark))
