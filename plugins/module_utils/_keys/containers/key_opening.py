# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Opens private keys that are encrypted, or in OpenSSH's own format.

- PBES2 is opened here (pbes2.py), so that the usage attribute inside survives: cryptography drops it.
- cryptography also opens what was encrypted before PBES2, but shows a key that may only sign (RSASSA-PSS) as plain RSA,
  which would let it be archived. So the key's type is read from what was decrypted here, and a key whose type stays
  hidden is refused.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    WrongPassphrase,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, identity, pkcs8
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pbes2, pkcs12

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

_WRONG = "the passphrase does not decrypt the key, or the file is damaged"


class TypeHidden(FormatError):
    """Only cryptography decrypts this RSA key, and does not tell whether it is RSASSA-PSS."""


def open_pkcs8(data: bytes, passphrase: str) -> pkcs8.PrivateKeyInfo:
    """The key in a DER EncryptedPrivateKeyInfo.

    Raises:
        WrongPassphrase: the passphrase does not fit.
        FormatError: it is none, or is encrypted in a way that this host does not read.
    """
    try:
        decrypted = pbes2.decrypt(data, passphrase)
    except pbes2.OldScheme:
        return _open_old(data, passphrase)
    except pbes2.UnknownScheme as scheme:
        return _open_unknown(data, passphrase, str(scheme))

    try:
        return pkcs8.parse(decrypted)
    except FormatError as error:
        # One in 256 wrong passphrases passes the padding and shows here.
        raise WrongPassphrase(_WRONG) from error


def open_by_library(loader_name: str, data: bytes, passphrase: str | None) -> pkcs8.PrivateKeyInfo:
    """The key as cryptography loads it; a usage attribute does not survive it.

    Args:
        load: which function of the library: ``load_ssh_private_key`` and the like.
        data: what it takes.
        passphrase: None for a key that is not encrypted.

    Raises:
        WrongPassphrase: the passphrase does not fit.
        ValueError, TypeError: the key is damaged.
    """
    try:
        password = None if passphrase is None else passphrase.encode("utf-8")
        load = getattr(serialization, loader_name)
        key = load(data, password)
    except (ValueError, TypeError) as error:
        if passphrase is not None:
            raise WrongPassphrase(_WRONG) from error
        raise
    except UnsupportedAlgorithm as error:
        if loader_name == "load_ssh_private_key" and passphrase is not None:
            raise FormatError(
                "it is a passphrase-protected OpenSSH key: install Python's bcrypt on this host, or remove the "
                "passphrase (ssh-keygen -p)"
            ) from error
        raise
    return pkcs8.take_from_library(key)


def _open_unknown(data: bytes, passphrase: str, scheme: str) -> pkcs8.PrivateKeyInfo:
    """Some versions of the library open more than is read here, and none says whether it knows the cipher."""
    try:
        return _open_old(data, passphrase)
    except (WrongPassphrase, UnsupportedAlgorithm) as error:
        raise FormatError(
            f"it is encrypted with {scheme}; either this host's cryptography library does not support that, or the "
            "passphrase is wrong. Re-encrypt it with openssl pkcs8 -topk8 -v2 aes256"
        ) from error


def _open_old(data: bytes, passphrase: str) -> pkcs8.PrivateKeyInfo:
    """A key that is encrypted as PKCS#8 was before PBES2."""
    try:
        return pkcs8.parse(pkcs12.decrypt(data, passphrase))
    except (FormatError, WrongPassphrase):
        decrypted = _decrypt_by_pycryptodome(data, passphrase)
    if decrypted is not None:
        return pkcs8.parse(decrypted)

    info = open_by_library("load_der_private_key", data, passphrase)
    if info.kind == identity.RSA:
        raise TypeHidden(
            "it is encrypted with a legacy cipher, so its key usage cannot be checked; re-encrypt it with openssl "
            "pkcs8 -topk8, or install pycryptodomex (role keyops.lifecycle.prepare)"
        )
    return info


def _decrypt_by_pycryptodome(data: bytes, passphrase: str) -> bytes | None:
    """PBES1 (RFC 8018 section 6.1), which OpenSSL wrote by default before 1.1; None for what is not opened here."""
    try:
        from Cryptodome.IO import PKCS8
    except ImportError:  # optional; the caller reports it where it is needed
        return None
    try:
        oid, key, parameters = PKCS8.unwrap(data, passphrase.encode("utf-8"))
    except (ValueError, TypeError, IndexError):  # its PbesError is a ValueError
        return None
    algorithm = der.write(der.SEQUENCE, der.oid(oid), parameters or der.write(der.NULL))
    return der.write(der.SEQUENCE, der.write_integer(0), algorithm, der.write(der.OCTET_STRING, key))
