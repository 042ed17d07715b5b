# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certificate requests of keys whose private half is not here: somebody else, such as a token, signs.

A request is built with a throwaway key, and then gets the public key and the signature that it is for. What comes out
is read and verified like every other request before it is handed on.
"""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import TokenMisbehaved, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    challenge_passwords,
    request_profiles,
    unsigned_request,
)

try:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    note_missing_library(error)

#: AlgorithmIdentifier by type and hash: RFC 4055 section 5 (with NULL), RFC 5758 section 3.2, RFC 8410 section 3.
_ALGORITHMS = {
    ("rsa", "sha256"): "300d06092a864886f70d01010b0500",
    ("rsa", "sha384"): "300d06092a864886f70d01010c0500",
    ("rsa", "sha512"): "300d06092a864886f70d01010d0500",
    ("ec", "sha256"): "300a06082a8648ce3d040302",
    ("ec", "sha384"): "300a06082a8648ce3d040303",
    ("ec", "sha512"): "300a06082a8648ce3d040304",
    ("ed25519", None): "300506032b6570",
    ("ed448", None): "300506032b6571",
}


def write(
    content: request_profiles.Content, public_key: bytes, algorithm: str, sign: Callable[[bytes], bytes]
) -> bytes:
    """The PEM of the request.

    Args:
        content: as ``profiles.wanted`` gave it for this key.
        public_key: DER SubjectPublicKeyInfo.
        algorithm: of the key, one word as in the option.
        sign: gives the signature over what it gets, in the form that stands in a request.

    Raises:
        TokenMisbehaved: the signature does not verify, or is not over this.
    """
    version, subject, _throwaway_key, attributes = make_pattern(content)
    info = der.write(der.SEQUENCE, version.whole, subject.whole, public_key, attributes.whole)
    signature = der.write(der.BIT_STRING, b"\0", sign(info))
    csr = der.write(der.SEQUENCE, info, encode_identifier(algorithm, content.signature_hash), signature)
    csr_pem = pem.write("CERTIFICATE REQUEST", csr)
    if request_profiles.read(csr_pem) != content:
        raise TokenMisbehaved("the token's signature over the CSR does not verify")
    return csr_pem


def write_unsigned(content: request_profiles.Content, public_key: bytes) -> bytes:
    """The PEM of the request of a key that decrypts and cannot sign (unsigned_request.py)."""
    version, subject, _throwaway_key, attributes = make_pattern(content)
    info = der.write(der.SEQUENCE, version.whole, subject.whole, public_key, attributes.whole)
    value = der.write(der.BIT_STRING, b"\0", unsigned_request.make_value(info))
    csr = der.write(der.SEQUENCE, info, unsigned_request.IDENTIFIER, value)
    csr_pem = pem.write("CERTIFICATE REQUEST", csr)
    if request_profiles.read(csr_pem) != content:
        raise AssertionError("only decryption keys are supported here")
    return csr_pem


def make_pattern(content: request_profiles.Content) -> list[der.Element]:
    """Version, subject, some public key and attributes of a request that says this (RFC 2986 section 4.1)."""
    throwaway_key = ec.generate_private_key(ec.SECP256R1())
    csr = request_profiles.make_builder(content).sign(throwaway_key, request_profiles.hash_object("sha256"))
    info = der.read_sequence(csr.public_bytes(Encoding.DER))[0]
    fields = info.children()
    if content.challenge_password:
        fields[-1] = challenge_passwords.add(fields[-1], content.challenge_password)
    return fields


def encode_identifier(algorithm: str, hash_name: str | None) -> bytes:
    """DER AlgorithmIdentifier of the signatures of such a key."""
    key_type = algorithm.split("-", 1)[0]
    return bytes.fromhex(_ALGORITHMS[key_type, hash_name])
