# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send single HTTP requests to one URL of a vault server with urllib3, whose exceptions this module raises.

No request is repeated, and no redirect is followed: urllib3 would send the token to the redirect's target.

A name may have the addresses of several nodes. They are tried in the resolver's order, except that those that have
failed for any worker of the run come last, the latest failure at the very end. A proxy chooses the address itself.
"""

from __future__ import annotations

import json
import re
import socket
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import unquote, urlencode, urlsplit

from . import server_proxies, turns
from .server_options import ServerOptions, is_loopback
from .server_tls import SharedContext

with suppress(ImportError):  # server.py reports that it is missing.
    import urllib3

_CONNECT_TIMEOUT = 5.0
_CHUNK_BYTES = 1 << 16
_DEFAULT_PORTS = {"http": 80, "https": 443}

#: An IP address and a port.
_Address = tuple[str, int]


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


def create(options: ServerOptions, url: str, tls: SharedContext) -> Transport:
    """Return the transport for a node's URL. A server on the loopback interface never uses a proxy."""
    return Transport(url, tls, server_proxies.find(url) if is_remote(options) else None)


def is_remote(options: ServerOptions) -> bool:
    """Return whether the configured server is not on the loopback interface."""
    return not is_loopback(urlsplit(options.url).hostname or "")


class Transport:
    """A connection for one thread at a time. It connects on first use, and again after ``close``."""

    def __init__(self, url: str, tls: SharedContext, proxy: str | None = None) -> None:
        self._url = urlsplit(url)
        self._tls = tls
        self._proxy = proxy
        self._pool: urllib3.HTTPConnectionPool | None = None
        #: That of the latest direct connection, even if that is closed.
        self._address: _Address | None = None

    def close(self) -> None:
        """Disconnect."""
        if self._pool:
            self._pool.close()
            self._pool = None

    def abandon(self) -> None:
        """Disconnect from a node that has failed, and prefer the name's other addresses from now on."""
        self.close()
        if self._address:
            turns.set_number(_name_failure(self._address), time.monotonic_ns())
            self._address = None

    def send(self, request: Request) -> Reply:
        """Send a request, and wait for the head of its response."""
        try:
            return self._send_to_first_node(request)
        except socket.gaierror as error:
            raise urllib3.exceptions.NameResolutionError(self._url.netloc, None, error) from error  # type: ignore[arg-type]
        except urllib3.exceptions.HTTPError:
            raise
        except ValueError:
            raise urllib3.exceptions.LocationValueError from None  # the message may quote a header with the token

    def _send_to_first_node(self, request: Request) -> Reply:
        """Send a request to the first address that accepts a connection."""
        last_error = urllib3.exceptions.HTTPError(f"{self._url.netloc} has no address")
        for pool in self._iterate_pools():
            try:
                return self._exchange(pool, request)
            except urllib3.exceptions.ConnectTimeoutError as error:  # also a refused connection; nothing was sent
                self.abandon()
                last_error = error
        raise last_error

    def _iterate_pools(self) -> Iterator[urllib3.HTTPConnectionPool]:
        """Yield the pool of the present connection, and then a new one for each address that is left."""
        if self._pool:
            yield self._pool
        if self._proxy:
            self._pool = self._open_through_proxy(self._proxy)
            yield self._pool
            return
        for address in self._list_addresses():
            self._address = address
            self._pool = self._open_directly(address)
            yield self._pool

    def _list_addresses(self) -> list[_Address]:
        port = self._url.port or _DEFAULT_PORTS[self._url.scheme]
        candidates = socket.getaddrinfo(self._url.hostname or "", port, 0, socket.SOCK_STREAM)
        addresses = [(str(address[0]), int(address[1])) for *_kind, address in candidates]
        return sorted(addresses, key=lambda address: turns.get_number(_name_failure(address)))

    def _open_directly(self, address: _Address) -> urllib3.HTTPConnectionPool:
        if self._url.scheme == "http":
            return urllib3.HTTPConnectionPool(*address)
        return urllib3.HTTPSConnectionPool(*address, ssl_context=self._tls.load(), server_hostname=self._url.hostname)

    def _open_through_proxy(self, proxy: str) -> urllib3.HTTPConnectionPool:
        parts = urllib3.util.parse_url(proxy)
        manager = urllib3.ProxyManager(
            proxy,
            proxy_headers=urllib3.make_headers(proxy_basic_auth=unquote(parts.auth)) if parts.auth else None,
            proxy_ssl_context=self._tls.load() if parts.scheme == "https" else None,
            ssl_context=self._tls.load() if "https" in (self._url.scheme, parts.scheme) else None,
        )
        return manager.connection_from_url(self._url.geturl())

    def _exchange(self, pool: urllib3.HTTPConnectionPool, request: Request) -> Reply:
        headers = {"Host": self._url.netloc, "User-Agent": "keyops.lifecycle", "X-Vault-Request": "true"}
        headers.update(request.headers)
        body = None
        if request.json is not None:
            body = json.dumps(request.json).encode()
            headers["Content-Type"] = "application/json"

        response = pool.request(
            request.method,
            self._build_target(request),
            body=body,
            headers=headers,
            retries=False,
            redirect=False,
            assert_same_host=False,
            timeout=urllib3.Timeout(connect=_CONNECT_TIMEOUT, read=request.timeout),
            preload_content=False,
            decode_content=False,  # no compression is requested, and it would evade the limit on a reply's size
        )
        return Reply(response.status, bool(response.get_redirect_location()), _read_chunks(response))

    def _build_target(self, request: Request) -> str:
        """Return the target of the request line. A proxy needs a whole URL, unless it only provides a tunnel."""
        target = re.sub("/+", "/", f"{self._url.path}/v1/{request.path}").rstrip("/")
        if request.params:
            target += f"?{urlencode(request.params)}"
        return f"http://{self._url.netloc}{target}" if self._proxy and self._url.scheme == "http" else target


def _name_failure(address: _Address) -> str:
    """Return the name of the shared number that holds when an address has last failed in this run."""
    return f"{address} failed at"


def _read_chunks(response: urllib3.BaseHTTPResponse) -> Iterator[bytes]:
    """Yield each part of a body as soon as it arrives, so that the caller can give up on a slow one."""
    with response:
        while chunk := response.read1(_CHUNK_BYTES):
            yield chunk
