# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the outcome of a request from a page of AD CS's web enrolment.

The pages are in the server's language, so only element IDs, links and numbers decide. The CA's words are passed on
as one short line of plain text.
"""

from __future__ import annotations

import enum
import re
from dataclasses import dataclass
from html.parser import HTMLParser

from ....module_utils._base.formats.names import escape_controls

REQUEST_NUMBER = re.compile(r"[0-9]{1,10}")

_CERTIFICATE_LINK = re.compile(rf"certnew\.cer\?ReqID=({REQUEST_NUMBER.pattern})(&.*)?")
_FIRST_NUMBER = re.compile(rf"[^0-9]*\b({REQUEST_NUMBER.pattern})\b", re.ASCII)
_RENEWALS = re.compile(r"\bnRenewals\s*=\s*([0-9]{1,2})\b")
_BLOCKS = ("p", "dt", "dd", "dl", "div", "table", "script", "body")
_MAX_REASON_LENGTH = 400


class State(enum.Enum):
    """What the CA has done with a request."""

    ISSUED = enum.auto()
    PENDING = enum.auto()
    DENIED = enum.auto()
    REVOKED = enum.auto()
    #: An error, or a page that is not understood.
    FAILED = enum.auto()


#: By the values CR_DISP_DENIED, CR_DISP_UNDER_SUBMISSION and CR_DISP_REVOKED of ICertRequest.
_STATES_BY_DISPOSITION = {"2": State.DENIED, "5": State.PENDING, "6": State.REVOKED}


@dataclass(frozen=True)
class Disposition:
    """The state of a request, with its number and the CA's reason and status code if the page has them."""

    state: State
    number: str = ""
    reason: str = ""
    status: str = ""


class _Page(HTMLParser):
    """The links, the scripts, and the text of each paragraph by its ID. A definition has the ID of its term."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.scripts: list[str] = []
        self.texts: dict[str, list[str]] = {}
        self._term = ""
        self._current: list[str] = []
        self.feed(text)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        if tag == "a":
            self.links.append(attributes.get("href", ""))
        elif tag == "br":
            self._current.append(" ")
        elif tag == "script":
            self._current = self.scripts
        elif tag in _BLOCKS:
            self._start_block(tag, attributes.get("id", ""))

    def _start_block(self, tag: str, identifier: str) -> None:
        self._current = []
        if tag == "dt":
            self._term = identifier
        elif tag == "dd":
            self.texts.setdefault(self._term, self._current)
        else:
            self.texts.setdefault(identifier, self._current)

    def handle_endtag(self, tag: str) -> None:
        if tag in _BLOCKS:
            self._current = []

    def handle_data(self, data: str) -> None:
        self._current.append(data)

    def get_text(self, identifier: str) -> str:
        """Return the text with this ID in one line, or "" if the page has none."""
        return " ".join("".join(self.texts.get(identifier, ())).split())

    def quote(self, *identifiers: str) -> str:
        """Return the texts with these IDs for a message."""
        texts = [self.get_text(identifier) for identifier in identifiers]
        joined = "; ".join(dict.fromkeys(filter(None, texts)))
        return escape_controls(joined[:_MAX_REASON_LENGTH])


def read_submission(text: str) -> Disposition:
    """Read the reply of certfnsh.asp to a new request."""
    page = _Page(text)
    if "locDenied" in page.texts:  # first, because the reason may quote the request, and so contain anything
        reason = page.quote("locInfoReqIDandReason")
        number = _FIRST_NUMBER.match(page.get_text("locInfoReqIDandReason"))
        return Disposition(State.DENIED, number[1] if number else "", reason)

    numbers = re.findall("[0-9]+", page.get_text("locInfoReqID"))
    if len(numbers) == 1 and REQUEST_NUMBER.fullmatch(numbers[0]):
        return Disposition(State.PENDING, numbers[0])

    for link in page.links:
        match = _CERTIFICATE_LINK.fullmatch(link)
        if match:
            return Disposition(State.ISSUED, match[1])
    return Disposition(State.FAILED, reason=_quote_error(page))


def read_error_page(text: str) -> Disposition:
    """Read the page that certnew.cer returns instead of a certificate."""
    page = _Page(text)
    code = page.get_text("locDispLabel").partition(" ")[0]
    state = _STATES_BY_DISPOSITION.get(code, State.FAILED)
    return Disposition(state, reason=_quote_error(page), status=page.quote("locLastStatLabel"))


def read_renewal_count(text: str) -> int | None:
    """Return how often the CA's certificate was renewed, or None if the text is not the page certcarc.asp."""
    match = _RENEWALS.search("".join(_Page(text).scripts))
    return int(match[1]) if match else None


def _quote_error(page: _Page) -> str:
    reason = page.quote("locDispMsgLabel", "locLastStatLabel", "locComInfoLabel")
    return reason or "the reply is not a known page of the web enrolment"
