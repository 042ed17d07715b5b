# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS's encryption of a file's content.

Every sector of 512 bytes is encrypted for itself, by cipher block chaining from a start that its place in the file
gives. So many sectors are decrypted at once, chained from one to the next, and then the first block of each is put
right: which byte for byte, column by column, is the quickest that Python can do.

DESX is DES between two whitenings, run backwards: EFS calls decryption what everybody calls encryption.
"""

from __future__ import annotations

import hashlib
import struct
import sys
from array import array

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_metadata import FileKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import old_ciphers

try:
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    note_missing_library(error)

SECTOR = 512
#: What a sector's place is added to, one number for each eight bytes of a block.
_AES_START = (0x5816657BE9161312, 0x1989ADBE44918961)
_DES_START = (0x169119629891AD13,)


def decrypt(file_key: FileKey, data: bytes, place: int) -> bytearray:
    """The content of whole sectors.

    Args:
        file_key: of the file.
        data: encrypted, a multiple of 512 bytes.
        place: where in the file it begins, a multiple of 512, below 2^62.
    """
    if file_key.cipher == "AES-256":
        chained = Cipher(algorithms.AES(file_key.key), modes.CBC(bytes(16))).decryptor().update(data)
        return _begin_sectors_anew(chained, data, place, _AES_START)
    if file_key.cipher == "3DES":
        chained = Cipher(old_ciphers.load_triple_des(file_key.key), modes.CBC(bytes(8))).decryptor().update(data)
    else:
        chained = _decrypt_desx(file_key.key, data)
    return _begin_sectors_anew(chained, data, place, _DES_START)


def _begin_sectors_anew(chained: bytes, data: bytes, place: int, start: tuple[int, ...]) -> bytearray:
    """The content, from what comes of it when all of the data is one chain that begins with zeros."""
    content = bytearray(chained)
    size = 8 * len(start)
    for number, first in enumerate(start):
        numbers = array("Q", range(first + place, first + place + len(data), SECTOR))
        if sys.byteorder == "big":
            numbers.byteswap()
        vectors = numbers.tobytes()
        for column in range(8):
            at = 8 * number + column
            before = b"\0" + data[SECTOR - size + at :: SECTOR][:-1]
            content[at::SECTOR] = _mix(_mix(content[at::SECTOR], before), vectors[column::8])
    return content


def _decrypt_desx(key: bytes, data: bytes) -> bytes:
    des, outer, inner = _expand(key)
    transform = Cipher(old_ciphers.load_triple_des(des * 3), modes.ECB()).encryptor()  # noqa: S305  # chained here
    opened = transform.update(_mix(data, outer * (len(data) // 8)))
    return _mix(_mix(opened, inner * (len(data) // 8)), bytes(8) + data[:-8])


def _mix(left: bytes | bytearray, right: bytes) -> bytes:
    """The exclusive or of two that are equally long."""
    return (int.from_bytes(left, "little") ^ int.from_bytes(right, "little")).to_bytes(len(left), "little")


def _expand(key: bytes) -> tuple[bytes, bytes, bytes]:
    """The DES key and the outer and inner whitening that a DESX key stands for."""
    words = struct.unpack("<4I", hashlib.md5(key + b"Dan Simon  \0", usedforsecurity=False).digest())
    whitenings = hashlib.md5(key + b"Scott Field\0", usedforsecurity=False).digest()
    return struct.pack("<II", words[0] ^ words[1], words[2] ^ words[3]), whitenings[:8], whitenings[8:]
