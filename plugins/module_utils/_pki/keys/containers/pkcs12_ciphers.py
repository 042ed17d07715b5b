# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the password-based schemes of PKCS#12 (RFC 7292 appendix C): triple DES, RC2 and RC4.

RC2 and RC4 require Cryptodome, which every host that archives keys has.
"""

from __future__ import annotations

import contextlib

from ...._base import fips
from ...._base.errors import FormatError, WrongPassphrase, record_missing_library
from .. import ber, der, legacy_ciphers
from . import pkcs12_kdf

try:
    from cryptography.hazmat.primitives.ciphers import Cipher, modes
except ImportError as error:
    record_missing_library(error)

#: The cipher and its key size in bytes, by OID.
SCHEMES = {
    "1.2.840.113549.1.12.1.1": ("rc4", 16),
    "1.2.840.113549.1.12.1.2": ("rc4", 5),
    "1.2.840.113549.1.12.1.3": ("3des", 24),
    "1.2.840.113549.1.12.1.4": ("3des", 16),
    "1.2.840.113549.1.12.1.5": ("rc2", 16),
    "1.2.840.113549.1.12.1.6": ("rc2", 5),
}
_BLOCK_SIZE = 8


def decrypt(oid: str, parameters: der.Element, encrypted: bytes, passphrase: str, max_iterations: int) -> bytes:
    """Decrypt an ASN.1 SEQUENCE that is encrypted with the legacy PKCS#12 scheme ``oid`` (3DES, RC2 or RC4).

    Raises:
        WrongPassphrase: No encoding of the passphrase decrypts the data.
        FormatError: The data is damaged or needs too many iterations, or this host lacks the cipher.
    """
    cipher, key_size = SCHEMES[oid]
    salt, rounds = parameters.expect(der.SEQUENCE).children()[:2]
    iterations = rounds.integer()
    if not 1 <= iterations <= max_iterations or (cipher != "rc4" and len(encrypted) % _BLOCK_SIZE):
        raise FormatError("the encrypted part is damaged, or asks for an unreasonable number of iterations")

    for password in pkcs12_kdf.list_encodings(passphrase):
        derive = pkcs12_kdf.Derivation(password, salt.expect(der.OCTET_STRING).body, iterations, "sha1")
        decrypted = _decrypt_with_cipher(cipher, derive(pkcs12_kdf.KEY, key_size), derive, encrypted)
        # RC4 has no padding, and one in 256 wrong keys yields valid padding, so the structure decides.
        with contextlib.suppress(FormatError):
            content = decrypted if cipher == "rc4" else _remove_padding(decrypted)
            der.read_sequence(ber.to_der(content))
            return content
    raise WrongPassphrase("the passphrase does not decrypt it, or the file is damaged")


def _decrypt_with_cipher(cipher: str, key: bytes, derive: pkcs12_kdf.Derivation, encrypted: bytes) -> bytes:
    """Decrypt with ``3des``, ``rc2`` or ``rc4``, keeping any padding; ``derive`` supplies the IV."""
    if cipher == "3des":
        with fips.translate("3DES", fips.REENCRYPT):
            decryptor = Cipher(
                legacy_ciphers.load_triple_des(key), modes.CBC(derive(pkcs12_kdf.IV, _BLOCK_SIZE))
            ).decryptor()
        return decryptor.update(encrypted) + decryptor.finalize()
    try:
        from Cryptodome.Cipher import ARC2, ARC4
    except ImportError as error:
        raise FormatError("RC2 and RC4 require pycryptodomex (role keyops.lifecycle.prepare)") from error
    if cipher == "rc4":
        return ARC4.new(key).decrypt(encrypted)
    iv = derive(pkcs12_kdf.IV, _BLOCK_SIZE)
    rc2 = ARC2.new(key, ARC2.MODE_CBC, iv, effective_keylen=8 * len(key))  # noqa: S304 - it only decrypts old files
    return rc2.decrypt(encrypted)


def _remove_padding(padded: bytes) -> bytes:
    """Remove PKCS#7 padding; raise FormatError if it is invalid."""
    count = padded[-1] if padded else 0
    if not 1 <= count <= _BLOCK_SIZE or padded[-count:] != bytes([count]) * count:
        raise FormatError("the padding is invalid")
    return padded[:-count]
