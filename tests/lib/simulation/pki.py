# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet's CA, a public CA, and the keys and certificates that people make without the collection."""

from __future__ import annotations

import datetime
import functools
import hashlib
import json
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, mldsa, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID

from simulation.clock import Clock

PEM = serialization.Encoding.PEM
DER = serialization.Encoding.DER
_USAGE_BITS = (
    *("digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement"),
    *("key_cert_sign", "crl_sign", "encipher_only", "decipher_only"),
)
#: What FreeIPA's stock server profile issues, whatever the CSR requests.
_STOCK_BITS = ("digital_signature", "content_commitment", "key_encipherment", "data_encipherment")
_STOCK_PURPOSES = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])


def generate_key() -> ec.EllipticCurvePrivateKey:
    """Return a new P-256 key."""
    return ec.generate_private_key(ec.SECP256R1())


def compute_key_id(public_key: object) -> str:
    """Return the key ID that docs/formats.md defines."""
    return hashlib.sha256(public_key.public_bytes(DER, serialization.PublicFormat.SubjectPublicKeyInfo)).hexdigest()


def write_key(path: Path, key: object) -> None:
    """Write a key as other programs do: in PKCS#8, without a usage."""
    path.touch(0o600)
    path.write_bytes(key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))


def allows_signing(certificate: x509.Certificate) -> bool:
    """Return whether a certificate's key may sign."""
    usage = certificate.extensions.get_extension_for_class(x509.KeyUsage).value
    return usage.digital_signature or usage.key_cert_sign


def allows_encryption(certificate: x509.Certificate) -> bool:
    """Return whether people may encrypt to a certificate."""
    usage = certificate.extensions.get_extension_for_class(x509.KeyUsage).value
    return (usage.key_agreement or usage.key_encipherment) and not _is_for_servers(certificate)


def _is_for_servers(certificate: x509.Certificate) -> bool:
    return any(extension.value == _STOCK_PURPOSES for extension in certificate.extensions)


def is_self_issued(certificate: x509.Certificate) -> bool:
    """Return whether a certificate names its own subject as its issuer."""
    return certificate.issuer == certificate.subject


def load_chain(content: bytes) -> list[x509.Certificate]:
    """Return the certificates in PEM text."""
    return x509.load_pem_x509_certificates(content)


@functools.lru_cache(maxsize=256)
def is_issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    """Return whether a certificate has an issuer's name and signature."""
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True


def list_host_names(certificate: x509.Certificate) -> list[str]:
    """Return the DNS names among a certificate's alternative names."""
    names = _list_entries(certificate, x509.SubjectAlternativeName)
    return [name.value for name in names if isinstance(name, x509.DNSName)]


def list_crl_urls(certificate: x509.Certificate) -> list[str]:
    """Return the URLs of a certificate's CRL distribution points."""
    return [point.full_name[0].value for point in _list_entries(certificate, x509.CRLDistributionPoints)]


def _list_entries(certificate: x509.Certificate, kind: type) -> list:
    return next(
        (list(extension.value) for extension in certificate.extensions if isinstance(extension.value, kind)), []
    )


def read_issuer_id(signed: x509.Certificate | x509.CertificateRevocationList) -> bytes:
    """Return the authority key identifier of a certificate or CRL."""
    return signed.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier


def is_kem(private_key: object) -> bool:
    """Return whether a key is an ML-KEM key."""
    return hasattr(private_key, "decapsulate")


def name_algorithm(private_key: object) -> str:
    """Return the name that a policy has for a key's algorithm, such as ``ec-p256`` or ``ml-dsa-44``."""
    if isinstance(private_key, ec.EllipticCurvePrivateKey):
        return f"ec-p{private_key.curve.key_size}"
    if isinstance(private_key, rsa.RSAPrivateKey):
        return f"rsa-{private_key.key_size}"
    name = type(private_key).__name__.removesuffix("PrivateKey").lower()
    return re.sub("^ml(dsa|kem)", r"ml-\1-", name)


def _sign(builder: x509.CertificateBuilder, key: object) -> x509.Certificate:
    return builder.sign(key, hashes.SHA256() if isinstance(key, ec.EllipticCurvePrivateKey) else None)


def _build_usage(*bits: str) -> x509.KeyUsage:
    return x509.KeyUsage(**{bit: bit in bits for bit in _USAGE_BITS})


def _build_name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)])


class Authority:
    """An issuing CA for names below example.com, and its offline root.

    Attributes:
        is_down: Whether the CA's host is unreachable, or the CA's key is not mounted on the controller.
        published_crl: The last CRL before the CA's records were lost.
    """

    def __init__(self, directory: Path, clock: Clock, prefix: str = "") -> None:
        """Create the CA in a new directory. The names of both its certificates begin with ``prefix``."""
        directory.mkdir()
        self.directory = directory
        self.key_path = directory / "ca.key"
        self.certificate_path = directory / "ca.pem"
        self.is_down = False
        self.published_crl = b""
        self._has_key_file = True
        self._clock = clock
        self._root_name = f"{prefix}Root CA"
        self._name = f"{prefix}Issuing CA"
        self._backup = directory.with_name(f"{directory.name}-backup")
        self._install_keys(generate_key(), generate_key())

    def use_post_quantum_keys(self) -> None:
        """Start again with ML-DSA keys, before anything is issued."""
        self._install_keys(mldsa.MLDSA87PrivateKey.generate(), mldsa.MLDSA65PrivateKey.generate())

    def _install_keys(self, root_key: object, key: object) -> None:
        self._root_key = root_key
        self._key = key
        self.root = self._certify_ca(self._root_name, self._root_key, days=30 * 365)
        write_key(self.key_path, self._key)
        self.renew()

    def renew(self) -> None:
        """Give the issuing CA a new certificate for its key, valid for two years."""
        self.certificate = self._certify_ca(self._name, self._key, days=730)
        self.certificate_path.write_bytes(self.certificate.public_bytes(PEM) + self.root.public_bytes(PEM))

    def certify_with_root(self, public_key: ec.EllipticCurvePublicKey) -> x509.Certificate:
        """Return a certificate of the root, which no inventory declares."""
        now = self._clock.now()
        builder = x509.CertificateBuilder().issuer_name(self.root.subject).subject_name(_build_name("foreign"))
        builder = builder.public_key(public_key).serial_number(x509.random_serial_number())
        builder = builder.not_valid_before(now).not_valid_after(now + datetime.timedelta(days=365))
        identifier = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._root_key.public_key())
        return _sign(builder.add_extension(identifier, critical=False), self._root_key)

    def write_root_crl(self, serials: Sequence[int] = (), signed: datetime.datetime | None = None) -> Path:
        """Write a CRL of the root, without which no ``crl_file`` is complete. Return its path."""
        now = signed or self._clock.now()
        builder = x509.CertificateRevocationListBuilder().issuer_name(self.root.subject)
        builder = builder.last_update(now).next_update(now + datetime.timedelta(days=365))
        identifier = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._root_key.public_key())
        builder = builder.add_extension(identifier, critical=False)
        for serial in serials:
            entry = x509.RevokedCertificateBuilder().serial_number(serial).revocation_date(now)
            builder = builder.add_revoked_certificate(entry.build())
        path = self.directory / "root.crl"
        path.write_bytes(builder.sign(self._root_key, hashes.SHA256()).public_bytes(PEM))
        return path

    def set_down(self, is_down: bool, is_on_controller: bool) -> None:
        """Take the CA out of service, or bring it back."""
        self.is_down = is_down
        if is_down and is_on_controller:
            self.key_path.unlink(missing_ok=True)
        elif self._has_key_file and not self.key_path.exists():
            write_key(self.key_path, self._key)

    def give_up_key_file(self) -> ec.EllipticCurvePrivateKey:
        """Delete the key's file for good, and return the key."""
        self._has_key_file = False
        self.key_path.unlink()
        return self._key

    def lose_records(self) -> None:
        """Lose the CA's records, which include its CRL. Only a backup has them."""
        self.published_crl = self.read_crl().public_bytes(PEM)
        shutil.rmtree(self._backup, ignore_errors=True)
        (self.directory / "ca-records").rename(self._backup)

    def restore_records(self) -> None:
        """Copy the records from their backup, unless the CA has begun new ones."""
        if self._backup.exists() and self.read_crl() is None:
            shutil.copytree(self._backup, self.directory / "ca-records", dirs_exist_ok=True)

    def read_crl(self) -> x509.CertificateRevocationList | None:
        """Return the CA's CRL after verifying its signature, or None if it has none."""
        for path in self.directory.glob("ca-records/*/crl.pem"):
            crl = x509.load_pem_x509_crl(path.read_bytes())
            assert crl.is_signature_valid(self._key.public_key())
            return crl
        return None

    def read_revocation_time(self, serial: int) -> datetime.datetime:
        """Return when the CA has recorded a revocation. The date in its CRL may be backdated."""
        (path,) = self.directory.glob(f"ca-records/*/revoked/{serial:x}.json")
        return datetime.datetime.fromisoformat(json.loads(path.read_text())["revoked_at"])

    def issue(self, name: str, public_key: object, signs: bool, further_names: Sequence[str] = ()) -> bytes:
        """Issue a certificate for TLS or for mail by hand, and return it with the issuing CA's in PEM."""
        usage = "digital_signature" if signs else "key_agreement"
        purpose = ExtendedKeyUsageOID.SERVER_AUTH if signs else ExtendedKeyUsageOID.EMAIL_PROTECTION
        builder = self._start(name, public_key, self._name, self._key, days=365)
        builder = builder.add_extension(_build_usage(usage), critical=True)
        builder = builder.add_extension(x509.ExtendedKeyUsage([purpose]), critical=False)
        if signs:
            names = [x509.DNSName(host_name) for host_name in (name, *further_names)]
            builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
        certificate = _sign(builder, self._key)
        return certificate.public_bytes(PEM) + self.certificate.public_bytes(PEM)

    def issue_stock_profile(self, name: str, public_key: object) -> bytes:
        """Issue a TLS certificate as FreeIPA does by default, and return it with the issuing CA's in PEM."""
        builder = self._start(name, public_key, self._name, self._key, days=365)
        builder = builder.add_extension(_build_usage(*_STOCK_BITS), critical=True)
        builder = builder.add_extension(_STOCK_PURPOSES, critical=False)
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        certificate = _sign(builder, self._key)
        return certificate.public_bytes(PEM) + self.certificate.public_bytes(PEM)

    def issue_dual_use(self, name: str, public_key: object) -> bytes:
        """Issue one mail certificate for both signing and encryption, and return it with the issuing CA's in PEM."""
        builder = self._start(name, public_key, self._name, self._key, days=365)
        builder = builder.add_extension(_build_usage("digital_signature", "key_agreement"), critical=True)
        builder = builder.add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.EMAIL_PROTECTION]), critical=False)
        certificate = _sign(builder, self._key)
        return certificate.public_bytes(PEM) + self.certificate.public_bytes(PEM)

    def answer(self, request: x509.CertificateSigningRequest) -> bytes:
        """Issue by hand what a CSR asks for, and return it with the issuing CA's certificate in PEM."""
        name = request.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)[0].value
        builder = self._start(name, request.public_key(), self._name, self._key, days=365)
        for extension in request.extensions:
            if not isinstance(extension.value, x509.SubjectKeyIdentifier):
                builder = builder.add_extension(extension.value, extension.critical)
        certificate = _sign(builder, self._key)
        return certificate.public_bytes(PEM) + self.certificate.public_bytes(PEM)

    def self_sign(self, name: str, key: object, usage: str, days: int) -> bytes:
        """Return a self-signed certificate with one key usage bit in PEM."""
        builder = self._start(name, key.public_key(), name, key, days)
        builder = builder.add_extension(_build_usage(usage), critical=True)
        return builder.sign(key, hashes.SHA256()).public_bytes(PEM)

    def _certify_ca(self, name: str, key: ec.EllipticCurvePrivateKey, days: int) -> x509.Certificate:
        builder = self._start(name, key.public_key(), self._root_name, self._root_key, days)
        builder = builder.add_extension(_build_usage("key_cert_sign", "crl_sign"), critical=True)
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        if key is not self._root_key:
            builder = builder.add_extension(x509.NameConstraints([x509.DNSName("example.com")], None), critical=True)
        return _sign(builder, self._root_key)

    def _start(self, name: str, public_key: object, issuer: str, issuer_key: object, days: int) -> object:
        now = self._clock.now()
        issuer_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
        return (
            x509.CertificateBuilder(_build_name(issuer), _build_name(name), public_key, x509.random_serial_number())
            .not_valid_before(now - datetime.timedelta(hours=1))
            .not_valid_after(now + datetime.timedelta(days=days))
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
            .add_extension(issuer_id, critical=False)
        )
