# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certificates signed with an authority's key, which is a file on this host or lies on a token.

1. Every request is checked against the authority's limits (_usage/authority.py) before anything is signed.
2. In check mode that is all. Nothing on this host is changed in any case.
"""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    IssuerRefused,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_signature, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.authority import Authority

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)


def run(task: HostTask) -> FlowResult:
    """See the module's docstring."""
    params = task.params
    if not 1 <= params["days"] <= 36500:
        raise OptionError("days: it must be 1 to 36500")
    content = _files.read_file(params["certificate"], follow_links=True)
    with personal_keys.opened(params, ["key"]) as (key,):
        authority = Authority(content, identity.key_id_of_public_key(key.public_key()), params.get("extensions", ()))
        builders = [
            _make_builder(authority, number, pem, params["days"]) for number, pem in enumerate(params["requests"])
        ]
        signed = [None if task.check_mode else certificate_signature.sign(builder, key) for builder in builders]
    return FlowResult(bool(signed), [_make_row(certificate, authority) for certificate in signed])


def _make_builder(authority: Authority, number: int, pem: str, days: int) -> x509.CertificateBuilder:
    try:
        return authority.certificate(pem, days)
    except IssuerRefused as error:
        raise IssuerRefused(f"requests[{number}]: {error}") from error


def _make_row(certificate: x509.Certificate | None, authority: Authority) -> dict:
    """The certificate with the chain above it; verifiers have the root already."""
    above = [issuer for issuer in authority.chain if issuer.issuer != issuer.subject]
    issued = "".join(map(_write_pem, [certificate, *above])) if certificate else None
    return {"issued": issued, "issued_by": _write_pem(authority.chain[0])}


def _write_pem(certificate: Any) -> str:
    return str(certificate.public_bytes(serialization.Encoding.PEM).decode())
