# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have a signing key, in any store, sign its own certificate.

- A CSR can change the constraints of a root, but cannot remove them.
- The certificate has the content of a CSR that this key has signed. A nonsigning key never signs one.
- A renewed root keeps its subject, key identifier and constraints, so that what it has issued stays valid.
- It keeps its serial number only if its own authority key identifier names that, as its certificates then do too.
  NSS rejects two certificates with the same issuer and serial number, so any other root gets a new one.
"""

from __future__ import annotations

import datetime
from typing import Any

from ..._base import algorithms
from ..._base.errors import IssuerRefused, OptionError, record_missing_library
from ..._base.formats import x509_loading
from ..._base.formats.names import escape_controls
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._pki.keys import der, pem, root_certificates
from ..._pki.keys.usage_attribute import CONFLICT, classify_bits
from ..._pki.usage import ca_limits, csr_profiles, external_csr, usages
from ..._protocol.key_certificate import SelfSigningRow
from .store import ProvingKey

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)

#: The index of the member ``signature`` in a version 3 TBSCertificate (RFC 5280 section 4.1).
_SIGNATURE_INDEX = 2
#: A serial number is positive, and has at most 20 bytes (RFC 5280 section 4.1.2.2).
_SERIAL_LIMIT = 2**159


def issue(
    key: ProvingKey, csr_pem: str, validity: tuple[datetime.datetime, datetime.datetime], current_der: bytes | None
) -> SelfSigningRow:
    """Return a new self-signed certificate. ``current_der`` is the key's present certificate, if it has one.

    Raises:
        IssuerRefused: The key may not sign, the CSR has no subject, or a root's subject would change.
        OptionError: The CSR is not this key's.
    """
    content = csr_profiles.read(csr_pem.encode())
    if content is None or content.key_id != key.facts.key_id:
        raise OptionError("key: it has not signed the CSR; create the CSR again with csr")
    is_for_signing = classify_bits(frozenset(content.key_usage)) in usages.SIGNING
    if not is_for_signing or key.facts.bound_usage in (*usages.NONSIGNING, CONFLICT):
        raise explain_nonsigning_key()
    if not list(content.subject):
        remedy = offer("set request.subject", "correct")
        raise IssuerRefused("a self-signed certificate needs a subject, which also names its issuer", remedy)

    csr = csr_profiles.load(csr_pem.encode())
    subject = csr.subject
    extensions = {extension.oid: (extension.value, extension.critical) for extension in csr.extensions}
    extensions[x509.BasicConstraints.oid] = (
        x509.BasicConstraints(content.certificate_authority, content.path_length),
        True,
    )
    extensions[x509.SubjectKeyIdentifier.oid] = (x509.SubjectKeyIdentifier.from_public_key(csr.public_key()), False)
    with_serial = None
    if content.certificate_authority and current_der:
        current = x509_loading.load_certificate(current_der)
        with x509_loading.translate_errors():
            if is_ca(current):
                subject = keep_subject(current.subject, subject)
                with_serial = _find_identifier_with_serial(current)
                extensions.update(_read_lasting_extensions(current, content))

    identifier, _critical = extensions[x509.SubjectKeyIdentifier.oid]
    named_serial = with_serial.authority_cert_serial_number if with_serial else None
    drops_serial = named_serial is not None and not 0 < named_serial < _SERIAL_LIMIT
    kept_identifier = None if drops_serial else with_serial
    own_identifier = kept_identifier or x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)
    extensions[own_identifier.oid] = (own_identifier, False)

    serial = own_identifier.authority_cert_serial_number or x509.random_serial_number()
    builder = x509.CertificateBuilder(subject, subject, csr.public_key(), serial)
    builder = builder.not_valid_before(validity[0]).not_valid_after(validity[1])
    for value, critical in extensions.values():
        builder = builder.add_extension(value, critical)
    issued = pem.write("CERTIFICATE", _sign(builder, key)).decode()
    return SelfSigningRow(issued=issued, problem="", remedies=[], drops_serial=drops_serial)


def explain_nonsigning_key() -> IssuerRefused:
    """Return the refusal of a self-signed certificate for an encryption key."""
    remedy = offer("give this key another issuer, such as authority, or issuer: false", "correct")
    return IssuerRefused("the issuer self_signed needs a signing key, and an encryption key never signs", remedy)


def check_kept_serial(path: str, issued: str) -> list[Message]:
    """Return advice if a new PEM certificate has its predecessor's serial number. Raise FormatError if malformed."""
    certificate = x509_loading.load_certificate(pem.read_contents(issued, pem.CERTIFICATE)[0])
    with x509_loading.translate_errors():
        if _find_identifier_with_serial(certificate) is None:
            return []
    cause = (
        f"{path}: the renewed root keeps its serial number, because its certificates may name it. NSS (Firefox, "
        "Thunderbird, certutil) rejects two roots with one serial number"
    )
    return [Message("root-keeps-serial-number", cause, place=path)]


def explain_dropped_serial(path: str) -> Message:
    """Return the message for a renewed root whose certificates may name a serial number that it could not keep."""
    cause = (
        f"{path}: the renewed root has a new serial number, because RFC 5280 forbids its old one. Certificates that "
        "name the old number do not verify under it"
    )
    return Message("root-changes-serial-number", cause, place=path)


def _find_identifier_with_serial(root: x509.Certificate) -> x509.AuthorityKeyIdentifier | None:
    """Return a root's authority key identifier if that names the root's own serial number."""
    if not root_certificates.is_loaded_root(root):
        return None
    for extension in root.extensions:
        if isinstance(extension.value, x509.AuthorityKeyIdentifier):
            serial = extension.value.authority_cert_serial_number
            if serial is not None and serial == root.serial_number:
                return extension.value
    return None


def is_ca(certificate: x509.Certificate) -> bool:
    """Return whether a certificate's basic constraints make it a CA."""
    values = [extension.value for extension in certificate.extensions]
    return any(isinstance(value, x509.BasicConstraints) and value.ca for value in values)


def keep_subject(current: x509.Name, requested: x509.Name) -> x509.Name:
    """Return a root's subject with its present string types; raise IssuerRefused if another one is requested."""
    if current != requested:
        remedy = offer(f"Set request.subject to {escape_controls(current.rfc4514_string())}", "correct")
        raise IssuerRefused(
            f"with the subject {escape_controls(requested.rfc4514_string())}, the root would no longer verify the "
            "certificates that it has issued",
            remedy + ", or declare a new root with another key",
        )
    return current


def _read_lasting_extensions(
    root: x509.Certificate, requested: csr_profiles.Content
) -> dict[x509.ObjectIdentifier, tuple[Any, bool]]:
    """Return the value and critical flag of each extension that a root keeps. Another tool may have chosen them."""
    new_limits = requested.describe()["extensions"].keys() & {ca_limits.BASIC_CONSTRAINTS, ca_limits.NAME_CONSTRAINTS}
    extensions = {}
    for extension in root.extensions:
        if extension.oid.dotted_string in new_limits:
            continue
        if isinstance(extension.value, (x509.SubjectKeyIdentifier, x509.BasicConstraints, x509.NameConstraints)):
            extensions[extension.oid] = (extension.value, extension.critical)
    return extensions


def _sign(builder: x509.CertificateBuilder, key: ProvingKey) -> bytes:
    """Return the DER certificate. cryptography signs only with its own keys, so a throwaway key signs first."""
    template = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    fields = der.read_sequence(template.public_bytes(serialization.Encoding.DER))[0].children()

    signer = key.build_signer()
    hash_name = algorithms.choose_signature_hash(key.facts.algorithm)
    algorithm = external_csr.encode_signature_algorithm(key.facts.algorithm, hash_name)
    encoded_fields = [field.whole for field in fields]
    encoded_fields[_SIGNATURE_INDEX] = algorithm
    content = der.write(der.SEQUENCE, *encoded_fields)
    return der.write(der.SEQUENCE, content, algorithm, der.write_bits(signer.sign(content, hash_name)))
