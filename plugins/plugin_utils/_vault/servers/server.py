# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Talking to a vault server: one login, a bounded pool of connections, requests that outlive what passes by.

- A request is sent again after a broken connection and after the answers that mean "not now" (429, 5xx: sealed, no
  leader, standby, restarting), with growing pauses, until the vault's ``timeout`` is over. Any attempt may have been
  carried out although nothing came back, and whatever lies between here and the leader may send one again by itself:
  what is not the same when it is done twice must be told apart by its content.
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
from typing import Any, TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    NotAVault,
    OptionError,
    VaultForbidden,
    VaultFull,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers import token_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_connection import (
    Answer,
    Connection,
    unavailable,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_errors import (
    explain_unavailable,
    named_errors,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import ServerOptions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_product import Product, identify

# Loaded before Ansible forks (see open.py).
try:
    import hvac
    import requests
except ImportError:
    hvac = None

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")

#: Answers that pass by: too many requests, state not there yet, sealed, standby, no leader, storage not ready.
_PASSING = frozenset({412, 429, 472, 473, 500, 502, 503, 504})
#: What a new engine answers with 400 until it is ready, the leader first and then the standbys.
_UPGRADING = ("Upgrading from non-versioned", "Waiting for the primary to upgrade from non-versioned")
_FIRST_PAUSE = 0.05
_LONGEST_PAUSE = 3.0
_ENDED = (
    ". A secret ID expires (after 90 days, by default of the role vault); an administrator of the vault server can "
    "create a new one: bao write -f -wrap-ttl=1h auth/approle/role/NAME/secret-id"
)


class Server:
    """A vault server as one user. Belongs to the process that made it; ``each`` uses threads of its own."""

    def __init__(self, options: ServerOptions) -> None:
        if hvac is None:
            raise OptionError(
                "vault.backend: openbao requires the Python library hvac on the controller; install the collection's "
                "requirements-openbao.txt"
            )
        self.options = options
        self._product: Product | None = None
        self._idle: list[Connection] = []
        self._pool: ThreadPoolExecutor | None = None
        self._logging_in = threading.Lock()
        self._token = ""

    def close(self) -> None:
        """End all connections."""
        if self._pool:
            self._pool.shutdown(wait=True, cancel_futures=True)
        for connection in self._idle:
            connection.close()

    def warnings(self) -> list[str]:
        """As ``Vault.warnings``."""
        if self._product and self._product.warning:
            return [self._product.warning]
        return []

    def identify(self) -> Product:
        """The server's product, which is requested once for all hosts."""
        cache_key = f"{self.options.digest} product"
        if not self._product:
            cached_fields = token_cache.recall(cache_key)
            if cached_fields:
                self._product = Product(**cached_fields)

        if not self._product:
            health = self._retry(_read_health)
            self._product = identify(health.body) if health.status == 200 else None
            if not self._product:
                error_class = VaultForbidden if health.status == 403 else NotAVault
                raise error_class(
                    f"vault.url: {self.options.url} answers {health.status} {health.errors!r} at sys/health; check the "
                    "address, and that any proxy passes this path"
                )
            token_cache.keep(cache_key, asdict(self._product))
        return self._product

    def each(self, function: Callable[[_Item], _Result], items: Iterable[_Item]) -> list[_Result]:
        """``work`` done for every item, over all connections at once; results in the order of the items."""
        item_list = list(items)
        if len(item_list) < 2:
            return [function(item) for item in item_list]

        if self._pool is None:
            self._pool = ThreadPoolExecutor(self.options.connections, thread_name_prefix="vault")
        return list(self._pool.map(function, item_list))

    def request(self, method: str, path: str, data: object = None, query: Mapping[str, object] | None = None) -> Answer:
        """One request as the user, with everything that is tried again.

        Args:
            method: ``get``, ``list``, ``post``, ``put`` or ``delete``.
            path: below ``/v1/``.

        Raises:
            VaultForbidden: when the login is refused, or the token is not good any more.
            VaultUnavailable: when nothing but passing failures came for ``timeout`` seconds.
        """
        return self._send_as_user(method, path, json=data, params=query)

    def submit(self, method: str, path: str, data: object) -> Answer:
        """Like ``request``, for endpoints that report a wrong configuration as 500, as a failover is reported, too.

        The 500 is returned if it recurs while the cluster answers other requests.
        """
        for pause in (0.0, 0.3, 1.0):
            time.sleep(pause)
            response = self._send_as_user(method, path, json=data, transient=_PASSING - {500})
            if response.status != 500:
                break
            self._send("get", "auth/token/lookup-self", self._token)  # This waits for an active node.
        return response

    def _send_as_user(self, method: str, path: str, **request_args: Any) -> Answer:
        token = self._token
        if not token:
            token = self._log_in("")

        response = self._send(method, path, token, **request_args)
        if response.status != 403 or _is_policy_refusal(response):
            return response
        if not self._is_spent(token):
            return response

        if self.options.auth_method == "token":
            raise VaultForbidden(
                "vault.token: the server does not know this token: it has expired, was revoked, or belongs to "
                "another server or namespace; log in again, or set vault.auth_method to log in automatically"
            )
        new_token = self._log_in(token)
        return self._send(method, path, new_token, **request_args)

    def _log_in(self, rejected_token: str) -> str:
        with self._logging_in:
            if self._token and self._token != rejected_token:
                return self._token

            options = self.options
            if options.auth_method == "token":
                self._token = options.login["token"]
            else:
                self._token = token_cache.take_shared_token(options.digest, self._make_token, rejected_token)
            return self._token

    def _make_token(self) -> tuple[str, float]:
        options = self.options
        response = self._send("post", f"auth/{options.auth_mount}/login", "", json=dict(options.login))

        auth = response.body.get("auth")
        if response.status != 200 or not isinstance(auth, Mapping) or not auth.get("client_token"):
            hint = _ENDED if options.auth_method == "approle" else ""
            raise VaultForbidden(
                f"vault.auth_method: the server refuses the {options.auth_method} login at auth/{options.auth_mount} "
                f"({response.errors or response.status}); check the credential, vault.auth_mount and vault.namespace"
                f"{hint}"
            )

        lifetime = float(auth.get("lease_duration") or 1e9)  # A token without a lease does not expire.
        return str(auth["client_token"]), lifetime

    def _is_spent(self, token: str) -> bool:
        response = self._send("get", "auth/token/lookup-self", token)
        return response.status == 403

    def _send(
        self, method: str, path: str, token: str, transient: frozenset[int] = _PASSING, **request_args: Any
    ) -> Answer:
        product = self.identify()
        headers = dict(product.headers)
        if token:
            headers["X-Vault-Token"] = token
        if self.options.namespace:
            headers["X-Vault-Namespace"] = self.options.namespace
        request_args["headers"] = headers

        def attempt(connection: Connection, deadline: float) -> Answer:
            """Send the HTTP request once."""
            if product.needs_active_node:
                return connection.send_to_active(method, path, deadline, **request_args)
            return connection.send(method, path, deadline, **request_args)

        return self._retry(attempt, transient)

    @contextmanager
    def _borrow_connection(self) -> Iterator[Connection]:
        """There are never more connections than threads that send at the same time."""
        try:
            connection = self._idle.pop()
        except IndexError:
            connection = Connection(self.options)
        try:
            yield connection
        finally:
            self._idle.append(connection)

    def _retry(self, attempt: Callable[[Connection, float], Answer], transient: frozenset[int] = _PASSING) -> Answer:
        deadline = time.monotonic() + self.options.timeout
        pause = _FIRST_PAUSE
        while True:
            network_error: Exception | None = None
            with self._borrow_connection() as connection:
                try:
                    with named_errors(self.options):
                        response = attempt(connection, deadline)
                except (requests.ConnectionError, requests.Timeout, requests.exceptions.ChunkedEncodingError) as error:
                    network_error = error
                    response = Answer(0, {})
                if not _should_retry(response, transient):
                    return response
                connection.close()

            if "no space left on device" in response.errors:
                raise VaultFull("the vault server's disk is full; free some space there and run again, nothing is lost")
            if time.monotonic() + pause > deadline:
                raise explain_unavailable(self.options, response.status, response.errors, network_error)

            # Jitter, so that those who failed together do not come back together.
            time.sleep(pause * random.uniform(0.5, 1))  # noqa: S311
            pause = min(pause * 2, _LONGEST_PAUSE)


def _should_retry(response: Answer, transient: frozenset[int]) -> bool:
    """Return whether the response shows a network error (status 0), a transient status or an engine not yet ready."""
    return not response.status or response.status in transient or response.errors.startswith(_UPGRADING)


def _read_health(connection: Connection, deadline: float) -> Answer:
    health = connection.read_health(deadline)
    if health.status == 200 and not identify(health.body):
        return unavailable("it has not joined its cluster yet")
    return health


def _is_policy_refusal(response: Answer) -> bool:
    """What an unknown token is told has no number of errors, or one of two; the policies tell exactly this one."""
    return response.errors == "1 error occurred: * permission denied"
