# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Talking to the vault server of a job's environment, with the standard library alone.

Credentials go over TLS, or to this machine. Redirections are not followed: they would carry a token elsewhere.
"""

from __future__ import annotations

import contextlib
import json
import os
import ssl
import urllib.request
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit

PATIENCE = 10  # seconds for one answer
HERE = ("localhost", "127.0.0.1", "::1")


def variable(environment: Mapping[str, str], name: str) -> str:
    """What the vault option takes from the environment, where BAO_ wins over VAULT_."""
    return environment.get(f"BAO_{name}") or environment.get(f"VAULT_{name}") or ""


class NoRedirection(urllib.request.HTTPRedirectHandler):
    """Makes an error of every redirection."""

    def redirect_request(self, *_arguments: Any) -> None:
        """None is "do not follow"."""


class Server:
    """A vault server as one AppRole; errors are OSError (HTTPError for what it refuses), ValueError or KeyError."""

    def __init__(self, environment: Mapping[str, str], auth_mount: str) -> None:
        self._address = variable(environment, "ADDR").rstrip("/")
        self._login = f"auth/{auth_mount.strip('/')}"
        parts = urlsplit(self._address)
        if parts.scheme != "https" and not (parts.scheme == "http" and parts.hostname in HERE):
            raise ValueError("plain http")
        self._namespace = variable(environment, "NAMESPACE")
        self._token = ""
        # urllib looks for proxies, and for what goes past them, in the environment of this process.
        os.environ.update({name: value for name, value in environment.items() if name.lower().endswith("_proxy")})
        proxies = [urllib.request.ProxyHandler({})] if parts.hostname in HERE else []
        https = urllib.request.HTTPSHandler(context=_context(environment))
        self._opener = urllib.request.build_opener(NoRedirection, https, *proxies)

    @contextlib.contextmanager
    def logged_in(self, role_id: str, secret_id: str) -> Iterator[str]:
        """Log in for the time of the block, and give the path of the AppRole."""
        found = self._answer(f"{self._login}/login", {"role_id": role_id, "secret_id": secret_id})["auth"]
        self._token = found["client_token"]
        try:
            yield f"{self._login}/role/{found['metadata']['role_name']}"
        finally:
            with contextlib.suppress(OSError):  # it ends by itself soon
                self._answer("auth/token/revoke-self", {})
            self._token = ""

    def ask(self, path: str, data: dict[str, str]) -> dict[str, Any]:
        """The data of an answer."""
        return dict(self._answer(path, data)["data"])

    def _answer(self, path: str, data: dict[str, str]) -> dict[str, Any]:
        headers = {"X-Vault-Token": self._token, "X-Vault-Namespace": self._namespace}
        request = urllib.request.Request(  # noqa: S310 (the scheme was checked)
            f"{self._address}/v1/{path}",
            json.dumps(data).encode(),
            {name: value for name, value in headers.items() if value},
            method="POST",
        )
        with self._opener.open(request, timeout=PATIENCE) as answer:
            return dict(json.loads(answer.read() or b"{}"))


def _context(environment: Mapping[str, str]) -> ssl.SSLContext:
    authorities = variable(environment, "CACERT")
    certificate = variable(environment, "CLIENT_CERT")
    is_folder = os.path.isdir(authorities)
    context = ssl.create_default_context(
        cafile=None if is_folder else authorities or None, capath=authorities if is_folder else None
    )
    if certificate:
        context.load_cert_chain(certificate, variable(environment, "CLIENT_KEY") or None)
    return context
