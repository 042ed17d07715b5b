# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certificate authorities and requests that openssl makes, and what openssl and certtool say of a certificate."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.serialization import Encoding
from story import openssl

DER = Encoding.DER
PEM = Encoding.PEM

EC = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
RSA = ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]


@dataclass(frozen=True)
class Made:
    """An authority in a folder: its key, its certificate, and the file with the chain up to the root."""

    folder: Path

    @property
    def key(self) -> Path:
        return self.folder / "ca.key"

    @property
    def certificate(self) -> Path:
        return self.folder / "ca.pem"


def authority(folder: Path, above: Made | None = None, days: int = 30, **extensions: str) -> Made:
    """A new authority, below ``above`` or a root; ``nameConstraints="..."`` and the like as openssl reads them."""
    folder.mkdir()
    made = Made(folder)
    openssl("genpkey", *EC, "-out", made.key)
    wanted = {"basicConstraints": "critical,CA:TRUE", "keyUsage": "critical,keyCertSign,cRLSign", **extensions}
    added = [word for name, value in wanted.items() for word in ("-addext", f"{name}={value}")]
    by = ["-CA", above.certificate, "-CAkey", above.key] if above else []
    pem = openssl("req", "-x509", "-new", "-key", made.key, "-subj", f"/CN={folder.name}", *added, *by, "-days", days)
    made.certificate.write_bytes(pem + (above.certificate.read_bytes() if above else b""))
    return made


def request(folder: Path, name: str, *extensions: str, subject: str = "", kind: list[str] | None = None) -> str:
    """A request by openssl, in PEM; its key is ``name.key``."""
    openssl("genpkey", *(kind or EC), "-out", folder / f"{name}.key")
    added = [word for extension in extensions for word in ("-addext", extension)]
    subject = subject or f"/CN={name}"
    return openssl("req", "-new", "-key", folder / f"{name}.key", "-subj", subject, *added).decode()


def signed_by_openssl(made: Made, asked: str, *options: str) -> str:
    """The certificate that openssl makes for a request, whatever the authority's limits are."""
    command = ["x509", "-req", "-CA", made.certificate, "-CAkey", made.key, "-copy_extensions", "copy", "-days", 7]
    return openssl(*command, *options, stdin=asked.encode()).decode()


def verify(root: Path, issued: str, *options: str) -> str:
    """What ``openssl verify`` prints; the certificates behind the first are those in between."""
    first, *above = [f"-----BEGIN{part}" for part in issued.split("-----BEGIN")[1:]]
    between = root.parent / "between.pem"
    between.write_text("".join(above))
    untrusted = ["-untrusted", between] if above else []
    command = ["openssl", "verify", "-x509_strict", "-CAfile", root, *untrusted, *options]
    done = subprocess.run(list(map(str, command)), input=first, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def certtool_verifies(root: Path, issued: str) -> bool:
    """Whether GnuTLS builds the chain too."""
    command = ["certtool", "--verify", "--load-ca-certificate", str(root)]
    return subprocess.run(command, input=issued, capture_output=True, text=True, check=False).returncode == 0
