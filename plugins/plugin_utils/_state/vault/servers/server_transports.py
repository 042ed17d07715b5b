# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send single HTTP requests to one URL of a vault server, on a connection that is kept alive.

A direct connection uses the standard library, which needs far less CPU time. hvac serves a URL for which the
environment has a proxy. Neither follows a redirect or repeats a request, and both raise the exceptions of ``requests``.

A name may have the addresses of several nodes. A direct connection tries them in the resolver's order, except that
those that have failed for any worker of the run come last, the latest failure at the very end.
"""

from __future__ import annotations

import base64
import http.client
import json
import os
import re
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Protocol
from urllib.parse import urlencode, urlsplit
from urllib.request import getproxies_environment

from . import turns
from .server_options import ServerOptions, is_loopback
from .server_tls import SharedContext

with suppress(ImportError):  # server.py reports that hvac is missing.
    import requests
    from hvac.adapters import RawAdapter
    from urllib3.util import wait_for_read

_CONNECT_TIMEOUT = 5.0
_CHUNK_BYTES = 1 << 16
_REDIRECTS = (301, 302, 303, 307, 308)


@dataclass(frozen=True, repr=False)
class Request:
    """An HTTP request. ``path`` is below ``/v1/``, and ``timeout`` limits each wait for the server, in seconds."""

    method: str
    path: str
    timeout: float
    headers: Mapping[str, str] = field(default_factory=dict)
    params: Mapping[str, object] | None = None
    json: object = None


@dataclass(frozen=True)
class Reply:
    """An HTTP response. The caller reads all chunks of its body, or else closes the transport."""

    status: int
    is_redirect: bool
    chunks: Iterator[bytes]


class Transport(Protocol):
    """A connection for one thread at a time. It connects on first use, and again after ``close``."""

    def send(self, request: Request) -> Reply:
        """Send a request, and wait for the head of its response."""

    def close(self) -> None:
        """Disconnect."""

    def abandon(self) -> None:
        """Disconnect from a node that has failed, and prefer the name's other addresses from now on."""


def prepare_tls(options: ServerOptions) -> SharedContext:
    """Return the TLS settings for all of a client's transports. Raise OptionError if ``ca_cert`` is malformed."""
    verify = options.verify
    if verify is True and is_remote(options):
        verify = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE") or True
    context = SharedContext(verify, options.certificate)
    if isinstance(options.verify, str) and os.path.isfile(options.verify):
        context.load_ca_file(options.verify)
    return context


def create(options: ServerOptions, url: str, tls: SharedContext) -> Transport:
    """Return the transport for a node's URL. A server on the loopback interface never uses a proxy."""
    if not is_remote(options):
        return DirectTransport(url, tls)
    proxies = _find_proxies(url)
    login = requests.utils.get_netrc_auth(options.url)
    if requests.utils.select_proxy(url, proxies):
        return HvacTransport(url, tls, proxies, login)
    return DirectTransport(url, tls, login)


class DirectTransport:
    """A connection without a proxy."""

    def __init__(self, url: str, tls: SharedContext, login: tuple[str, str] | None = None) -> None:
        self._headers = {"User-Agent": "keyops.lifecycle", "X-Vault-Request": "true"}
        if login:
            credentials = ":".join(login).encode("latin-1")  # as requests encodes them
            self._headers["Authorization"] = f"Basic {base64.b64encode(credentials).decode()}"
        #: The socket address of the latest connection, even if that is closed.
        self._address: tuple[object, ...] | None = None
        parts = urlsplit(url)
        self._tls = tls if parts.scheme == "https" else None
        self._base_path = parts.path
        default_port = http.client.HTTPS_PORT if self._tls else http.client.HTTP_PORT
        with _translate_errors():
            self._http = http.client.HTTPConnection(parts.hostname or "", parts.port or default_port)
        self._http.default_port = default_port  # the header Host omits it
        self._http.auto_open = False  # it would connect without TLS

    def close(self) -> None:
        self._http.close()

    def abandon(self) -> None:
        self.close()
        if self._address:
            _record_failure(self._address)
            self._address = None

    def send(self, request: Request) -> Reply:
        headers = {**self._headers, **request.headers}
        body = None
        if request.json is not None:
            body = json.dumps(request.json).encode()
            headers["Content-Type"] = "application/json"
        context = self._tls.load() if self._tls else None
        with _translate_errors():
            self._connect(context).settimeout(request.timeout)
            self._http.request(request.method.upper(), self._build_target(request), body, headers)
            response = self._http.getresponse()
        is_redirect = response.status in _REDIRECTS and "Location" in response.headers
        return Reply(response.status, is_redirect, _read_chunks(response))

    def _build_target(self, request: Request) -> str:
        path = re.sub("/+", "/", f"{self._base_path}/v1/{request.path}").rstrip("/")
        target = requests.utils.requote_uri(path)
        return f"{target}?{urlencode(request.params)}" if request.params else target

    def _connect(self, context: ssl.SSLContext | None) -> socket.socket:
        """Return the connection's socket. An idle one that has input was closed by the server, and is replaced."""
        connected: socket.socket | None = self._http.sock
        if connected and not wait_for_read(connected, timeout=0):
            return connected
        self.close()
        connected, self._address = _open_socket(self._http.host, self._http.port)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            connected = context.wrap_socket(connected, server_hostname=self._http.host.rstrip("."))
        self._http.sock = connected
        return connected


class HvacTransport:
    """A connection with the proxies and the HTTP login of the environment."""

    def __init__(self, url: str, tls: SharedContext, proxies: dict[str, str], login: tuple[str, str] | None) -> None:
        self._session = requests.Session()
        self._session.trust_env = False  # it would search the environment for every HTTP request
        self._session.verify = tls.verify
        self._session.cert = tls.certificate
        self._session.auth = login
        # hvac replaces a session's verify=False with its own default.
        self._adapter = RawAdapter(
            url, session=self._session, verify=tls.verify, proxies=proxies, allow_redirects=False
        )

    def close(self) -> None:
        self._session.close()

    def abandon(self) -> None:
        self.close()  # the proxy chooses the address

    def send(self, request: Request) -> Reply:
        response = self._adapter.request(
            request.method,
            f"/v1/{request.path}",
            headers=dict(request.headers),
            params=request.params,
            json=request.json,
            timeout=(_CONNECT_TIMEOUT, request.timeout),
            raise_exception=False,
            stream=True,
        )

        def read_chunks() -> Iterator[bytes]:
            with response:
                yield from response.iter_content(_CHUNK_BYTES)

        return Reply(response.status_code, response.is_redirect, read_chunks())


def _open_socket(host: str, port: int) -> tuple[socket.socket, tuple[object, ...]]:
    """Return a connected socket and its peer's address, or raise the OSError of the name's last address."""
    candidates = socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
    ordered = sorted(candidates, key=lambda candidate: _get_failure_time(candidate[4]))
    last_error = OSError(f"{host} has no address")
    for family, kind, protocol, _name, address in ordered:
        try:
            with ExitStack() as on_failure:
                connected = on_failure.enter_context(socket.socket(family, kind, protocol))
                connected.settimeout(_CONNECT_TIMEOUT)
                connected.connect(address)
                on_failure.pop_all()
        except OSError as error:
            _record_failure(address)
            last_error = error
        else:
            return connected, address
    raise last_error


def _record_failure(address: tuple[object, ...]) -> None:
    turns.set_number(f"{address} failed at", time.monotonic_ns())


def _get_failure_time(address: tuple[object, ...]) -> int:
    """Return when a socket address has last failed in this run, or 0."""
    return turns.get_number(f"{address} failed at")


def _read_chunks(response: http.client.HTTPResponse) -> Iterator[bytes]:
    with _translate_errors(), response:
        while chunk := response.read1(_CHUNK_BYTES):
            yield chunk
        if response.length:
            raise http.client.IncompleteRead(b"")


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Raise the exception with which ``requests`` reports each failure of the standard library."""
    try:
        yield
    except ssl.SSLError as error:
        raise requests.exceptions.SSLError(error) from error
    except TimeoutError as error:
        raise requests.Timeout from error
    except (http.client.InvalidURL, ValueError):
        raise requests.exceptions.InvalidURL from None  # the message may quote a header
    except (http.client.HTTPException, OSError) as error:
        raise requests.ConnectionError from error


def _find_proxies(url: str) -> dict[str, str]:
    # Without proxy variables, urllib on macOS queries the system configuration, which crashes a forked process.
    if not getproxies_environment():
        return {}
    try:
        return dict(requests.utils.get_environ_proxies(url))
    except ValueError as error:
        raise requests.exceptions.InvalidURL(url) from error


def is_remote(options: ServerOptions) -> bool:
    return not is_loopback(urlsplit(options.url).hostname or "")
