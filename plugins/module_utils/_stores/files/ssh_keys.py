# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep an SSH key usable across a rotation: its file stays in OpenSSH's format, and its ``.pub`` file follows it.

OpenSSH 9.2 loads an Ed25519 key only in its own format. That format has no usage mark, and needs none: a key in
it is never archived. A ``.pub`` file is rewritten only if it has exactly one SSH public key, and is never created.
"""

from __future__ import annotations

import importlib.util
import os
import re

from ..._base.algorithms import NONSIGNING
from ..._base.errors import FileError, record_missing_library
from ..._base.fs import safe_files
from ..._base.model import KeyFacts
from ..._base.remedies import Remedy, offer
from ..._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE
from ..._lifecycle.rotation.store import Loss
from ..._pki.keys import file as key_file
from ..._protocol.key_rotation import KeyItem

try:
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

_ALGORITHMS = ("rsa-", "ec-p256", "ec-p384", "ec-p521", "ed25519")
#: The key's type and its base64, and then the comment, if any.
_PUBLIC_KEY_LINE = re.compile(rb"(?P<key>(?:ssh|ecdsa)-\S+ AAAA[A-Za-z0-9+/=]+)(?P<rest>[^\n]*\s*)")


def is_ssh_key(path: str, facts: KeyFacts) -> bool:
    """Return whether a key file is in OpenSSH's format, or has an SSH public key file."""
    return facts.container == "openssh" or has_public_file(path)


def has_public_file(path: str) -> bool:
    """Return whether a key file has a readable ``.pub`` file with one SSH public key."""
    if not os.path.isfile(f"{path}.pub"):
        return False
    try:
        return _PUBLIC_KEY_LINE.fullmatch(safe_files.read_file(f"{path}.pub", follow_links=True)) is not None
    except FileError:
        return False


def needs_openssh_format(item: KeyItem, current: KeyFacts, algorithm: str) -> bool:
    """Return whether the programs that load the key in use need a successor of this algorithm in OpenSSH's format."""
    if current.container == "openssh":
        return True
    return algorithm == "ed25519" and not item["certificate"] and has_public_file(item["key"])


def find_loss(item: KeyItem, current: KeyFacts, algorithm: str) -> Loss | None:
    """Return why SSH could not use a successor of this algorithm as it uses the key in use, or None."""
    path = item["key"]
    if not is_ssh_key(path, current):
        return None
    if needs_openssh_format(item, current, algorithm) or not algorithm.startswith(_ALGORITHMS):
        obstacle = find_format_obstacle(item, algorithm)
        if obstacle:
            return obstacle
    if current.container == "openssh" and not item["passphrase"] and _is_encrypted(path):
        return Loss("the new key lacks the passphrase of the old one", offer("Set passphrase in its item", "correct"))

    public_path = f"{path}.pub"
    if os.path.islink(public_path):
        remedy = offer("Replace that link with a regular file", "correct")
        return Loss(f"{public_path} is a symbolic link, which keeps the old public key", remedy)
    if os.path.exists(public_path) and not has_public_file(path):
        remedy = offer("Move that file away", "move_file", path=public_path)
        return Loss(f"{public_path} cannot be updated: it is unreadable, or not just one SSH public key", remedy)
    certificate_path = f"{path}-cert.pub"
    if os.path.exists(certificate_path):
        move = offer("Move that file away", "move_file", path=certificate_path)
        remedy = move + ", and have your SSH CA sign the new key after the rotation"
        return Loss(f"the new key lacks an SSH certificate like {certificate_path}", remedy)
    return None


def find_format_obstacle(item: KeyItem, algorithm: str) -> Loss | None:
    """Return why an item's successor cannot be written in OpenSSH's format, or None if it can."""
    if item["usage"] in NONSIGNING:
        cause = f"OpenSSH's format cannot hold a key of the usage {item['usage']}"
        return Loss(cause, _offer_option(item, "usage", "authentication"))
    if not algorithm.startswith(_ALGORITHMS):
        return Loss(f"OpenSSH cannot load a key of the type {algorithm}", _offer_option(item, "algorithm", "ed25519"))
    if item["passphrase"] and importlib.util.find_spec("bcrypt") is None:
        remedy = offer("Install Python's bcrypt on this host", "correct")
        return Loss("this host cannot encrypt a key in OpenSSH's format", remedy)
    return None


def _offer_option(item: KeyItem, option: str, value: str) -> Remedy:
    return offer(f"Set {option}: {value} in its item", "set_option", key=item["key"], option=option, value=value)


def _is_encrypted(path: str) -> bool:
    file = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
    return file is not None and key_file.is_encrypted(file.content)


def encode(content: bytes, passphrase: str | None) -> bytes:
    """Return a key file's key in OpenSSH's format, encrypted if a passphrase is given."""
    encryption: serialization.KeySerializationEncryption = serialization.NoEncryption()
    if passphrase:
        encryption = serialization.BestAvailableEncryption(passphrase.encode())
    key = key_file.to_cryptography(key_file.load(content, passphrase))
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, encryption)


def update_public_file(path: str, facts: KeyFacts) -> None:
    """Write a public key into the ``.pub`` file of the key file at ``path``, keeping its comment and permissions.

    A file with any other content may hold a private key, and stays as it is. ``find_loss`` has reported that, and also
    a symbolic link and a type of key that SSH lacks.
    """
    public_path = f"{path}.pub"
    if os.path.islink(public_path) or not facts.algorithm.startswith(_ALGORITHMS) or not has_public_file(path):
        return
    old = safe_files.read_existing(public_path)
    line = _PUBLIC_KEY_LINE.fullmatch(old.content) if old else None
    if old is None or line is None:
        return
    key = serialization.load_der_public_key(facts.public_key)
    encoded = key.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    if encoded != line["key"]:
        protection = safe_files.choose_replacement_protection(old, None, None, None)
        safe_files.replace_all([safe_files.NewFile(public_path, encoded + line["rest"], **protection)], [old])
