# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate a recovery agent's ML-KEM key, and issue its certificate with the agent's signing key.

An ML-KEM key cannot sign, so it has no CSR: the certificate is issued from its public key. An existing key or
certificate is kept regardless of its origin, so a team with its own CA can supply the certificate instead.
"""

from __future__ import annotations

import datetime
from typing import Any

from .._base import messages, mistaken_secrets
from .._base.errors import FormatError, KeyopsError, OptionError, record_missing_library
from .._base.formats import times, x509_loading
from .._base.fs import safe_files
from .._base.host_task import FlowResult, HostTask
from .._base.messages import Message
from .._custody.sealing import agent_certificate, post_quantum_keys, post_quantum_layer
from .._lifecycle.key_access import personal_keys
from .._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE, check_new_passphrase
from .._pki.keys import certificate_signing
from .._pki.keys import file as key_file
from .._protocol import agent_post_quantum_key as protocol

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Create a recovery agent's ML-KEM key and certificate if they are missing, and check the existing ones."""
    params = task.params
    check_new_passphrase(params["passphrase"])
    if not 1 <= params["days"] <= 36500:
        raise OptionError("days: it must be 1 to 36500")

    existing_key = safe_files.read_key_file(params["key"], MAX_KEY_FILE_SIZE)
    existing_certificate = safe_files.read_existing(params["certificate"], MAX_KEY_FILE_SIZE)
    key_row = protocol.Row(path=params["key"], changed=existing_key is None)
    certificate_row = protocol.Row(path=params["certificate"], changed=existing_certificate is None, certificate=None)
    rows = [key_row, certificate_row]
    if existing_certificate:
        certificate_row["certificate"] = _read_existing_certificate(params["certificate"], existing_certificate.content)
        if not existing_key:
            raise OptionError(
                f"certificate: {params['certificate']} exists without its key, {params['key']}. Restore the key. If "
                "it is lost, generate all keys again in another directory, and have the agent replaced "
                "(docs/reference/agents.md)"
            )

    new_files: list[safe_files.NewFile] = []
    if existing_key:
        key = _load_private_key(existing_key.content, params)
    else:
        key = post_quantum_keys.generate(params["algorithm"])
        mistaken_secrets.check_new_secret("passphrase", params["passphrase"])
        new_files.append(safe_files.NewFile(params["key"], _serialize_private_key(key, params["passphrase"]), 0o600))

    if existing_certificate:
        _require_same_key(existing_certificate.content, key)
    elif not task.check_mode:
        certificate = _issue_certificate(params, key)
        new_files.append(safe_files.NewFile(params["certificate"], certificate, 0o644))
        certificate_row["certificate"] = certificate.decode("ascii")

    if new_files and not task.check_mode:
        safe_files.write_new(new_files)
    mismatch = explain_weaker_key(params["key"], key, params["algorithm"])
    if mismatch:
        messages.report(Message("agent-key-other-algorithm", f"algorithm: {mismatch}"))
    return FlowResult(key_row["changed"] or certificate_row["changed"], rows)


def explain_weaker_key(path: str, key: Any, algorithm: str) -> str | None:
    """Return a message with the remedy if an agent's existing key is weaker than ``algorithm``, or else None."""
    actual = post_quantum_keys.read_algorithm_name(key)
    if not post_quantum_keys.is_weaker(actual, algorithm):
        return None
    remedy = post_quantum_keys.advise_new_keys(algorithm)
    return f"{path} is an {actual} key, and is kept because shares may be encrypted to it. To change it, {remedy}"


def _read_existing_certificate(path: str, content: bytes) -> str:
    """Return the certificate in a PEM file's content, without surrounding text. Raise OptionError if it has expired."""
    encoded = agent_certificate.read_certificate(content, "certificate", None, load_key=False)
    certificate = x509_loading.load_certificate(encoded)
    agent_certificate.require_unexpired({path: certificate}, times.now())
    return certificate.public_bytes(serialization.Encoding.PEM).decode("ascii")


def _load_private_key(content: bytes, params: protocol.Options) -> Any:
    """Load an ML-KEM private key from a key file's content, with the passphrase in the step's options."""
    try:
        return post_quantum_keys.read_file(content, params["passphrase"])
    except KeyopsError as error:
        raise type(error)(f"key: {params['key']}: {error.cause}", error.remedy) from error


def _serialize_private_key(key: Any, passphrase: str | None) -> bytes:
    """Return the content of a PKCS#8 key file for an ML-KEM private key, encrypted if there is a passphrase."""
    return key_file.serialize_pkcs8(post_quantum_keys.dump(key), passphrase)


def _require_same_key(content: bytes, key: Any) -> None:
    """Raise OptionError unless the certificate is for the key."""
    certificate = agent_certificate.read_certificate(content, "certificate", None, load_key=False)
    try:
        recipient = post_quantum_layer.read_recipient(certificate)
    except FormatError as error:
        raise OptionError(f"certificate: {error}") from error
    if recipient.public_key != post_quantum_keys.encode_public_key(key):
        raise OptionError(
            "certificate: it is for another key than the one in the key file; if the key is new, move the old "
            "certificate away"
        )


def _issue_certificate(params: protocol.Options, key: Any) -> bytes:
    """Issue a certificate for the ML-KEM key that allows only keyEncipherment, and return it as PEM."""
    issuer_file = safe_files.read_file(params["signing_certificate"], MAX_KEY_FILE_SIZE)
    issuer_der = agent_certificate.read_certificate(issuer_file, "signing_certificate", None)
    issuer = x509_loading.load_certificate(issuer_der)
    name = issuer.subject

    now = times.now()
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
    # Backdate by an hour, because the clocks of agents and hosts differ.
    builder = builder.not_valid_before(now - datetime.timedelta(hours=1))
    builder = builder.not_valid_after(now + datetime.timedelta(days=params["days"]))
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    usage = x509.KeyUsage(
        digital_signature=False,
        content_commitment=False,
        key_encipherment=True,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    builder = builder.add_extension(usage, critical=True)
    builder = builder.add_extension(
        certificate_signing.build_authority_key_identifier(issuer.public_key(), issuer), critical=False
    )

    with personal_keys.open_keys(params, ["signing_key"]) as (signing_key,):
        return certificate_signing.sign(builder, signing_key).public_bytes(serialization.Encoding.PEM)
