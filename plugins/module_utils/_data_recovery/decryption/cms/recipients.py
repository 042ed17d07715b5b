# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the recipients of a CMS message (RFC 5652 section 6.2; RFCs 4055, 5753, 8418, 9629) and its other small parts.

An unsupported recipient (a password, a key-encryption key, a static key agreement) is skipped, and described for error
messages. Everything in a message except its content is small, and is converted to DER if it was written in BER.
"""

from __future__ import annotations

import functools
from collections.abc import Container, Iterator
from typing import NamedTuple

from ...._base.errors import DataDamaged, DataTooLarge, DataUnsupported, FormatError
from ...._pki.keys import der
from . import ber_walk, key_agreement, key_encapsulation, key_wraps
from . import decryptor as decryptors
from .ber_walk import Buffer
from .decryptor import EncryptedKey, RecipientId

_RSA = der.oid("1.2.840.113549.1.1.1")
_OAEP = der.oid("1.2.840.113549.1.1.7")
_MGF1 = der.oid("1.2.840.113549.1.1.8")
_P_SPECIFIED = der.oid("1.2.840.113549.1.1.9")
_KEM_RECIPIENT = der.oid("1.2.840.113549.1.9.16.13.3")
_HASHES = {
    der.oid("1.3.14.3.2.26"): "sha1",
    der.oid("2.16.840.1.101.3.4.2.4"): "sha224",
    der.oid("2.16.840.1.101.3.4.2.1"): "sha256",
    der.oid("2.16.840.1.101.3.4.2.2"): "sha384",
    der.oid("2.16.840.1.101.3.4.2.3"): "sha512",
}
#: The tags of the supported choices of RecipientInfo, and the descriptions of the others.
_KEY_TRANSPORT = der.SEQUENCE
_KEY_AGREEMENT = 0xA1
_OTHER_RECIPIENT = 0xA4
_UNSUPPORTED_RECIPIENTS = {0xA2: "a key-encryption key", 0xA3: "a password"}
#: No real email has more recipients, and each one must be parsed.
_MAX_RECIPIENTS = 5_000
#: The limit for the fields of a message or of a recipient. Valid ones have at most seven.
_MAX_FIELDS = 17
#: The size limit for any part of a message, except its content and a KeyAgreeRecipientInfo.
_MAX_PART_SIZE = 64 * 1024
#: The size limit for a KeyAgreeRecipientInfo, which may hold all recipients.
_MAX_AGREEMENT_SIZE = 4 * 1024 * 1024


class Field(NamedTuple):
    """The tag and the offsets of one field of a CMS structure: a ``ber_walk.Element``, and the offset of its tag."""

    tag: int
    content_start: int
    content_stop: int
    end: int
    start: int

    @property
    def element(self) -> ber_walk.Element:
        """This BER element as a tuple: its tag, and the offsets of its content's start and end and of its own end."""
        return self.tag, self.content_start, self.content_stop, self.end


def format_oid(oid: bytes) -> str:
    """Return a DER-encoded OID in dotted notation for an error message, or a placeholder if it is malformed."""
    try:
        return der.read_oid(der.read(oid))
    except FormatError:
        return "no object identifier"


def parse_small_element(data: Buffer, start: int, end: int, max_size: int = _MAX_PART_SIZE) -> der.Element:
    """Parse the BER or DER element between two offsets of a message. Raise DataTooLarge above ``max_size`` bytes."""
    if end - start > max_size:
        raise DataTooLarge("a part of the message is too large")
    return parse_as_der(bytes(data[start:end]))


def parse_as_der(encoded: bytes) -> der.Element:
    """Parse a small ASN.1 element, converting it from BER to DER if necessary."""
    try:
        return der.read(encoded)
    except FormatError:
        # Imported lazily, because nearly all programs write these parts in DER.
        from ...._pki.keys import ber

        return der.read(ber.to_der(encoded))


def walk_fields(data: Buffer, start: int, stop: int) -> Iterator[Field]:
    """Yield the fields of a CMS structure between two offsets, and raise DataDamaged if there are implausibly many."""
    offset = start
    count = 0
    while offset < stop:
        count += 1
        if count > _MAX_FIELDS:
            raise DataDamaged("the message has too many parts")
        tag, content_start, content_stop, end = ber_walk.read_element(data, offset, stop)
        yield Field(tag, content_start, content_stop, end, offset)
        offset = end


def read_recipient_infos(data: Buffer, recipient_infos: ber_walk.Element) -> tuple[list[EncryptedKey], list[str]]:
    """Return the encrypted content key of each supported recipient of a message, and a description of each other one.

    Args:
        data: The message.
        recipient_infos: The position of the message's RecipientInfos.

    Raises:
        DataDamaged, FormatError: A recipient is malformed.
        DataTooLarge: There are more recipients than any real message has.
    """
    encrypted_keys: list[EncryptedKey] = []
    unsupported: list[str] = []
    _tag, start, stop, _end = recipient_infos
    offset = start
    for tag, content_start, content_stop, end in ber_walk.walk_children(data, start, stop):
        try:
            if tag == _KEY_TRANSPORT:
                encrypted_keys.append(_read_key_transport(data, content_start, content_stop))
            elif tag == _KEY_AGREEMENT:
                encrypted_keys += _read_key_agreement(parse_small_element(data, offset, end, _MAX_AGREEMENT_SIZE))
            elif tag == _OTHER_RECIPIENT:
                encrypted_keys.append(_read_other_recipient(data, content_start, content_stop))
            else:
                unsupported.append(_UNSUPPORTED_RECIPIENTS.get(tag, "an unknown kind of recipient"))
        except DataUnsupported as error:
            unsupported.append(str(error))

        offset = end
        if len(encrypted_keys) + len(unsupported) > _MAX_RECIPIENTS:
            raise DataTooLarge("the message has too many recipients")
    return encrypted_keys, unsupported


def _read_key_transport(data: Buffer, start: int, stop: int) -> EncryptedKey:
    """Parse the KeyTransRecipientInfo whose fields are between two offsets (RFC 5652 section 6.2.1)."""
    if stop - start > _MAX_PART_SIZE:
        raise DataTooLarge("a part of the message is too large")
    version, identifier, algorithm, encrypted_key = walk_fields(data, start, stop)
    if version.tag != der.INTEGER or encrypted_key.tag & ~ber_walk.CONSTRUCTED != der.OCTET_STRING:
        raise DataDamaged("a recipient of the message cannot be read")

    recipient = _parse_recipient_id_cached(bytes(data[identifier.start : identifier.end]))
    ciphertext = b"".join([bytes(piece) for piece in ber_walk.read_octet_string(data, encrypted_key.element)])
    algorithm_fields = _parse_algorithm_cached(bytes(data[algorithm.start : algorithm.end]))
    oid = algorithm_fields[0].whole
    if oid == _RSA:
        return EncryptedKey(recipient, decryptors.RSA_PKCS1, ciphertext)
    if oid != _OAEP:
        raise DataUnsupported(f"a recipient with an unsupported algorithm ({format_oid(oid)})")

    hash_name, mask_hash_name, label = _read_oaep_parameters(list(algorithm_fields[1:]))
    return EncryptedKey(recipient, decryptors.RSA_OAEP, ciphertext, hash_name, mask_hash_name, label)


@functools.lru_cache(maxsize=256)  # all emails of one owner name the same few recipients
def _parse_recipient_id_cached(encoded: bytes) -> RecipientId:
    """Parse an encoded RecipientIdentifier, and cache the result."""
    return _read_recipient_id(parse_as_der(encoded))


@functools.lru_cache(maxsize=64)
def _parse_algorithm_cached(encoded: bytes) -> tuple[der.Element, ...]:
    """Return the OID and the parameters of an encoded AlgorithmIdentifier, and cache the result."""
    return tuple(parse_as_der(encoded).children())


def _read_recipient_id(identifier: der.Element) -> RecipientId:
    """Parse a RecipientIdentifier, which is an issuer and serial number or a subject key identifier."""
    if identifier.tag == der.SEQUENCE:
        issuer, serial = identifier.children()
        return RecipientId(issuer=issuer.whole, serial=serial.expect(der.INTEGER).body)
    return RecipientId(key_identifier=identifier.expect(0x80).body)


def _read_oaep_parameters(parameters: list[der.Element]) -> tuple[str, str, bytes]:
    """Return the hash name, MGF1 hash name and label of RSA-OAEP, or their defaults (RFC 4055 section 4.1).

    Args:
        parameters: The fields of the AlgorithmIdentifier after its OID.
    """
    by_tag: dict[int, der.Element] = {}
    if parameters and parameters[0].tag == der.SEQUENCE:
        for parameter in parameters[0].children():
            by_tag[parameter.tag] = parameter.children()[0]

    hash_name = "sha1"
    if 0xA0 in by_tag:  # hashFunc
        hash_name = read_hash_name(by_tag[0xA0])

    mask_hash_name = "sha1"
    if 0xA1 in by_tag:  # maskGenFunc
        fields = by_tag[0xA1].children()
        if fields[0].whole != _MGF1:
            raise DataUnsupported("an RSA-OAEP recipient with a mask function other than MGF1")
        if len(fields) > 1:
            mask_hash_name = read_hash_name(fields[1])

    label = b""
    if 0xA2 in by_tag:  # pSourceFunc
        fields = by_tag[0xA2].children()
        if fields[0].whole != _P_SPECIFIED:
            raise DataUnsupported("an RSA-OAEP recipient with an unsupported label source")
        if len(fields) > 1:
            label = fields[1].expect(der.OCTET_STRING).body
    return hash_name, mask_hash_name, label


def read_hash_name(algorithm_identifier: der.Element) -> str:
    """Return the ``hashlib`` name of the hash algorithm in an AlgorithmIdentifier.

    Raises:
        DataUnsupported: The algorithm is not supported.
    """
    oid = algorithm_identifier.children()[0].whole
    if oid not in _HASHES:
        raise DataUnsupported(f"an unsupported hash algorithm ({format_oid(oid)})")
    return _HASHES[oid]


def _read_key_agreement(recipient_info: der.Element) -> list[EncryptedKey]:
    """Return each recipient's wrapped content key in a KeyAgreeRecipientInfo (RFC 5652 section 6.2.2, RFC 5753)."""
    fields = recipient_info.children()[1:]  # after the version
    originator = fields[0].children()[0]
    del fields[0]

    user_material = None
    if fields[0].tag == 0xA1:  # ukm
        user_material = fields[0].children()[0].expect(der.OCTET_STRING).body
        del fields[0]
    algorithm, recipient_keys = fields

    if originator.tag != 0xA1:  # originatorKey
        raise DataUnsupported("a key agreement with the sender's certified key, which is not in the message")
    ephemeral_key = originator.children()[1].bits()
    scheme_oid, wrap_algorithm, wrap_oid = _read_agreement_algorithm(algorithm.whole)
    parameters = key_agreement.AgreementParameters(ephemeral_key, scheme_oid, wrap_algorithm, wrap_oid, user_material)
    return [_read_recipient_encrypted_key(entry, parameters) for entry in recipient_keys.children()]


@functools.lru_cache(maxsize=64)
def _read_agreement_algorithm(encoded_algorithm: bytes) -> tuple[bytes, bytes, bytes]:
    """Return the scheme's OID, and the key wrap's AlgorithmIdentifier and OID, of an encoded key agreement algorithm.

    Raises:
        DataUnsupported: The scheme or the key wrap is not supported.
    """
    fields = parse_as_der(encoded_algorithm).children()
    scheme_oid = fields[0].whole
    if scheme_oid not in key_agreement.SCHEMES or len(fields) < 2:
        raise DataUnsupported(f"an unsupported key agreement algorithm ({format_oid(scheme_oid)})")

    wrap_algorithm = fields[1]
    wrap_oid = wrap_algorithm.children()[0].whole
    if wrap_oid not in key_wraps.KEY_SIZES:
        raise DataUnsupported(f"a key agreement with an unsupported key wrap algorithm ({format_oid(wrap_oid)})")
    return scheme_oid, wrap_algorithm.whole, wrap_oid


def _read_recipient_encrypted_key(entry: der.Element, parameters: key_agreement.AgreementParameters) -> EncryptedKey:
    """Parse a RecipientEncryptedKey, which is one recipient's entry in a KeyAgreeRecipientInfo."""
    identifier, encrypted_key = entry.children()
    if identifier.tag == 0xA0:  # rKeyId
        key_identifier = identifier.children()[0].expect(der.OCTET_STRING).body
        recipient = RecipientId(key_identifier=key_identifier)
    else:
        recipient = _parse_recipient_id_cached(identifier.whole)

    wrapped_key = encrypted_key.expect(der.OCTET_STRING).body
    return EncryptedKey(recipient, decryptors.ECDH, wrapped_key, agreement=parameters)


def _read_other_recipient(data: Buffer, start: int, stop: int) -> EncryptedKey:
    """Parse the OtherRecipientInfo whose fields are between two offsets; raise DataUnsupported unless it is a KEM's."""
    value_start = start + len(_KEM_RECIPIENT)
    if bytes(data[start : min(value_start, stop)]) != _KEM_RECIPIENT:
        raise DataUnsupported("another kind of recipient")
    return _read_kem_recipient(parse_small_element(data, value_start, stop))


def _read_kem_recipient(recipient_info: der.Element) -> EncryptedKey:
    """Parse a KEMRecipientInfo (RFC 9629 section 3)."""
    fields = recipient_info.expect(der.SEQUENCE).children()
    user_material = b""
    if fields[6].tag == 0xA0:  # ukm
        user_material = fields.pop(6).whole
    _version, identifier, kem, kem_ciphertext, kdf, key_size, wrap, encrypted_key = fields

    kem_oid = _read_supported_oid(kem, key_encapsulation.KEMS, "algorithm")
    kdf_oid = _read_supported_oid(kdf, key_encapsulation.KDFS, "key derivation function")
    wrap_oid = _read_supported_oid(wrap, key_wraps.KEY_SIZES, "key wrap algorithm")
    if key_size.integer() != key_wraps.KEY_SIZES[wrap_oid]:
        raise DataUnsupported("a KEM recipient whose key length does not match its key wrap algorithm")

    parameters = key_encapsulation.EncapsulationParameters(
        algorithm=key_encapsulation.KEMS[kem_oid],
        ciphertext=kem_ciphertext.expect(der.OCTET_STRING).body,
        kdf_oid=kdf_oid,
        hash_name=_read_kdf_hash(kdf, kdf_oid),
        wrap_oid=wrap_oid,
        other_info=der.write(der.SEQUENCE, wrap.whole, key_size.whole, user_material),
    )
    recipient = _parse_recipient_id_cached(identifier.whole)
    wrapped_key = encrypted_key.expect(der.OCTET_STRING).body
    return EncryptedKey(recipient, decryptors.ML_KEM, wrapped_key, encapsulation=parameters)


def _read_kdf_hash(kdf: der.Element, kdf_oid: bytes) -> str:
    """Return the name of the hash algorithm in a KEM recipient's supported key derivation function."""
    if kdf_oid != key_encapsulation.KDF3:
        return key_encapsulation.HKDF_HASHES[kdf_oid]
    _oid, hash_algorithm = kdf.children()
    hash_oid = _read_supported_oid(hash_algorithm, key_encapsulation.KDF3_HASHES, "hash algorithm for KDF3")
    return key_encapsulation.KDF3_HASHES[hash_oid]


def _read_supported_oid(algorithm: der.Element, supported: Container[bytes], purpose: str) -> bytes:
    """Return the OID of a KEM recipient's AlgorithmIdentifier, or raise DataUnsupported with its purpose."""
    oid = algorithm.children()[0].whole
    if oid not in supported:
        raise DataUnsupported(f"a KEM recipient with an unsupported {purpose} ({format_oid(oid)})")
    return oid
