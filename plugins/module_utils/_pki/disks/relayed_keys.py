# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Carry a new disk key from one call to the next, without storing it or showing it to the controller.

The controller has only the ciphertext, and the host's state directory has only the one-time key. The encryption is
authenticated, so the host seals and enrols nothing but a key that it has generated for that volume.
"""

from __future__ import annotations

import os

from ..._base.errors import record_missing_library
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.disk_keys import NewKey
from . import disk_key, keyslots

try:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
except ImportError as error:
    record_missing_library(error)

_KEY_SIZE = 32
#: A constant is safe, because each key encrypts only one message.
_NONCE = bytes(12)


def generate(state_dir: str, uuid: str, algorithm: str = disk_key.X25519) -> NewKey:
    """Generate a disk key, and return it encrypted. This replaces any one-time key of an interrupted run."""
    text = disk_key.generate()
    facts = disk_key.to_private_key(text, algorithm).facts
    one_time_key = os.urandom(_KEY_SIZE)
    encrypted = AESGCM(one_time_key).encrypt(_NONCE, text, facts.key_id.encode())

    path = _build_path(state_dir, uuid)
    safe_files.create_private_directory(os.path.dirname(path))
    safe_files.replace(safe_files.NewFile(path, one_time_key))
    return NewKey(
        uuid=uuid,
        key_id=facts.key_id,
        public_key=canonical.encode_base64(facts.public_key),
        encrypted=canonical.encode_base64(encrypted),
    )


def decrypt(state_dir: str, key: NewKey) -> bytes:
    """Return a relayed disk key; raise DiskError if another run has replaced or deleted its one-time key."""
    file = safe_files.read_existing(_build_path(state_dir, key["uuid"]))
    if file is None or len(file.content) != _KEY_SIZE:
        raise keyslots.explain_concurrent_change()
    try:
        return AESGCM(file.content).decrypt(_NONCE, canonical.decode_base64(key["encrypted"]), key["key_id"].encode())
    except InvalidTag:
        raise keyslots.explain_concurrent_change() from None


def delete_one_time_key(state_dir: str, uuid: str) -> None:
    """Make the relayed key of a volume undecryptable."""
    safe_files.remove(_build_path(state_dir, uuid))


def _build_path(state_dir: str, uuid: str) -> str:
    return os.path.join(state_dir, "disks", canonical.hash_bytes(uuid.encode())[:32])
