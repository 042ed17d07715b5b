# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create CAs, CSRs and certificates with openssl, and verify certificates with openssl and certtool."""

from __future__ import annotations

import datetime
import subprocess
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from key_files.made_keys import generate_rsa_key
from plays.host_side import openssl

DER = Encoding.DER
PEM = Encoding.PEM

EC = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
RSA = ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]


@dataclass(frozen=True)
class CaFiles:
    """A CA in a directory, with its private key and a certificate file that includes the chain up to the root."""

    folder: Path

    @property
    def key(self) -> Path:
        """The path of the CA's private key."""
        return self.folder / "ca.key"

    @property
    def certificate(self) -> Path:
        """The path of the CA's certificate chain."""
        return self.folder / "ca.pem"


def authority(folder: Path, above: CaFiles | None = None, days: int = 30, **extensions: str) -> CaFiles:
    """Create a CA in a new directory: a subordinate of the CA ``above``, or else a root CA.

    Extensions are given in openssl's syntax, such as ``nameConstraints="..."``.
    """
    folder.mkdir()
    ca = CaFiles(folder)
    openssl("genpkey", *EC, "-out", ca.key)

    all_extensions = {"basicConstraints": "critical,CA:TRUE", "keyUsage": "critical,keyCertSign,cRLSign", **extensions}
    command = ["req", "-x509", "-new", "-key", ca.key, "-subj", f"/CN={folder.name}"]
    for name, value in all_extensions.items():
        command += ["-addext", f"{name}={value}"]
    if above:
        command += ["-CA", above.certificate, "-CAkey", above.key]

    chain = openssl(*command, "-days", days)
    if above:
        chain += above.certificate.read_bytes()
    ca.certificate.write_bytes(chain)
    return ca


def backdate(root: CaFiles, days: int) -> None:
    """Sign the certificate of a root CA again, so that it became valid this many days earlier."""
    old = x509.load_pem_x509_certificate(root.certificate.read_bytes())
    builder = x509.CertificateBuilder(
        issuer_name=old.issuer,
        subject_name=old.subject,
        public_key=old.public_key(),
        serial_number=old.serial_number,
        not_valid_before=old.not_valid_before_utc.replace(tzinfo=None) - datetime.timedelta(days=days),
        not_valid_after=old.not_valid_after_utc.replace(tzinfo=None),
        extensions=list(old.extensions),
    )
    key = load_pem_private_key(root.key.read_bytes(), None)
    certificate = builder.sign(key, old.signature_hash_algorithm)
    root.certificate.write_bytes(certificate.public_bytes(PEM))


def create_csr(folder: Path, name: str, *extensions: str, subject: str = "", kind: list[str] | None = None) -> str:
    """Generate the key ``NAME.key`` and return a CSR for it in PEM; ``kind`` has the options of ``openssl genpkey``."""
    key = folder / f"{name}.key"
    key_options = kind or EC
    if key_options == RSA:
        key.touch(0o600)
        key.write_bytes(generate_rsa_key(2048))
    else:
        openssl("genpkey", *key_options, "-out", key)

    command = ["req", "-new", "-key", key, "-subj", subject or f"/CN={name}"]
    for extension in extensions:
        command += ["-addext", extension]
    return openssl(*command).decode()


def signed_by_openssl(ca: CaFiles, csr: str, *options: str) -> str:
    """Issue a certificate for a CSR with openssl, regardless of the CA's constraints, and return it in PEM."""
    command = ["x509", "-req", "-CA", ca.certificate, "-CAkey", ca.key, "-copy_extensions", "copy", "-days", 7]
    return openssl(*command, *options, stdin=csr.encode()).decode()


def verify_with_openssl(root: Path, issued: str, *options: str) -> str:
    """Return the output of ``openssl verify`` for a PEM chain: a certificate followed by its intermediate CAs."""
    leaf, *intermediates = [f"-----BEGIN{part}" for part in issued.split("-----BEGIN")[1:]]
    intermediates_file = root.parent / "between.pem"
    intermediates_file.write_text("".join(intermediates))

    command = ["openssl", "verify", "-x509_strict", "-CAfile", root]
    if intermediates:
        command += ["-untrusted", intermediates_file]
    command += options
    done = subprocess.run(list(map(str, command)), input=leaf, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def verify_with_certtool(root: Path, issued: str) -> bool:
    """Return whether GnuTLS verifies a PEM chain against the root certificate."""
    command = ["certtool", "--verify", "--load-ca-certificate", str(root)]
    return subprocess.run(command, input=issued, capture_output=True, text=True, check=False).returncode == 0
