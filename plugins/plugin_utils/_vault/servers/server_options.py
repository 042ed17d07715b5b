# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option ``vault`` of a vault server, completed from the environment and checked before anything is connected.

What the option leaves out comes from the environment variables that the server's own command line reads: ``BAO_ADDR``
before ``VAULT_ADDR``, and so on. Plain HTTP is refused but for loopback, where the server's own agent listens.
"""

from __future__ import annotations

import hashlib
import ipaddress
import json
import os
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem

#: From option to the environment variables that stand in for it.
_ENVIRONMENT = {
    name: (f"BAO_{variable}", f"VAULT_{variable}")
    for name, variable in {
        "url": "ADDR",
        "namespace": "NAMESPACE",
        "ca_cert": "CACERT",
        "client_cert": "CLIENT_CERT",
        "client_key": "CLIENT_KEY",
        "token": "TOKEN",
        "role_id": "ROLE_ID",
        "secret_id": "SECRET_ID",
    }.items()
}
_NEEDED = {"token": ("token",), "approle": ("role_id", "secret_id"), "cert": ("client_cert",), "jwt": ("jwt", "role")}
_SEGMENTS = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9_.-]*(?:/[A-Za-z0-9_-][A-Za-z0-9_.-]*)*")


@dataclass(frozen=True)
class ServerOptions:
    """How to reach a vault server and as whom.

    Attributes:
        url: ``https://host:port``, without a path.
        mount, namespace: of the KV version 2 secrets engine; the namespace may be empty.
        verify: path of a file or folder of CA certificates, True for the system's, False for no verification.
        certificate: paths of the client certificate and its key, or None.
        auth_method, auth_mount: how and where to log in.
        login: what is sent to log in; for the method ``token`` the token itself.
        connections: at most so many at once.
        timeout: seconds that one operation may take with all that is tried again.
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
    def digest(self) -> str:
        """Stands for server and credential, and tells nothing of them: two plays' vaults never share what they know."""
        text = json.dumps([self.url, self.namespace, self.auth_mount, dict(self.login)]) + json.dumps(self.certificate)
        return hashlib.sha256(text.encode()).hexdigest()


def read_server_options(options: Mapping[str, object], environ: Mapping[str, str]) -> ServerOptions:
    """From the validated option ``vault`` with ``backend: openbao``.

    Raises:
        OptionError: when something is missing, malformed, or would send credentials in clear.
    """
    if options.get("path"):
        raise OptionError("vault.path: it is the file of the SQLite vault; remove it, or set vault.backend to sqlite")
    options = {**_from_environment(environ), **{name: value for name, value in options.items() if value is not None}}
    method = str(options["auth_method"])
    if method == "token" and not options.get("token"):
        options["token"] = _find_token_file()
    missing = [name for name in ("url", *_NEEDED[method]) if not options.get(name)]
    if missing:
        raise OptionError("; ".join(_explain_missing(name, method) for name in missing))
    return ServerOptions(
        url=_read_url(str(options["url"])),
        mount=_read_segments(str(options["mount"]), "mount"),
        namespace=_read_segments(str(options["namespace"]), "namespace") if options.get("namespace") else "",
        verify=_verify(options),
        certificate=_read_certificate(options),
        auth_method=method,
        auth_mount=_read_segments(str(options.get("auth_mount") or method), "auth_mount"),
        login=_read_login(method, options),
        connections=_read_positive(options, "connections", 128),
        timeout=_read_positive(options, "timeout", 3600),
    )


def _from_environment(environ: Mapping[str, str]) -> dict[str, object]:
    values = {
        name: next((environ[variable] for variable in variables if environ.get(variable)), "")
        for name, variables in _ENVIRONMENT.items()
    }
    return {name: value for name, value in values.items() if value}


def _find_token_file() -> str:
    """Where the server's command line keeps the token of whoever has logged in."""
    path = Path.home() / ".vault-token"
    try:
        return path.read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError):
        return ""


def _explain_missing(name: str, method: str) -> str:
    variables = _ENVIRONMENT.get(name)
    otherwise = f", or {' or '.join(variables)} in the environment" if variables else ""
    why = "" if name == "url" else f" for auth_method {method}"
    return f"vault.{name}: is missing{why}; set it{otherwise}"


def _read_url(text: str) -> str:
    parts = urlsplit(text)
    if parts.scheme not in ("https", "http") or not parts.hostname or parts.username or parts.query or parts.fragment:
        raise OptionError("vault.url: it must be like https://vault.example.com:8200")
    if parts.path.strip("/"):
        raise OptionError("vault.url: it has a path; set vault.mount and vault.namespace instead")
    if parts.scheme == "http" and not is_loopback(parts.hostname):
        raise OptionError("vault.url: plain http would send credentials unencrypted; use https")
    return f"{parts.scheme}://{parts.netloc}"


def is_loopback(host: str) -> bool:
    """Whether the host is this machine."""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _read_segments(text: str, option: str) -> str:
    if not _SEGMENTS.fullmatch(text.strip("/")):
        raise OptionError(
            f"vault.{option}: it must consist of letters, digits, '_', '.' and '-', with '/' between segments"
        )
    return text.strip("/")


def _verify(options: Mapping[str, object]) -> bool | str:
    if not options["validate_certs"]:
        return False
    path = options.get("ca_cert")
    if path and not os.path.exists(str(path)):
        raise OptionError("vault.ca_cert: there is no such file or directory")
    if path and os.path.isfile(str(path)):
        _check_bundle(str(path))
    return str(path) if path else True


def _check_bundle(path: str) -> None:
    """Raise OptionError, with the cause, for a file in which TLS does not see the certificates."""
    try:
        ssl.create_default_context(cafile=path)
    except ssl.SSLError as error:
        try:
            pem.read_contents(Path(path).read_bytes(), pem.CERTIFICATE)
        except FormatError as cause:
            raise OptionError(f"vault.ca_cert: {path}: {cause}") from cause
        raise OptionError(
            f"vault.ca_cert: {path} has certificates in a form that the TLS library cannot read (UTF-16, CR line "
            "endings, or indented); save it as UTF-8 with LF line endings and no indentation"
        ) from error
    except OSError:
        return  # who may not read it is told where the server is called


def _read_certificate(options: Mapping[str, object]) -> tuple[str, str] | None:
    certificate = options.get("client_cert")
    if not certificate:
        return None
    for option in ("client_cert", "client_key"):
        if options.get(option) and not os.path.exists(str(options[option])):
            raise OptionError(f"vault.{option}: there is no such file")
    return str(certificate), str(options.get("client_key") or certificate)


def _read_login(method: str, options: Mapping[str, object]) -> dict[str, str]:
    if method == "cert":
        return {"name": str(options["role"])} if options.get("role") else {}
    return {name: str(options[name]) for name in _NEEDED[method]}


def _read_positive(options: Mapping[str, object], option: str, most: int) -> int:
    value = int(str(options[option]))
    if not 1 <= value <= most:
        raise OptionError(f"vault.{option}: it must be between 1 and {most}")
    return value
