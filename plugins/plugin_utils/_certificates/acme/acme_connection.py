# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send HTTPS requests to an ACME server (RFC 8555), whose responses are untrusted.

- Every URL must be HTTPS, with a verified certificate. Redirects are not followed.
- Responses are limited in size, and all waiting by one deadline for each certificate. The ``Retry-After`` of an error
  is obeyed; if it is past the deadline, that certificate fails at once.
- HTTP 500 concerns one request, with or without that header: Let's Encrypt adds it to every such response.
- The server is unreachable only if its directory cannot be fetched. All later requests then fail at once. Any other
  failure concerns one certificate.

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

from ....module_utils._base.errors import FormatError, IssuerRefused, IssuerUnavailable, KeyopsError, OptionError
from ....module_utils._base.formats import links, times
from ....module_utils._base.formats.names import escape_controls
from ..._state.vault.servers.server_options import is_loopback
from .. import json_objects
from .acme_objects import Directory, Metadata, Problem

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
#: The characters of a problem description that are shown, in addition to its links.
_MAX_PROBLEM_LENGTH = 500
#: Seconds before each retry of a failure that has no Retry-After.
_RETRY_DELAYS = (0.5, 1.0, 2.0, 4.0)
#: Fewer for a CA's own HTTP 500, which some CAs always return when asked to revoke another CA's certificate.
_INTERNAL_ERROR_RETRIES = 2
#: Seconds past the deadline in which a request may finish, so that a timeout reports what was really awaited.
_GRACE_PERIOD = 5.0
#: The longest Retry-After that is obeyed. No rate limit of Let's Encrypt has a longer period.
MAX_RETRY_DELAY = datetime.timedelta(days=7)


class RetryLater(IssuerUnavailable):
    """The CA has refused a request, and asks for a longer delay than the whole timeout."""

    def __init__(self, url: str, problem: str, seconds: float) -> None:
        self.problem = problem
        self.until = times.now() + datetime.timedelta(seconds=min(seconds, MAX_RETRY_DELAY.total_seconds()))
        super().__init__(f"{url} asks to wait ({problem}); run again after {times.format_time(self.until)}")


class RetryAfterInternalError(RetryLater):
    """The delay came with HTTP 500, so the CA may still serve a different request."""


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
    def body(self) -> Mapping[str, object]:
        """The JSON object in the response, or an empty one if there is none."""
        try:
            value = json.loads(self.content)
        except ValueError, RecursionError:
            return {}
        return value if isinstance(value, Mapping) else {}

    @property
    def error_type(self) -> str:
        """The ACME error type without its URN prefix, such as ``badNonce``; empty on success."""
        if self.ok:
            return ""
        problem = json_objects.read(self.body, Problem)
        return str(problem.get("type", "")).removeprefix("urn:ietf:params:acme:error:")

    @property
    def problem(self) -> str:
        """The HTTP status and the server's problem description, for an error message."""
        if not self.status:
            return "no connection"
        return f"HTTP {self.status} {describe_problem(self.body)}".strip()

    @property
    def alternate_urls(self) -> list[str]:
        """The URLs of the links with the relation ``alternate``."""
        links = requests.utils.parse_header_links(self.headers.get("Link", ""))
        return [link["url"] for link in links if link.get("rel") == "alternate"]

    @property
    def error_class(self) -> type[KeyopsError]:
        """The class of the error that reports this response as a failure."""
        return IssuerUnavailable if self.status >= 500 else IssuerRefused

    def require_success(self, description: str) -> None:
        """Raise an error with the CA's own problem description unless the request for ``description`` succeeded."""
        if not self.ok:
            raise self.error_class(
                f"the CA refuses {description} ({self.problem}); correct the reported problem, and run again"
            )

    @property
    def retry_after(self) -> float | None:
        """The seconds to wait according to ``Retry-After``, or None if the header is missing or malformed."""
        text = self.headers.get("Retry-After", "").strip()
        try:
            if text.isdigit():
                return float(int(text))
            retry_time = email.utils.parsedate_to_datetime(text)
            if retry_time.tzinfo is None:
                retry_time = retry_time.replace(tzinfo=datetime.UTC)
            return max(0.0, retry_time.timestamp() - time.time())
        except ValueError, OverflowError:
            return None


def describe_problem(document: object) -> str:
    """Describe a problem document (RFC 7807) and its subproblems in one printable line, with its links whole."""
    if not isinstance(document, Mapping):
        return ""
    main_problem = json_objects.read(document, Problem)
    problems = [main_problem]
    subproblems = main_problem.get("subproblems")
    if isinstance(subproblems, list):
        problems.extend(json_objects.read(problem, Problem) for problem in subproblems if isinstance(problem, Mapping))

    descriptions = []
    for problem in problems:
        error_type = str(problem.get("type", "")).rpartition(":")[2]
        descriptions.append(f"{error_type}: {problem.get('detail', '')}".strip(": "))
        if is_web_link(problem.get("instance")):  # where to agree to new terms (RFC 8555 section 7.3.3)
            descriptions.append(f"see {problem['instance']}")
    words = "; ".join(descriptions).split()
    return escape_controls(links.shorten(" ".join(words), _MAX_PROBLEM_LENGTH))


def is_web_link(value: object) -> bool:
    """Return whether a value from the server is a single HTTP or HTTPS link that may be shown to the user."""
    if not isinstance(value, str) or len(value) > links.MAX_LENGTH:
        return False
    return value.startswith(("https://", "http://")) and value.isprintable() and " " not in value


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
        self._directory: Directory | None = None
        self._outage: IssuerUnavailable | None = None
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

    def measure_elapsed(self) -> float:
        """Return the seconds since the timeout was last started."""
        return time.monotonic() - (self._deadline - self._timeout)

    @property
    def is_unreachable(self) -> bool:
        """Whether the directory could not be fetched, so that all further requests fail at once."""
        return self._outage is not None

    @property
    def directory(self) -> Directory:
        """The server's ACME directory object (RFC 8555 section 7.1.1), which is fetched on first use."""
        if self._outage is not None:  # each remaining certificate would wait for the whole timeout
            raise self._outage
        if self._directory is None:
            try:
                self._directory = self._fetch_directory()
            except IssuerUnavailable as error:
                self._outage = error
                raise
        return self._directory

    @property
    def metadata(self) -> Metadata:
        """The member ``meta`` of the directory, or an empty mapping if there is none."""
        return json_objects.read(self.directory.get("meta"), Metadata)

    def _fetch_directory(self) -> Directory:
        response = self.get(self.url)
        if response.status >= 500:
            raise self._build_unavailable_error(response)
        if not response.ok or "newOrder" not in response.body:
            raise IssuerUnavailable(
                f"acme.directory: {self.url} is not an ACME directory ({response.problem}); check the URL. Redirects "
                "are not followed"
            )
        return json_objects.read(response.body, Directory)

    def get(self, url: object) -> AcmeResponse:
        """Send an unauthenticated GET, retrying temporary failures."""
        return self.retry(lambda: self.send("GET", url))

    def retry(self, attempt: Callable[[], AcmeResponse]) -> AcmeResponse:
        """Call ``attempt``, which sends an HTTP request, until its response is not a temporary failure; return that.

        If the CA itself keeps reporting an error, that response is returned.

        Raises:
            IssuerUnavailable: The timeout is used up, or the retries are and the CA has not answered.
        """
        retries = 0
        while True:
            response = attempt()
            if response.status == 500 and response.retry_after is not None:
                if response.retry_after > self._timeout:
                    raise RetryAfterInternalError(self.url, response.problem, response.retry_after)
                if retries >= _INTERNAL_ERROR_RETRIES or time.monotonic() + response.retry_after >= self._deadline:
                    return response
                self._obey_retry_after(response.retry_after, response.problem)
                retries += 1
                continue
            if response.status in (429, 503) and response.retry_after is not None:
                self._obey_retry_after(response.retry_after, response.problem)
                continue
            if response.status not in (0, 500, 502, 503, 504):
                return response

            is_from_ca = bool(response.error_type)
            if not is_from_ca:
                self._directory = None  # fetching it again shows whether the server is still reachable
            limit = _INTERNAL_ERROR_RETRIES if is_from_ca and response.status == 500 else len(_RETRY_DELAYS)
            if retries < limit:
                self.wait(_RETRY_DELAYS[retries], f"an answer ({response.problem})")
                retries += 1
            elif is_from_ca:
                return response
            else:
                raise self._build_unavailable_error(response)

    def _obey_retry_after(self, seconds: float, problem: str) -> None:
        """Wait as long as an error response asks, or raise RetryLater if that is longer than the whole timeout."""
        if seconds > self._timeout:
            raise RetryLater(self.url, problem, seconds)
        self.wait(max(seconds, _RETRY_DELAYS[0]), f"the end of a retry delay ({problem})")

    def _build_unavailable_error(self, response: AcmeResponse) -> IssuerUnavailable:
        return IssuerUnavailable(
            f"{self.url} is unavailable ({response.problem}); check acme.directory and the network, and run again"
        )

    def wait_to_poll(self, response: AcmeResponse, own_delay: float, awaited: str) -> None:
        """Wait before an unfinished order or authorization is fetched again, for at least ``own_delay`` seconds.

        The ``Retry-After`` of a successful response is only an estimate, and is ignored if it is past the deadline:
        ZeroSSL suggests a day for what takes minutes.
        """
        suggested = response.retry_after or 0
        if suggested > self._timeout:
            awaited += f", which the CA estimates at {suggested:.0f} seconds"
        if time.monotonic() + suggested > self._deadline:
            suggested = 0
        self.wait(max(suggested, own_delay), awaited)

    def wait(self, seconds: float, awaited: str) -> None:
        """Sleep, or raise IssuerUnavailable if the overall ACME timeout would expire meanwhile.

        ``awaited`` says what is being waited for, for the error message.
        """
        if time.monotonic() + seconds > self._deadline:
            raise self._build_timeout_error(awaited, seconds)
        time.sleep(seconds)

    def _build_timeout_error(self, awaited: str, delay: float) -> IssuerUnavailable:
        return IssuerUnavailable(
            f"{self.url}: timed out after at most {self._timeout} seconds while waiting for {awaited}; run again "
            f"in {max(delay, 1):.0f} seconds or later, or raise acme.timeout"
        )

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
            "timeout": min(_MAX_READ_TIMEOUT, max(1.0, self._deadline + _GRACE_PERIOD - time.monotonic())),
        }
        try:
            with self._session.request(method, url, **options) as response:
                return AcmeResponse(response.status_code, response.headers, self._read_content(response))
        except requests.exceptions.SSLError as error:
            raise IssuerUnavailable(
                f"TLS with {escape_controls(url[:200])} failed; if the server has a private CA, name that in "
                "acme.ca_cert"
            ) from error
        except requests.RequestException, ValueError:  # the latter for host names that cannot be encoded
            return AcmeResponse(0)

    def _read_content(self, response: Any) -> bytes:
        """Read a response body within the size limit and the deadline."""
        content = bytearray()
        for part in response.iter_content(1024):
            content += part
            if len(content) > _MAX_RESPONSE_SIZE:
                raise FormatError(f"{self.url} sent more than {_MAX_RESPONSE_SIZE} bytes; check acme.directory")
            if time.monotonic() > self._deadline + _GRACE_PERIOD:
                raise self._build_timeout_error("the end of an answer", 0)
        return bytes(content)
