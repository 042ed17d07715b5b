# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate keys and certificates that tests need as input, in-process where possible, because openssl starts slowly.

Every RSA key is distinct, but few primes are generated: each pair of primes of one size yields a key. The shared primes
matter only to tests that search for weak keys.
"""

from __future__ import annotations

import datetime
import subprocess
from collections.abc import Iterator
from pathlib import Path

from asn1crypto import keys, pem
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

_EXPONENT = 65537
_CURVES = {"P-256": ec.SECP256R1, "P-384": ec.SECP384R1, "P-521": ec.SECP521R1}
_KEY_USAGE_BITS = {
    "digitalSignature": "digital_signature",
    "keyEncipherment": "key_encipherment",
    "dataEncipherment": "data_encipherment",
    "keyAgreement": "key_agreement",
    "keyCertSign": "key_cert_sign",
}
_rsa_keys: dict[int, Iterator[bytes]] = {}


def generate_rsa_key(bits: int) -> bytes:
    """Return an RSA key in PEM (PKCS#8) that this process has not returned before."""
    return next(_rsa_keys.setdefault(bits, _generate_rsa_keys(bits)))


def _generate_rsa_keys(bits: int) -> Iterator[bytes]:
    """Yield distinct RSA keys in PEM without end, by pairing each new prime with every earlier one."""
    primes: list[int] = []
    while True:
        numbers = rsa.generate_private_key(_EXPONENT, bits).private_numbers()
        for prime in (numbers.p, numbers.q):
            for other in primes:
                yield _build_rsa_key(max(prime, other), min(prime, other))
            primes.append(prime)


def _build_rsa_key(p: int, q: int) -> bytes:
    """Return the RSA key with these primes in PEM (PKCS#8)."""
    d = pow(_EXPONENT, -1, (p - 1) * (q - 1))
    fields = {
        "version": "two-prime",
        "modulus": p * q,
        "public_exponent": _EXPONENT,
        "private_exponent": d,
        "prime1": p,
        "prime2": q,
        "exponent1": d % (p - 1),
        "exponent2": d % (q - 1),
        "coefficient": pow(q, -1, p),
    }
    key = keys.RSAPrivateKey(fields)
    return pem.armor("PRIVATE KEY", keys.PrivateKeyInfo.wrap(key, "rsa").dump())


def create_key_and_certificate(
    key: Path, certificate: Path, name: str, algorithm: str, usage: str, days: int = 30
) -> None:
    """Write a new private key and a self-signed certificate for it.

    Args:
        name: The common name.
        algorithm: For example ``RSA:2048``, ``EC:P-256`` or ``ED25519``.
        usage: The keyUsage bits in OpenSSL's notation, separated by commas.
    """
    key.touch(0o600)
    key.chmod(0o600)
    kind, _colon, size = algorithm.partition(":")
    if kind == "EC" and size in _CURVES:
        private_key = ec.generate_private_key(_CURVES[size]())
        key_pem = private_key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        key.write_bytes(key_pem)
        certificate.write_bytes(_issue_self_signed(private_key, name, usage, days))
        return

    if kind == "RSA":
        key.write_bytes(generate_rsa_key(int(size)))
    else:
        curve_options = ["-pkeyopt", f"ec_paramgen_curve:{size}"] if size else []
        _openssl("genpkey", "-algorithm", kind, *curve_options, "-out", key)
    options = ("-addext", f"keyUsage=critical,{usage}", "-addext", "basicConstraints=critical,CA:FALSE")
    _openssl("req", "-x509", "-new", "-key", key, "-subj", f"/CN={name}", "-days", days, "-out", certificate, *options)


def _openssl(*arguments: object) -> None:
    done = subprocess.run(["openssl", *map(str, arguments)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def _issue_self_signed(key: ec.EllipticCurvePrivateKey, name: str, usage: str, days: int) -> bytes:
    """Return a self-signed end-entity certificate in PEM."""
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    set_bits = {_KEY_USAGE_BITS[bit] for bit in usage.split(",")}
    all_bits = (*_KEY_USAGE_BITS.values(), "content_commitment", "crl_sign", "encipher_only", "decipher_only")
    usage_flags = {bit: bit in set_bits for bit in all_bits}
    now = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())

    builder = (
        x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(now)
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.KeyUsage(**usage_flags), critical=True)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(identifier, critical=False)
        .add_extension(x509.AuthorityKeyIdentifier(identifier.digest, None, None), critical=False)
    )
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
