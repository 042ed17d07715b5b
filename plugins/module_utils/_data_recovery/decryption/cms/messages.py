# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and decrypt CMS and PKCS#7 messages (RFC 5652, RFC 5083).

1. Only the fields needed for decryption are parsed, from DER or BER. The content is not copied (``ber_walk.py``).
2. Unsupported recipients are skipped, and are reported if there is no other recipient (``recipients.py``).
3. If a key fails, the next one is tried. If several seem to decrypt the message, the most plausible result is used
   (``envelopes.py``).
4. Once a key has been found, every failure raises ``DataNotOpened`` (see ``decryptor.py``).
5. The plaintext of an AEAD cipher is returned only after its authentication tag was verified.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Optional

from ...._base.errors import DataDamaged, DataUnsupported, FormatError, NotEncrypted
from ...._pki.keys import der
from . import ber_walk, content_ciphers, envelopes, recipients
from .ber_walk import Buffer
from .decryptor import Decryptor
from .envelopes import DecryptedMessage, Envelope

_PKCS7_ARC = "1.2.840.113549.1.7."
DATA = der.oid(f"{_PKCS7_ARC}1")
SIGNED_DATA = der.oid(f"{_PKCS7_ARC}2")
ENVELOPED_DATA = der.oid(f"{_PKCS7_ARC}3")
AUTH_ENVELOPED_DATA = der.oid("1.2.840.113549.1.9.16.1.23")
COMPRESSED_DATA = der.oid("1.2.840.113549.1.9.16.1.9")
#: The known content types that this module does not decrypt, with their descriptions for error messages.
_OTHER_TYPES = {
    SIGNED_DATA: "signed",
    DATA: "plain data",
    der.oid(f"{_PKCS7_ARC}4"): "signed and enveloped (PKCS#7 1.4)",
    der.oid(f"{_PKCS7_ARC}5"): "a digest",
    der.oid(f"{_PKCS7_ARC}6"): "encrypted with a key that is not in the message",
    der.oid("1.2.840.113549.1.9.16.1.2"): "authenticated, not encrypted",
    COMPRESSED_DATA: "compressed",
}
#: The encrypted types among them: SignedAndEnvelopedData and EncryptedData.
_UNSUPPORTED_ENCRYPTED_TYPES = (der.oid(f"{_PKCS7_ARC}4"), der.oid(f"{_PKCS7_ARC}6"))
_TAG_SIZE = 16
#: A parsed ContentInfo: the DER-encoded OID of its content type, and its content if it has any.
ContentInfo = tuple[bytes, Optional[ber_walk.Element]]
_PEM_BEGIN = re.compile(rb"-----BEGIN ([A-Z0-9 #]{1,40})-----")
#: The bytes of byte-order marks and white space, which may precede a text.
_LEADING_BYTES = b"\xef\xbb\xbf\xfe\xff \t\r\n"


def decrypt(
    message: Buffer,
    keys: Sequence[Decryptor],
    parse_content: envelopes.ContentParser | None = None,
    content_info: ContentInfo | None = None,
) -> DecryptedMessage:
    """Decrypt a DER or BER CMS message with one of these private keys.

    Args:
        parse_content: Called with the plaintext and its content type. If it raises DataNotOpened, because it got the
            random bytes that a wrong key may yield, the next key is tried.
        content_info: The result of ``read_content_info``, if the caller already has it.

    Raises:
        NotEncrypted: The message is of a type that is not encrypted.
        NoKeyForData: None of the keys is a recipient.
        DataNotOpened: The key is wrong, or the message was altered.
        DataDamaged, DataUnsupported, DataTooLarge: The message is malformed, is unsupported, or exceeds a limit.
        TokenError: A token failed.
    """
    envelope = parse_envelope(message, content_info)
    return decrypt_envelope(envelope, keys, parse_content)


def remove_armor(data: bytes) -> memoryview:
    """Decode a CMS message from PEM or bare base64. Other data is returned unchanged.

    Raises:
        DataDamaged: The PEM block or the base64 is malformed.
    """
    beginning = data[:4096]
    if looks_like_pem(beginning):
        body = _find_pem_body(_trim_text(data))
        return memoryview(_decode_base64(body))
    if data[:1] != b"\x30" and looks_like_base64(beginning):
        return memoryview(_decode_base64(_trim_text(data)))
    return memoryview(data)


def looks_like_pem(data: bytes) -> bool:
    """Return whether a file's first bytes are the beginning of a PEM block."""
    return _trim_text(data).startswith(b"-----BEGIN")


def looks_like_base64(data: bytes) -> bool:
    """Return whether a file's first bytes are the base64 of an ASN.1 SEQUENCE, which begins with ``M``."""
    return re.fullmatch(rb"M[A-Za-z0-9+/=\s]+", _trim_text(data)) is not None


def decode_first_bytes(data: bytes) -> bytes:
    """Return the first decoded bytes of a PEM or base64 file, for detecting its type. Other data is returned as is."""
    text = _trim_text(data[:4096])
    begin_line = _PEM_BEGIN.match(text)
    if begin_line is not None:
        text = text[begin_line.end() :]
    elif not text.startswith(b"M"):
        return data

    digits = b"".join(text[:400].split())
    whole_groups = digits[: len(digits) // 4 * 4]
    try:
        return binascii.a2b_base64(whole_groups)
    except binascii.Error:
        return b""


def _trim_text(data: bytes) -> bytes:
    """Remove leading white space from a text, and what Windows adds: a byte-order mark and the NUL bytes of UTF-16.

    The text is not split into lines, because it may be very large.
    """
    if b"\0" in data[:8]:
        data = data.replace(b"\0", b"")
    return data.lstrip(_LEADING_BYTES)


def wrap_in_content_info(content: bytes, content_type: bytes) -> bytes:
    """Wrap CMS content in a ContentInfo, so that other tools can read it. Plain data is returned unchanged."""
    if content_type == DATA:
        return content
    return der.write(der.SEQUENCE, content_type, der.write(0xA0, content))


def is_unencrypted_type(content_type: bytes) -> bool:
    """Return whether a DER-encoded OID is a known CMS content type that is not encrypted."""
    return content_type in _OTHER_TYPES and content_type not in _UNSUPPORTED_ENCRYPTED_TYPES


def parse_envelope(message: Buffer, content_info: ContentInfo | None = None) -> Envelope:
    """Parse an EnvelopedData or AuthEnvelopedData message without decrypting it.

    Args:
        content_info: The result of ``read_content_info``, if the caller already has it.

    Raises:
        NotEncrypted: The message is of a type that is not encrypted.
        DataDamaged, DataUnsupported, DataTooLarge: The message is malformed, is unsupported, or exceeds a limit.
    """
    with ber_walk.ElementBudget():
        if content_info is None:
            content_info = read_content_info(message)
        return _parse_enveloped_content(message, content_info)


def _parse_enveloped_content(message: Buffer, content_info: ContentInfo) -> Envelope:
    """Parse the enveloped data in a ContentInfo, and translate parser exceptions to DataDamaged."""
    message_type, content = content_info
    require_enveloped(message_type)
    if content is None:
        raise DataDamaged("the message has no content")

    try:
        return _read_envelope_fields(message, content, message_type == AUTH_ENVELOPED_DATA)
    except FormatError as error:
        raise DataDamaged(f"the message cannot be read ({error})") from error
    except (IndexError, ValueError) as error:
        raise DataDamaged("the message cannot be read: a required element is missing") from error


def require_enveloped(content_type: bytes) -> None:
    """Raise NotEncrypted or DataUnsupported unless a CMS content type is EnvelopedData or AuthEnvelopedData."""
    if content_type in _OTHER_TYPES and content_type not in _UNSUPPORTED_ENCRYPTED_TYPES:
        raise NotEncrypted(f"there is nothing to decrypt: it is {_OTHER_TYPES[content_type]}")
    if content_type in _UNSUPPORTED_ENCRYPTED_TYPES:
        raise DataUnsupported(f"it is {_OTHER_TYPES[content_type]}, which is unsupported")
    if content_type not in (ENVELOPED_DATA, AUTH_ENVELOPED_DATA):
        raise DataUnsupported(f"the message type is unsupported ({recipients.format_oid(content_type)})")


def decrypt_envelope(
    envelope: Envelope, keys: Sequence[Decryptor], parse_content: envelopes.ContentParser | None = None
) -> DecryptedMessage:
    """Decrypt a parsed CMS message, trying first the keys that match a recipient, then keys without certificates.

    If no key matches a recipient, the remaining keys are tried as well: a certificate may have been renewed for the
    same key, or the message may encode the issuer's name with another string type.

    Args:
        parse_content: Called with each plaintext. If it raises DataNotOpened, the next key is tried.

    Raises:
        NoKeyForData: None of the keys is a recipient.
        DataNotOpened: The key is wrong, or the message was altered.
        DataUnsupported, TokenError: An algorithm is unsupported, or a token failed.
    """
    named: list[envelopes.Candidate] = []
    without_certificates: list[envelopes.Candidate] = []
    not_named: list[envelopes.Candidate] = []
    for encrypted_key in envelope.keys:
        for key in keys:
            is_recipient = key.matches_recipient(encrypted_key)
            if is_recipient is None:
                without_certificates.append((encrypted_key, key))
            elif is_recipient:
                named.append((encrypted_key, key))
            else:
                not_named.append((encrypted_key, key))

    search = envelopes.KeySearch(envelope, parse_content)
    search.try_keys(named, named=True)
    if not search.is_certain:
        search.try_keys(without_certificates, named=False)
    if not search.is_certain and not named:
        search.try_unnamed_keys(not_named)
    return search.get_best_result()


# --- Parsing ---------------------------------------------------------------------------------------------------------


def _find_pem_body(data: bytes) -> bytes:
    """Return the base64 text of the PEM block at the beginning of the data, without any PEM headers."""
    begin_line = _PEM_BEGIN.match(data)
    end = -1
    if begin_line is not None:
        end = data.find(b"-----END " + begin_line[1] + b"-----", begin_line.end())
    if begin_line is None or end < 0:
        raise DataDamaged("the PEM block has no END line")

    body = data[begin_line.end() : end].replace(b"\r", b"").strip()
    return body.rsplit(b"\n\n", 1)[-1]  # a blank line follows the headers


def _decode_base64(text: bytes) -> bytes:
    """Decode the base64 of a CMS message, and raise DataDamaged if it is malformed."""
    try:
        return base64.b64decode(text)
    except (binascii.Error, ValueError) as error:
        raise DataDamaged("the message's base64 is truncated or altered") from error


def read_content_info(message: Buffer) -> ContentInfo:
    """Return the content type of a CMS message as a DER-encoded OID, and the position of its content, if any.

    Raises:
        DataDamaged: The data is not a CMS message.
    """
    tag, start, stop, _end = ber_walk.read_element(message, 0, len(message))
    if tag != der.SEQUENCE:
        raise DataDamaged("it is not a CMS or PKCS#7 message")

    fields = ber_walk.walk_children(message, start, stop)
    tag, oid_start, oid_stop, _end = next(fields, (0, 0, 0, 0))
    if tag != der.OID or oid_stop - oid_start > 64:
        raise DataDamaged("it is not a CMS or PKCS#7 message")
    content_type = bytes(message[oid_start - 2 : oid_stop])  # with its tag and length

    tag, content_start, content_stop, _end = next(fields, (0, 0, 0, 0))
    if tag != 0xA0:
        return content_type, None
    return content_type, ber_walk.read_element(message, content_start, content_stop)


def _read_envelope_fields(data: Buffer, content: ber_walk.Element, is_auth_enveloped: bool) -> Envelope:
    """Parse the fields of EnvelopedData (RFC 5652 section 6.1) or AuthEnvelopedData (RFC 5083 section 2.1)."""
    tag, start, stop, _end = content
    fields = list(recipients.walk_fields(data, start, stop))
    if tag != der.SEQUENCE or not fields or fields[0].tag != der.INTEGER:
        raise DataDamaged("it is not an encrypted message")

    del fields[0]  # version
    if fields and fields[0].tag == 0xA0:
        del fields[0]  # originatorInfo
    if len(fields) < 2 or fields[0].tag != der.SET or fields[1].tag != der.SEQUENCE:
        raise DataDamaged("it is not an encrypted message")
    recipient_infos, encrypted_content_info, *trailing_fields = fields

    encrypted_keys, unsupported_recipients = recipients.read_recipient_infos(data, recipient_infos.element)
    content_type, cipher, pieces = _read_encrypted_content(data, encrypted_content_info)

    auth_tag = b""
    aad = b""
    if is_auth_enveloped:
        if not cipher.authenticated:
            raise DataDamaged("the content cipher is invalid for this message type")
        auth_tag, aad = read_authentication(data, trailing_fields)
    elif cipher.authenticated:  # BouncyCastle writes this, with the tag appended to the ciphertext
        pieces, auth_tag = _split_off_auth_tag(pieces)
        cipher = replace(cipher, tag_size=len(auth_tag))
    return Envelope(tuple(encrypted_keys), tuple(unsupported_recipients), content_type, cipher, pieces, auth_tag, aad)


def _split_off_auth_tag(pieces: Sequence[Buffer]) -> tuple[Sequence[Buffer], bytes]:
    """Split the last 16 bytes, an AEAD tag, off a ciphertext in pieces; return the remaining pieces and the tag.

    The size is fixed, whatever tag size the CMS message states.
    """
    remaining = list(pieces)
    tag = b""
    while remaining and len(tag) < _TAG_SIZE:
        last_piece = remaining.pop()
        tag_start = max(0, len(last_piece) - _TAG_SIZE + len(tag))
        tag = bytes(last_piece[tag_start:]) + tag
        if tag_start:
            remaining.append(last_piece[:tag_start])

    if len(tag) < _TAG_SIZE:
        raise DataDamaged("the message is truncated: its content is shorter than an authentication tag")
    return remaining, tag


def _read_encrypted_content(
    data: Buffer, encrypted_content_info: recipients.Field
) -> tuple[bytes, content_ciphers.ContentCipher, Sequence[Buffer]]:
    """Return the content type, the cipher and the ciphertext pieces of an EncryptedContentInfo."""
    _tag, start, stop, _end = encrypted_content_info.element
    fields = list(recipients.walk_fields(data, start, stop))
    if len(fields) < 2 or fields[0].tag != der.OID or fields[1].tag != der.SEQUENCE:
        raise DataDamaged("the encrypted content has no cipher")

    content_type = bytes(data[fields[0].start : fields[0].end])
    algorithm = recipients.parse_small_element(data, fields[1].start, fields[1].end)
    cipher = read_content_cipher(algorithm)

    if len(fields) < 3 or fields[2].tag & ~ber_walk.CONSTRUCTED != 0x80:
        raise DataDamaged("the message has no encrypted content: the content is detached or truncated")
    return content_type, cipher, ber_walk.read_octet_string(data, fields[2].element)


def read_content_cipher(algorithm_identifier: der.Element) -> content_ciphers.ContentCipher:
    """Return the content cipher that a ContentEncryptionAlgorithmIdentifier describes."""
    fields = algorithm_identifier.children()
    parameters = fields[1] if len(fields) > 1 else None
    return content_ciphers.parse_algorithm(fields[0].whole, parameters)


def read_authentication(data: Buffer, trailing_fields: Sequence[tuple[int, int, int, int, int]]) -> tuple[bytes, bytes]:
    """Return the authentication tag and the additional authenticated data of AuthEnvelopedData (RFC 5083 section 2.2).

    Args:
        data: The encoded message, or its end.
        trailing_fields: For each BER element after the encrypted content, its tag and four offsets in ``data``: the
            start and end of its content, and its own end and start.
    """
    fields = [recipients.Field(*field) for field in trailing_fields[:2]]  # the optional authAttrs, and the mac

    aad = b""
    if fields and fields[0].tag == 0xA1:
        auth_attrs = fields.pop(0)
        attributes = recipients.parse_small_element(data, auth_attrs.start, auth_attrs.end)
        aad = der.write(der.SET, attributes.body)  # they are authenticated with the tag of a SET

    if not fields or fields[0].tag & ~ber_walk.CONSTRUCTED != der.OCTET_STRING:
        raise DataDamaged("the message has no authentication tag")
    auth_tag = b"".join(bytes(piece) for piece in ber_walk.read_octet_string(data, fields[0].element))
    return auth_tag, aad
