# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provide a keep-alive connection to a vault server, for one thread at a time. Retries are in server.py.

- Redirects are never followed. Apart from ``vault.url``, only the address that ``sys/leader`` names receives a
  credential, under the same TLS verification, and only for products that need it (server_product.py).
- Objects never change, so a stale read can only be an error or an incomplete listing. From those products, such a
  response is accepted only if the node then confirms on the same connection that it is active.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from . import server_transports, token_cache
from .server_options import ServerOptions, is_loopback
from .server_tls import SharedContext

with suppress(ImportError):  # server.py reports that it is missing.
    import urllib3

#: The longest wait for a response, in seconds.
_READ_TIMEOUT = 30.0
#: A listing takes 68 bytes for each key, and an object has at most a million bytes.
_MAX_RESPONSE_BYTES = 128_000_000


@dataclass(frozen=True)
class ServerResponse:
    """An HTTP response from a vault server.

    Attributes:
        status: The HTTP status code, or 0 after a network error.
        body: The JSON object in the response; empty if there is none.
    """

    status: int
    body: Mapping[str, Any]

    @property
    def errors(self) -> str:
        """The server's error messages on one line, truncated to 300 characters."""
        messages = self.body.get("errors") or []
        text = "; ".join(str(message) for message in messages)
        one_line = " ".join(text.split())
        return one_line[:300]

    def reports(self, cause: str) -> bool:
        """Return whether one of the server's errors, or an error that it wraps, begins with ``cause``.

        The server lists errors on lines of their own, and puts a colon before a wrapped one. A path or a name within
        a message therefore never matches. Callers also check the status.
        """
        for message in self.body.get("errors") or []:
            parts = re.split(r"\n\t\* |: ", str(message))
            if any(part.startswith(cause) for part in parts):
                return True
        return False


def build_retry_response(reason: str) -> ServerResponse:
    """Return a synthetic 503 response, which causes the HTTP request to be retried."""
    return ServerResponse(503, {"errors": [reason]})


class Connection:
    """An HTTP session that connects on first use, and again after ``close``. Deadlines are on the monotonic clock."""

    def __init__(self, options: ServerOptions, tls_context: SharedContext) -> None:
        """Prepare an HTTP session with a vault server. It connects on first use."""
        self._options = options
        self._tls_context = tls_context
        self._transports_by_url: dict[str, server_transports.Transport] = {}
        self._active_url = ""

    def close(self) -> None:
        """Disconnect from the server."""
        for transport in self._transports_by_url.values():
            transport.close()
        self._active_url = ""

    def abandon(self) -> None:
        """Disconnect after a failed attempt, so that the next one can reach another node."""
        for transport in self._transports_by_url.values():
            transport.abandon()
        self._active_url = ""

    def read_health(self, deadline: float) -> ServerResponse:
        """Query the vault server's health endpoint, which needs no token or namespace, and return the response.

        If the server is not initialized or is sealed (its storage is still locked), return a 503 so that the caller
        retries.
        """
        query = {"standbyok": "true", "perfstandbyok": "true"}
        response = self._send_to_url(self._options.url, "get", "sys/health", deadline, params=query)
        if response.body.get("sealed"):
            return build_retry_response("Vault is sealed")
        if response.status == 501:
            return build_retry_response("Vault is not initialized")
        return response

    def send(self, method: str, path: str, deadline: float, **request_args: Any) -> ServerResponse:
        """Send one HTTP request to the configured URL of the vault server, and return the response.

        The keyword arguments are ``headers``, ``params`` and ``json``.
        """
        return self._send_to_url(self._options.url, method, path, deadline, **request_args)

    def send_to_active_node(self, method: str, path: str, deadline: float, **request_args: Any) -> ServerResponse:
        """Send one HTTP request to the leader of the vault server cluster, and return the response.

        If no leader is reachable, or the node has stopped being the leader so that its answer may be outdated, return a
        503 so that the caller retries.
        """
        if not self._active_url:
            discovery_response = self._find_active_node(deadline)
            if not self._active_url:
                return discovery_response

        response = self._send_to_url(self._active_url, method, path, deadline, **request_args)

        may_be_stale = method == "list" or (method == "get" and response.status in (403, 404))
        if may_be_stale:
            leader = self._send_to_url(self._active_url, "get", "sys/leader", deadline)
            if not _is_active_node(leader):
                return build_retry_response("the node is no longer active")
        return response

    def _find_active_node(self, deadline: float) -> ServerResponse:
        """Find and remember the URL of the vault server cluster's leader, the node that always has current data.

        Returns:
            The server's response that names the leader, or a 429 or 503 with the reason why it is not reachable.
        """
        url = self._options.url
        leader = self._send_to_url(url, "get", "sys/leader", deadline)
        address = str(leader.body.get("leader_address") or "").rstrip("/")
        unreachable_cache_key = f"{self._options.digest} cannot reach {address}"

        is_proxied = self._options.auth_method == "none"  # a request that bypasses the proxy would have no token
        # The node's own address is preferred: an HTTP load balancer may choose another node for each request.
        if _is_active_node(leader) and (address == url or token_cache.get_value(unreachable_cache_key)):
            self._active_url = url
        elif not is_proxied and self._can_reach_active_node(address, deadline):
            self._active_url = address
        elif _is_active_node(leader):
            token_cache.set_value(unreachable_cache_key, True)
            self._active_url = url
        elif leader.errors:
            return ServerResponse(429 if leader.status == 429 else 503, leader.body)
        elif is_proxied:
            return build_retry_response(
                "a standby may serve stale reads; point the Agent or Proxy to the active node, or to a load balancer "
                "that selects it"
            )
        else:
            return build_retry_response(
                f"a standby may serve stale reads, and the active node ({address[:100] or 'none'}) is not reachable "
                "with verified TLS; set vault.url to the active node, or to a load balancer that selects it"
            )
        return leader

    def _can_reach_active_node(self, address: str, deadline: float) -> bool:
        """Return whether the server at ``address`` is safe for credentials, and says that it leads the cluster.

        It is safe with HTTPS, or on the loopback interface if the configured server is there too.
        """
        try:
            leader_url = urlsplit(address)
            configured_url = urlsplit(self._options.url)
            if is_loopback(leader_url.hostname or ""):
                # The loopback address of a remote server does not refer to this machine.
                server_is_local = is_loopback(configured_url.hostname or "")
                allowed = server_is_local and leader_url.scheme in ("https", configured_url.scheme)
            else:
                allowed = leader_url.scheme == "https"
            if not allowed:
                return False

            leader = self._send_to_url(address, "get", "sys/leader", deadline)
            return _is_active_node(leader)
        except ValueError, urllib3.exceptions.HTTPError:
            return False  # The caller falls back to vault.url, or reports the address.

    def _send_to_url(self, url: str, method: str, path: str, deadline: float, **request_args: Any) -> ServerResponse:
        """Send one HTTP request to the vault server at ``url``, and return the response.

        A redirect is not followed. It becomes a 503, so that the caller retries.
        """
        if method == "list":  # proxies such as Envoy reject the nonstandard method LIST
            method = "get"
            request_args["params"] = {"list": "true", **request_args.get("params", {})}

        # Wait at least a second, so that one more attempt can find out what a slow server has already done.
        remaining = max(1.0, deadline - time.monotonic())
        request = server_transports.Request(method, path, min(_READ_TIMEOUT, remaining), **request_args)

        if url not in self._transports_by_url:
            self._transports_by_url[url] = server_transports.create(self._options, url, self._tls_context)
        transport = self._transports_by_url[url]
        try:
            reply = transport.send(request)
            body = _read_body(reply.chunks, deadline)
        except BaseException:
            transport.close()  # the rest of this response must not answer another request
            raise
        if reply.is_redirect:
            return build_retry_response(f"it redirects to another address ({reply.status})")
        return ServerResponse(reply.status, body)


def _is_active_node(leader: ServerResponse) -> bool:
    """Return whether a vault server's response to ``sys/leader`` says that it leads its cluster, or has no cluster."""
    return leader.body.get("is_self") is True or leader.body.get("ha_enabled") is False


def _read_body(chunks: Iterable[bytes], deadline: float) -> Mapping[str, Any]:
    """Read the body of a streamed HTTP response, and return its JSON object or else an empty mapping.

    Raises:
        urllib3.exceptions.TimeoutError: The body is not complete by the deadline, or exceeds the size limit.
    """
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > _MAX_RESPONSE_BYTES or time.monotonic() > deadline:
            raise urllib3.exceptions.TimeoutError("the response does not end")

    try:
        body = json.loads(bytes(content))
    except ValueError:
        return {}
    return body if isinstance(body, Mapping) else {}
