# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A company's legacy key archive: PKCS#12 files written by openssl, and a CSV list of their owners and passwords."""

from __future__ import annotations

import csv
import datetime
import hashlib
import secrets
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from asn1crypto import core, keys
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from plays.host_side import openssl

from key_files.made_keys import generate_rsa_key

if TYPE_CHECKING:  # the tests of the hosts' code use this file on a Python that cannot import story
    from plays.story import Scene

ENCRYPTS = ("key_encipherment",)
SIGNS = ("digital_signature",)
DUAL_USE = (*ENCRYPTS, *SIGNS)
#: By program, the options of ``openssl pkcs12`` that reproduce its encryption.
SCHEMES = {
    "OpenSSL 3": (),
    "Windows 10": ("-certpbe", "AES-256-CBC", "-keypbe", "AES-256-CBC", "-macalg", "sha256", "-iter", "2000"),
    "Windows, triple DES": ("-certpbe", "PBE-SHA1-3DES", "-keypbe", "PBE-SHA1-3DES", "-macalg", "sha1"),
    "OpenSSL 1, Java 8": ("-legacy", "-certpbe", "PBE-SHA1-RC2-40", "-keypbe", "PBE-SHA1-3DES"),
}
_KEY_USAGE_BITS = (
    "digital_signature",
    "content_commitment",
    "key_encipherment",
    "data_encipherment",
    "key_agreement",
    "key_cert_sign",
    "crl_sign",
    "encipher_only",
    "decipher_only",
)
_CA_KEY = ec.generate_private_key(ec.SECP256R1())
_PEM = serialization.Encoding.PEM


@dataclass(frozen=True)
class Key:
    """A private key in PEM, and its SubjectPublicKeyInfo in DER."""

    pem: bytes = field(repr=False)
    public_key: bytes

    @property
    def key_id(self) -> str:
        """The SHA-256 digest of the SubjectPublicKeyInfo, in hexadecimal."""
        return hashlib.sha256(self.public_key).hexdigest()


def generate_key(bits: int = 2048) -> Key:
    """Generate an RSA key, and return it in PEM together with its DER public key."""
    pem = generate_rsa_key(bits)
    return Key(pem, openssl("pkey", "-pubout", "-outform", "DER", stdin=pem))


def certify(key: Key, bits: tuple[str, ...] = ENCRYPTS, *names: x509.GeneralName, subject: str | None = None) -> bytes:
    """Return an expired certificate in PEM with these keyUsage bits, like most certificates in a legacy archive."""
    start = datetime.datetime(2015, 1, 1, tzinfo=datetime.timezone.utc)
    public_key = serialization.load_der_public_key(key.public_key)
    issuer = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "Old CA")])
    subject_name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "Someone")])
    if subject is not None:  # the hosts' oldest cryptography cannot parse a name
        subject_name = x509.Name.from_rfc4514_string(subject)
    expiry = start.replace(year=2017)
    usage_flags = {bit: bit in bits for bit in _KEY_USAGE_BITS}

    builder = x509.CertificateBuilder(issuer, subject_name, public_key, x509.random_serial_number(), start, expiry)
    builder = builder.add_extension(x509.KeyUsage(**usage_flags), critical=True)
    if names:
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    return builder.sign(_CA_KEY, hashes.SHA256()).public_bytes(_PEM)


def add_key_usage_attribute(key: Key, bits: str) -> bytes:
    """Return the key in PKCS#8 DER with a keyUsage attribute as Windows writes it; ``bits`` is one byte in hex."""
    info = keys.PrivateKeyInfo.load(openssl("pkcs8", "-topk8", "-nocrypt", "-outform", "DER", stdin=key.pem))
    attributes = bytes.fromhex(f"a00d300b0603551d0f3104030200{bits}")
    return core.Sequence(contents=info.contents + attributes).dump()


@dataclass
class Archive:
    """A directory of PKCS#12 files, and the rows (file, owner, password) of its CSV list."""

    directory: Path
    rows: list[list[str]] = field(default_factory=list)

    def add(
        self,
        name: str,
        key: Key | None,
        certificate: bytes,
        *options: str,
        owner: str = "",
        password: str | None = None,
    ) -> Path:
        """Write a PKCS#12 file, note its name, owner and password for the archive's CSV list, and return its path.

        Args:
            key: None for a file that contains only the certificate.
            certificate: Empty for a file that contains only the key.
            options: Further options of ``openssl pkcs12``.
            password: By default, a random one.
        """
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if password is None:
            password = secrets.token_urlsafe(12)

        flags = []
        if not key:
            flags.append("-nokeys")
        if not certificate:
            flags.append("-nocerts")

        key_pem = key.pem if key else b""
        source = self.directory.with_name("source.pem")
        source.write_bytes(key_pem + certificate)
        openssl("pkcs12", "-export", "-in", source, "-passout", f"pass:{password}", "-out", path, *flags, *options)
        source.unlink()
        self.rows.append([name, owner, password])
        return path

    def write_list(self) -> Path:
        """Write a CSV file with each PKCS#12 file's name, owner and password, as Excel would, and return its path."""
        path = self.directory.with_name(f"{self.directory.name}.csv")
        path.touch(0o600)
        with path.open("w", newline="", encoding="utf-8-sig") as file:
            csv.writer(file).writerows([["file", "owner", "password"], *self.rows])
        return path


@dataclass(frozen=True)
class ExpectedRow:
    """The expected row of the import report for one file."""

    state: str
    owner: str
    key_id: str


def fill_archive(archive: Archive, owners: int) -> dict[str, ExpectedRow]:
    """Add two PKCS#12 files per owner to a legacy archive, and return the expected import result by file name.

    Of every twenty files, two have a key that both signs and encrypts, and one has a wrong password in the CSV list.
    """
    expected = {}
    schemes = list(SCHEMES.values())
    for number in range(2 * owners):
        key = generate_key()
        owner = f"user{number // 2}@example.com"
        name = f"user{number // 2}-{2015 + number % 2}.pfx"
        state = {7: "dual-use", 12: "dual-use", 19: "accepted"}.get(number % 20, "archived")
        usage_bits = DUAL_USE if state == "dual-use" else ENCRYPTS
        certificate = certify(key, usage_bits, x509.RFC822Name(owner))

        scheme = schemes[number % len(schemes)]
        listed_owner = owner if number % 3 else ""
        archive.add(name, key, certificate, *scheme, owner=listed_owner)
        if state == "accepted":
            archive.rows[-1][2] = secrets.token_urlsafe(12)
        expected[name] = ExpectedRow(state, owner, key.key_id)
    return expected


def build_acceptances(archive: Archive, expected: dict[str, ExpectedRow]) -> list[dict[str, str]]:
    """Return the entries of ``keyops_audit_accepted`` for the files with wrong passwords and the dual-use keys."""
    expiry = str(datetime.date.today() + datetime.timedelta(days=30))
    entry = {"id": "import-file-does-not-open", "reason": "the password is lost", "expires": expiry}
    names = [name for name, row in expected.items() if row.state == "accepted"]
    reason = "the old archive is kept"
    dual_use = {**entry, "id": "import-has-dual-use-keys", "place": str(archive.directory), "reason": reason}
    return [dual_use, *({**entry, "place": str(archive.directory / name)} for name in names)]


def read_report(path: Path) -> list[dict[str, str]]:
    """Return the rows of the CSV report that the import of a legacy key archive wrote."""
    with path.open(newline="", encoding="utf-8-sig") as file:
        return list(csv.DictReader(file))


def check_report(path: Path, expected: dict[str, ExpectedRow]) -> None:
    """Assert that the import report has one row per file, with its state and, if it opens, owner and key ID."""
    rows = read_report(path)
    assert [row["file"] for row in rows] == list(expected)
    for row in rows:
        expected_row = expected[row["file"]]
        if expected_row.state == "accepted":
            expected_row = ExpectedRow("accepted", "", "")
        assert ExpectedRow(row["state"], row["owner"], row["key_id"]) == expected_row


def recover_history(scene: Scene, owner: str) -> set[str]:
    """Recover all keys of an owner, and return the key IDs of the recovered files as computed with openssl."""
    host = scene.machine("recovery")
    request_id = host.run("recovery_request", key_owner=owner, reason="a test", **scene.requester(host))["request_id"]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, owner)
    host.run("key_recovery", request_id=request_id, into={"folder": str(host.folder / "back")})

    key_ids = set()
    for path in host.folder.glob("back/*.key"):
        public_key = openssl("pkey", "-in", path, "-pubout", "-outform", "DER")
        key_ids.add(hashlib.sha256(public_key).hexdigest())
    return key_ids
