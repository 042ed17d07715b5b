# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write age identity files (C2SP age.md), whose identities are X25519 keys in Bech32 (BIP 173).

Invariants:

- All 256 bits of an identity are kept, so a recovered line equals the original.
- A line that may hold a secret is either a key or has a ``problem``. Messages never quote a line.
- An edit keeps every other line byte for byte. Only a byte order mark, which age refuses, is dropped.
"""

from __future__ import annotations

import codecs
import hashlib
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from ...._base import fips
from ...._base.errors import AlgorithmUnavailable, FormatError, KeyUnreadable
from ...._base.model import KeyFacts, PrivateKey
from ...._base.remedies import offer
from .. import der, pkcs8

PLUGIN = "a plugin identity, which is not supported"
POST_QUANTUM = "a post-quantum identity, which is not supported"
COMMENTED_OUT = "a comment that contains an identity"
INVALID = "not a valid age identity"

_X25519 = "1.3.101.110"
_IDENTITY_PREFIX = "age-secret-key-"
_MARKERS = (b"AGE-SECRET-KEY-1", b"AGE-SECRET-KEY-PQ-1", b"AGE-PLUGIN-")
_ALPHABET = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)


@dataclass(frozen=True)
class Line:
    """One line of an identity file; a comment or an empty line has neither ``key`` nor ``problem``.

    Attributes:
        number: Counted from 1.
        text: The line with its line break.
        problem: What the line is instead of a key: PLUGIN, POST_QUANTUM, COMMENTED_OUT or INVALID.
    """

    number: int
    text: bytes = field(repr=False)
    key: PrivateKey | None = None
    problem: str = ""


def is_encrypted(data: bytes) -> bool:
    """Return whether the data was encrypted by age, as an identity file with a passphrase is."""
    return data.lstrip().startswith((b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE-----"))


def read_lines(data: bytes) -> list[Line]:
    """Parse an identity file; raise KeyUnreadable if it is encrypted or in UTF-16, or FIPS mode refuses it."""
    if is_encrypted(data):
        raise KeyUnreadable(
            "an encrypted identity file is not supported", offer("decrypt it with age --decrypt", "correct")
        )
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise KeyUnreadable(
            "the file is in UTF-16, which age cannot read", offer("convert it with iconv -f UTF-16 -t UTF-8", "correct")
        )
    return [_read_line(number, text) for number, text in enumerate(_split_lines(data), 1)]


def list_keys(lines: Iterable[Line]) -> dict[str, PrivateKey]:
    """Return the distinct X25519 identities by recipient, in the order of the file."""
    return {encode_recipient(line.key.facts.public_key): line.key for line in lines if line.key}


def encode_recipient(public_key: bytes) -> str:
    """Return the recipient (``age1...``) for the DER SubjectPublicKeyInfo of an X25519 key."""
    return _encode_bech32("age", public_key[-32:])


def encode_identity(key: PrivateKey) -> bytes:
    """Return a key as ``AGE-SECRET-KEY-1...``; raise FormatError unless it is an X25519 key."""
    info = pkcs8.parse(key.pkcs8)
    if info.algorithm_oid != _X25519:
        raise FormatError(f"an age identity is an x25519 key, not {key.facts.algorithm}")
    return _encode_bech32(_IDENTITY_PREFIX, der.read(info.key).body).upper().encode()


def build_key(secret: bytes) -> PrivateKey:
    """Return the identity with these 32 bytes. The format has no other use, so it binds the usage."""
    info = pkcs8.PrivateKeyInfo(_X25519, None, der.write(der.OCTET_STRING, secret))
    info = pkcs8.bind_usage(info, "key_agreement")
    try:
        public_key = pkcs8.extract_public_key(info)
    except AlgorithmUnavailable as error:
        alternative = "age has no approved key type, so manage this identity on a host that is not in FIPS mode"
        raise AlgorithmUnavailable(fips.explain("x25519 keys", alternative), algorithm=error.algorithm) from error
    facts = KeyFacts(hashlib.sha256(public_key).hexdigest(), "x25519", public_key, info.usage, "age")
    return PrivateKey(pkcs8.encode(info), facts)


def add_identity(data: bytes, key: PrivateKey, *, first: bool) -> bytes:
    """Return a file's content with an identity, and a comment with its recipient, at the top or at the end."""
    data = data.removeprefix(codecs.BOM_UTF8)
    line_break = b"\r\n" if b"\r\n" in data else b"\n"
    entry = _build_comment(key) + line_break + encode_identity(key) + line_break
    if first:
        return entry + data
    if data and not data.endswith(b"\n"):
        data += line_break
    return data + entry


def remove_identities(data: bytes, key_ids: Collection[str]) -> bytes:
    """Return a file's content without these identities, and without the comments that state their recipients."""
    lines = read_lines(data)
    removed = {line.number: line.key for line in lines if line.key and line.key.facts.key_id in key_ids}
    # Scripts take the recipient from this comment, so it must not outlive its identity.
    comments = {_build_comment(key) for key in removed.values()}
    return b"".join(line.text for line in lines if line.number not in removed and line.text.strip() not in comments)


def _split_lines(data: bytes) -> list[bytes]:
    return data.removeprefix(codecs.BOM_UTF8).splitlines(keepends=True)


def _build_comment(key: PrivateKey) -> bytes:
    """Return the comment that age-keygen writes above an identity."""
    return b"# public key: " + encode_recipient(key.facts.public_key).encode()


def _read_line(number: int, text: bytes) -> Line:
    content = text.strip()
    if not content or content.startswith(b"#"):
        has_identity = any(marker in content for marker in _MARKERS)
        return Line(number, text, problem=COMMENTED_OUT if has_identity else "")
    if content.startswith(b"AGE-PLUGIN-"):
        return Line(number, text, problem=PLUGIN)
    if content.startswith(b"AGE-SECRET-KEY-PQ-"):
        return Line(number, text, problem=POST_QUANTUM)
    secret = _decode_identity(content.decode("ascii", "replace"))
    if secret is None:
        return Line(number, text, problem=INVALID)
    return Line(number, text, build_key(secret))


def _decode_identity(text: str) -> bytes | None:
    """Return the 32 bytes of an identity, or None unless the text is exactly their encoding."""
    letters = text.lower()[len(_IDENTITY_PREFIX) + 1 : -6]
    if len(letters) != 52 or not set(letters) <= set(_ALPHABET):
        return None
    number = 0
    for letter in letters:
        number = number << 5 | _ALPHABET.index(letter)
    secret = (number >> 4).to_bytes(32, "big")
    # Encoding it again verifies the prefix, the case, the padding and the checksum.
    return secret if _encode_bech32(_IDENTITY_PREFIX, secret).upper() == text else None


def _encode_bech32(prefix: str, data: bytes) -> str:
    """Encode 32 bytes, which four zero bits pad to 52 groups of five bits."""
    groups = _split_bits(int.from_bytes(data, "big") << 4, 52)
    high_bits = [ord(letter) >> 5 for letter in prefix]
    low_bits = [ord(letter) & 31 for letter in prefix]
    checksum = 1
    for value in high_bits + [0] + low_bits + groups + [0] * 6:
        overflow = checksum >> 25
        checksum = (checksum & 0x1FFFFFF) << 5 ^ value
        for bit, term in enumerate(_GENERATOR):
            if overflow >> bit & 1:
                checksum ^= term
    groups += _split_bits(checksum ^ 1, 6)
    return prefix + "1" + "".join(_ALPHABET[group] for group in groups)


def _split_bits(number: int, count: int) -> list[int]:
    """Split a number into ``count`` groups of five bits, the most significant first."""
    return [number >> 5 * index & 31 for index in reversed(range(count))]
