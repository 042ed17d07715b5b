# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find private keys, certificates and CSRs in the content of one file.

Invariants:

- The first bytes decide whether a file is examined at all (``is_candidate``); its name never does.
- No result contains an unencrypted private key. ``FoundKey.encrypted_data`` is an encrypted one, and is kept only if a
  passphrase may be tried on it later. No file content appears in a message.
- Any input produces a ``Contents``: data that resembles a key but cannot be parsed becomes a key with an error. The
  work is proportional to the size of the input, and no key is derived from a passphrase here.
- A PEM block whose body is not Base64 is text about keys, which is common in source code, and not a key.
- Certificates are found by embedded.py, as they are when a key is archived.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from dataclasses import replace

from ..._base.errors import FormatError, KeyUnreadable
from ..keys import der, pem
from ..keys.containers import keystore, putty
from ..usage import embedded
from ..usage.directory_walk import HEAD_SIZE
from . import age_identities, keystores, tpm_keys, wireguard_keys
from .found_keys import MAX_KEYS_PER_FILE, Contents, FoundKey, build_unread_key, read_key

#: A file counts as text if this many leading bytes contain no NUL.
TEXT_SIZE = 512
#: The limit per file.
_MAX_UNREADABLE_KEYS = 16

_SSH1_MAGIC = b"SSH PRIVATE KEY FILE FORMAT 1.1\n\0"
_BEGIN = b"-----BEGIN "
_AGE = b"AGE-"
_UTF_16_BOMS = (b"\xff\xfe", b"\xfe\xff")
#: ``_BEGIN`` in UTF-16 of either byte order, for files without a byte order mark.
_BEGIN_UTF_16 = _BEGIN.decode("ascii").encode("utf-16-le")[:-1]
#: "-----BEGIN" in Base64, for PEM inside YAML or JSON, as Kubernetes stores it.
_BEGIN_BASE64 = b"LS0tLS1CRUdJTi"
_BASE64_PEM = re.compile(rb"LS0tLS1CRUdJTi[A-Za-z0-9+/]{64,}={0,2}")

#: The length octets of a DER or BER element.
_LENGTH = rb"(?:[\x00-\x80]|\x81.|\x82..|\x83...|\x84....)"
#: A SEQUENCE that begins with a version number. The groups are the version and the tag of the next element.
_VERSIONED_SEQUENCE = re.compile(rb"\x30" + _LENGTH + rb"\x02\x01([\x00-\x03])([\x02\x04\x30])", re.S)
#: PrivateKeyInfo up to the algorithm's OID. No other structure begins this way.
_PKCS8 = re.compile(rb"\x30" + _LENGTH + rb"\x02\x01[\x00\x01]\x30" + _LENGTH + rb"\x06[\x03-\x0b]", re.S)
#: EncryptedPrivateKeyInfo, which begins with an AlgorithmIdentifier of PKCS#5 or PKCS#12.
_ENCRYPTED_PKCS8 = re.compile(
    rb"\x30" + _LENGTH + rb"\x30" + _LENGTH + rb"\x06.\x2a\x86\x48\x86\xf7\x0d\x01[\x05\x0c]", re.S
)
_SIGNED_DATA = re.compile(rb"\x30" + _LENGTH + rb"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02", re.S)
_NESTED_SEQUENCE = re.compile(rb"\x30" + _LENGTH + rb"\x30", re.S)

_DER_PATTERNS = (_NESTED_SEQUENCE, _VERSIONED_SEQUENCE, _SIGNED_DATA)
#: The first bytes of the formats other than PEM in ASCII.
_MAGIC_PREFIXES = (b"\x30", putty.MAGIC, _SSH1_MAGIC, *_UTF_16_BOMS, *keystore.CONTAINERS)

#: The start of the body of a real PEM block: optional headers, then Base64.
_REAL_BODY = re.compile(rb"\s+(?:[ \t]*[A-Za-z][A-Za-z-]{0,40}:[^\n]{0,200}\n){0,8}\s{0,200}[A-Za-z0-9+/]{16}")
_PEM_BLOCK = re.compile(
    rb"^-----BEGIN [A-Z0-9 ]+-----\r?$(?:\n(?!-----)[^\n]*)*\n-----END [A-Z0-9 ]+-----", re.MULTILINE
)
#: Comments, and the lines that ``openssl pkcs12`` and ``openssl x509 -text`` write before a PEM block.
_ANNOTATION = re.compile(rb"[\s#]|$|(?:Bag|Key) Attributes|subject=|issuer=|Certificate:")
_UTF8_BOM = b"\xef\xbb\xbf"


def is_only_pem_or_der(content: bytes) -> bool:
    """Return whether a file contains only DER, or only PEM blocks and comments.

    A configuration file with embedded PEM does not qualify, because it must not be replaced.
    """
    if der.looks_like_sequence(content) and not pem.looks_like_pem(content):
        return True

    other_text, block_count = _PEM_BLOCK.subn(b"", content.removeprefix(_UTF8_BOM))
    if block_count == 0 or b"-----BEGIN " in other_text:
        return False
    return all(_ANNOTATION.match(line) for line in other_text.splitlines())


def is_candidate(head: bytes) -> bool:
    """Return whether a file may contain keys, certificates or CSRs.

    Args:
        head: The first ``HEAD_SIZE`` bytes of the file, or all of a smaller file.
    """
    # A search spends a quarter of its time here, so the work per file is kept small.
    if head.startswith(_MAGIC_PREFIXES) and (head[0] != 0x30 or any(pattern.match(head) for pattern in _DER_PATTERNS)):
        return True
    if head.find(0, 0, TEXT_SIZE) >= 0:  # a binary file, or UTF-16
        return _BEGIN in head or _BEGIN_UTF_16 in head
    if len(head) == HEAD_SIZE:  # a longer text file may have a PEM block further on
        return True
    # Searching for one byte is many times faster than searching for a string, and most files do not have the byte.
    if b"G" in head and (_BEGIN in head or _AGE in head):
        return True
    return (b"J" in head and _BEGIN_BASE64 in head) or (b"=" in head and wireguard_keys.is_candidate(head))


def read(data: bytes, path: str = "") -> Contents:
    """Return the private keys, certificates and CSRs in a file's content. Only a bare WireGuard key needs a path."""
    if data.startswith(_UTF_16_BOMS) or _BEGIN_UTF_16 in data:
        data = data.replace(b"\0", b"")
    has_pem = _BEGIN in data
    has_base64_pem = _BEGIN_BASE64 in data
    is_binary = data[:1] == b"\x30" or data[:4] in keystore.CONTAINERS

    all_keys = list(_find_keys(data, has_pem, has_base64_pem))
    if all_keys and (has_pem or has_base64_pem) and not is_only_pem_or_der(data):
        all_keys = [replace(key, is_embedded=True) for key in all_keys]
    if _AGE in data:
        all_keys += age_identities.find(data)
    all_keys += wireguard_keys.find(data, path)
    keys, limit_messages = _limit_keys(all_keys)

    certificates = []
    problems = []
    locked = False
    # Most files have none of these, and are not searched for certificates.
    if has_pem or has_base64_pem or is_binary:
        for found in embedded.find(data):
            if isinstance(found, bytes):
                certificates.append(found)
            elif isinstance(found, embedded.Damaged):
                problems.append(found.description)
            elif isinstance(found, embedded.EncryptedPkcs12):
                locked = True
    return Contents(keys, tuple(certificates), (*problems, *limit_messages), locked)


def _find_keys(data: bytes, has_pem: bool, has_base64_pem: bool) -> Iterator[FoundKey]:
    """Yield the private keys in a file's content, in all supported formats.

    The flags tell whether to look also for PEM blocks, and for PEM blocks that are encoded in Base64 once more.
    """
    if data[:4] in keystore.CONTAINERS:
        yield from keystores.read_java_keystore(data)
    elif data.startswith(putty.MAGIC):
        yield keystores.read_putty_key(data)
    elif data.startswith(_SSH1_MAGIC):
        yield build_unread_key("ssh1")
    elif data[:1] == b"\x30":
        yield from _find_der_keys(data)

    if has_pem:
        yield from _find_pem_keys(data)
    if has_base64_pem:
        for match in _BASE64_PEM.finditer(data):
            yield from _find_pem_keys(_decode_base64(match.group()))


def _limit_keys(keys: list[FoundKey]) -> tuple[tuple[FoundKey, ...], tuple[str, ...]]:
    """Cap the number of private keys reported for one file; return those kept, and a message if any are omitted.

    This keeps one file from crowding out the other results of a search. Unreadable keys have a lower limit.
    """
    kept = []
    unreadable_count = 0
    for key in keys:
        if key.error is not None:
            unreadable_count += 1
            if unreadable_count > _MAX_UNREADABLE_KEYS:
                continue
        kept.append(key)
    kept = kept[:MAX_KEYS_PER_FILE]

    omitted = len(keys) - len(kept)
    if omitted:
        return tuple(kept), (f"{omitted} more blocks that look like private keys",)
    return tuple(kept), ()


# --- PEM ----------------------------------------------------------------------------------------------------------


def _find_pem_keys(data: bytes) -> Iterator[FoundKey]:
    """Yield a key for each PEM or OpenPGP private key block."""
    for block in pem.split(data):
        if block.label == "PGP PRIVATE KEY BLOCK" and block.is_complete:
            yield build_unread_key("openpgp")
        elif block.label.endswith("PRIVATE KEY") and _REAL_BODY.match(block.body):
            yield _read_pem_key(block)


def _read_pem_key(block: pem.RawBlock) -> FoundKey:
    """Describe the private key in a PEM block by its format and public key, or by the reason why it is unreadable."""
    if not block.is_complete:
        return FoundKey(None, None, error=KeyUnreadable("not a readable private key: a PEM block is truncated"))
    if block.label == "TSS2 PRIVATE KEY":
        return tpm_keys.read(block)
    label_suffix = block.label.encode("ascii") + b"-----\n"
    return read_key(b"-----BEGIN " + label_suffix + block.body.strip() + b"\n-----END " + label_suffix)


def _decode_base64(text: bytes) -> bytes:
    """Decode Base64 regardless of its padding; return no bytes if it is invalid."""
    unpadded = text.rstrip(b"=")
    padding = b"=" * (-len(unpadded) % 4)
    try:
        return base64.b64decode(unpadded + padding)
    except (ValueError, binascii.Error):
        return b""


# --- DER and BER --------------------------------------------------------------------------------------------------


def _find_der_keys(data: bytes) -> Iterator[FoundKey]:
    """Yield the private keys in DER or BER data: PKCS#8, PKCS#12 or a traditional format."""
    if _ENCRYPTED_PKCS8.match(data):
        if _has_encrypted_pkcs8_fields(data):
            yield read_key(_strip_trailing_bytes(data))
        return

    match = _VERSIONED_SEQUENCE.match(data)
    if match is None:
        return
    version, next_tag = match.groups()
    if version == b"\x03" and next_tag == b"\x30":
        yield from keystores.read_pkcs12_file(data)
    elif version in b"\x00\x01" and (_PKCS8.match(data) or _is_traditional(data)):
        yield read_key(_strip_trailing_bytes(data))


def _strip_trailing_bytes(data: bytes) -> bytes:
    """Remove any bytes after the first DER element, because OpenSSL also accepts a key file with such bytes."""
    try:
        return der.read_first(data).whole
    except FormatError:
        return data


def _has_encrypted_pkcs8_fields(data: bytes) -> bool:
    """Return whether DER data has the fields of an EncryptedPrivateKeyInfo: a SEQUENCE and an OCTET STRING."""
    try:
        tags = [element.tag for element in der.read_first(data).children()]
    except FormatError:
        return False
    return tags == [der.SEQUENCE, der.OCTET_STRING]


def _is_traditional(data: bytes) -> bool:
    """Return whether DER data has the fields of an RSA (RFC 8017), DSA or EC (RFC 5915) private key."""
    try:
        tags = [element.tag for element in der.read_first(data).children()]
    except FormatError:
        return False

    if tags[1:2] == [der.OCTET_STRING]:  # EC, with optional parameters and public key
        return set(tags[2:]) <= {0xA0, 0xA1}

    dsa_tags = [der.INTEGER] * 6
    rsa_tags = [der.INTEGER] * 9
    multi_prime_rsa_tags = [*rsa_tags, der.SEQUENCE]
    return tags in (dsa_tags, rsa_tags, multi_prime_rsa_tags)
