# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Complete the option ``vault`` for a vault server from the environment, and validate it before connecting.

Missing options come from the environment variables that the server's own command line reads: ``BAO_ADDR`` before
``VAULT_ADDR``, and so on. Plain HTTP is refused except on the loopback interface, where the server's own agent listens.
"""

from __future__ import annotations

import hashlib
import ipaddress
import json
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from urllib.parse import urlsplit

from .....module_utils._base.errors import OptionError

#: By option, the environment variables that provide its default, in order of precedence.
_ENVIRONMENT_VARIABLES = {
    "url": ("BAO_ADDR", "VAULT_ADDR"),
    "namespace": ("BAO_NAMESPACE", "VAULT_NAMESPACE"),
    "ca_cert": ("BAO_CACERT", "VAULT_CACERT"),
    "client_cert": ("BAO_CLIENT_CERT", "VAULT_CLIENT_CERT"),
    "client_key": ("BAO_CLIENT_KEY", "VAULT_CLIENT_KEY"),
    "token": ("BAO_TOKEN", "VAULT_TOKEN"),
    "role_id": ("BAO_ROLE_ID", "VAULT_ROLE_ID"),
    "secret_id": ("BAO_SECRET_ID", "VAULT_SECRET_ID"),
}
#: By auth method, the options that it requires.
_REQUIRED_OPTIONS = {
    "token": ("token",),
    "approle": ("role_id",),
    "cert": ("client_cert",),
    "jwt": ("jwt", "role"),
    "none": (),
}
_API_PATH_PATTERN = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9_.-]*(?:/[A-Za-z0-9_-][A-Za-z0-9_.-]*)*")


@dataclass(frozen=True)
class ServerOptions:
    """The validated address, credential and limits for a vault server.

    Attributes:
        url: ``https://host:port``, without a path.
        mount: The path of the KV version 2 secrets engine.
        namespace: The namespace of the engine; it may be empty.
        verify: The path of a file or directory of CA certificates, True for the system's CAs, or False for no
            verification.
        certificate: The paths of the client certificate and its key, or None.
        auth_method: One of ``token``, ``approle``, ``cert``, ``jwt`` and ``none`` (a proxy adds the token).
        auth_mount: The path of the auth method below ``auth/``.
        login: The body of the login request; for the method ``token``, the token itself.
        connections: The maximum number of concurrent connections.
        timeout: The seconds that one operation may take, including all retries.
    """

    url: str
    mount: str
    namespace: str
    verify: bool | str
    certificate: tuple[str, str] | None
    auth_method: str
    auth_mount: str
    login: Mapping[str, str] = field(repr=False)
    connections: int
    timeout: int

    @property
    def logs_in(self) -> bool:
        """Whether the client obtains its tokens itself, and can therefore replace one."""
        return self.auth_method not in ("token", "none")

    @cached_property
    def digest(self) -> str:
        """A hash that identifies the server and the credential without revealing them.

        Cache keys start with it, so that plays with different vaults never share cached values.
        """
        login_json = json.dumps([self.url, self.namespace, self.auth_mount, dict(self.login)])
        text = login_json + json.dumps(self.certificate)
        return hashlib.sha256(text.encode()).hexdigest()


def read_server_options(options: Mapping[str, object], environ: Mapping[str, str]) -> ServerOptions:
    """Return the connection settings for the option ``vault`` with ``backend: openbao``.

    Args:
        options: The value of ``vault``, already validated against its argument spec.
        environ: The environment variables that provide missing options.

    Raises:
        OptionError: An option is missing or malformed, or would send credentials unencrypted.
    """
    if options.get("path"):
        raise OptionError("vault.path: it is the file of the SQLite vault; remove it, or set vault.backend to sqlite")

    merged = _read_environment(environ)
    for name, value in options.items():
        if value is not None:
            merged[name] = value

    method = str(merged["auth_method"])
    if method == "token" and not merged.get("token"):
        merged["token"] = _read_token_file()

    required = ("url", *_REQUIRED_OPTIONS[method])
    missing = [name for name in required if not merged.get(name)]
    if missing:
        raise OptionError("; ".join(describe_missing_option(name, method) for name in missing))

    url = _parse_url(str(merged["url"]))
    mount = _parse_api_path(str(merged["mount"]), "mount")
    namespace = ""
    if merged.get("namespace"):
        namespace = _parse_api_path(str(merged["namespace"]), "namespace")

    return ServerOptions(
        url=url,
        mount=mount,
        namespace=namespace,
        verify=_read_tls_verification(merged),
        certificate=_read_client_certificate_paths(merged),
        auth_method=method,
        auth_mount=_parse_api_path(str(merged.get("auth_mount") or method), "auth_mount"),
        login=_build_login_body(method, merged),
        connections=_read_positive_integer(merged, "connections", 128),
        timeout=_read_positive_integer(merged, "timeout", 3600),
    )


def locate_server(options: Mapping[str, object], environ: Mapping[str, str]) -> tuple[str, str, str]:
    """Return the URL, mount and namespace that identify a vault on a server, from options that need not be valid."""
    defaults = {"mount": "keyops", **_read_environment(environ)}

    def read(name: str) -> str:
        return str(options.get(name) or defaults.get(name) or "").strip("/")

    return read("url").lower(), read("mount"), read("namespace")


def _read_environment(environ: Mapping[str, str]) -> dict[str, object]:
    """Return the vault options that environment variables set. The first non-empty variable of an option wins."""
    options: dict[str, object] = {}
    for name, variables in _ENVIRONMENT_VARIABLES.items():
        for variable in variables:
            if environ.get(variable):
                options[name] = environ[variable]
                break
    return options


def _read_token_file() -> str:
    """Return the token that the server's command line has saved in ``~/.vault-token``, or an empty string."""
    path = Path.home() / ".vault-token"
    try:
        return path.read_text(encoding="utf-8").strip()
    except OSError, UnicodeDecodeError:
        return ""


def describe_missing_option(option: str, auth_method: str) -> str:
    """Return the message for a missing option, with the environment variables that could provide it."""
    alternative = ""
    variables = _ENVIRONMENT_VARIABLES.get(option)
    if variables:
        alternative = f", or {' or '.join(variables)} in the environment"

    if option == "token":
        alternative += ". If an Agent or Proxy at vault.url adds the token, set vault.auth_method to none"
    reason = "" if option == "url" else f" for auth_method {auth_method}"
    return f"vault.{option}: is missing{reason}; set it{alternative}"


def _parse_url(text: str) -> str:
    """Validate ``vault.url`` and return its scheme, host and port. Plain HTTP is allowed only for loopback hosts."""
    parts = urlsplit(text)
    if parts.scheme not in ("https", "http") or not parts.hostname or parts.username or parts.query or parts.fragment:
        raise OptionError("vault.url: it must be like https://vault.example.com:8200")
    if parts.path.strip("/"):
        raise OptionError("vault.url: it has a path; set vault.mount and vault.namespace instead")
    if parts.scheme == "http" and not is_loopback(parts.hostname):
        raise OptionError("vault.url: plain http would send credentials unencrypted; use https")
    return f"{parts.scheme}://{parts.netloc}"


def is_loopback(host: str) -> bool:
    """Return whether the host is ``localhost`` or a loopback IP address."""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _parse_api_path(text: str, option: str) -> str:
    """Validate a mount or namespace path, and return it without leading and trailing slashes."""
    path = text.strip("/")
    if not _API_PATH_PATTERN.fullmatch(path):
        raise OptionError(
            f"vault.{option}: it must consist of letters, digits, '_', '.' and '-', with '/' between segments"
        )
    return path


def _read_tls_verification(options: Mapping[str, object]) -> bool | str:
    """Return the TLS verification setting: the path of the CA certificates, True for the system's CAs, or False."""
    if not options["validate_certs"]:
        return False
    if not options.get("ca_cert"):
        return True

    path = str(options["ca_cert"])
    if not os.path.exists(path):
        raise OptionError("vault.ca_cert: there is no such file or directory")
    return path


def _read_client_certificate_paths(options: Mapping[str, object]) -> tuple[str, str] | None:
    """Return the paths of the TLS client certificate and its key, or None. By default, both are in the same file."""
    certificate_path = options.get("client_cert")
    if not certificate_path:
        return None

    for option in ("client_cert", "client_key"):
        if options.get(option) and not os.path.exists(str(options[option])):
            raise OptionError(f"vault.{option}: there is no such file")

    key_path = options.get("client_key") or certificate_path
    return str(certificate_path), str(key_path)


def _build_login_body(auth_method: str, options: Mapping[str, object]) -> dict[str, str]:
    """Return the body of the login request for an auth method."""
    if auth_method == "cert":
        return {"name": str(options["role"])} if options.get("role") else {}

    body = {name: str(options[name]) for name in _REQUIRED_OPTIONS[auth_method]}
    if auth_method == "approle" and options.get("secret_id"):
        body["secret_id"] = str(options["secret_id"])
    return body


def _read_positive_integer(options: Mapping[str, object], option: str, maximum: int) -> int:
    """Return an integer option, and raise OptionError unless it is between 1 and the maximum."""
    value = int(str(options[option]))
    if not 1 <= value <= maximum:
        raise OptionError(f"vault.{option}: it must be between 1 and {maximum}")
    return value
