# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the content of an EFS file.

EFS encrypts each sector of 512 bytes separately in CBC mode, with an initialization vector (IV) that depends on the
sector's offset in the file. For speed, many sectors are decrypted as one CBC chain, and the first block of each is then
corrected. The correction handles one byte position of all sectors at a time, which is the fastest way in Python.

DESX is DES between two key whitenings. EFS runs it backwards: its decryption is what is usually called encryption.
"""

from __future__ import annotations

import hashlib
import struct
import sys
from array import array

from ...._base import fips
from ...._base.errors import record_missing_library
from ...._pki.keys import legacy_ciphers
from .efs_metadata import FileKey

try:
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    record_missing_library(error)

SECTOR_SIZE = 512
#: A sector's IV consists of these 64-bit numbers, each increased by the sector's offset, in little-endian order.
_AES_IV_BASES = (0x5816657BE9161312, 0x1989ADBE44918961)
_DES_IV_BASES = (0x169119629891AD13,)


def decrypt(file_key: FileKey, ciphertext: bytes, file_offset: int) -> bytearray:
    """Decrypt whole sectors of an EFS file with its file encryption key.

    Args:
        ciphertext: A multiple of 512 bytes.
        file_offset: The offset of the first sector in the file; a multiple of 512, below 2^62.
    """
    if file_key.cipher == "AES-256":
        decryptor = Cipher(algorithms.AES(file_key.key), modes.CBC(bytes(16))).decryptor()
        chained = decryptor.update(ciphertext)
        return _apply_sector_ivs(chained, ciphertext, file_offset, _AES_IV_BASES)

    if file_key.cipher == "3DES":
        with fips.translate_for_data("3DES"):
            decryptor = Cipher(legacy_ciphers.load_triple_des(file_key.key), modes.CBC(bytes(8))).decryptor()
        chained = decryptor.update(ciphertext)
    else:
        chained = _decrypt_desx(file_key.key, ciphertext)
    return _apply_sector_ivs(chained, ciphertext, file_offset, _DES_IV_BASES)


def _apply_sector_ivs(chained: bytes, ciphertext: bytes, file_offset: int, iv_bases: tuple[int, ...]) -> bytearray:
    """Correct the first block of each 512-byte sector after all sectors were decrypted in one CBC pass with a zero IV.

    Windows EFS encrypts each sector with its own IV: the 64-bit constants ``iv_bases``, each plus the sector's file
    offset. ``chained`` is the output of that pass over ``ciphertext``, which starts at ``file_offset``. So undo the XOR
    with the preceding ciphertext block, apply the sector's IV, and return the plaintext.
    """
    plaintext = bytearray(chained)
    block_size = 8 * len(iv_bases)
    for word_index, iv_base in enumerate(iv_bases):
        first_word = iv_base + file_offset
        iv_words = array("Q", range(first_word, first_word + len(ciphertext), SECTOR_SIZE))  # one per sector
        if sys.byteorder == "big":
            iv_words.byteswap()
        iv_bytes = iv_words.tobytes()

        for byte_index in range(8):
            # Each of the following slices has one byte per sector.
            position = 8 * word_index + byte_index
            last_blocks = ciphertext[SECTOR_SIZE - block_size + position :: SECTOR_SIZE]
            preceding_blocks = b"\0" + last_blocks[:-1]
            unchained = _xor(plaintext[position::SECTOR_SIZE], preceding_blocks)
            plaintext[position::SECTOR_SIZE] = _xor(unchained, iv_bytes[byte_index::8])
    return plaintext


def _decrypt_desx(key: bytes, ciphertext: bytes) -> bytes:
    """Decrypt in CBC mode, with a zero IV, using Windows EFS's variant of DESX (DES between two XORs with keys)."""
    des_key, outer_whitening, inner_whitening = _expand_desx_key(key)
    block_count = len(ciphertext) // 8
    # 3DES with three equal keys is single DES. The blocks are chained below.
    with fips.translate_for_data("DESX"):
        des = Cipher(legacy_ciphers.load_triple_des(des_key * 3), modes.ECB()).encryptor()  # noqa: S305

    blocks = _xor(ciphertext, outer_whitening * block_count)
    blocks = des.update(blocks)
    blocks = _xor(blocks, inner_whitening * block_count)
    preceding_blocks = bytes(8) + ciphertext[:-8]
    return _xor(blocks, preceding_blocks)


def _xor(left: bytes | bytearray, right: bytes) -> bytes:
    """Return the XOR of two byte strings of equal length."""
    result = int.from_bytes(left, "little") ^ int.from_bytes(right, "little")
    return result.to_bytes(len(left), "little")


def _expand_desx_key(key: bytes) -> tuple[bytes, bytes, bytes]:
    """Derive three keys from the DESX key of a Windows EFS file: the DES key, and those XORed before and after DES."""
    digest = hashlib.md5(key + b"Dan Simon  \0", usedforsecurity=False).digest()
    first, second, third, fourth = struct.unpack("<4I", digest)
    des_key = struct.pack("<II", first ^ second, third ^ fourth)

    whitenings = hashlib.md5(key + b"Scott Field\0", usedforsecurity=False).digest()
    return des_key, whitenings[:8], whitenings[8:]
