# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Issue a recovery agent's certificates. The agent's signing key signs all of them, including its own.

An existing certificate is kept regardless of its issuer, so a team with its own CA can supply the certificates instead.
An expired one is an error.

Every CSR must verify, the signing CSR must belong to the signing key, and no two CSRs may be for the same key. A
signing key on a token (a smart card) signs there. The keys in the options ``encryption_key`` and ``wrapping_key`` are
tested before anything is written (agent_key_checks.py): a key that only decrypts has not signed its CSR, so the test is
its proof of possession.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from typing import Any

from .._base.errors import FormatError, KeyNotFound, OptionError, record_missing_library
from .._base.formats import times, x509_loading
from .._base.fs import safe_files
from .._base.host_task import FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._custody.sealing import agent_certificate
from .._lifecycle.certification import agent_key_checks
from .._lifecycle.key_access import personal_keys
from .._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE
from .._pki.keys import certificate_signing, identity, pem, reference
from .._pki.usage import csr_profiles
from .._protocol import agent_certificates as protocol

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


#: The decryption test for each option that names a key.
_DECRYPTION_CHECKS = {
    "encryption_key": agent_key_checks.check_share_decryption,
    "wrapping_key": agent_key_checks.check_session_key_decryption,
}


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Check a recovery agent's existing certificates, issue the missing ones, and test the decryption keys."""
    params = task.params
    paths = _list_paths(params)
    options = [f"{purpose}_certificate" for purpose in _list_key_purposes(params)]
    missing = [option for option in options if safe_files.read_existing(paths[option], MAX_KEY_FILE_SIZE) is None]

    _check_existing_certificates(params, missing)
    existing = {}
    for option in options:
        if option not in missing:
            existing[paths[option]] = _read_certificate_file(paths[option], option)
    agent_certificate.require_unexpired(existing, times.now())

    keys_to_test = _list_keys_to_test(params)
    if (missing or keys_to_test) and not _lacks_inputs_in_check_mode(task):
        files = _issue_and_test(params, missing, keys_to_test)
        if files and not task.check_mode:
            safe_files.write_new(files)

    rows = [_build_row(paths[option], option in missing, task.check_mode) for option in options]
    return FlowResult(bool(missing), rows)


def _list_keys_to_test(params: protocol.Options) -> list[str]:
    """Return which of the options ``encryption_key`` and ``wrapping_key`` are set, so that those keys can be tested."""
    locations = {"encryption_key": params.get("encryption_key"), "wrapping_key": params.get("wrapping_key")}
    return [option for option in _DECRYPTION_CHECKS if locations[option] is not None]


def _issue_and_test(params: protocol.Options, missing: list[str], keys_to_test: list[str]) -> list[safe_files.NewFile]:
    """Issue a recovery agent's missing certificates, and test that their keys decrypt. Return the files unwritten.

    ``missing`` and ``keys_to_test`` are the names of the options for these certificates and keys.
    """
    key_options = []
    if missing:
        key_options.append("signing_key")
    key_options.extend(keys_to_test)

    files = []
    with personal_keys.open_keys(params, key_options) as private_keys:
        keys = dict(zip(key_options, private_keys))
        if missing:
            files = _issue_missing_certificates(params, missing, keys["signing_key"])
        for option in keys_to_test:
            certificate = _find_certificate(params, files, option.replace("_key", "_certificate"))
            _DECRYPTION_CHECKS[option](option, certificate, keys[option])
    return files


def _build_row(path: str, is_new: bool, check_mode: bool) -> protocol.Row:
    """Return a certificate file's entry in the module's ``results``: its path, whether it is new, and its PEM.

    Only the file's first certificate is returned, without any other text. In check mode, a new one's PEM is None.
    """
    if is_new and check_mode:
        return {"path": path, "changed": True, "certificate": None}
    certificate = _read_certificate_file(path, "certificate")
    text = certificate.public_bytes(serialization.Encoding.PEM).decode("ascii")
    return {"path": path, "changed": is_new, "certificate": text}


def _find_certificate(params: protocol.Options, new_files: list[safe_files.NewFile], option: str) -> Any:
    """Return the certificate that an option names, from the files that are about to be written or else from disk."""
    paths = _list_paths(params)
    if option not in paths:
        raise OptionError(f"{option}: is missing, but is required to test {option.replace('_certificate', '_key')}")
    for file in new_files:
        if file.path == paths[option]:
            return _load_certificate(file.content, option)
    return _read_certificate_file(paths[option], option)


def _list_paths(params: protocol.Options) -> dict[str, str]:
    """Return the paths of the CSRs and certificates that the task names, by option."""
    paths = {
        "signing_request": params["signing_request"],
        "signing_certificate": params["signing_certificate"],
        "encryption_request": params["encryption_request"],
        "encryption_certificate": params["encryption_certificate"],
        "wrapping_request": params.get("wrapping_request"),
        "wrapping_certificate": params.get("wrapping_certificate"),
    }
    return {option: path for option, path in paths.items() if path is not None}


def _list_key_purposes(params: protocol.Options) -> list[str]:
    """Return the purposes of the agent's keys: signing, encryption and, if its options are set, wrapping."""
    has_wrapping_csr = params.get("wrapping_request") is not None
    has_wrapping_certificate = params.get("wrapping_certificate") is not None
    if has_wrapping_csr != has_wrapping_certificate:
        raise OptionError("wrapping_certificate: it must be used together with wrapping_request; give both or neither")

    purposes = ["signing", "encryption"]
    if has_wrapping_csr:
        purposes.append("wrapping")
    return purposes


def _check_existing_certificates(params: protocol.Options, missing: list[str]) -> None:
    """Raise OptionError if an existing certificate is for another key than its CSR; skip the options in ``missing``."""
    paths = _list_paths(params)
    for purpose in _list_key_purposes(params):
        option = f"{purpose}_certificate"
        csr_file = safe_files.read_existing(paths[f"{purpose}_request"], MAX_KEY_FILE_SIZE)
        if option in missing or csr_file is None:
            continue

        csr = _load_csr(csr_file.content, f"{purpose}_request")
        certificate = _read_certificate_file(paths[option], option)
        requested_key_id = identity.key_id_of_public_key(csr.public_key())
        certified_key_id = identity.key_id_of_public_key(certificate.public_key())
        if requested_key_id != certified_key_id:
            raise OptionError(
                f"{option}: the certificate at {paths[option]} is for another key than {purpose}_request; if the agent "
                "has new keys, move its old certificates away"
            )


def _lacks_inputs_in_check_mode(task: HostTask[protocol.Options]) -> bool:
    """Return whether this is check mode and the signing key or a CSR is missing, which a real run would create."""
    params = task.params
    paths = _list_paths(params)
    inputs = [paths[f"{purpose}_request"] for purpose in _list_key_purposes(params)]
    if KeyLocation.parse(params["signing_key"]).file is not None:
        inputs.append(reference.parse_path(params["signing_key"]).path)
    return task.check_mode and any(safe_files.read_existing(path, MAX_KEY_FILE_SIZE) is None for path in inputs)


def _issue_missing_certificates(
    params: protocol.Options, missing: list[str], signing_key: Any
) -> list[safe_files.NewFile]:
    """Check the agent's CSRs, sign the missing certificates, and return their files without writing them."""
    paths = _list_paths(params)
    csrs = {}
    for purpose in _list_key_purposes(params):
        option = f"{purpose}_request"
        csrs[purpose] = _read_verified_csr(paths[option], option)
    _check_csr_keys(csrs, signing_key)

    if "signing_certificate" in missing:
        signing_certificate = None
        issuer = csrs["signing"].subject
    else:
        signing_certificate = _find_certificate(params, [], "signing_certificate")
        issuer = signing_certificate.subject
    issuer_key_identifier = certificate_signing.build_authority_key_identifier(
        signing_key.public_key(), signing_certificate
    )

    files = []
    for option in missing:
        csr = csrs[option.removesuffix("_certificate")]
        content = _sign_certificate(csr, issuer, issuer_key_identifier, signing_key, params["days"])
        files.append(safe_files.NewFile(paths[option], content, 0o644))
    return files


def _check_csr_keys(csrs: dict[str, x509.CertificateSigningRequest], signing_key: Any) -> None:
    """Raise OptionError unless the signing CSR is for the signing key, and each CSR is for a different key."""
    key_ids = {purpose: identity.key_id_of_public_key(csr.public_key()) for purpose, csr in csrs.items()}
    if key_ids["signing"] != identity.key_id_of_private_key(signing_key):
        raise OptionError("signing_request: it belongs to another key than signing_key")

    used_key_ids = set()
    for purpose, key_id in key_ids.items():
        if key_id in used_key_ids:
            raise OptionError(
                f"{purpose}_request: its key is already used for another purpose; an agent needs a separate key for "
                "each"
            )
        used_key_ids.add(key_id)


def _read_verified_csr(path: str, option: str) -> x509.CertificateSigningRequest:
    """Read a PEM CSR file, verify its signature and return it. ``option`` names the module option in error messages."""
    existing = safe_files.read_existing(path, MAX_KEY_FILE_SIZE)
    if existing is None:
        raise KeyNotFound(f"{option}: there is no CSR at {path}; create it with csr first")
    csr = _load_csr(existing.content, option)
    if not csr_profiles.is_valid(csr):
        raise OptionError(f"{option}: its signature does not verify; create it again with csr")
    return csr


def _read_certificate_file(path: str, option: str) -> Any:
    """Return the first certificate in a PEM file. ``option`` names the module option in error messages."""
    return _load_certificate(safe_files.read_file(path, MAX_KEY_FILE_SIZE), option)


def _load_csr(content: bytes, option: str) -> Any:
    """Parse the first CSR in PEM data. ``option`` names the module option in error messages."""
    return _parse_pem(x509.load_der_x509_csr, content, pem.CSR, option)


def _load_certificate(content: bytes, option: str) -> Any:
    """Parse the first certificate in PEM data. ``option`` names the module option in error messages."""
    return _parse_pem(x509_loading.load_certificate, content, pem.CERTIFICATE, option)


def _parse_pem(parser: Callable[[bytes], Any], content: bytes, labels: tuple[str, ...], option: str) -> Any:
    """Pass the DER of the first PEM block with one of these labels to ``parser``, and return the certificate or CSR.

    Raise FormatError, naming the module option ``option``, if the block or its public key is unreadable.
    """
    try:
        der = pem.read_contents(content, labels)[0]
    except FormatError as error:
        raise FormatError(f"{option}: {error}") from error
    try:
        with x509_loading.translate_errors():
            parsed = parser(der)
            parsed.public_key()
    except FormatError as error:
        raise FormatError(
            f"{option}: it is not a valid PEM file of the expected kind, or its key type is unsupported"
        ) from error
    return parsed


def _sign_certificate(
    csr: x509.CertificateSigningRequest,
    issuer: x509.Name,
    issuer_key_identifier: x509.AuthorityKeyIdentifier,
    signing_key: Any,
    days: int,
) -> bytes:
    """Sign a certificate with the CSR's subject, key and extensions, and return it as PEM."""
    if not 1 <= days <= 36500:
        raise OptionError("days: it must be 1 to 36500")
    now = times.now()
    builder = x509.CertificateBuilder(issuer, csr.subject, csr.public_key(), x509.random_serial_number())
    # Backdate by an hour, because the clocks of agents and hosts differ.
    builder = builder.not_valid_before(now - datetime.timedelta(hours=1))
    builder = builder.not_valid_after(now + datetime.timedelta(days=days))

    key_identifiers = [x509.SubjectKeyIdentifier.from_public_key(csr.public_key()), issuer_key_identifier]
    overridden_oids = [identifier.oid for identifier in key_identifiers]
    for extension in csr.extensions:
        if extension.oid not in overridden_oids:
            builder = builder.add_extension(extension.value, extension.critical)
    for identifier in key_identifiers:
        builder = builder.add_extension(identifier, critical=False)
    return certificate_signing.sign(builder, signing_key).public_bytes(serialization.Encoding.PEM)
