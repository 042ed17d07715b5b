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


def decrypt(file_key: FileKey, ciphertext: bytes, file_offset: int) -> bytearray:
    """The content of whole sectors.

    Args:
        file_key: of the file.
        data: encrypted, a multiple of 512 bytes.
        place: where in the file it begins, a multiple of 512, below 2^62.
    """
    if file_key.cipher == "AES-256":
        decryptor = Cipher(algorithms.AES(file_key.key), modes.CBC(bytes(16))).decryptor()
        chained = decryptor.update(ciphertext)
        return _begin_sectors_anew(chained, ciphertext, file_offset, _AES_START)

    if file_key.cipher == "3DES":
        decryptor = Cipher(old_ciphers.load_triple_des(file_key.key), modes.CBC(bytes(8))).decryptor()
        chained = decryptor.update(ciphertext)
    else:
        chained = _decrypt_desx(file_key.key, ciphertext)
    return _begin_sectors_anew(chained, ciphertext, file_offset, _DES_START)


def _begin_sectors_anew(chained: bytes, ciphertext: bytes, file_offset: int, iv_bases: tuple[int, ...]) -> bytearray:
    """The content, from what comes of it when all of the data is one chain that begins with zeros."""
    plaintext = bytearray(chained)
    block_size = 8 * len(iv_bases)
    for word_index, iv_base in enumerate(iv_bases):
        first_word = iv_base + file_offset
        iv_words = array("Q", range(first_word, first_word + len(ciphertext), SECTOR))  # one per sector
        if sys.byteorder == "big":
            iv_words.byteswap()
        iv_bytes = iv_words.tobytes()

        for byte_index in range(8):
            # Each of the following slices has one byte per sector.
            position = 8 * word_index + byte_index
            last_blocks = ciphertext[SECTOR - block_size + position :: SECTOR]
            preceding_blocks = b"\0" + last_blocks[:-1]
            unchained = _mix(plaintext[position::SECTOR], preceding_blocks)
            plaintext[position::SECTOR] = _mix(unchained, iv_bytes[byte_index::8])
    return plaintext


def _decrypt_desx(key: bytes, ciphertext: bytes) -> bytes:
    des_key, outer_whitening, inner_whitening = _expand(key)
    block_count = len(ciphertext) // 8
    # 3DES with three equal keys is single DES. The blocks are chained below.
    des = Cipher(old_ciphers.load_triple_des(des_key * 3), modes.ECB()).encryptor()  # noqa: S305

    blocks = _mix(ciphertext, outer_whitening * block_count)
    blocks = des.update(blocks)
    blocks = _mix(blocks, inner_whitening * block_count)
    preceding_blocks = bytes(8) + ciphertext[:-8]
    return _mix(blocks, preceding_blocks)


def _mix(left: bytes | bytearray, right: bytes) -> bytes:
    """The exclusive or of two that are equally long."""
    result = int.from_bytes(left, "little") ^ int.from_bytes(right, "little")
    return result.to_bytes(len(left), "little")


def _expand(key: bytes) -> tuple[bytes, bytes, bytes]:
    """The DES key and the outer and inner whitening that a DESX key stands for."""
    digest = hashlib.md5(key + b"Dan Simon  \0", usedforsecurity=False).digest()
    first, second, third, fourth = struct.unpack("<4I", digest)
    des_key = struct.pack("<II", first ^ second, third ^ fourth)

    whitenings = hashlib.md5(key + b"Scott Field\0", usedforsecurity=False).digest()
    return des_key, whitenings[:8], whitenings[8:]
