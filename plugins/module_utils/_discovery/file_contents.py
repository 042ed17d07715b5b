# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the bytes of one file hold: private keys, certificates, certificate requests.

Invariants:

- The first bytes decide whether a file is looked into at all (``is_candidate``); its name never does.
- Nothing that is returned holds a private key in clear. ``FoundKey.sealed`` is an encrypted one, kept only where a
  passphrase may be tried on it later. No content gets into a message.
- Whatever the bytes are, the answer is a ``Contents``: what looks like a key and cannot be read is a key with an error.
  The work is in proportion to the bytes, and nothing is derived from a passphrase here.
- A block of PEM whose body is no base64 is text about keys (source code is full of it), not a key.
- Certificates are found by embedded.py, as they are when a key is archived.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import keystores
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.found_keys import (
    Contents,
    FoundKey,
    make_unopened,
    read_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyUnreadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import keystore, putty
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import embedded
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.folder_walk import HEAD_SIZE

#: Of the first bytes, those in which text has no NUL.
TEXT_SIZE = 512
#: Of one file.
_MOST_KEYS, _MOST_UNREADABLE = 500, 16
_SSH1 = b"SSH PRIVATE KEY FILE FORMAT 1.1\n\0"
_BEGIN = b"-----BEGIN "
_UTF_16 = (b"\xff\xfe", b"\xfe\xff")
#: The same in UTF-16 of either kind, where no mark says so.
_BEGIN_WIDE = _BEGIN.decode("ascii").encode("utf-16-le")[:-1]
#: "-----BEGIN" in base64: PEM inside YAML or JSON, as Kubernetes keeps it.
_BEGIN_ENCODED = b"LS0tLS1CRUdJTi"
_ENCODED = re.compile(rb"LS0tLS1CRUdJTi[A-Za-z0-9+/]{64,}={0,2}")

_LENGTH = rb"(?:[\x00-\x80]|\x81.|\x82..|\x83...|\x84....)"
_INTEGER_FIRST = re.compile(rb"\x30" + _LENGTH + rb"\x02\x01([\x00-\x03])([\x02\x04\x30])", re.S)
#: PrivateKeyInfo up to the algorithm's identifier: nothing else begins so.
_PKCS8 = re.compile(rb"\x30" + _LENGTH + rb"\x02\x01[\x00\x01]\x30" + _LENGTH + rb"\x06[\x03-\x0b]", re.S)
#: EncryptedPrivateKeyInfo: the AlgorithmIdentifier of PKCS#5 or PKCS#12 comes first.
_ENCRYPTED = re.compile(rb"\x30" + _LENGTH + rb"\x30" + _LENGTH + rb"\x06.\x2a\x86\x48\x86\xf7\x0d\x01[\x05\x0c]", re.S)
_SIGNED_DATA = re.compile(rb"\x30" + _LENGTH + rb"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02", re.S)
_SEQUENCES = re.compile(rb"\x30" + _LENGTH + rb"\x30", re.S)

_DER = (_SEQUENCES, _INTEGER_FIRST, _SIGNED_DATA)
#: With one of these begins what is no PEM.
_MARKS = (b"\x30", putty.MAGIC, _SSH1, *_UTF_16, *keystore.CONTAINERS)

#: What follows the first line of a true block: headers perhaps, then base64.
_REAL_BODY = re.compile(rb"\s+(?:[ \t]*[A-Za-z][A-Za-z-]{0,40}:[^\n]{0,200}\n){0,8}\s{0,200}[A-Za-z0-9+/]{16}")


def is_candidate(head: bytes) -> bool:
    """Whether a file that begins so, with HEAD_SIZE bytes or all of its own, may hold anything of this kind."""
    # A quarter of a search's time goes in here, so little is looked up for each file.
    if head.startswith(_MARKS) and (head[0] != 0x30 or any(kind.match(head) for kind in _DER)):
        return True
    if head.find(0, 0, TEXT_SIZE) >= 0:
        return _BEGIN in head or _BEGIN_WIDE in head
    # A search for one byte is many times faster than one for a word, and most files do not have the byte.
    return len(head) == HEAD_SIZE or (b"G" in head and _BEGIN in head) or (b"J" in head and _BEGIN_ENCODED in head)


def read(data: bytes) -> Contents:
    """What is in a file with this content."""
    if data.startswith(_UTF_16) or _BEGIN_WIDE in data:
        data = data.replace(b"\0", b"")
    is_pem = _BEGIN in data
    is_encoded = _BEGIN_ENCODED in data
    is_binary = data[:1] == b"\x30" or data[:4] in keystore.CONTAINERS
    keys, beyond = _bound(list(_find_keys(data, is_pem, is_encoded)))
    # Most files have none of this, and are not searched any further.
    pieces = embedded.find(data) if is_pem or is_encoded or is_binary else ()
    damaged = (piece.what for piece in pieces if isinstance(piece, embedded.Damaged))
    locked = any(isinstance(piece, embedded.Locked) for piece in pieces)
    return Contents(keys, tuple(piece for piece in pieces if isinstance(piece, bytes)), (*damaged, *beyond), locked)


def _find_keys(data: bytes, is_pem: bool, is_encoded: bool) -> Iterator[FoundKey]:
    if data[:4] in keystore.CONTAINERS:
        yield from keystores.read_java_keystore(data)
    elif data.startswith(putty.MAGIC):
        yield keystores.read_putty_key(data)
    elif data.startswith(_SSH1):
        yield make_unopened("ssh1")
    elif data[:1] == b"\x30":
        yield from _read_der(data)
    if is_pem:
        yield from _in_pem(data)
    if is_encoded:
        for match in _ENCODED.finditer(data):
            yield from _in_pem(_decode(match.group()))


def _bound(keys: list[FoundKey]) -> tuple[tuple[FoundKey, ...], tuple[str, ...]]:
    """No one file fills the result, and least with what only looks like keys."""
    unreadable = [key for key in keys if key.error is not None][_MOST_UNREADABLE:]
    dropped = {id(key) for key in unreadable}
    kept = tuple(key for key in keys if id(key) not in dropped)
    beyond = len(keys) - len(kept[:_MOST_KEYS])
    return kept[:_MOST_KEYS], (f"{beyond} more blocks that look like private keys",) if beyond else ()


# --- PEM ----------------------------------------------------------------------------------------------------------


def _in_pem(data: bytes) -> Iterator[FoundKey]:
    for piece in pem.split(data):
        if piece.label == "PGP PRIVATE KEY BLOCK" and piece.whole:
            yield make_unopened("openpgp")
        elif piece.label.endswith("PRIVATE KEY") and _REAL_BODY.match(piece.body):
            yield _read_pem_key(piece)


def _read_pem_key(piece: pem.Piece) -> FoundKey:
    if not piece.whole:
        return FoundKey(None, None, None, KeyUnreadable("not a readable private key: a PEM block is truncated"))
    mark = piece.label.encode("ascii") + b"-----\n"
    return read_key(b"-----BEGIN " + mark + piece.body.strip() + b"\n-----END " + mark)


def _decode(text: bytes) -> bytes:
    whole = text.rstrip(b"=")
    try:
        return base64.b64decode(whole + b"=" * (-len(whole) % 4))
    except (ValueError, binascii.Error):
        return b""


# --- DER and BER --------------------------------------------------------------------------------------------------


def _read_der(data: bytes) -> Iterator[FoundKey]:
    if _ENCRYPTED.match(data):
        if _is_pair(data):
            yield read_key(_trim(data))
        return
    first = _INTEGER_FIRST.match(data)
    if first is None:
        return
    version, following = first.groups()
    if version == b"\x03" and following == b"\x30":
        yield from keystores.read_pkcs12_file(data)
    elif version in b"\x00\x01" and (_PKCS8.match(data) or _is_traditional(data)):
        yield read_key(_trim(data))


def _trim(data: bytes) -> bytes:
    """Without what follows the key: openssl reads such a file too."""
    try:
        return der.read_first(data).whole
    except FormatError:
        return data


def _is_pair(data: bytes) -> bool:
    """Whether it is an algorithm and an OCTET STRING, and not a public key or a damaged anything."""
    try:
        return [element.tag for element in der.read_first(data).children()] == [der.SEQUENCE, der.OCTET_STRING]
    except FormatError:
        return False


def _is_traditional(data: bytes) -> bool:
    """Whether these are the fields of an RSA (RFC 8017), DSA or EC (RFC 5915) private key."""
    try:
        tags = [element.tag for element in der.read_first(data).children()]
    except FormatError:
        return False
    if tags[1:2] == [der.OCTET_STRING]:
        return set(tags[2:]) <= {0xA0, 0xA1}
    numbers = [der.INTEGER] * len(tags)
    return (tags == numbers and len(tags) in (6, 9)) or (len(tags) == 10 and tags == [*numbers[:9], der.SEQUENCE])
