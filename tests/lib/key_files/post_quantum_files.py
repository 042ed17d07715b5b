# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys, certificates, messages and PKCS#12 files from OpenSSL 3.6, which supports ML-KEM and ML-DSA in all of them."""

from __future__ import annotations

import hashlib
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness import other_openssl
from plays import story


def openssl(*arguments: object, stdin: bytes = b"") -> bytes:
    """Run OpenSSL 3.6, assert that it succeeds, and return its output."""
    command = [str(other_openssl.find("3.6")), *map(str, arguments)]
    done = subprocess.run(command, input=stdin, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def compute_key_id(key: bytes) -> str:
    """Return the ID of the first private key in a PEM text."""
    return hashlib.sha256(openssl("pkey", "-pubout", "-outform", "DER", stdin=key)).hexdigest()


@dataclass(frozen=True)
class CertifiedKey:
    """The PEM files of a private key and its certificate."""

    key: Path
    certificate: Path

    @property
    def key_id(self) -> str:
        """The SHA-256 digest of the public key."""
        return compute_key_id(self.key.read_bytes())

    def encrypt(self, content: bytes, *options: object, form: str = "DER") -> bytes:
        """Return a CMS message for the certificate; ``options`` are those of ``openssl cms``."""
        recipient = ("-recip", self.certificate)
        return openssl("cms", "-encrypt", "-binary", "-outform", form, *recipient, *options, stdin=content)

    def write_pkcs12(self, path: Path, password: str, *options: str) -> None:
        """Write the key and its certificate with ``openssl pkcs12``."""
        inputs = ("-inkey", self.key, "-in", self.certificate)
        openssl("pkcs12", "-export", *inputs, "-passout", f"pass:{password}", "-out", path, *options)


def create_ca(directory: Path) -> CertifiedKey:
    """Create an ML-DSA CA in a new directory."""
    directory.mkdir(mode=0o700)
    ca = CertifiedKey(directory / "ca.key", directory / "ca.pem")
    profile = ("-subj", "/CN=CA", "-days", "3650", "-addext", "keyUsage=critical,keyCertSign,cRLSign")
    openssl("req", "-x509", "-newkey", "ML-DSA-65", "-noenc", *profile, "-keyout", ca.key, "-out", ca.certificate)
    return ca


def create_certified_key(ca: CertifiedKey, path: Path, algorithm: str, usage: str = "keyEncipherment") -> CertifiedKey:
    """Generate a key in OpenSSL's default form, and certify it with the file's stem as its common name."""
    created = CertifiedKey(path, path.with_suffix(".pem"))
    public_key = ca.key.with_name("subject.pub")
    curve = ("-pkeyopt", "group:P-256") if algorithm == "EC" else ()
    openssl("genpkey", "-algorithm", algorithm, *curve, "-out", path, "-outpubkey", public_key)

    extensions = ca.key.with_name("extensions")
    extensions.write_text(f"keyUsage=critical,{usage}\n")
    subject = ("-subj", f"/CN={path.stem}", "-force_pubkey", public_key, "-extfile", extensions)
    openssl("x509", "-new", *subject, "-CA", ca.certificate, "-CAkey", ca.key, "-out", created.certificate)
    return created


def create_layered_scene(directory: Path) -> story.Scene:
    """Create a fleet whose recovery agents have post-quantum keys, as archiving an ML-KEM key requires."""
    scene = story.create_scene(directory)
    for agent in scene.agents:
        agent.make_post_quantum_key()
    return scene
