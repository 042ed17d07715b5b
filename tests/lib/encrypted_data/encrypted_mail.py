# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People with keys and certificates, and messages encrypted to them, created by openssl and never by the collection."""

from __future__ import annotations

import base64
import functools
import subprocess
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.serialization import load_pem_private_key
from faults.outside import build_openssl_environment
from key_files import made_keys

from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor

CURVES = {"p256": "P-256", "p384": "P-384", "p521": "P-521"}
#: The types of keys that messages are encrypted to.
TYPES = ("rsa", *CURVES)
#: A MIME entity with everything that transport could alter: long lines, From_ lines, 8-bit bytes, no final line break.
ENTITY = (
    b"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\nX-Inside: yes\r\n\r\n"
    b"From here on\r\n>From there\r\nGr\xc3\xbc\xc3\x9fe\r\n.\r\n\r\nFrom a@b Mon Jan  1 00:00:00 2024\r\n"
    + b"x" * 2000
    + b"\r\nend"
)


def openssl(*arguments: object, stdin: bytes | None = None) -> bytes:
    """Run openssl, assert that it succeeds, and return its output."""
    command = ["openssl", *(str(argument) for argument in arguments)]
    done = subprocess.run(
        command, input=stdin, env=build_openssl_environment(), capture_output=True, check=False, timeout=600
    )
    assert done.returncode == 0, f"{command}: {done.stderr.decode(errors='replace')}"
    return done.stdout


@dataclass(frozen=True)
class Person:
    """A mail user, with the files of a private key and its certificate."""

    name: str
    key: Path
    certificate: Path

    def decryptor(self, with_certificate: bool = True) -> Decryptor:
        """Return a CMS decryptor with this person's private key."""
        return _load_decryptor(self, with_certificate)

    @property
    def der(self) -> bytes:
        """The certificate in DER."""
        return openssl("x509", "-in", self.certificate, "-outform", "DER")

    def encrypt(self, content: bytes, *options: object, form: str = "DER") -> bytes:
        """Return a CMS message that is encrypted to this person."""
        return openssl(
            "cms", "-encrypt", "-binary", "-outform", form, "-recip", self.certificate, *options, stdin=content
        )

    def mail(self, entity: bytes = ENTITY, *options: object, subject: str = "hello") -> bytes:
        """Return an S/MIME mail that is encrypted to this person."""
        header = ("-from", "a@example.com", "-to", "b@example.com", "-subject", subject)
        return self.encrypt(entity, "-aes-256-cbc", *header, *options, form="SMIME")

    def sign(self, content: bytes, *options: object) -> bytes:
        """Return an S/MIME message that is signed by this person."""
        return openssl("cms", "-sign", "-signer", self.certificate, "-inkey", self.key, *options, stdin=content)


@functools.lru_cache(maxsize=100)
def _load_decryptor(owner: Person, with_certificate: bool) -> Decryptor:
    """Return a cached CMS decryptor with a person's private key and, optionally, certificate."""
    private_key = load_pem_private_key(owner.key.read_bytes(), None)
    return Decryptor(owner.name, private_key, [owner.der] if with_certificate else [])


def create_person(folder: Path, name: str, kind: str = "rsa") -> Person:
    """Create a mail user with a new key and self-signed certificate; ``kind`` is rsa, p256, p384 or p521."""
    key = folder / f"{name}.key"
    certificate = folder / f"{name}.pem"
    if kind == "rsa":
        key.write_bytes(made_keys.generate_rsa_key(2048))
    else:
        openssl("genpkey", "-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:{CURVES[kind]}", "-out", key)
    key.chmod(0o600)
    openssl("req", "-x509", "-new", "-key", key, "-subj", f"/O=Tests/CN={name}", "-days", 30, "-out", certificate)
    return Person(name, key, certificate)


def corrupt_mail(mail: bytes) -> bytes:
    """Return the mail with one character changed in its last full line of base64."""
    lines = mail.splitlines(keepends=True)
    index = max(number for number, line in enumerate(lines) if len(line.rstrip()) == 64)
    replacement = b"C" if lines[index].startswith(b"B") else b"B"
    lines[index] = replacement + lines[index][1:]
    return b"".join(lines)


@functools.lru_cache(maxsize=1)
def has_legacy_provider() -> bool:
    """Return whether openssl has the legacy provider, which implements the ciphers older than 3DES."""
    listed = subprocess.run(["openssl", "list", "-providers", "-provider", "legacy"], capture_output=True, check=False)
    return listed.returncode == 0


def build_mail_with_attachment(content: bytes) -> bytes:
    """Return a mail whose body is this content as a binary attachment."""
    head = b"Subject: x\nContent-Type: application/octet-stream; name=x\nContent-Transfer-Encoding: base64\n\n"
    return head + base64.encodebytes(content)
