# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates at the PKI engine of a vault server.

A serial number alone never revokes anything. The engine counts as a certificate's issuer if it stores the same bytes,
or if it stores nothing under that serial number (``no_store``) and one of its CAs has signed the certificate.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypedDict
from urllib.parse import quote

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, OptionError, VaultError, VaultForbidden, record_missing_library
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.serial_numbers import SerialNumber
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.keys.certificate_signature import is_signed_by
from ...module_utils._protocol.common import TaskResult
from .._state.vault.servers.server import Server
from . import json_objects, revocation_outcomes
from .revocation_outcomes import Outcome

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_PATH_SEGMENT = r"[A-Za-z0-9_-][A-Za-z0-9_.-]*"
#: The engine's answer for an expired certificate, which it keeps off its CRL.
_EXPIRED_WARNING = re.compile(r"certificate with serial \S+ already expired")


class _Entry(TypedDict, total=False):
    """What the engine reports about a certificate, an issuer or its CRL."""

    certificate: object
    revocation_time: object


def revoke(server: Server, mount: str, certificates: Sequence[str], check_mode: bool) -> TaskResult:
    """Revoke the given certificates at the OpenBao or Vault PKI engine that issued them, and return each outcome.

    Raises:
        OptionError: The mount is not a valid name.
    """
    if not re.fullmatch(f"{_PATH_SEGMENT}(?:/{_PATH_SEGMENT})*", mount):
        raise OptionError("mount: it must consist of letters, digits, '_', '.', '-' and '/'")
    get_issuer_keys = functools.cache(lambda: _read_issuer_keys(server, mount))
    revoked: list[x509.Certificate] = []

    def revoke_one(certificate: x509.Certificate) -> Outcome:
        """Revoke one certificate, except in check mode, and return the outcome ``revoked``.

        The outcome is ``unknown`` if the vault server's PKI secrets engine did not issue the certificate.
        """
        serial = SerialNumber(abs(certificate.serial_number))  # the engine stores no sign
        stored = _read_entry(server, f"{mount}/cert/{serial.format_for_ca('-')}")
        if not _is_issued_by_engine(certificate, stored, get_issuer_keys):
            return Outcome("unknown")
        if stored.get("revocation_time"):
            revoked.append(certificate)  # an earlier run may not have published it
            return Outcome("revoked")
        if check_mode:
            return Outcome("revoked", changed=True)
        outcome = _revoke(server, mount, certificate)
        if outcome.changed:
            revoked.append(certificate)
        return outcome

    result = revocation_outcomes.revoke_each(certificates, revoke_one)
    if check_mode or not revoked:
        return result
    try:
        _publish(server, mount, revoked)
    except VaultError as error:
        cause = f"the revocations may not be on the CRL of {mount} until the engine rebuilds it: {error}"
        remedy = Remedy(
            f"Have an administrator run bao read {mount}/crl/rotate; the playbook vault allows that to the duty issuer"
        )
        messages.report(Message("engine-crl-not-rebuilt", cause, remedy, place=mount))
    return result


def _publish(server: Server, mount: str, revoked: Sequence[x509.Certificate]) -> None:
    """Have the CRL rebuilt unless it lists these certificates. With ``auto_rebuild``, the engine waits for days."""
    stored = _read_entry(server, f"{mount}/cert/crl")
    try:
        listed = {entry.serial_number for entry in x509.load_pem_x509_crl(str(stored.get("certificate")).encode())}
    except ValueError:  # the default issuer has no CRL
        listed = set()
    if listed.issuperset(certificate.serial_number for certificate in revoked):
        return
    response = server.submit("get", f"{mount}/crl/rotate", None)
    if response.status != 200:
        raise VaultError(f"{mount}/crl/rotate has failed ({response.status} {response.errors})")


def _is_issued_by_engine(
    certificate: x509.Certificate, stored: _Entry, get_issuer_keys: Callable[[], list[Any]]
) -> bool:
    """Return whether the PKI secrets engine of an OpenBao or HashiCorp Vault server issued the certificate.

    ``stored`` is the engine's entry for that serial number, and must hold the same certificate. If it is empty, one of
    the engine's CA keys, from ``get_issuer_keys``, must have signed the certificate.
    """
    if stored:
        stored_der = revocation_outcomes.read_leaf(str(stored.get("certificate")))
        return stored_der == certificate.public_bytes(Encoding.DER)
    return any(is_signed_by(certificate, key) for key in get_issuer_keys())


def _read_issuer_keys(server: Server, mount: str) -> list[Any]:
    """Return the public keys of all CAs in the vault server's PKI secrets engine at the path ``mount``."""
    names = _read_engine_data(server, "list", f"{mount}/issuers").get("keys") or []
    certificates = []
    for name in names:
        issuer = _read_entry(server, f"{mount}/issuer/{quote(str(name), safe='')}/json")
        certificates.append(str(issuer.get("certificate")))

    try:
        with x509_loading.translate_errors():
            return [x509_loading.load_pem_certificate(pem).public_key() for pem in certificates]
    except FormatError as error:
        if isinstance(error.__cause__, UnsupportedAlgorithm):
            raise VaultError(
                f"the library cryptography cannot verify the algorithm of a CA at {mount}, so it is unknown whether "
                "that engine has issued the certificate; upgrade the library on the controller"
            ) from error
        raise VaultError(f"the PKI engine at {mount} has a malformed CA certificate; check its issuers") from error


def _read_entry(server: Server, path: str) -> _Entry:
    return json_objects.read(_read_engine_data(server, "get", path), _Entry)


def _read_engine_data(server: Server, method: str, path: str) -> Mapping[str, Any]:
    """Request a public API path of a vault server's PKI secrets engine, and return the response's ``data``.

    Return an empty mapping if nothing is stored there. These paths need no ACL policy.
    """
    response = server.request(method, path)
    data = response.body.get("data")
    if response.status == 404 and response.body.get("errors") == []:
        return {}
    if response.status != 200 or not isinstance(data, Mapping):
        raise VaultError(
            f"{path} cannot be read ({response.status} {response.errors}); check that mount is a PKI engine"
        )
    return data


def _revoke(server: Server, mount: str, certificate: x509.Certificate) -> Outcome:
    """Have the vault server's PKI secrets engine at ``mount`` revoke a certificate, and return the outcome.

    An expired certificate counts as already revoked.
    """
    pem = certificate.public_bytes(Encoding.PEM).decode()
    response = server.submit("post", f"{mount}/revoke", {"certificate": pem})
    if response.status == 403:
        raise VaultForbidden(
            f"vault: this credential may not revoke at {mount}/revoke; use that of the duty issuer, and run the "
            "playbook vault with a role of this engine in keyops_vault_pki_roles"
        )
    entry = json_objects.read(response.body.get("data"), _Entry)
    if response.status == 200 and entry.get("revocation_time"):
        return Outcome("revoked", changed=True)

    warnings = [str(warning) for warning in response.body.get("warnings") or []]
    warning_text = " ".join(warnings)
    warning_line = " ".join(warning_text.split())[:300]
    if response.status == 200 and any(_EXPIRED_WARNING.match(warning) for warning in warnings):
        return Outcome("revoked")
    raise VaultError(
        f"{mount}/revoke did not revoke serial number {SerialNumber(certificate.serial_number)} "
        f"({response.status} {response.errors or warning_line}); see the server's log"
    )
