# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One keep-alive connection to a vault server, used by one thread at a time. Retries are in server.py.

- Redirects are never followed. The only address besides ``vault.url`` that gets a credential is the one that
  ``sys/leader`` names, under the same TLS verification, and only for products that need it (server_product.py).
- Objects never change, so a stale read is an error or an incomplete listing. From these products, such an answer is
  accepted only if the node then confirms on the same connection that it is active.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit
from urllib.request import getproxies_environment

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers import token_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import (
    ServerOptions,
    is_loopback,
)

with suppress(ImportError):  # server.py reports that hvac is missing
    import requests
    from hvac.adapters import RawAdapter

_CONNECT = 5.0
_READ = 30.0
#: Bytes. An unpaginated listing takes 68 for each key; an object has at most a million.
_ANSWER_LIMIT = 128_000_000


@dataclass(frozen=True)
class Answer:
    """What came back.

    Attributes:
        status: of HTTP.
        body: the JSON object, empty where there was none.
    """

    status: int
    body: Mapping[str, Any]

    @property
    def errors(self) -> str:
        """What the server complains about, on one line and not too long."""
        return " ".join("; ".join(map(str, self.body.get("errors") or [])).split())[:300]


def unavailable(reason: str) -> Answer:
    """An answer after which the request is retried."""
    return Answer(503, {"errors": [reason]})


class Connection:
    """Connects on first use, and again after ``close``. ``end`` is a deadline on the monotonic clock."""

    def __init__(self, options: ServerOptions) -> None:
        self._options = options
        self._session = _open_session(options)
        self._active_url = ""

    def close(self) -> None:
        """Disconnect. A load balancer may then choose another node."""
        self._session.close()
        self._active_url = ""

    def read_health(self, end: float) -> Answer:
        """``sys/health``, which needs neither a token nor a namespace."""
        query = {"standbyok": "true", "perfstandbyok": "true"}
        answer = self._exchange(self._options.url, "get", "sys/health", end, params=query)
        if answer.body.get("sealed"):
            return unavailable("Vault is sealed")
        return unavailable("Vault is not initialized") if answer.status == 501 else answer

    def send(self, method: str, path: str, end: float, **request: Any) -> Answer:
        """One HTTP request to ``vault.url``; ``request`` has ``headers``, ``json`` and ``params``."""
        return self._exchange(self._options.url, method, path, end, **request)

    def send_to_active(self, method: str, path: str, end: float, **request: Any) -> Answer:
        """One HTTP request to the active node."""
        if not self._active_url:
            found = self._find_active(end)
            if not self._active_url:
                return found
        answer = self._exchange(self._active_url, method, path, end, **request)
        may_be_stale = method == "list" or (method == "get" and answer.status in (403, 404))
        if may_be_stale and not _is_active(self._exchange(self._active_url, "get", "sys/leader", end)):
            return unavailable("the node is no longer active")
        return answer

    def _find_active(self, end: float) -> Answer:
        """Set the active node's URL, or return why it is unknown."""
        url = self._options.url
        leader = self._exchange(url, "get", "sys/leader", end)
        address = str(leader.body.get("leader_address") or "").rstrip("/")
        unreachable = f"{self._options.digest} cannot reach {address}"
        # The node's own address is preferred: an HTTP load balancer may choose another node for each request.
        if _is_active(leader) and (address == url or token_cache.recall(unreachable)):
            self._active_url = url
        elif self._reaches_active(address, end):
            self._active_url = address
        elif _is_active(leader):
            token_cache.keep(unreachable, True)
            self._active_url = url
        else:
            return unavailable(
                leader.errors
                or f"a standby may serve stale reads, and the active node ({address[:100] or 'none'}) is not reachable "
                "with verified TLS; set vault.url to the active node, or to a load balancer that selects it"
            )
        return leader

    def _reaches_active(self, address: str, end: float) -> bool:
        try:
            named = urlsplit(address)
            own = urlsplit(self._options.url)
            if is_loopback(named.hostname or ""):  # a remote server's loopback address is not this machine
                allowed = is_loopback(own.hostname or "") and named.scheme in ("https", own.scheme)
            else:
                allowed = named.scheme == "https"
            return allowed and _is_active(self._exchange(address, "get", "sys/leader", end))
        except (ValueError, requests.RequestException):
            return False  # the caller falls back to vault.url, or reports the address

    def _exchange(self, url: str, method: str, path: str, end: float, **request: Any) -> Answer:
        # At least a second: what a slow server has already done is found out by asking once more.
        waits = (_CONNECT, min(_READ, max(1.0, end - time.monotonic())))
        # hvac replaces a session's verify=False with its own default.
        adapter = RawAdapter(url, session=self._session, verify=self._session.verify, allow_redirects=False)
        response = adapter.request(method, f"/v1/{path}", raise_exception=False, timeout=waits, stream=True, **request)
        body = _read_body(response, end)
        if response.is_redirect:
            return unavailable(f"it redirects to another address ({response.status_code})")
        return Answer(response.status_code, body)


def _is_active(leader: Answer) -> bool:
    return leader.body.get("is_self") is True or leader.body.get("ha_enabled") is False


def _open_session(options: ServerOptions) -> Any:
    session = requests.Session()
    session.verify = options.verify
    session.cert = options.certificate
    is_remote = not is_loopback(urlsplit(options.url).hostname or "")
    # Without proxy variables, urllib on macOS queries the system configuration, which crashes a forked process.
    session.trust_env = is_remote and bool(getproxies_environment())
    if is_remote:  # what trust_env provides besides proxies
        session.auth = requests.utils.get_netrc_auth(options.url)
        if options.verify is True:
            session.verify = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE") or True
    return session


def _read_body(response: Any, end: float) -> Mapping[str, Any]:
    """The JSON object of an answer; empty where it is none.

    Raises:
        requests.Timeout: when it does not come to its end in time, or has none.
    """
    content = bytearray()
    with response:
        for part in response.iter_content(1 << 16):
            content += part
            if len(content) > _ANSWER_LIMIT or time.monotonic() > end:
                raise requests.Timeout("the response does not end")
    try:
        body = json.loads(bytes(content))
    except ValueError:
        return {}
    return body if isinstance(body, Mapping) else {}
