# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build synthetic results of private_key_info for the audit's tests and benchmark."""

from __future__ import annotations

import base64
import datetime
import hashlib
from dataclasses import dataclass, field

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import agent_certificate as certificates

NOW = datetime.datetime(2026, 11, 22, 8, 0, 0, tzinfo=datetime.timezone.utc)
_TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"
#: By the name of a key usage in RFC 5280, its parameter of ``x509.KeyUsage``.
_KEY_USAGE_PARAMETER_BY_NAME = {
    "digitalSignature": "digital_signature",
    "nonRepudiation": "content_commitment",
    "keyEncipherment": "key_encipherment",
    "dataEncipherment": "data_encipherment",
    "keyAgreement": "key_agreement",
    "keyCertSign": "key_cert_sign",
}
_KEY_USAGE_PARAMETERS = (*_KEY_USAGE_PARAMETER_BY_NAME.values(), "crl_sign", "encipher_only", "decipher_only")


def key_id_of(key: object) -> str:
    """Return the key ID (SHA-256 of the SubjectPublicKeyInfo) of a private key, certificate or CSR object."""
    return hashlib.sha256(spki(key)).hexdigest()


def canonical_key_id(content: bytes) -> str:
    """Return the key ID of the public key in a DER certificate or CSR."""
    try:
        return key_id_of(x509.load_der_x509_certificate(content))
    except ValueError:
        return key_id_of(x509.load_der_x509_csr(content))


def spki(key: object) -> bytes:
    """Return the DER SubjectPublicKeyInfo of a private key, certificate or CSR object."""
    return key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def pem(key: object) -> str:
    """Return the public key of a private key in PEM."""
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return key.public_key().public_bytes(serialization.Encoding.PEM, form).decode()


def new_key() -> ec.EllipticCurvePrivateKey:
    """Generate a P-256 key."""
    return ec.generate_private_key(ec.SECP256R1())


def certificate(
    key: object,
    subject: str = "somebody",
    usage: tuple[str, ...] | None = ("digitalSignature",),
    issuer: tuple[str, object] | None = None,
    days: int = 365,
    ca: bool = False,
    start: datetime.datetime = NOW - datetime.timedelta(days=10),
    purposes: tuple[str, ...] = (),
) -> x509.Certificate:
    """Issue a test certificate for the public half of the private key ``key``.

    ``issuer`` is the CA's common name and private key, or None for a self-signed certificate. ``usage`` has the
    keyUsage bits, or is None to omit that extension. ``purposes`` has the extended key usage OIDs.
    """
    issuer_name, signer = issuer or (subject, key)
    builder = x509.CertificateBuilder().subject_name(_build_name(subject)).issuer_name(_build_name(issuer_name))
    builder = builder.public_key(key.public_key()).serial_number(x509.random_serial_number())
    builder = builder.not_valid_before(start).not_valid_after(start + datetime.timedelta(days=days))
    if usage is not None:
        builder = builder.add_extension(_key_usage(usage), critical=True)
    if ca:
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    if purposes:
        oids = [x509.ObjectIdentifier(oid) for oid in purposes]
        builder = builder.add_extension(x509.ExtendedKeyUsage(oids), critical=False)
    return builder.sign(signer, hashes.SHA256())


def build_csr(key: object, usage: tuple[str, ...] | None = None, subject: str = "somebody") -> object:
    """Return a CSR signed by the private key ``key``; ``usage`` has the keyUsage bits, or is None to request none."""
    builder = x509.CertificateSigningRequestBuilder().subject_name(_build_name(subject))
    if usage is not None:
        builder = builder.add_extension(_key_usage(usage), critical=True)
    return builder.sign(key, hashes.SHA256())


def _key_usage(usage: tuple[str, ...]) -> x509.KeyUsage:
    """Build a key usage extension from the names that RFC 5280 gives its bits."""
    enabled = {_KEY_USAGE_PARAMETER_BY_NAME[name] for name in usage}
    bits = {name: name in enabled for name in _KEY_USAGE_PARAMETERS}
    return x509.KeyUsage(**bits)


def _build_name(text: str) -> x509.Name:
    """Build a distinguished name that has only this common name."""
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])


def der(signed: object) -> bytes:
    """Return a certificate or CSR in DER."""
    return signed.public_bytes(serialization.Encoding.DER)


@dataclass
class Host:
    """A builder for one host's result of private_key_info."""

    keys: list = field(default_factory=list)
    certificates: list = field(default_factory=list)
    requests: list = field(default_factory=list)
    receipts: list = field(default_factory=list)
    authorized: list = field(default_factory=list)
    public_keys: dict = field(default_factory=dict)

    def key(self, path: str, key: object = None, **changed: object) -> str:
        """Add a key file to a fake result of private_key_info, and return the key ID; ``changed`` overrides fields."""
        key = key or new_key()
        row = {
            "key": path,
            "found": True,
            "part": None,
            "embedded": False,
            "exists": True,
            "key_id": key_id_of(key),
            "algorithm": "ec-p256",
            "usage": None,
            "container": "pkcs8",
            "encrypted": False,
            "public_key": pem(key),
            "mode": "0600",
            "owner": "root",
            "group": "root",
            "modified": NOW.strftime(_TIME_FORMAT),
            "hard_links": 1,
            "uid": 0,
            "gid": 0,
            "evidence": {"certificates": [], "ssh_uses": [], "receipt": None},
            "archivable": False,
            "refusal": None,
            "error": None,
        }
        self.keys.append({**row, **changed})
        return row["key_id"]

    def certificate(
        self, path: str, key: object, usage: tuple[str, ...] | None = ("digitalSignature",), **more: object
    ) -> str:
        """Add a certificate file to the fake result of the module private_key_info, and return the key ID.

        The keyword ``made`` gives an existing certificate. Without it, one is issued with the other keywords.
        """
        issued = more.pop("made", None)
        if not issued:
            issued = certificate(key, usage=usage, **more)

        self.certificates.append(
            {
                **self._row(path, key, usage, issued),
                "issuer": issued.issuer.rfc4514_string(),
                "serial": f"{issued.serial_number:x}",
                "self_signed": False,
                "not_before": _format_validity_time(issued, "before"),
                "not_after": _format_validity_time(issued, "after"),
                "ca": bool(more.get("ca")),
            }
        )
        return key_id_of(key)

    def request(self, path: str, key: object, usage: tuple[str, ...] | None = None) -> str:
        """Add a CSR file to the fake result of the module private_key_info, and return the key ID."""
        self.requests.append(self._row(path, key, usage, build_csr(key, usage)))
        return key_id_of(key)

    def _row(self, path: str, key: object, usage: tuple[str, ...] | None, signed: object) -> dict:
        """Return the fields that private_key_info reports for both certificates and CSRs; ``signed`` is either one."""
        data = der(signed)
        return {
            "paths": [path],
            "more_paths": 0,
            "key_id": key_id_of(key),
            "algorithm": "ec-p256",
            "fingerprint": hashlib.sha256(data).hexdigest(),
            "subject": signed.subject.rfc4514_string(),
            "key_usage": None if usage is None else list(usage),
            "extended_key_usage": None,
            "content": base64.b64encode(data).decode(),
        }

    def result(self) -> dict:
        """Return the keys, certificates and CSRs added so far as a fake result of the module private_key_info."""
        return {
            "changed": False,
            "results": self.keys,
            "certificates": self.certificates,
            "certificate_requests": self.requests,
            "authorized_keys": self.authorized,
            "receipts": self.receipts,
            "public_keys": self.public_keys,
            "not_looked_at": [],
            "searched": {"files": 1, "folders": 1, "seconds": 0.1, "complete": True},
        }


def _format_validity_time(issued: x509.Certificate, which: str) -> str:
    """Format the start (``which`` is "before") or the end ("after") of a certificate's validity as a timestamp."""
    return certificates.get_validity_time(issued, f"not_valid_{which}").strftime(_TIME_FORMAT)
