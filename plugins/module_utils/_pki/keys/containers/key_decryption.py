# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load private keys that are encrypted or in OpenSSH's format.

- PBES2 is decrypted by pbes2.py, because cryptography drops the usage attribute.
- cryptography also decrypts legacy schemes, but presents a signing-only key (RSASSA-PSS) as plain RSA, which would
  allow it to be archived. So the key type is read from the plaintext, and a key whose type stays hidden is refused.
"""

from __future__ import annotations

from ...._base import fips
from ...._base.errors import AlgorithmUnavailable, FormatError, WrongPassphrase, record_missing_library
from .. import der, identity, pkcs8
from . import pbe_ciphers, pbes2, pkcs12

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

_DECRYPTION_FAILED_MESSAGE = "the passphrase does not decrypt the key, or the file is damaged"


class TypeHidden(FormatError):
    """Only cryptography can decrypt this RSA key, and it does not report whether the key is RSASSA-PSS."""


def decrypt_pkcs8(data: bytes, passphrase: str) -> pkcs8.PrivateKeyInfo:
    """Decrypt and parse a DER EncryptedPrivateKeyInfo.

    Raises:
        WrongPassphrase: The passphrase is wrong.
        FormatError: The data is malformed, or this host does not support its encryption.
    """
    try:
        decrypted = pbes2.decrypt(data, passphrase)
    except pbes2.OldScheme:
        return _decrypt_legacy_scheme(data, passphrase)
    except pbe_ciphers.UnknownScheme as scheme:
        return _decrypt_unknown_scheme(data, passphrase, str(scheme))

    try:
        return pkcs8.parse(decrypted)
    except FormatError as error:
        # One in 256 wrong passphrases yields valid padding and is detected here.
        raise WrongPassphrase(_DECRYPTION_FAILED_MESSAGE) from error


def load_with_cryptography(loader_name: str, data: bytes, passphrase: str | None) -> pkcs8.PrivateKeyInfo:
    """Load a private key with the cryptography library, which drops its PKCS#8 keyUsage attribute.

    Args:
        loader_name: The library's function, such as ``load_ssh_private_key``.
        passphrase: None if the key is not encrypted.

    Raises:
        WrongPassphrase: The passphrase is wrong.
        ValueError, TypeError: The key is damaged.
    """
    try:
        password = None if passphrase is None else passphrase.encode("utf-8")
        load = getattr(serialization, loader_name)
        if b"DEK-Info:" in data:
            # FIPS mode refuses MD5 before any passphrase is tried.
            with fips.translate("traditional PEM encryption (MD5)", fips.REENCRYPT, is_input_valid=True):
                key = load(data, password)
        else:
            key = load(data, password)
    except (ValueError, TypeError) as error:
        if passphrase is not None:
            raise WrongPassphrase(_DECRYPTION_FAILED_MESSAGE) from error
        raise
    except UnsupportedAlgorithm as error:
        if loader_name == "load_ssh_private_key" and passphrase is not None:
            raise FormatError(
                "it is a passphrase-protected OpenSSH key: install Python's bcrypt on this host, or remove the "
                "passphrase (ssh-keygen -p)"
            ) from error
        raise
    return pkcs8.from_cryptography(key)


def _decrypt_unknown_scheme(data: bytes, passphrase: str, scheme: str) -> pkcs8.PrivateKeyInfo:
    """Try other libraries on a PKCS#8 key whose encryption is not implemented here; raise FormatError on failure.

    The cryptography library may support the scheme, but its errors do not tell that from a wrong passphrase.
    """
    try:
        return _decrypt_legacy_scheme(data, passphrase)
    except TypeHidden as error:
        raise TypeHidden(
            f"it is encrypted with {scheme}, so its key usage cannot be checked; re-encrypt it with openssl pkcs8 "
            "-topk8 -v2 aes256 -provider default -provider legacy"
        ) from error
    except (WrongPassphrase, UnsupportedAlgorithm) as error:
        if fips.is_enabled():
            raise AlgorithmUnavailable(fips.explain(scheme, f"if the passphrase is right, {fips.REENCRYPT}")) from error
        raise FormatError(
            f"it is encrypted with {scheme}; either this host's cryptography library does not support that, or the "
            "passphrase is wrong. Re-encrypt it with openssl pkcs8 -topk8 -v2 aes256 -provider default -provider legacy"
        ) from error


def _decrypt_legacy_scheme(data: bytes, passphrase: str) -> pkcs8.PrivateKeyInfo:
    """Decrypt and parse a PKCS#8 key that is encrypted with a scheme older than PBES2."""
    try:
        return pkcs8.parse(pkcs12.decrypt(data, passphrase))
    except (FormatError, WrongPassphrase):
        decrypted = _decrypt_by_pycryptodome(data, passphrase)
    if decrypted is not None:
        return pkcs8.parse(decrypted)

    info = load_with_cryptography("load_der_private_key", data, passphrase)
    if info.algorithm_oid == identity.RSA:
        raise TypeHidden(
            "it is encrypted with a legacy cipher, so its key usage cannot be checked; re-encrypt it with openssl "
            "pkcs8 -topk8, or install pycryptodomex (role keyops.lifecycle.prepare)"
        )
    return info


def _decrypt_by_pycryptodome(data: bytes, passphrase: str) -> bytes | None:
    """Decrypt a scheme that only Cryptodome reads, such as PBES2 with AES-GCM, to PKCS#8; return None on failure."""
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
