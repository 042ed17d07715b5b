# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Maintain the self-signed certificate of the key that signs recovery requests, and renew it before it expires.

Recovery agents confirm the request ID and the key owner with a person; the certificate only shows which key signed the
recovery request. A self-signed certificate is therefore as good as one from a CA. It is replaced when it expires soon
or the key was replaced. A CA's certificate is never changed; its problems are only reported.
"""

from __future__ import annotations

import datetime
from typing import Any

from .._base import algorithms, messages
from .._base.errors import OptionError, record_missing_library
from .._base.formats import times, x509_loading
from .._base.fs import safe_files
from .._base.host_task import FlowResult, HostTask
from .._base.messages import Message
from .._custody.sealing.agent_certificate import get_validity_time, read_certificate
from .._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE, read_private_key
from .._pki.keys import identity, reference, root_certificates
from .._protocol import requester_certificate as protocol

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
except ImportError as error:
    record_missing_library(error)

_VALIDITY_DAYS = 365
#: A certificate is renewed this many days before it expires.
_RENEW_BEFORE_DAYS = 60


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Issue or renew the self-signed certificate of the key that signs recovery requests."""
    params = task.params
    path = params["certificate"]
    key_path = reference.parse_path(params["key"]).path
    if task.check_mode and safe_files.read_existing(key_path, MAX_KEY_FILE_SIZE) is None:
        return _build_result(path, changed=True)  # a real run would have generated the key

    key = read_private_key(params["key"], params["passphrase"], "key")
    existing = safe_files.read_existing(path, MAX_KEY_FILE_SIZE)
    now = times.now()
    if existing is not None:
        der = read_certificate(existing.content, "certificate", None)
        certificate = x509_loading.load_certificate(der)
        matches_key = identity.key_id_of_certificate(der) == identity.key_id_of_private_key(key)
        expiry = get_validity_time(certificate, "not_valid_after")
        if not root_certificates.is_root(der):
            _check_ca_issued_certificate(path, matches_key, expiry, now)
            return _build_result(path, changed=False)
        if matches_key and expiry - now > datetime.timedelta(days=_RENEW_BEFORE_DAYS):
            return _build_result(path, changed=False)

    content = _issue_self_signed(params["name"], key, now)
    if task.check_mode:
        return FlowResult(True, [{"path": path, "changed": True, "predicted": content.decode()}])
    safe_files.replace_all([safe_files.NewFile(path, content, 0o644)], [existing])
    return _build_result(path, changed=True)


def _check_ca_issued_certificate(
    path: str, matches_key: bool, expiry: datetime.datetime, now: datetime.datetime
) -> None:
    """Warn if a CA-issued certificate expires soon or has expired.

    Raises:
        OptionError: The certificate is for another key.
    """
    if not matches_key:
        raise OptionError(
            f"certificate: the one at {path} is for another key than the option key names. Have a new one issued, or "
            "move it away to get a self-signed one"
        )
    if expiry - now > datetime.timedelta(days=_RENEW_BEFORE_DAYS):
        return
    verb = "expires" if expiry > now else "expired"
    cause = f"the requester's certificate {path} {verb} on {times.format_time(expiry)}"
    messages.report(Message("expiring-requester-certificate", cause, place=path))


def _issue_self_signed(name: str, key: Any, now: datetime.datetime) -> bytes:
    """Issue a self-signed certificate that allows only digitalSignature, and return it as PEM."""
    # A common name has at most 64 characters (RFC 5280, appendix A).
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name[:64])])
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number())
    # Backdate by an hour, because the clocks of agents and hosts differ.
    builder = builder.not_valid_before(now - datetime.timedelta(hours=1))
    builder = builder.not_valid_after(now + datetime.timedelta(days=_VALIDITY_DAYS))
    usage = x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(usage, critical=True)

    is_pure = algorithms.find_signature_scheme(key, "Private") in algorithms.PURE_SCHEMES
    signature_hash = None if is_pure else hashes.SHA256()
    pem: bytes = builder.sign(key, signature_hash).public_bytes(serialization.Encoding.PEM)
    return pem


def _build_result(path: str, changed: bool) -> FlowResult[None, protocol.Row]:
    """Return the module's result for the certificate file at ``path``."""
    return FlowResult(changed, [{"path": path, "changed": changed}])
