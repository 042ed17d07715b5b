# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Issue certificates with a CA key that is in a file on this host or on a token.

1. Before anything is signed, every CSR is checked against the CA's limits (_ca/authority.py) and against the keys that
   were revoked as compromised. Check mode stops here.
2. The certificates are recorded before they are returned, and the CRL is refreshed if that is due.

If the default directory of the records is read-only, step 2 is skipped with a warning.
"""

from __future__ import annotations

import contextlib

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.authority import (
    CertificateAuthority,
    build_url_extensions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.ca_records import KEY_COMPROMISE, Records, Revocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.crl import Crl
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    IssuerRefused,
    OptionError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_signature
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import signed_certificates as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import IssuedRow

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


def run(task: HostTask[protocol.Options]) -> FlowResult[None, IssuedRow]:
    """Issue a certificate for each CSR with a CA key on this host, record it, and refresh the CRL if that is due."""
    params = task.params
    if not 1 <= params["days"] <= 36500:
        raise OptionError("days: it must be 1 to 36500")
    chain_file = safe_files.read_file(params["certificate"], follow_links=True)
    ca = CertificateAuthority(chain_file, params.get("extensions", ()))
    if params["crl_url"] and not ca.may_sign_crls:
        raise OptionError("crl_url: the CA certificate lacks the key usage cRLSign; reissue it, or omit crl_url")

    records = Records(params["records"], params["certificate"], ca.key_id)
    warnings = _check_records(records, params)
    writes_records = not (task.check_mode or warnings)
    with personal_keys.open_keys(params, ["key"]) as (key,):
        ca.check_key(key)
        with records.locked() if writes_records else contextlib.nullcontext():
            crl = Crl(ca, records, params["crl_days"])
            revocations = records.read_revocations()
            crl.check_complete(revocations)
            builders, errors = _prepare_certificates(ca, params, list(revocations.values()))  # 1

            signed = {}
            if not task.check_mode:
                for index, builder in builders.items():
                    signed[index] = certificate_signature.sign(builder, key)

            refreshes_crl = writes_records and ca.may_sign_crls and crl.is_due(revocations)
            if writes_records:  # 2
                records.add_issued(signed.values())
            if refreshes_crl:
                crl.write(revocations, key)

    rows = [_build_row(signed.get(index), ca) for index in range(len(params["requests"]))]
    for index, message in errors.items():
        rows[index]["error"] = message
    return FlowResult(bool(builders) or refreshes_crl, rows, warnings=warnings)


def _check_records(records: Records, params: protocol.Options) -> list[str]:
    """Check that the CA can write the directory in which it records issued and revoked certificates.

    If it cannot, return a warning, or raise FileError if the option ``records`` or ``crl_url`` is set.
    """
    try:
        records.check_writable()
    except FileError as error:
        if params["records"] or params["crl_url"]:
            raise FileError(f"records: {error}") from error
        return [
            f"The CA does not record what it issues and cannot revoke ({error}). Set records to a writable directory"
        ]
    return []


def _prepare_certificates(
    ca: CertificateAuthority, params: protocol.Options, revocations: list[Revocation]
) -> tuple[dict[int, x509.CertificateBuilder], dict[int, str]]:
    """Validate the CSRs. Return the certificates to sign and the refusal messages, both by the CSR's index."""
    compromised = {revocation.key_id: revocation for revocation in revocations if revocation.reason == KEY_COMPROMISE}
    url_extensions = build_url_extensions(params)
    builders = {}
    errors = {}
    for index, csr_pem in enumerate(params["requests"]):
        try:
            key_id, builder = ca.prepare_certificate(csr_pem, params["days"], url_extensions)
            if key_id in compromised:
                raise IssuerRefused(
                    f"the key {key_id[:16]}... was revoked as compromised at {compromised[key_id].revoked_at}, and is "
                    "never certified again; replace the key"
                )
            builders[index] = builder
        except IssuerRefused as error:
            if params["on_refusal"] == "fail":
                raise IssuerRefused(f"requests[{index}]: {error}") from error
            errors[index] = str(error)
    return builders, errors


def _build_row(certificate: x509.Certificate | None, ca: CertificateAuthority) -> IssuedRow:
    """Return the module's result entry for one CSR: the certificate with its chain, and the CA certificate, in PEM.

    The chain omits the root, which verifiers already have. ``certificate`` is None if nothing was signed.
    """
    intermediates = [issuer for issuer in ca.chain if issuer.issuer != issuer.subject]
    issued = None
    if certificate:
        issued = _encode_pem(certificate)
        for intermediate in intermediates:
            issued += _encode_pem(intermediate)
    return {"issued": issued, "issued_by": _encode_pem(ca.chain[0])}


def _encode_pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(serialization.Encoding.PEM).decode()
