# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a certificate request says: read from options, written as PKCS#10 (RFC 2986), and read back for comparison.

Key usage comes from the key's usage and from nowhere else, extended key usage only as far as that usage allows: a
request cannot ask for more than its key is for. A request that was written with the same content is never signed anew:
for a nonsigning key, the proof of possession in its request is the one signature that it ever makes.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, identity, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import (
    ContentFacts,
    ContentOptions,
    NameOptions,
    PartialContentOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    alternative_names,
    challenge_passwords,
    further_extensions,
    subjects,
    unsigned_request,
    usages,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.further_extensions import Extension

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
except ImportError as error:
    note_missing_library(error)

_KEY_USAGE = "2.5.29.15"
_EXTENDED_KEY_USAGE = "2.5.29.37"
_SERVER_AUTH = "1.3.6.1.5.5.7.3.1"
_TIME_STAMPING = "1.3.6.1.5.5.7.3.8"
_SUBJECT_ALT_NAME = "2.5.29.17"
_BASIC_CONSTRAINTS = "2.5.29.19"
#: What has an attribute of its own in ``Content``.
_NAMED = (_KEY_USAGE, _EXTENDED_KEY_USAGE, _SUBJECT_ALT_NAME, _BASIC_CONSTRAINTS)


@dataclass(frozen=True)
class Content:
    """What a request says; two requests for the same are equal.

    Attributes:
        key_id: of its public key.
        subject: as an x509.Name.
        alternatives: the subject alternative names, ``DNS:``, ``email:``, ``IP:``, ``URI:`` and others, sorted.
        key_usage: names of the bits, in their order.
        purposes: extended key usage as dotted OIDs.
        certificate_authority: basicConstraints has CA:TRUE.
        extensions: (OID, critical) of all extensions.
        signature_hash: name, or None for Ed25519 and Ed448.
        further: all other extensions with their values, sorted.
        challenge_password: a secret, which ``facts`` leaves out; or None.
    """

    key_id: str
    subject: x509.Name
    alternatives: tuple[str, ...]
    key_usage: tuple[str, ...]
    purposes: tuple[str, ...]
    certificate_authority: bool
    extensions: frozenset[tuple[str, bool]]
    signature_hash: str | None
    further: tuple[Extension, ...] = ()
    challenge_password: bytes | None = field(default=None, repr=False)

    @property
    def is_for_time_stamps(self) -> bool:
        """Whether it has the extended key usage of a time stamping authority (RFC 3161 section 2.3)."""
        return self.purposes == (_TIME_STAMPING,) and (_EXTENDED_KEY_USAGE, True) in self.extensions

    def facts(self) -> ContentFacts:
        """As results and differences show it."""
        return {
            "key_id": self.key_id,
            "subject": self.subject.rfc4514_string(),
            "subject_alt_name": list(self.alternatives),
            "key_usage": list(self.key_usage),
            "extended_key_usage": [usages.name_extended_key_usage(oid) for oid in self.purposes],
            "certificate_authority": self.certificate_authority,
            "extensions": {extension.oid: extension.value for extension in self.further},
        }


def names(item: NameOptions) -> tuple[x509.Name, tuple[str, ...]]:
    """The subject and the other names that the options ask for, whatever the key is.

    Raises:
        OptionError: one of them cannot be written.
    """
    subject = subjects.read(item["subject"])
    return subject, tuple(
        sorted({alternative_names.show(alternative_names.read(text)) for text in item["subject_alt_name"]})
    )


def read_wanted(item: ContentOptions | PartialContentOptions, usage: str, key_id: str, algorithm: str) -> Content:
    """What the options ask for.

    Args:
        item: of the option ``keys``: subject, subject_alt_name, extended_key_usage, certificate_authority, and where
            there are any, tls_feature and extensions.
        usage, key_id, algorithm: of the key.

    Raises:
        OptionError: an option is wrong, or not allowed for the usage.
    """
    subject, alternatives = names(item)
    purposes = usages.list_extended_key_usages(usage, item["extended_key_usage"])
    alternatives = alternatives or (_list_host_names(subject) if _SERVER_AUTH in purposes else _list_emails(subject))
    stamps = _TIME_STAMPING in purposes and usage != "certificate_signing"
    if stamps and len(purposes) > 1:
        raise OptionError(
            "extended_key_usage: timeStamping must be the only one (RFC 3161); use a dedicated key for it"
        )
    if not list(subject) and not alternatives:
        raise OptionError("subject: is empty; give a subject, or at least one subject_alt_name")
    if item["certificate_authority"] and usage != "certificate_signing":
        raise OptionError(
            f"certificate_authority: a key with the usage {usage} cannot sign certificates; remove the option"
        )
    extensions = {(_KEY_USAGE, True)}
    # A name that stands nowhere else is critical (RFC 5280 section 4.2.1.6).
    extensions |= {(_SUBJECT_ALT_NAME, not list(subject))} if alternatives else set()
    extensions |= {(_EXTENDED_KEY_USAGE, stamps)} if purposes else set()
    extensions |= {(_BASIC_CONSTRAINTS, True)} if item["certificate_authority"] else set()
    further = further_extensions.read(item, usage)
    extensions |= {(extension.oid, extension.critical) for extension in further}
    bits = usages.list_key_usage_bits(usage)
    authority = item["certificate_authority"]
    hash_name = _algorithms.choose_signature_hash(algorithm)
    content = Content(
        key_id, subject, alternatives, bits, purposes, authority, frozenset(extensions), hash_name, further
    )
    return replace(content, challenge_password=challenge_passwords.read_option(item.get("challenge_password")))


def omit_derived_emails(content: Content, item: NameOptions) -> Content:
    """What releases up to 0a87812 made of the same options: a token may hold such a CSR, and cannot sign another."""
    if item["subject_alt_name"] or _SERVER_AUTH in content.purposes:
        return content
    return replace(content, alternatives=(), extensions=content.extensions - {(_SUBJECT_ALT_NAME, False)})


def _list_emails(subject: x509.Name) -> tuple[str, ...]:
    """An address in the subject must also be an alternative name (RFC 5280 section 4.1.2.6)."""
    values = (str(attribute.value) for attribute in subject.get_attributes_for_oid(x509.NameOID.EMAIL_ADDRESS))
    return tuple(sorted({f"email:{value}" for value in values if alternative_names.EMAIL.fullmatch(value)}))


def _list_host_names(subject: x509.Name) -> tuple[str, ...]:
    """A server's common names as alternative names: clients look for a server's name nowhere else (RFC 9525)."""
    values = (str(attribute.value) for attribute in subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME))
    return tuple(sorted({name for name in map(_derive_host_name, values) if name}))


def _derive_host_name(value: str) -> str | None:
    try:
        return f"IP:{ipaddress.ip_address(value.partition('%')[0])}"
    except ValueError:
        # A plain word is not a host's full name.
        is_full = alternative_names.DNS_NAME.fullmatch(value) and re.search(r"\.[^.]*[A-Za-z]", value)
        return f"DNS:{value}" if is_full else None


def write(content: Content, private_key: Any) -> bytes:
    """The PEM of a request without a challenge password, signed by the key itself.

    Args:
        content: as ``read_wanted`` returned it for this key.
        private_key: cryptography's object.
    """
    algorithm = hash_object(content.signature_hash) if content.signature_hash else None
    return make_builder(content).sign(private_key, algorithm).public_bytes(serialization.Encoding.PEM)


def hash_object(name: str) -> Any:
    """cryptography's object of the hash."""
    return getattr(hashes, name.upper())()


def make_builder(content: Content) -> Any:
    """cryptography's builder of the request, without key and signature."""
    built = x509.CertificateSigningRequestBuilder().subject_name(content.subject)
    critical = dict(content.extensions)
    built = built.add_extension(_make_key_usage(content.key_usage), critical[_KEY_USAGE])
    if content.alternatives:
        names = [alternative_names.read(text) for text in content.alternatives]
        built = built.add_extension(x509.SubjectAlternativeName(names), critical[_SUBJECT_ALT_NAME])
    if content.purposes:
        purposes = [x509.ObjectIdentifier(oid) for oid in content.purposes]
        built = built.add_extension(x509.ExtendedKeyUsage(purposes), critical[_EXTENDED_KEY_USAGE])
    if content.certificate_authority:
        built = built.add_extension(x509.BasicConstraints(True, None), critical[_BASIC_CONSTRAINTS])
    for extension in content.further:
        value = x509.UnrecognizedExtension(x509.ObjectIdentifier(extension.oid), bytes.fromhex(extension.value))
        built = built.add_extension(value, extension.critical)
    return built


def load(data: bytes) -> x509.CertificateSigningRequest:
    """Parse a CSR in PEM without verifying it; raises FormatError for anything else."""
    try:
        return x509.load_der_x509_csr(pem.read_only(data, pem.REQUEST))
    except (FormatError, ValueError) as error:
        raise FormatError("it is not a PEM CSR") from error


def read(data: bytes) -> Content | None:
    """What a request in PEM says; None when nobody vouches for it, or it says more than can be compared.

    Raises:
        FormatError: it is no request in PEM.
    """
    request = load(data)
    try:
        return content_of(request) if is_sound(request) else None
    except (ValueError, UnsupportedAlgorithm, x509.UnsupportedGeneralNameType, x509.DuplicateExtension):
        return None


def is_sound(request: x509.CertificateSigningRequest) -> bool:
    """Whether its key has signed it, or is one that cannot (unsigned_request.py)."""
    return unsigned_request.is_unsigned(request) or request.is_signature_valid


def content_of(request: x509.CertificateSigningRequest) -> Content:
    """What a request says, whoever signed it.

    Raises:
        ValueError, UnsupportedAlgorithm: it says more than can be compared.
    """
    values = {extension.oid.dotted_string: extension.value for extension in request.extensions}
    extensions = frozenset((extension.oid.dotted_string, extension.critical) for extension in request.extensions)
    alternatives = alternatives_of(request)
    purposes = tuple(oid.dotted_string for oid in values.get(_EXTENDED_KEY_USAGE, ()))
    constraints = values.get(_BASIC_CONSTRAINTS)
    authority = bool(constraints and constraints.ca)
    if constraints and constraints != x509.BasicConstraints(authority, None):
        raise ValueError("a path length constraint is never requested")
    hash_name = _read_hash_name(request)
    key_id = identity.key_id_of_public_key(request.public_key())
    bits = _list_bits(values.get(_KEY_USAGE))
    further = _read_further(request, dict(extensions))
    content = Content(key_id, request.subject, alternatives, bits, purposes, authority, extensions, hash_name, further)
    return replace(
        content, challenge_password=challenge_passwords.find(request.public_bytes(serialization.Encoding.DER))
    )


def _read_hash_name(request: x509.CertificateSigningRequest) -> str | None:
    """Of an unsigned request the one that its key would have signed with, so that both say the same."""
    if unsigned_request.is_unsigned(request):
        form = serialization.PublicFormat.SubjectPublicKeyInfo
        public_key = request.public_key().public_bytes(serialization.Encoding.DER, form)
        return _algorithms.choose_signature_hash(identity.algorithm_of(public_key))
    return request.signature_hash_algorithm.name if request.signature_hash_algorithm else None


def _read_further(request: x509.CertificateSigningRequest, critical: dict[str, bool]) -> tuple[Extension, ...]:
    """Their bytes as they stand there: the library's objects of known ones do not have them in every version."""
    if critical.keys() <= set(_NAMED):
        return ()
    values = certificate_parts.read(request.public_bytes(serialization.Encoding.DER), tolerant=False).extensions or {}
    return tuple(sorted(Extension(oid, values[oid].hex(), critical[oid]) for oid in critical.keys() - set(_NAMED)))


def alternatives_of(signed: Any) -> tuple[str, ...]:
    """The subject alternative names of a certificate or request, as the options write them, sorted."""
    named = [extension.value for extension in signed.extensions if extension.oid.dotted_string == _SUBJECT_ALT_NAME]
    return tuple(sorted(alternative_names.show(name) for names in named for name in names))


#: RFC 5280's names of the bits, in cryptography's words.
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


def _make_key_usage(bits: Sequence[str]) -> x509.KeyUsage:
    return x509.KeyUsage(**{word: bit in bits for bit, word in _BIT_NAMES.items()})


def _list_bits(value: x509.KeyUsage | None) -> tuple[str, ...]:
    if value is None:
        return ()
    # The last two may only be asked for where keyAgreement is set.
    asked = [bit for bit in _BIT_NAMES if value.key_agreement or bit not in ("encipherOnly", "decipherOnly")]
    return tuple(bit for bit in asked if getattr(value, _BIT_NAMES[bit]))
