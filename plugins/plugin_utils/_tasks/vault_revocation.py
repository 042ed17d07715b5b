# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revokes certificates at the PKI engine of a vault server.

A serial number alone never revokes anything. A certificate is the engine's own if the engine stores the same bytes, or
if it stores nothing under that serial number (``no_store``) and one of its issuers has signed the certificate.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    OptionError,
    VaultError,
    VaultForbidden,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.certificate_signature import is_signed_by
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import vault_revocation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import revocation_outcomes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.revocation_outcomes import Outcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    note_missing_library(error)

_NAME = r"[A-Za-z0-9_-][A-Za-z0-9_.-]*"


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of vault_revocation.

    Raises:
        OptionError: the mount is not a valid name.
    """
    server = task.vault
    mount = task.params["mount"]
    if not re.fullmatch(f"{_NAME}(?:/{_NAME})*", mount):
        raise OptionError("mount: it must consist of letters, digits, '_', '.', '-' and '/'")
    issuer_keys = functools.cache(lambda: _read_issuer_keys(server, mount))

    def revoke(certificate: Any) -> Outcome:
        stored = _read(server, "get", f"{mount}/cert/{_format_serial(certificate.serial_number)}")
        if not _is_own(certificate, stored, issuer_keys):
            return Outcome("unknown")
        if stored.get("revocation_time"):
            return Outcome("revoked")
        return Outcome("revoked", changed=True) if task.check_mode else _revoke(server, mount, certificate)

    return revocation_outcomes.revoke_each(task.params["certificates"], revoke)


def _is_own(certificate: Any, stored: Mapping[str, Any], issuer_keys: Callable[[], list[Any]]) -> bool:
    if stored:
        return revocation_outcomes.read_leaf(str(stored.get("certificate"))) == certificate.public_bytes(Encoding.DER)
    return any(is_signed_by(certificate, key) for key in issuer_keys())


def _format_serial(number: int) -> str:
    return abs(number).to_bytes(max(1, (number.bit_length() + 7) // 8), "big").hex("-")


def _read_issuer_keys(server: Server, mount: str) -> list[Any]:
    names = _read(server, "list", f"{mount}/issuers").get("keys") or []
    issuers = [_read(server, "get", f"{mount}/issuer/{quote(str(name), safe='')}/json") for name in names]
    try:
        return [x509.load_pem_x509_certificate(str(row.get("certificate")).encode()).public_key() for row in issuers]
    except ValueError as error:
        raise VaultError(f"the PKI engine at {mount} has a malformed CA certificate; check its issuers") from error


def _read(server: Server, method: str, path: str) -> Mapping[str, Any]:
    """Empty if the engine has nothing there. These paths need no policy."""
    answer = server.request(method, path)
    data = answer.body.get("data")
    if answer.status == 404 and answer.body.get("errors") == []:
        return {}
    if answer.status != 200 or not isinstance(data, Mapping):
        raise VaultError(f"{path} cannot be read ({answer.status} {answer.errors}); check that mount is a PKI engine")
    return data


def _revoke(server: Server, mount: str, certificate: Any) -> Outcome:
    answer = server.submit("post", f"{mount}/revoke", {"certificate": certificate.public_bytes(Encoding.PEM).decode()})
    if answer.status == 403:
        raise VaultForbidden(
            f"vault: this credential may not revoke at {mount}/revoke; use that of the duty issuer, and run the "
            "playbook vault with a role of this engine in keyops_vault_pki_roles"
        )
    data = answer.body.get("data")
    if answer.status == 200 and isinstance(data, Mapping) and data.get("revocation_time"):
        return Outcome("revoked", changed=True)
    warnings = " ".join(" ".join(map(str, answer.body.get("warnings") or [])).split())[:300]
    if answer.status == 200 and "already expired" in warnings:  # the engine keeps those off its CRL
        return Outcome("revoked")
    raise VaultError(
        f"{mount}/revoke did not revoke serial number {certificate.serial_number:x} "
        f"({answer.status} {answer.errors or warnings}); see the server's log"
    )
