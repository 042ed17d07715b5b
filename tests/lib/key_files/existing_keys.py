# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create keys and certificates with openssl and keytool, as a company has them before it adopts the collection."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

EC = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
RSA = ("rsa:2048",)
TLS = ("keyUsage=critical,digitalSignature,keyEncipherment", "extendedKeyUsage=serverAuth")
CA = ("keyUsage=critical,keyCertSign,cRLSign",)


def run(*command: object) -> None:
    """Run a tool, which must succeed."""
    subprocess.run(list(map(str, command)), check=True, capture_output=True, stdin=subprocess.DEVNULL, timeout=600)


@dataclass(frozen=True)
class Pair:
    """The paths of a key and its certificate."""

    key: Path
    certificate: Path


def issue(
    stem: Path,
    *extensions: str,
    issuer: Pair | None = None,
    subject: str = "/CN=www.example.com",
    algorithm: tuple[str, ...] = EC,
    key: Path | None = None,
    days: int = 200,
) -> Pair:
    """Issue STEM.crt, self-signed if there is no issuer. Generate STEM.key for it unless ``key`` is given."""
    stem.parent.mkdir(parents=True, exist_ok=True)
    pair = Pair(key or Path(f"{stem}.key"), Path(f"{stem}.crt"))
    constraints = f"basicConstraints=CA:{'TRUE' if extensions == CA else 'FALSE'}"

    command = ["openssl", "req", "-x509", "-utf8", "-subj", subject, "-days", days, "-out", pair.certificate]
    if key:
        command += ["-key", key]
    else:
        command += ["-newkey", *algorithm, "-nodes", "-keyout", pair.key]
    if issuer:
        command += ["-CA", issuer.certificate, "-CAkey", issuer.key]
    for extension in (constraints, *extensions):
        command += ["-addext", extension]
    run(*command)
    return pair


def concatenate_files(path: Path, *parts: Path) -> Path:
    """Concatenate files into one with the mode 0600."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(part.read_bytes() for part in parts))
    path.chmod(0o600)
    return path


def add_to_keystore(path: Path, alias: str = "tomcat", password: str = "changeit", kind: str = "PKCS12") -> Path:
    """Generate a TLS key with a self-signed certificate in a Java keystore, using keytool."""
    command = ["keytool", "-genkeypair", "-keystore", path, "-storetype", kind, "-alias", alias, "-keyalg", "EC"]
    command += ["-storepass", password, "-keypass", password]
    command += ["-groupname", "secp256r1", "-dname", "CN=app.example.com"]
    command += ["-ext", "EKU=serverAuth", "-ext", "SAN=DNS:app.example.com", "-validity", 200]
    run(*command)
    path.chmod(0o600)
    return path
