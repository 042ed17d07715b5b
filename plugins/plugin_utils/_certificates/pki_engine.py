# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have CSRs signed by the PKI engine of a vault server.

Only ``MOUNT/sign/ROLE`` is asked to sign, where the engine's role decides what is certified, and not the CSR alone.
The certificates are returned unchecked; the caller validates them (key_certificate.py).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TypedDict, cast
from urllib.parse import quote

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import (
    FormatError,
    IssuerRefused,
    KeyopsError,
    OptionError,
    VaultError,
    VaultForbidden,
    VaultUnavailable,
)
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._pki.keys import root_certificates
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import IssuedRow
from ...module_utils._protocol.vault_certificates import Options
from .._ansible.failures import Failure
from .._state.vault.servers.server import Server
from .._state.vault.servers.server_connection import ServerResponse

_PATH_SEGMENT = r"[A-Za-z0-9_-][A-Za-z0-9_.-]*"


class _SignedData(TypedDict, total=False):
    """A new certificate and those of its CAs, in PEM."""

    certificate: str
    ca_chain: list[object] | None
    issuing_ca: str | None


class _SignResponse(TypedDict, total=False):
    """The body of the engine's response to a CSR that it has signed."""

    data: _SignedData
    warnings: list[object] | None


def sign(server: Server, params: Options, check_mode: bool = False) -> TaskResult:
    """Have the PKI secrets engine of an OpenBao or Vault server sign the CSRs, and return an Ansible module result.

    If only some CSRs are signed, the result is a failure that contains their certificates.

    Raises:
        OptionError: The option mount, role or days is invalid.
        VaultForbidden: The credential may not use this role.
        IssuerRefused: The role refuses all of the CSRs.
        VaultError: The server's response is unexpected.
    """
    mount = params["mount"]
    role = params["role"]
    days = params["days"]
    if not re.fullmatch(f"{_PATH_SEGMENT}(?:/{_PATH_SEGMENT})*", mount) or not re.fullmatch(_PATH_SEGMENT, role):
        raise OptionError(
            "mount, role: they must consist of letters, digits, '_', '.' and '-'; mount may also contain '/'"
        )
    if days is not None and not 1 <= days <= 36500:
        raise OptionError("days: it must be 1 to 36500")

    csrs = params["requests"]
    if check_mode:
        return {"changed": bool(csrs), "results": [IssuedRow(issued=None, issued_by=None) for _csr in csrs]}

    # The alternative names must be those of the CSR; by default, the engine adds the common name to them.
    options: dict[str, object] = {"format": "pem", "exclude_cn_from_sans": True}
    if days is not None:
        options["ttl"] = f"{days * 24}h"
    path = f"{mount}/sign/{role}"
    outages: list[KeyopsError] = []

    def submit(index: int) -> _SignResponse | KeyopsError:
        """Send the CSR with this index to the PKI secrets engine, and return the response body or the error."""
        if outages:  # each remaining CSR would wait for the whole timeout
            return outages[0]
        try:
            response = server.submit("post", path, {"csr": csrs[index], **options})
            return _read_sign_response(response, path, index)
        except KeyopsError as error:
            if isinstance(error, VaultUnavailable):
                outages.append(error)
            return error

    outcomes = server.map_concurrently(submit, range(len(csrs)))
    return _build_result(outcomes)


def fetch_ca_certificates(server: Server, mount: str) -> list[str]:
    """Return the PEM chains of the engine's issuers, of which a role may use any. These paths need no permission."""
    chains = []
    for issuer in _read_list(server.request("list", f"{mount}/issuers"), "keys"):
        response = server.request("get", f"{mount}/issuer/{quote(issuer, safe='')}/json")
        chains += _read_list(response, "ca_chain")
    return chains


def _read_list(response: ServerResponse, member: str) -> list[str]:
    data = response.body.get("data")
    if response.status != 200 or not isinstance(data, Mapping) or not isinstance(data.get(member), list):
        raise VaultError(f"the PKI engine has not listed its issuers ({response.status} {response.errors})")
    return [str(item) for item in data[member]]


def _build_result(outcomes: list[_SignResponse | KeyopsError]) -> TaskResult:
    """Combine the response or error of each CSR into a module result. If no CSR was signed, raise the first error."""
    errors = []
    rows = []
    for outcome in outcomes:
        if isinstance(outcome, KeyopsError):
            errors.append(outcome)
            rows.append(IssuedRow(issued=None, issued_by=None, error=str(outcome)))
            continue
        rows.append(_build_row(outcome["data"]))
        for text in outcome.get("warnings") or []:
            messages.report(Message("pki-engine-warning", escape_controls(" ".join(str(text).split())[:300])))

    any_signed = len(errors) < len(outcomes)
    result = {"changed": any_signed, "results": rows}
    if not errors:
        return result
    if not any_signed:
        raise errors[0]
    message = f"{len(errors)} of {len(outcomes)} CSRs were not signed: {errors[0]}"
    steps = remedies.list_steps(error.remedy for error in errors)
    return {**result, **Failure(message, type(errors[0]).__name__, remedies=steps).build_result()}


def _read_sign_response(response: ServerResponse, path: str, index: int) -> _SignResponse:
    """Return the body of the PKI secrets engine's response to one CSR, or raise an error if it has no certificate.

    ``path``, the API path, and ``index``, the CSR's position in the option ``requests``, are for error messages.
    """
    if response.status == 403:
        raise VaultForbidden(
            f"vault: this credential may not have certificates signed at {path}; use another credential for the "
            "issuer, or grant access with keyops_vault_pki_roles of the role vault"
        )
    if response.status == 400:
        remedy = _explain_key_type(path, str(response.errors))
        raise IssuerRefused(f"requests[{index}]: {path} refuses to sign it: {response.errors}{remedy}")
    data = response.body.get("data")
    if response.status != 200 or not isinstance(data, Mapping) or not isinstance(data.get("certificate"), str):
        raise VaultError(
            f"{path} has not signed requests[{index}] ({response.status} {response.errors}); check mount and role, "
            "and that the engine has an issuer"
        )
    return cast(_SignResponse, response.body)


def _explain_key_type(path: str, errors: str) -> str:
    """Return the remedy if the role signs only another type of key, as a default role does; otherwise nothing."""
    if "requires keys of type" not in errors:
        return ""
    mount, _sign, role = path.rpartition("/sign/")
    return (
        f". Have the server's administrator run 'bao patch {mount}/roles/{role} key_type=any key_bits=0' (with "
        "HashiCorp Vault, 'vault patch'), and run again. Unlike write, patch keeps the role's other settings"
    )


def _build_row(data: _SignedData) -> IssuedRow:
    """Convert the PKI secrets engine's response to the PEM certificate chain and the issuing CA's certificate.

    The chain omits the root, because verifiers already have it.
    """
    chain = [data["certificate"]]
    for pem in data.get("ca_chain") or []:
        if not _is_root(str(pem)):
            chain.append(str(pem))
    return {"issued": "\n".join(chain), "issued_by": data.get("issuing_ca") or None}


def _is_root(pem: str) -> bool:
    """Return whether a CA certificate in PEM is a root; raise VaultError if it is unreadable."""
    try:
        return root_certificates.is_loaded_root(x509_loading.load_pem_certificate(pem))
    except FormatError as error:
        raise VaultError("the CA chain of the server's PKI engine contains an unreadable certificate") from error
