# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert Ed25519 keys to X25519 as ssh-to-age does: from the secret, whereas the product uses the public key."""

from __future__ import annotations

import hashlib
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, x25519


def convert(original: ed25519.Ed25519PrivateKey) -> x25519.X25519PrivateKey:
    """Return the X25519 key with the scalar of an Ed25519 key (RFC 8032 section 5.1.5)."""
    seed = original.private_bytes(
        serialization.Encoding.Raw, serialization.PrivateFormat.Raw, serialization.NoEncryption()
    )
    return x25519.X25519PrivateKey.from_private_bytes(hashlib.sha512(seed).digest()[:32])


def write_key(path: Path, key: object) -> Path:
    """Write a private key as PKCS#8 with mode 0600, and return the path."""
    path.touch(0o600)
    path.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return path


def convert_file(original: Path, destination: Path) -> Path:
    """Convert a PKCS#8 or OpenSSH key file, and return the destination."""
    content = original.read_bytes()
    load = serialization.load_ssh_private_key if b"OPENSSH" in content else serialization.load_pem_private_key
    return write_key(destination, convert(load(content, None)))
