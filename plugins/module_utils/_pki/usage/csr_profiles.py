# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The content of a CSR: read from options, written as PKCS#10 (RFC 2986), and read back for comparison.

The key usage follows only from the key's usage, which also limits the extended key usage, so a CSR cannot request more
than its key is for. An existing CSR with the same content is never signed again: the proof of possession is the only
signature that a nonsigning key ever creates.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, OptionError, record_missing_library
from ..._protocol.csr_content import ContentFacts, ContentOptions, LimitOptions, NameOptions, PartialContentOptions
from ..keys import certificate_parts, der, identity, pem
from . import (
    additional_extensions,
    alternative_names,
    ca_limits,
    challenge_passwords,
    host_names,
    subjects,
    unsigned_csr,
    usages,
)
from .additional_extensions import Extension

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
except ImportError as error:
    record_missing_library(error)

_KEY_USAGE = "2.5.29.15"
_EXTENDED_KEY_USAGE = "2.5.29.37"
_SERVER_AUTH = "1.3.6.1.5.5.7.3.1"
_TIME_STAMPING = "1.3.6.1.5.5.7.3.8"
_SUBJECT_ALT_NAME = "2.5.29.17"
_BASIC_CONSTRAINTS = "2.5.29.19"
#: The extensions that have their own attribute in ``Content``.
_STANDARD_EXTENSIONS = (_KEY_USAGE, _EXTENDED_KEY_USAGE, _SUBJECT_ALT_NAME, _BASIC_CONSTRAINTS)


@dataclass(frozen=True)
class Content:
    """The content of a CSR. Equivalent CSRs compare equal.

    Attributes:
        alt_names: The sorted subject alternative names, such as ``DNS:example.com``.
        key_usage: The names of the bits, in bit order.
        purposes: The extended key usages as dotted OIDs.
        certificate_authority: Whether basicConstraints has CA:TRUE.
        extensions: The OID and critical flag of every extension.
        signature_hash: The name of the hash, or None for EdDSA and ML-DSA.
        other_extensions: All other extensions with their values, sorted.
        challenge_password: A secret, which ``describe`` omits.
        path_length: The number of CAs that may follow this one in a chain; None for any.
        main_address: The ``email:`` name with which the options begin. A new CSR has it first, for mail programs.
    """

    key_id: str
    subject: x509.Name
    alt_names: tuple[str, ...]
    key_usage: tuple[str, ...]
    purposes: tuple[str, ...]
    certificate_authority: bool
    extensions: frozenset[tuple[str, bool]]
    signature_hash: str | None
    other_extensions: tuple[Extension, ...] = ()
    challenge_password: bytes | None = field(default=None, repr=False)
    path_length: int | None = None
    main_address: str = field(default="", compare=False)

    @property
    def is_for_time_stamps(self) -> bool:
        """Whether the CSR has the extended key usage of a time stamping authority (RFC 3161 section 2.3)."""
        return self.purposes == (_TIME_STAMPING,) and (_EXTENDED_KEY_USAGE, True) in self.extensions

    def describe(self) -> ContentFacts:
        """Return the CSR's key ID, names, usages and extensions for task results and diffs, without secrets."""
        extensions = {extension.oid: extension.value for extension in self.other_extensions}
        # Hosts store a digest of these facts, so a new member would cause every certificate to be replaced.
        if self.path_length is not None:
            extensions[_BASIC_CONSTRAINTS] = ca_limits.encode_path_length(self.path_length)
        return {
            "key_id": self.key_id,
            "subject": self.subject.rfc4514_string(),
            "subject_alt_name": list(self.alt_names),
            "key_usage": list(self.key_usage),
            "extended_key_usage": [usages.format_extended_key_usage(oid) for oid in self.purposes],
            "certificate_authority": self.certificate_authority,
            "extensions": extensions,
        }


def read_subject(item: ContentOptions | PartialContentOptions, key_id: str = "") -> x509.Name:
    """Return the subject from a key's options, or raise OptionError. Only a CA's subject can contain its key ID."""
    if item["certificate_authority"]:
        return subjects.read_for_ca(item["subject"], key_id)
    return subjects.read(item["subject"])


def parse_names(item: ContentOptions | PartialContentOptions, key_id: str = "") -> tuple[x509.Name, tuple[str, ...]]:
    """Return the subject and the sorted alternative names from a key's options, or raise OptionError."""
    subject = read_subject(item, key_id)
    normalized = {alternative_names.format_name(alternative_names.parse(text)) for text in item["subject_alt_name"]}
    return subject, tuple(sorted(normalized))


def build_desired_content(
    item: ContentOptions | PartialContentOptions, usage: str, key_id: str, algorithm: str
) -> Content:
    """Return the subject and extensions that a key's CSR should have, from the key's module options in ``item``.

    ``usage`` is the key's single purpose, such as ``signature``, and determines the key usage extension.

    Raises:
        OptionError: An option is invalid, or not allowed for the key's usage.
    """
    subject, alt_names = parse_names(item, key_id)
    purposes = usages.list_extended_key_usages(usage, item["extended_key_usage"])
    if not alt_names:
        alt_names = derive_alt_names(subject, purposes)

    is_time_stamping = _TIME_STAMPING in purposes and usage != "certificate_signing"
    if is_time_stamping and len(purposes) > 1:
        raise OptionError(
            "extended_key_usage: timeStamping must be the only one (RFC 3161); use a dedicated key for it"
        )
    has_subject = bool(list(subject))
    if not has_subject and not alt_names:
        raise OptionError("subject: is empty; give a subject, or at least one subject_alt_name")
    if item["certificate_authority"] and usage != "certificate_signing":
        raise OptionError(
            f"certificate_authority: a key with the usage {usage} cannot sign certificates; remove the option"
        )

    extensions = {(_KEY_USAGE, True)}
    if alt_names:
        # The extension is critical if the subject is empty (RFC 5280 section 4.2.1.6).
        extensions.add((_SUBJECT_ALT_NAME, not has_subject))
    if purposes:
        extensions.add((_EXTENDED_KEY_USAGE, is_time_stamping))
    if item["certificate_authority"]:
        extensions.add((_BASIC_CONSTRAINTS, True))
    for name in ("path_length", "name_constraints"):
        if item.get(name) is not None and not item["certificate_authority"]:
            raise OptionError(f"{name}: it needs purpose: ca or certificate_authority: true; set that, or omit it")
    additional = _add_name_constraints(additional_extensions.read(item, usage), item)
    for extension in additional:
        extensions.add((extension.oid, extension.critical))

    first_name = next(iter(item["subject_alt_name"]), "")
    return Content(
        key_id=key_id,
        subject=subject,
        alt_names=alt_names,
        key_usage=usages.list_key_usage_bits(usage, algorithm),
        purposes=purposes,
        certificate_authority=item["certificate_authority"],
        extensions=frozenset(extensions),
        signature_hash=algorithms.choose_signature_hash(algorithm),
        other_extensions=additional,
        challenge_password=challenge_passwords.read_option(item.get("challenge_password")),
        path_length=ca_limits.read_path_length(item),
        main_address=first_name if first_name.startswith("email:") else "",
    )


def _add_name_constraints(extensions: tuple[Extension, ...], item: LimitOptions) -> tuple[Extension, ...]:
    constraints = ca_limits.read_name_constraints(item)
    if constraints is None:
        return extensions
    if any(extension.oid == constraints.oid for extension in extensions):
        raise OptionError(f"name_constraints: extensions has them too; remove {constraints.oid} there")
    return tuple(sorted((*extensions, constraints)))


def omit_derived_emails(content: Content, item: NameOptions) -> Content:
    """Return the CSR content without the alternative names that were copied from email addresses in the subject.

    Names that the key's options (``item``) list explicitly are kept. This serves to recognize a stored CSR from a
    pre-release, which lacks the copied addresses: a token may hold such a CSR and be unable to sign another.
    """
    if item["subject_alt_name"] or _SERVER_AUTH in content.purposes:
        return content
    return replace(content, alt_names=(), extensions=content.extensions - {(_SUBJECT_ALT_NAME, False)})


def derive_alt_names(subject: x509.Name, purposes: Sequence[str]) -> tuple[str, ...]:
    """Return the alternative names that a subject implies for these extended key usages."""
    return _derive_host_names(subject) if _SERVER_AUTH in purposes else _derive_email_names(subject)


def _derive_email_names(subject: x509.Name) -> tuple[str, ...]:
    """Return the subject's email addresses as alternative names, as RFC 5280 section 4.1.2.6 requires."""
    alt_names = set()
    for attribute in subject.get_attributes_for_oid(x509.NameOID.EMAIL_ADDRESS):
        address = str(attribute.value)
        if alternative_names.EMAIL.fullmatch(address):
            alt_names.add(f"email:{address}")
    return tuple(sorted(alt_names))


def _derive_host_names(subject: x509.Name) -> tuple[str, ...]:
    """Return a server's common names as alternative names, since TLS clients check only those (RFC 9525)."""
    alt_names = set()
    for attribute in subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME):
        name = derive_host_name(str(attribute.value))
        if name:
            alt_names.add(name)
    return tuple(sorted(alt_names))


def derive_host_name(common_name: str) -> str | None:
    """Return an alternative name for a common name that is an IP address or a fully qualified host name.

    It has the form that clients compare (RFC 9525 section 6): lower case, A-labels, and no trailing dot.
    """
    name = host_names.encode_host_name(common_name)
    try:
        return f"IP:{ipaddress.ip_address(name.strip('[]').partition('%')[0])}"
    except ValueError:
        is_host_name = alternative_names.DNS_NAME.fullmatch(name) and re.search(r"\.[^.]*[a-z]", name)
        return f"DNS:{name}" if is_host_name and len(name) <= 253 else None


def write(content: Content, private_key: Any) -> bytes:
    """Return a PEM CSR without a challenge password, signed with a private key object of cryptography."""
    algorithm = get_hash_algorithm(content.signature_hash) if content.signature_hash else None
    return prepare_builder(content).sign(private_key, algorithm).public_bytes(serialization.Encoding.PEM)


def get_hash_algorithm(name: str) -> Any:
    """Return cryptography's hash algorithm for a name such as ``sha256``."""
    return getattr(hashes, name.upper())()


def prepare_builder(content: Content) -> Any:
    """Return cryptography's CSR builder with the subject and extensions set."""
    builder = x509.CertificateSigningRequestBuilder().subject_name(content.subject)
    critical = dict(content.extensions)
    builder = builder.add_extension(build_key_usage(content.key_usage), critical[_KEY_USAGE])
    if content.alt_names:
        texts = sorted(content.alt_names, key=lambda text: text != content.main_address)
        alt_names = [alternative_names.parse(text) for text in texts]
        builder = builder.add_extension(x509.SubjectAlternativeName(alt_names), critical[_SUBJECT_ALT_NAME])
    if content.purposes:
        purposes = [x509.ObjectIdentifier(oid) for oid in content.purposes]
        builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical[_EXTENDED_KEY_USAGE])
    if content.certificate_authority:
        builder = builder.add_extension(x509.BasicConstraints(True, content.path_length), critical[_BASIC_CONSTRAINTS])
    for extension in content.other_extensions:
        value = x509.UnrecognizedExtension(x509.ObjectIdentifier(extension.oid), bytes.fromhex(extension.value))
        builder = builder.add_extension(value, extension.critical)
    return builder


def load(data: bytes) -> x509.CertificateSigningRequest:
    """Parse a PEM CSR without verifying it, or raise FormatError."""
    try:
        return x509.load_der_x509_csr(pem.read_single_block(data, pem.CSR))
    except (FormatError, ValueError) as error:
        raise FormatError("it is not a PEM CSR") from error


def read(data: bytes) -> Content | None:
    """Return the content of a PEM CSR, or None if its signature is invalid or its content is unsupported.

    Raises:
        FormatError: The data is not a PEM CSR.
    """
    csr = load(data)
    try:
        return extract_content(csr) if is_valid(csr) else None
    except (ValueError, UnsupportedAlgorithm, x509.UnsupportedGeneralNameType, x509.DuplicateExtension):
        return None


def is_valid(csr: x509.CertificateSigningRequest) -> bool:
    """Return whether a CSR is signed by its key, or is a valid unsigned CSR (id-alg-noSignature) for encryption."""
    if unsigned_csr.is_unsigned(csr):
        return True
    return not algorithms.cannot_sign(read_algorithm_name(csr)) and csr.is_signature_valid


def read_public_key(csr: x509.CertificateSigningRequest) -> bytes:
    """Return a CSR's DER SubjectPublicKeyInfo, even if the library does not know its type."""
    info = der.read_sequence(csr.public_bytes(serialization.Encoding.DER))[0]
    return info.children()[2].whole


def read_algorithm_name(csr: x509.CertificateSigningRequest) -> str:
    """Return the algorithm of a CSR's key, such as ``ml-kem-768``, or raise FormatError."""
    return identity.read_algorithm_name(read_public_key(csr))


def extract_content(csr: x509.CertificateSigningRequest) -> Content:
    """Return the key ID, subject, extensions, hash and challenge password of a CSR, without verifying its signature.

    Raises:
        ValueError, UnsupportedAlgorithm: The CSR contains something that ``Content`` cannot represent.
    """
    values = {}
    critical = {}
    for extension in csr.extensions:
        values[extension.oid.dotted_string] = extension.value
        critical[extension.oid.dotted_string] = extension.critical

    alt_names = list_alt_names(csr)
    purposes = tuple(oid.dotted_string for oid in values.get(_EXTENDED_KEY_USAGE, ()))
    constraints = values.get(_BASIC_CONSTRAINTS)
    is_ca = bool(constraints and constraints.ca)

    hash_name = _read_hash_name(csr)
    key_id = identity.key_id_of_public_key(csr.public_key())
    key_usage = _list_key_usage_bits(values.get(_KEY_USAGE))
    additional = _read_additional_extensions(csr, critical)
    return Content(
        key_id=key_id,
        subject=csr.subject,
        alt_names=alt_names,
        key_usage=key_usage,
        purposes=purposes,
        certificate_authority=is_ca,
        path_length=constraints.path_length if constraints else None,
        extensions=frozenset(critical.items()),
        signature_hash=hash_name,
        other_extensions=additional,
        challenge_password=challenge_passwords.find(csr.public_bytes(serialization.Encoding.DER)),
    )


def _read_hash_name(csr: x509.CertificateSigningRequest) -> str | None:
    """Return the name of a CSR's signature hash, or None for EdDSA and ML-DSA.

    An unsigned CSR (id-alg-noSignature) gets its key type's default hash, so that it compares equal to a signed one.
    """
    if unsigned_csr.is_unsigned(csr):
        return algorithms.choose_signature_hash(read_algorithm_name(csr))
    return csr.signature_hash_algorithm.name if csr.signature_hash_algorithm else None


def _read_additional_extensions(
    csr: x509.CertificateSigningRequest, critical: dict[str, bool]
) -> tuple[Extension, ...]:
    """Return the CSR's extensions other than key usages, alternative names and basic constraints.

    ``critical`` has the critical flag of each of the CSR's extensions, by OID.
    """
    oids = critical.keys() - set(_STANDARD_EXTENSIONS)
    if not oids:
        return ()
    # Not every version of cryptography exposes the bytes of the extensions that it knows.
    values = certificate_parts.read(csr.public_bytes(serialization.Encoding.DER), tolerant=False).extensions or {}
    return tuple(sorted(Extension(oid, values[oid].hex(), critical[oid]) for oid in oids))


def list_alt_names(signed: Any) -> tuple[str, ...]:
    """Return the sorted subject alternative names of a certificate or CSR, in the form ``DNS:example.com``."""
    alt_names = []
    for extension in signed.extensions:
        if extension.oid.dotted_string == _SUBJECT_ALT_NAME:
            alt_names += [alternative_names.format_name(name) for name in extension.value]
    return tuple(sorted(alt_names))


#: cryptography's attribute for each key usage bit of RFC 5280.
_BIT_NAMES = {
    "digitalSignature": "digital_signature",
    "nonRepudiation": "content_commitment",
    "keyEncipherment": "key_encipherment",
    "dataEncipherment": "data_encipherment",
    "keyAgreement": "key_agreement",
    "keyCertSign": "key_cert_sign",
    "cRLSign": "crl_sign",
    "encipherOnly": "encipher_only",
    "decipherOnly": "decipher_only",
}


def build_key_usage(bits: Sequence[str]) -> x509.KeyUsage:
    """Return the extension with these bits, named as in RFC 5280."""
    flags = {attribute: bit in bits for bit, attribute in _BIT_NAMES.items()}
    return x509.KeyUsage(**flags)


def _list_key_usage_bits(key_usage: x509.KeyUsage | None) -> tuple[str, ...]:
    if key_usage is None:
        return ()
    bits = []
    for bit, attribute in _BIT_NAMES.items():
        # cryptography allows reading these two only if keyAgreement is set.
        if bit in ("encipherOnly", "decipherOnly") and not key_usage.key_agreement:
            continue
        if getattr(key_usage, attribute):
            bits.append(bit)
    return tuple(bits)
