# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send HTTPS requests to an ACME server (RFC 8555), whose responses are untrusted.

- Every URL must be HTTPS, with a verified certificate. Redirects are not followed.
- Responses are limited in size, and all waiting by one deadline. ``Retry-After`` is obeyed; if it is past the deadline,
  the task fails at once.

The client of the library ``acme`` is not used for this: it retries a bad nonce only once, ignores ``Retry-After`` in
errors, and follows redirects.
"""

from __future__ import annotations

import datetime
import email.utils
import functools
import json
import os
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit
from urllib.request import getproxies_environment

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    IssuerUnavailable,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import is_loopback

try:
    import requests

    _HAS_REQUESTS = True
except ImportError:
    _HAS_REQUESTS = False

LIBRARY_MISSING = (
    "acme: this issuer requires the Python library acme on the controller; install the collection's "
    "requirements-acme.txt"
)
_MAX_RESPONSE_SIZE = 1_000_000
_MAX_READ_TIMEOUT = 30.0
#: Seconds before each retry of a failure that has no Retry-After.
_RETRY_DELAYS = (0.5, 1.0, 2.0, 4.0)


@dataclass(frozen=True)
class AcmeResponse:
    """An HTTP response; the status is 0 if the connection failed."""

    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    content: bytes = b""

    @property
    def ok(self) -> bool:
        """Whether the HTTP request succeeded."""
        return self.status in (200, 201, 204)

    @functools.cached_property
    def body(self) -> Mapping[str, Any]:
        """The JSON object in the response, or an empty one if there is none."""
        try:
            value = json.loads(self.content)
        except (ValueError, RecursionError):
            return {}
        return value if isinstance(value, Mapping) else {}

    @property
    def error_type(self) -> str:
        """The ACME error type without its URN prefix, such as ``badNonce``; empty on success."""
        if self.ok:
            return ""
        return str(self.body.get("type", "")).removeprefix("urn:ietf:params:acme:error:")

    @property
    def problem(self) -> str:
        """The HTTP status and the server's problem description, for an error message."""
        if not self.status:
            return "no connection"
        return f"HTTP {self.status} {describe_problem(self.body)}".strip()

    @property
    def retry_after(self) -> float | None:
        """The seconds to wait according to ``Retry-After``, or None if the header is missing or malformed."""
        text = self.headers.get("Retry-After", "").strip()
        try:
            if text.isdigit():
                return float(int(text))
            retry_time = email.utils.parsedate_to_datetime(text)
            if retry_time.tzinfo is None:
                retry_time = retry_time.replace(tzinfo=datetime.timezone.utc)
            return max(0.0, retry_time.timestamp() - time.time())
        except (ValueError, OverflowError):
            return None


def describe_problem(document: object) -> str:
    """Describe a problem document (RFC 7807) and its subproblems in one printable line."""
    if not isinstance(document, Mapping):
        return ""
    problems = [document]
    subproblems = document.get("subproblems")
    if isinstance(subproblems, list):
        problems.extend(problem for problem in subproblems if isinstance(problem, Mapping))

    descriptions = []
    for problem in problems:
        error_type = str(problem.get("type", "")).rpartition(":")[2]
        descriptions.append(f"{error_type}: {problem.get('detail', '')}".strip(": "))
    words = "; ".join(descriptions).split()
    return escape_controls(" ".join(words)[:500])


def _is_https_url(url: object) -> bool:
    """Return whether the value is a printable HTTPS URL with a host name and without credentials."""
    if not isinstance(url, str) or not url.isprintable():
        return False
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    return parts.scheme == "https" and bool(parts.hostname) and parts.username is None


class AcmeConnection:
    """A connection to one ACME server, which is identified by its directory URL."""

    def __init__(self, url: str, ca_cert: str | None, timeout: int) -> None:
        """Validate the settings for an ACME server, and create an HTTP session without connecting yet.

        Args:
            url: The ACME directory URL.
            ca_cert: The path of the CA certificates that verify the server's TLS certificate, or None for the default.
            timeout: The seconds from now until the deadline for all requests and waiting.
        """
        if not _HAS_REQUESTS:
            raise OptionError(LIBRARY_MISSING)
        if not _is_https_url(url):
            raise OptionError("acme.directory: it must be an https:// URL without credentials")
        if ca_cert and not os.path.exists(ca_cert):
            raise OptionError(f"acme.ca_cert: {ca_cert} does not exist on the controller")
        if not 1 <= timeout <= 86400:
            raise OptionError("acme.timeout: it must be 1 to 86400 seconds")
        self.url = url
        self._timeout = timeout
        self._deadline = time.monotonic() + timeout
        self._verify = ca_cert or os.environ.get("REQUESTS_CA_BUNDLE") or True
        self._session = requests.Session()
        self._session.headers["User-Agent"] = "keyops.lifecycle"
        # Without proxy variables, urllib on macOS queries the system configuration, which crashes a forked process.
        self._session.trust_env = bool(getproxies_environment()) and not is_loopback(urlsplit(url).hostname or "")

    def close(self) -> None:
        """Close the HTTP session."""
        self._session.close()

    def restart_timeout(self) -> None:
        """Restart the overall timeout for ACME requests, so that the next certificate gets the whole time again."""
        self._deadline = time.monotonic() + self._timeout

    @functools.cached_property
    def directory(self) -> Mapping[str, Any]:
        """The server's ACME directory object (RFC 8555 section 7.1.1), which is fetched on first use."""
        response = self.get(self.url)
        if not response.ok or "newOrder" not in response.body:
            raise IssuerUnavailable(
                f"acme.directory: {self.url} is not an ACME directory ({response.problem}); check the URL. Redirects "
                "are not followed"
            )
        return response.body

    def get(self, url: object) -> AcmeResponse:
        """Send an unauthenticated GET, retrying temporary failures."""
        return self.retry(lambda: self.send("GET", url))

    def retry(self, attempt: Callable[[], AcmeResponse]) -> AcmeResponse:
        """Call ``attempt``, which sends an HTTP request, until its response is not a temporary failure; return that.

        Raises:
            IssuerUnavailable: The retries or the timeout are used up.
        """
        delays = iter(_RETRY_DELAYS)
        while True:
            response = attempt()
            if response.status in (429, 503) and response.retry_after is not None:
                self.wait(max(response.retry_after, _RETRY_DELAYS[0]), f"the end of a retry delay ({response.problem})")
                continue
            if response.status not in (0, 500, 502, 503, 504):
                return response

            delay = next(delays, None)
            if delay is None:
                raise IssuerUnavailable(
                    f"{self.url} is unavailable ({response.problem}); check acme.directory and the network, and run "
                    "again"
                )
            self.wait(delay, f"an answer ({response.problem})")

    def wait(self, seconds: float, awaited: str) -> None:
        """Sleep, or raise IssuerUnavailable if the overall ACME timeout would expire meanwhile.

        ``awaited`` says what is being waited for, for the error message.
        """
        if time.monotonic() + seconds > self._deadline:
            raise IssuerUnavailable(
                f"{self.url}: timed out after at most {self._timeout} seconds while waiting for {awaited}; run again "
                f"in {max(seconds, 1):.0f} seconds or later, or raise acme.timeout"
            )
        time.sleep(seconds)

    def send(self, method: str, url: Any, jws: str | None = None) -> AcmeResponse:
        """Send one HTTPS request without retries. If the connection fails, the response has the status 0.

        ``jws`` is the signed ACME message to send as the body, or None for no body.
        """
        if not _is_https_url(url):
            raise FormatError(f"{self.url} named no HTTPS URL where ACME requires one; tell the CA's operator")
        options: dict[str, Any] = {
            "data": jws,
            "headers": {"Content-Type": "application/jose+json"} if jws else {},
            "verify": self._verify,
            "allow_redirects": False,
            "stream": True,
            "timeout": min(_MAX_READ_TIMEOUT, max(1.0, self._deadline - time.monotonic())),
        }
        try:
            with self._session.request(method, url, **options) as response:
                return AcmeResponse(response.status_code, response.headers, self._read_content(response))
        except requests.exceptions.SSLError as error:
            raise IssuerUnavailable(
                f"TLS with {escape_controls(url[:200])} failed; if the server has a private CA, name that in "
                "acme.ca_cert"
            ) from error
        except (requests.RequestException, ValueError):  # the latter for host names that cannot be encoded
            return AcmeResponse(0)

    def _read_content(self, response: Any) -> bytes:
        """Read a response body within the size limit and the deadline."""
        content = bytearray()
        for part in response.iter_content(1024):
            content += part
            if len(content) > _MAX_RESPONSE_SIZE:
                raise FormatError(f"{self.url} sent more than {_MAX_RESPONSE_SIZE} bytes; check acme.directory")
            self.wait(0, "the end of an answer")  # only checks the deadline
        return bytes(content)
