# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read SSH public keys, including the unencrypted one in an OpenSSH private key (OpenSSH PROTOCOL.key).

These are authentication keys. They are never archived or generated here, and are read only to identify them.
"""

from __future__ import annotations

from ...._base.algorithms import BY_NAME
from ...._base.errors import FormatError
from .. import der, identity

_MAGIC = b"openssh-key-v1\0"
_CERTIFICATE_SUFFIX = b"-cert-v01@openssh.com"
_ED25519 = BY_NAME["ed25519"].oid
_CURVES = {
    b"ecdsa-sha2-nistp256": BY_NAME["ec-p256"].oid,
    b"ecdsa-sha2-nistp384": BY_NAME["ec-p384"].oid,
    b"ecdsa-sha2-nistp521": BY_NAME["ec-p521"].oid,
}


def extract_public_key(content: bytes) -> bytes:
    """Return the canonical DER SubjectPublicKeyInfo of a base64-decoded OpenSSH private key.

    Raises:
        FormatError: The content is not exactly one key of a known type.
    """
    _cipher, rest = _read_header(content)
    _derivation, rest = _read_string(rest)
    _options, rest = _read_string(rest)
    if rest[:4] != b"\0\0\0\1":
        raise FormatError("the OpenSSH file does not hold exactly one key")
    blob, rest = _read_string(rest[4:])
    private, rest = _read_string(rest)
    if not private:
        raise FormatError("the OpenSSH file has no private part")
    return read_public_key(blob)


def is_encrypted(content: bytes) -> bool:
    """Return whether a base64-decoded OpenSSH private key is encrypted; raise FormatError for another format."""
    cipher, _rest = _read_header(content)
    return cipher != b"none"


def read_public_key(blob: bytes) -> bytes:
    """Return the canonical DER SubjectPublicKeyInfo of an SSH public key blob or an OpenSSH certificate.

    Sources: RFC 4253 section 6.6 (ssh-rsa, ssh-dss), RFC 5656 section 3.1 (ecdsa), RFC 8709 section 4 (ssh-ed25519),
    OpenSSH PROTOCOL.certkeys (cert-v01: the same fields after a nonce).

    Raises:
        FormatError: The blob is truncated, or of an unknown type.
    """
    kind, rest = _read_string(blob)
    if kind.endswith(_CERTIFICATE_SUFFIX):
        kind = kind[: -len(_CERTIFICATE_SUFFIX)]
        _nonce, rest = _read_string(rest)
    first, rest = _read_string(rest)
    if kind == b"ssh-ed25519" and len(first) == 32:
        return identity.encode_subject_public_key_info(der.oid(_ED25519), first)
    if kind == b"ssh-rsa":
        modulus, _rest = _read_string(rest)
        return identity.encode_rsa_public_key(int.from_bytes(modulus, "big"), int.from_bytes(first, "big"))
    if kind in _CURVES:
        point, _rest = _read_string(rest)
        return identity.encode_ec_public_key(_CURVES[kind], point)
    if kind == b"ssh-dss":
        return _read_dsa(first, rest)
    raise FormatError("the SSH key type is unknown")


def _read_dsa(prime: bytes, rest: bytes) -> bytes:
    """Return the SubjectPublicKeyInfo of an ssh-dss key, given its prime and the remaining fields."""
    order, rest = _read_string(rest)
    generator, rest = _read_string(rest)
    public, _rest = _read_string(rest)
    parameters = [der.write_integer(int.from_bytes(number, "big")) for number in (prime, order, generator)]
    algorithm = der.oid(identity.DSA) + der.write(der.SEQUENCE, *parameters)
    return identity.encode_subject_public_key_info(algorithm, der.write_integer(int.from_bytes(public, "big")))


def _read_header(content: bytes) -> tuple[bytes, bytes]:
    """Return the cipher name of a base64-decoded OpenSSH private key, and the bytes after it."""
    if not content.startswith(_MAGIC):
        raise FormatError("not an OpenSSH private key")
    return _read_string(content[len(_MAGIC) :])


def _read_string(data: bytes) -> tuple[bytes, bytes]:
    """Return the first length-prefixed string and the remaining bytes."""
    size = int.from_bytes(data[:4], "big")
    if len(data) < 4 + size or len(data) < 4:
        raise FormatError("the SSH key is truncated")
    return data[4 : 4 + size], data[4 + size :]
