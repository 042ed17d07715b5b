# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create CSRs whose signature comes from an external signer, such as a token.

The CSR is built with a throwaway key, and then receives the real public key and signature. The result is parsed and
verified like any other CSR before it is returned.
"""

from __future__ import annotations

from collections.abc import Callable

from ..._base.algorithms import BY_NAME, ML_DSA
from ..._base.errors import TokenMisbehaved, record_missing_library
from ..keys import der, pem
from . import challenge_passwords, csr_profiles, unsigned_csr

try:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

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


def write(content: csr_profiles.Content, public_key: bytes, algorithm: str, sign: Callable[[bytes], bytes]) -> bytes:
    """Return a PEM CSR that is signed by a callback.

    Args:
        public_key: The DER SubjectPublicKeyInfo.
        algorithm: The name of the key's algorithm, such as ``rsa-2048``.
        sign: Returns the signature of its argument, encoded as in a CSR.

    Raises:
        TokenMisbehaved: The signature does not verify.
    """
    version, subject, _throwaway_key, attributes = build_template(content)
    info = der.write(der.SEQUENCE, version.whole, subject.whole, public_key, attributes.whole)
    signature = der.write(der.BIT_STRING, b"\0", sign(info))
    csr = der.write(der.SEQUENCE, info, encode_signature_algorithm(algorithm, content.signature_hash), signature)
    csr_pem = pem.write("CERTIFICATE REQUEST", csr)
    if csr_profiles.read(csr_pem) != content:
        raise TokenMisbehaved("the token's signature over the CSR does not verify")
    return csr_pem


def write_unsigned(content: csr_profiles.Content, public_key: bytes) -> bytes:
    """Return a PEM CSR with id-alg-noSignature (RFC 5272) in place of a signature, for a key that can only decrypt."""
    version, subject, _throwaway_key, attributes = build_template(content)
    info = der.write(der.SEQUENCE, version.whole, subject.whole, public_key, attributes.whole)
    value = der.write(der.BIT_STRING, b"\0", unsigned_csr.build_signature_value(info))
    csr = der.write(der.SEQUENCE, info, unsigned_csr.IDENTIFIER, value)
    csr_pem = pem.write("CERTIFICATE REQUEST", csr)
    if csr_profiles.read(csr_pem) != content:
        raise AssertionError("only decryption keys are supported here")
    return csr_pem


def build_template(content: csr_profiles.Content) -> list[der.Element]:
    """Return the four DER fields of a CertificationRequestInfo: version, subject, public key and attributes.

    The public key is a throwaway one, which the caller replaces (RFC 2986 section 4.1).
    """
    throwaway_key = ec.generate_private_key(ec.SECP256R1())
    csr = csr_profiles.prepare_builder(content).sign(throwaway_key, csr_profiles.get_hash_algorithm("sha256"))
    info = der.read_sequence(csr.public_bytes(Encoding.DER))[0]
    fields = info.children()
    if content.challenge_password:
        fields[-1] = challenge_passwords.add(fields[-1], content.challenge_password)
    return fields


def encode_signature_algorithm(algorithm: str, hash_name: str | None) -> bytes:
    """Return the DER AlgorithmIdentifier of a signature with this key algorithm and hash."""
    if algorithm in ML_DSA.values():  # the key's own OID, without parameters (RFC 9881)
        return der.write(der.SEQUENCE, der.oid(BY_NAME[algorithm].oid))
    key_type = algorithm.split("-", 1)[0]
    return bytes.fromhex(_ALGORITHMS[key_type, hash_name])
