# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send HTTP requests to a vault server, with one login, a bounded connection pool, and retries.

- An HTTP request is repeated after a broken connection and after a transient status (429, 5xx: sealed, no leader,
  standby, restarting), with growing pauses, until the vault's ``timeout`` has passed. Any attempt may have taken effect
  although no response arrived, and a proxy or standby may repeat an attempt by itself. For an operation that is not
  idempotent, the caller must therefore recognize a repetition by its content.
- The hosts of a task wait only once for a server that is down, and a scheduled job waits longer (outages.py).
- A repeated attempt goes to another address of the server's name, if it has one (server_transports.py).
- Every read is answered by the active node (server_product.py, server_connection.py).
"""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import asdict
from typing import Any

from .....module_utils._base.errors import NotAVault, OptionError, VaultForbidden, VaultFull
from .....module_utils._base.messages import Message
from .....module_utils._base.remedies import Remedy
from . import outages, server_tls, server_transports, token_cache
from .login_errors import build_login_error, build_token_error
from .server_connection import Connection, ServerResponse, build_retry_response
from .server_errors import build_unavailable_error, translate_errors
from .server_options import ServerOptions
from .server_product import Product, identify_product

# These libraries are loaded before Ansible forks (see open.py).
try:
    import certifi  # noqa: F401 - server_tls.py needs it
    import urllib3
except ImportError:
    _HAS_LIBRARIES = False
else:
    _HAS_LIBRARIES = True


#: Transient HTTP statuses: too many requests, state not replicated yet, sealed, standby, no leader, storage not ready.
#: HashiCorp Vault answers 474 on a standby that has lost its leader, and 530 on a node that was removed.
_TRANSIENT_STATUSES = frozenset({412, 429, 472, 473, 474, 500, 502, 503, 504, 530})
#: The errors that a new engine returns with status 400 until it is ready, first on the leader and then on the standbys.
_ENGINE_UPGRADE_ERRORS = ("Upgrading from non-versioned", "Waiting for the primary to upgrade from non-versioned")
#: The errors with status 500 that concern the whole server. Any other may concern only one path.
_OUTAGE_ERRORS = ("Vault is sealed", "local node not active")
_INITIAL_RETRY_DELAY = 0.05
_MAX_RETRY_DELAY = 3.0
#: A TLS handshake takes the CPU time of several HTTP requests, and most tasks send few. So a client starts with a few
#: connections, and may open one more for each so many items of concurrent work.
_INITIAL_CONNECTIONS = 4
_ITEMS_PER_CONNECTION = 24


class Server:
    """A client of a vault server, with one credential.

    Only the process that created the client may use it. ``map_concurrently`` starts threads of its own.
    """

    def __init__(self, options: ServerOptions) -> None:
        """Prepare a client for an OpenBao or HashiCorp Vault server. Raise OptionError without its libraries."""
        if not _HAS_LIBRARIES:
            raise OptionError(
                "vault.backend: openbao requires the Python libraries certifi and urllib3 on the controller; "
                "install the collection's requirements-openbao.txt"
            )
        self.options = options
        self._outage = outages.Outage(options)
        self._product: Product | None = None
        self._idle_connections: list[Connection] = []
        self._tls_context = server_tls.prepare(options, server_transports.is_remote(options))
        self._thread_pool: ThreadPoolExecutor | None = None
        self._thread_count = 0
        self._concurrent_items = 0
        self._login_lock = threading.Lock()
        self._token = ""
        self._token_uses = 0

    def close(self) -> None:
        """Stop the thread pool and close all connections."""
        if self._thread_pool:
            self._thread_pool.shutdown(wait=True, cancel_futures=True)
        for connection in self._idle_connections:
            connection.close()

    def list_messages(self) -> list[Message]:
        """Return the messages about the server's version. This sends no HTTP request, and works after ``close``."""
        if self._product and self._product.shortcoming:
            return [Message("old-vault-server", self._product.shortcoming, Remedy("upgrade to 2.7 or later"))]
        return []

    def get_product(self) -> Product:
        """Return what the server's product (OpenBao or HashiCorp Vault) and version need for consistent reads.

        This is detected once for all hosts.
        """
        cache_key = f"{self.options.digest} product"
        if not self._product:
            cached_fields = token_cache.get_value(cache_key)
            if cached_fields:
                self._product = Product(**cached_fields)

        if not self._product:
            health = self._retry(_read_health)
            self._product = identify_product(health.body) if health.status == 200 else None
            if not self._product:
                error_class = VaultForbidden if health.status == 403 else NotAVault
                raise error_class(
                    f"vault.url: {self.options.url} answers {health.status} {health.errors!r} at sys/health; check the "
                    "address, and that any proxy passes this path"
                )
            token_cache.set_value(cache_key, asdict(self._product))
        return self._product

    def map_concurrently[Item, Result](self, function: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
        """Call a function for every item, in one thread per connection, and return the results in the items' order."""
        item_list = list(items)
        if len(item_list) < 2:
            return [function(item) for item in item_list]

        self._concurrent_items += len(item_list)
        useful = _INITIAL_CONNECTIONS + self._concurrent_items // _ITEMS_PER_CONNECTION
        thread_count = min(useful, self.options.connections)
        if self._thread_pool is None or thread_count > self._thread_count:
            if self._thread_pool:
                self._thread_pool.shutdown()
            self._thread_pool = ThreadPoolExecutor(thread_count, thread_name_prefix="vault")
            self._thread_count = thread_count
        return list(self._thread_pool.map(function, item_list))

    def request(self, method: str, path: str, data: object = None) -> ServerResponse:
        """Send an authenticated HTTP request, retry it after transient failures, and return the response.

        Args:
            method: One of ``get``, ``list``, ``post``, ``put`` and ``delete``.
            path: The API path below ``/v1/``.

        Raises:
            OptionError: The AppRole requires a secret ID, and none is set.
            VaultForbidden: The login is refused, or the token is not valid and cannot be replaced.
            VaultUnavailable: All attempts within ``timeout`` seconds failed transiently, or one during an outage.
        """
        return self._send_authenticated(method, path, json=data)

    def request_names(self, path: str, query: Mapping[str, object]) -> ServerResponse:
        """Request one page of the names below an API path, with the retries and errors of ``request``."""
        return self._send_authenticated("list", path, params=query)

    def request_once(self, path: str, query: Mapping[str, object]) -> ServerResponse:
        """Send an authenticated GET request that only saves time, and do not retry it.

        The status is 0 if no complete response has arrived. That is no outage: the response may be too large.
        """
        return self._send_authenticated("get", path, params=query, is_retried=False)

    def submit(self, method: str, path: str, data: object) -> ServerResponse:
        """Send an authenticated HTTP request for which status 500 may be a permanent error, and return the response.

        Some endpoints report a wrong configuration that way, but a cluster failover also causes a 500. So the request
        is tried three times, and a 500 that recurs while the cluster answers other requests is returned, instead of
        being retried until the timeout.
        """
        for pause in (0.0, 0.3, 1.0):
            time.sleep(pause)
            response = self._send_authenticated(method, path, json=data, transient=_TRANSIENT_STATUSES - {500})
            if response.status != 500:
                break
            self._send("get", "auth/token/lookup-self", self._token)  # This waits for an active node.
        return response

    def _send_authenticated(self, method: str, path: str, **request_args: Any) -> ServerResponse:
        """Send an HTTP request with the login token. If the token is no longer valid, log in again and resend once."""
        token = self._token
        if not token:
            token = self._log_in("")

        response = self._send(method, path, token, **request_args)
        if not self._is_token_rejected(token, response):
            return response

        if self.options.logs_in:
            token = self._log_in(token)
            response = self._send(method, path, token, **request_args)
            if not self._is_token_rejected(token, response):
                return response
        raise build_token_error(self.options, self._get_token_uses())

    def _log_in(self, rejected_token: str) -> str:
        """Return a login token for the vault server, and log in only if no other thread or worker has a usable one.

        ``rejected_token`` is a token that the server has just refused, or empty at the first login. The result is
        empty if an Agent or Proxy adds the token.
        """
        with self._login_lock:
            if self._token and self._token != rejected_token:
                return self._token

            options = self.options
            if options.logs_in:
                # A secret ID may allow only one login, so wait as long as a health check and a login can take.
                stall_timeout = 2 * self._outage.measure_longest_wait(time.monotonic())
                self._token = token_cache.get_shared_token(
                    options.digest, self._request_token, rejected_token, stall_timeout
                )
            else:
                self._token = options.login.get("token", "")
            return self._token

    def _request_token(self) -> tuple[str, float]:
        """Log in with the configured auth method, and return the new token and its lifetime in seconds."""
        options = self.options
        response = self._send("post", f"auth/{options.auth_mount}/login", "", json=dict(options.login))
        auth = response.body.get("auth")
        if response.status != 200 or not isinstance(auth, Mapping) or not auth.get("client_token"):
            raise build_login_error(options, response, self._get_token_uses())

        self._token_uses = int(auth.get("num_uses") or 0)
        token_cache.set_value(f"{options.digest} uses", self._token_uses)
        lifetime = float(auth.get("lease_duration") or 1e9)  # A token without a lease does not expire.
        return str(auth["client_token"]), lifetime

    def _get_token_uses(self) -> int:
        """Return how many HTTP requests the token of any worker's latest login allows, or 0 for no known limit."""
        shared_uses = token_cache.get_value(f"{self.options.digest} uses")
        return self._token_uses if shared_uses is None else int(shared_uses)

    def _is_token_rejected(self, token: str, response: ServerResponse) -> bool:
        """Return whether a response is a refusal of the token, for example because it has expired or is used up."""
        if response.status != 403:
            return False
        # If several HTTP requests compete for a token's last use, the losers are refused as if by a policy.
        if _is_policy_refusal(response) and not self._get_token_uses():
            return False

        lookup = self._send("get", "auth/token/lookup-self", token)
        return lookup.status == 403 and not _is_policy_refusal(lookup)

    def _send(
        self,
        method: str,
        path: str,
        token: str,
        transient: frozenset[int] = _TRANSIENT_STATUSES,
        is_retried: bool = True,
        **request_args: Any,
    ) -> ServerResponse:
        """Send an HTTP request with a login token to the vault server, and retry it after the ``transient`` statuses.

        In a cluster, it is routed so that the leader answers, because other nodes may have outdated data.
        """
        product = self.get_product()
        headers = dict(product.headers)
        if token:
            headers["X-Vault-Token"] = token
        if self.options.namespace:
            headers["X-Vault-Namespace"] = self.options.namespace
        request_args["headers"] = headers

        def attempt(connection: Connection, deadline: float) -> ServerResponse:
            """Send the HTTP request once, directly to the cluster's leader if necessary, and return the response."""
            if product.needs_active_node:
                return connection.send_to_active_node(method, path, deadline, **request_args)
            return connection.send(method, path, deadline, **request_args)

        if not is_retried:
            now = time.monotonic()
            response, _network_error = self._try(attempt, self._outage.choose_attempt_deadline(now, now), transient)
            return response

        response = self._retry(attempt, transient)
        # A health check does not end an outage, because a node without a leader passes it.
        if response.status not in _TRANSIENT_STATUSES:
            self._outage.end()
        return response

    @contextmanager
    def _borrow_connection(self) -> Iterator[Connection]:
        """Yield an idle or new connection, and put it back into the pool afterwards.

        There are never more connections than threads that send at the same time.
        """
        try:
            connection = self._idle_connections.pop()
        except IndexError:
            connection = Connection(self.options, self._tls_context)
        try:
            yield connection
        finally:
            self._idle_connections.append(connection)

    def _try(
        self, attempt: Callable[[Connection, float], ServerResponse], deadline: float, transient: frozenset[int]
    ) -> tuple[ServerResponse, Exception | None]:
        """Call ``attempt`` once, and return its response, or a response with status 0 and the network error."""
        network_error: Exception | None = None
        with self._borrow_connection() as connection:
            try:
                with translate_errors(self.options):
                    response = attempt(connection, deadline)
            except urllib3.exceptions.HTTPError as error:
                network_error = error
                response = ServerResponse(0, {})
            if _should_retry(response, transient):
                connection.abandon()
        return response, network_error

    def _retry(
        self, attempt: Callable[[Connection, float], ServerResponse], transient: frozenset[int] = _TRANSIENT_STATUSES
    ) -> ServerResponse:
        """Call ``attempt`` with a connection and a deadline until it returns a response that is not transient.

        Raises:
            VaultFull: The server's disk is full.
            VaultUnavailable: The timeout has passed, for this call or an earlier one of the same task.
        """
        start = time.monotonic()
        pause = _INITIAL_RETRY_DELAY
        previous_response = ServerResponse(0, {})
        while True:
            attempt_start = time.monotonic()
            attempt_deadline = self._outage.choose_attempt_deadline(start, attempt_start)
            response, network_error = self._try(attempt, attempt_deadline, transient)
            if not _should_retry(response, transient):
                return response

            if response.status >= 500 and response.reports("no space left on device"):
                raise VaultFull("the vault server's disk is full; free some space there and run again, nothing is lost")
            if network_error and previous_response.status and time.monotonic() > attempt_deadline:
                # The deadline has cut this attempt short, so the cause is in the previous one.
                response = previous_response
                network_error = None
            if response.status == 429:
                self._outage.end()
            if time.monotonic() + pause > self._outage.choose_deadline(start, _shows_outage(response)):
                is_known = self._outage.is_known()
                if response.status != 429:
                    self._outage.record()
                seconds = time.monotonic() - start
                raise build_unavailable_error(self.options, response, network_error, seconds, is_known)
            previous_response = response

            # The jitter keeps clients that failed together from retrying together.
            time.sleep(pause * random.uniform(0.5, 1))  # noqa: S311
            pause = min(pause * 2, _MAX_RETRY_DELAY)
            self._outage.note_wait(attempt_start, time.monotonic())


def _should_retry(response: ServerResponse, transient: frozenset[int]) -> bool:
    """Return whether a vault server's response calls for a retry.

    That is so for a network error (status 0), a ``transient`` status, or a new secrets engine that is not ready yet.
    """
    return not response.status or response.status in transient or response.errors.startswith(_ENGINE_UPGRADE_ERRORS)


def _shows_outage(response: ServerResponse) -> bool:
    """Return whether a failed attempt shows that the server can serve no host."""
    if response.status == 500:
        return any(map(response.reports, _OUTAGE_ERRORS))
    return response.status != 429


def _read_health(connection: Connection, deadline: float) -> ServerResponse:
    """Query a vault server's health endpoint, and return the response.

    If the server has not joined its cluster yet, return a synthetic 503, so that the caller retries.
    """
    health = connection.read_health(deadline)
    if health.status == 200 and not identify_product(health.body):
        return build_retry_response("it has not joined its cluster yet")
    return health


def _is_policy_refusal(response: ServerResponse) -> bool:
    """Return whether a vault server's 403 response was caused by an ACL policy rather than by an invalid token.

    A policy causes exactly "1 error occurred: * permission denied". For an unknown token, the message has no error
    count, or a count of two.
    """
    return response.errors == "1 error occurred: * permission denied"
