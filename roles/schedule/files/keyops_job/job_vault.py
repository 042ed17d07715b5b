# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send requests to the vault server that a job's environment names, with the standard library alone.

Credentials are sent only over TLS, or to this machine. Redirects are not followed, because they would carry a token to
another server.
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

TIMEOUT = 10  # seconds for one response
LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1")


def get_vault_variable(environment: Mapping[str, str], name: str) -> str:
    """Return the value of the environment variable ``BAO_<name>``, or else of ``VAULT_<name>``, or else ""."""
    return environment.get(f"BAO_{name}") or environment.get(f"VAULT_{name}") or ""


class NoRedirection(urllib.request.HTTPRedirectHandler):
    """A handler that turns every HTTP redirect into an error."""

    def redirect_request(self, *_arguments: Any) -> None:
        """Return None, so that urllib does not follow the redirect."""


class Server:
    """A client for a vault server's AppRole API.

    It raises OSError (HTTPError if the server refuses a request), ValueError or KeyError.
    """

    def __init__(self, environment: Mapping[str, str], auth_mount: str) -> None:
        """Set up an HTTP client for the OpenBao or Vault server that ``BAO_ADDR`` or ``VAULT_ADDR`` names.

        ``auth_mount`` is the mount path of AppRole. Plain HTTP to another machine raises ValueError.
        """
        self._address = get_vault_variable(environment, "ADDR").rstrip("/")
        self._auth_path = f"auth/{auth_mount.strip('/')}"
        url = urlsplit(self._address)
        is_local = url.hostname in LOOPBACK_HOSTS
        if url.scheme != "https" and not (url.scheme == "http" and is_local):
            raise ValueError("plain http")
        self._namespace = get_vault_variable(environment, "NAMESPACE")
        self._token = ""

        # urllib reads the proxies, and the hosts that are exempt from them, from the environment of this process.
        for name, value in environment.items():
            if name.lower().endswith("_proxy"):
                os.environ[name] = value

        handlers: list[urllib.request.BaseHandler] = [
            urllib.request.HTTPSHandler(context=_create_tls_context(environment))
        ]
        if is_local:
            handlers.append(urllib.request.ProxyHandler({}))  # disables all proxies
        self._opener = urllib.request.build_opener(NoRedirection, *handlers)

    @contextlib.contextmanager
    def logged_in(self, role_id: str, secret_id: str) -> Iterator[str]:
        """Log in with an AppRole for the duration of the block, and yield the API path of that role."""
        response = self._send_request(f"{self._auth_path}/login", {"role_id": role_id, "secret_id": secret_id})
        auth = response["auth"]
        self._token = auth["client_token"]
        try:
            yield f"{self._auth_path}/role/{auth['metadata']['role_name']}"
        finally:
            with contextlib.suppress(OSError):  # the token expires soon anyway
                self._send_request("auth/token/revoke-self", {})
            self._token = ""

    def post(self, path: str, data: dict[str, str]) -> dict[str, Any]:
        """Send a POST request to the vault server, and return the member ``data`` of its response."""
        response = self._send_request(path, data)
        return dict(response["data"])

    def _send_request(self, path: str, data: dict[str, str]) -> dict[str, Any]:
        """Send a POST request to the vault server, and return its whole JSON response."""
        headers = {}
        if self._token:
            headers["X-Vault-Token"] = self._token
        if self._namespace:
            headers["X-Vault-Namespace"] = self._namespace

        url = f"{self._address}/v1/{path}"
        body = json.dumps(data).encode()
        request = urllib.request.Request(url, body, headers, method="POST")  # noqa: S310 (the scheme was checked)
        with self._opener.open(request, timeout=TIMEOUT) as response:
            return dict(json.loads(response.read() or b"{}"))


def _create_tls_context(environment: Mapping[str, str]) -> ssl.SSLContext:
    """Create a TLS context with the CA certificates and the client certificate that the job's environment names."""
    ca_path = get_vault_variable(environment, "CACERT")
    if os.path.isdir(ca_path):
        context = ssl.create_default_context(capath=ca_path)
    else:
        context = ssl.create_default_context(cafile=ca_path or None)

    client_certificate = get_vault_variable(environment, "CLIENT_CERT")
    if client_certificate:
        context.load_cert_chain(client_certificate, get_vault_variable(environment, "CLIENT_KEY") or None)
    return context
