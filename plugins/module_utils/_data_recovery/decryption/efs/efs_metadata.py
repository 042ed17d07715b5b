# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the ``$EFS`` attribute of an encrypted file (MS-EFSR 2.2.2.1), which lists the file's recipients.

The attribute holds the file encryption key (FEK) once per user (in the DDF) and once per data recovery agent (in the
DRF). Each copy is encrypted with RSA PKCS#1 v1.5 to the certificate whose SHA-1 thumbprint is in the same entry.

The input comes from a volume that may be damaged or crafted. An entry of another kind, such as for an elliptic curve
key or a key derived on a smart card, is skipped.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass, field

from ...._base.errors import DataDamaged, DataNotOpened, DataUnsupported
from ..cms.decryptor import RSA_PKCS1, EncryptedKey, RecipientId

#: Windows limits the attribute to 256 KiB.
MAX_SIZE = 1 << 18
USER = "user"
AGENT = "data recovery agent"
_HEADER_SIZE = 84
_NEWEST_VERSION = 3
_MAX_ENTRIES = 1000
#: The type of the public key information that identifies a certificate by its thumbprint.
_THUMBPRINT_TYPE = 3
_THUMBPRINT_SIZE = 20
#: By CryptoAPI algorithm ID, the cipher's name and its key size in bytes.
_CIPHERS = {0x6603: ("3DES", 24), 0x6604: ("DESX", 16), 0x6610: ("AES-256", 32)}
#: Windows uses none of these ciphers for EFS (MS-EFSR 2.2.2.1).
_UNSUPPORTED_CIPHERS = {0x6601: "DES", 0x660E: "AES-128", 0x660F: "AES-192"}
_REMEDY = ": import the owner's key (.pfx) into Windows, and decrypt it there with cipher /d"


@dataclass(frozen=True)
class KeyHolder:
    """A user or data recovery agent who can decrypt an EFS file.

    Attributes:
        role: ``USER`` or ``AGENT``.
        name: The display name that Windows recorded. It is not authenticated.
        key: The encrypted file encryption key, with the thumbprint of the certificate.
    """

    role: str
    name: str
    key: EncryptedKey

    def __str__(self) -> str:
        """Return the role, name and certificate thumbprint of this person who can decrypt a Windows EFS file."""
        return f"{self.role} {self.name or '?'} (certificate with SHA-1 {self.key.recipient.thumbprint.hex()})"


@dataclass(frozen=True)
class FileKey:
    """A decrypted file encryption key, with the name of its cipher."""

    cipher: str
    key: bytes = field(repr=False)


def read_key_holders(metadata: bytes) -> list[KeyHolder]:
    """Parse a file's Windows EFS metadata, and return the users, and then the recovery agents, who can decrypt it.

    Each has a name, a certificate thumbprint, and the file's key encrypted to that certificate.

    Raises:
        DataDamaged: The metadata is malformed.
        DataUnsupported: The metadata has a newer version.
    """
    (version,) = _unpack("<I", metadata, 8)
    users_offset, agents_offset = _unpack("<II", metadata, 64)
    if version > _NEWEST_VERSION:
        raise DataUnsupported(f"its EFS metadata has the unsupported version {version}, as used with EC keys{_REMEDY}")

    holders: list[KeyHolder] = []
    if users_offset:
        holders += _read_key_list(metadata, users_offset, USER)
    if agents_offset:
        holders += _read_key_list(metadata, agents_offset, AGENT)
    return holders


def parse_file_key(blob: bytes) -> FileKey:
    """Return the cipher name and symmetric key of a Windows EFS file, from its RSA-decrypted key structure.

    The structure is specified in MS-EFSR 2.2.2.1.5.

    Raises:
        DataNotOpened: The structure is invalid, because the private key was wrong or the entry was altered.
        DataUnsupported: The cipher is not supported.
    """
    if len(blob) >= 16:  # the size of the fields before the key
        key_size, algorithm_id = struct.unpack_from("<I4xI", blob)
        if algorithm_id in _CIPHERS:
            cipher_name, expected_size = _CIPHERS[algorithm_id]
            if key_size == expected_size and len(blob) >= 16 + key_size:
                return FileKey(cipher_name, blob[16 : 16 + key_size])
        if algorithm_id in _UNSUPPORTED_CIPHERS and len(blob) == 16 + key_size:
            raise DataUnsupported(
                f"it is encrypted with {_UNSUPPORTED_CIPHERS[algorithm_id]}, which is unsupported{_REMEDY}"
            )
    raise DataNotOpened("the key does not decrypt it, or it was altered")


def _read_key_list(metadata: bytes, offset: int, role: str) -> list[KeyHolder]:
    """Parse one list of the people who can decrypt a file, at an offset of the file's Windows EFS metadata.

    ``role`` says whether it lists users or data recovery agents. Unsupported entries are skipped.
    """
    (count,) = _unpack("<I", metadata, offset)
    if offset < _HEADER_SIZE or count > _MAX_ENTRIES:
        raise DataDamaged("its EFS metadata is damaged")
    offset += 4

    holders = []
    for _index in range(count):
        (size,) = _unpack("<I", metadata, offset)
        if not 20 <= size <= len(metadata) - offset:
            raise DataDamaged("its EFS metadata is damaged")
        holder = _read_key_list_entry(metadata[offset : offset + size], role)
        if holder is not None:
            holders.append(holder)
        offset += size
    return holders


def _read_key_list_entry(entry: bytes, role: str) -> KeyHolder | None:
    """Parse one recipient in a file's Windows EFS metadata: name, certificate thumbprint and encrypted file key.

    ``role`` is ``user`` or ``data recovery agent``. Return None if the entry is unsupported or incomplete.
    """
    key_info_offset, key_size, key_offset = _unpack("<III", entry, 4)
    key_info_type, _data_size, data_offset = _unpack("<III", entry, key_info_offset + 8)
    if key_info_type != _THUMBPRINT_TYPE:
        return None

    # The certificate data holds the offsets of the thumbprint and the display name, relative to its own start.
    data_start = key_info_offset + data_offset
    thumbprint_offset, thumbprint_size = _unpack("<II", entry, data_start)
    (name_offset,) = _unpack("<I", entry, data_start + 16)
    thumbprint_start = data_start + thumbprint_offset
    thumbprint = entry[thumbprint_start : thumbprint_start + thumbprint_size]
    ciphertext = entry[key_offset : key_offset + key_size]
    if len(thumbprint) != _THUMBPRINT_SIZE or len(ciphertext) != key_size or not key_size:
        return None

    # CryptoAPI stores RSA ciphertext in little-endian order, the reverse of PKCS#1.
    encrypted_key = EncryptedKey(RecipientId(thumbprint=thumbprint), RSA_PKCS1, ciphertext[::-1])
    name = ""
    if name_offset:
        name = _decode_display_name(entry[data_start + name_offset :])
    return KeyHolder(role, name, encrypted_key)


def _decode_display_name(encoded: bytes) -> str:
    """Decode up to 256 characters of NUL-terminated UTF-16, replacing unprintable characters by ``?``."""
    text = encoded[:512].decode("utf-16-le", "replace").partition("\0")[0]
    characters = []
    for character in text:
        characters.append(character if character.isprintable() else "?")
    return "".join(characters)


def _unpack(struct_format: str, data: bytes, offset: int) -> tuple[int, ...]:
    """Call ``struct.unpack_from`` on a file's Windows EFS metadata, and raise DataDamaged if that is too short."""
    try:
        return struct.unpack_from(struct_format, data, offset)
    except struct.error as error:
        raise DataDamaged("its EFS metadata is damaged") from error
