# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The LUKS volumes of the hunt, and their disk keys as secrets to search for.

No file has a disk key until it is recovered, so the hunt decrypts them all from the vault, without the product's code.
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

from asn1crypto import cms
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.keywrap import aes_key_unwrap
from leak_hunt.needles import Secret
from leak_hunt.watch import Sampler
from leak_hunt.world import World
from luks import luks_images

DEVICE = "/srv/volume.img"
#: On host2. The passphrase of host1's volume is in the inventory.
KEY_FILE = "/etc/volume.passphrase"
#: On host1.
RECOVERED = "/run/disk.key"
ONE_TIME_KEY = "one-time key of an enrolment"
_MODHEX = b"cbdefghijklnrtuv"
_TEXT = re.compile(rb"(?:[%b]{8}-){7}[%b]{8}" % (_MODHEX, _MODHEX))


def create_volume(world: World, host: str, inventory_file: Path) -> dict[str, str]:
    """Give a host an encrypted image, and return its item of keyops_disks."""
    passphrase = world.new_passphrase(f"{host} volume", inventory_file, nasty=True)
    image = world.base / "search/volume.img"
    luks_images.create(image, passphrase)
    shutil.move(image, world.fleet.root(host) / DEVICE[1:])
    if host == "host1":
        return {"device": DEVICE, "passphrase": passphrase}

    key_file = world.fleet.root(host) / KEY_FILE[1:]
    key_file.touch(mode=0o600)
    key_file.write_bytes(passphrase.encode())
    world.belongs[f"{host} volume: passphrase"] = {f"{host} {KEY_FILE}"}
    return {"device": DEVICE, "key_file": KEY_FILE}


def read_sealed_keys(world: World, host: str) -> dict[str, bytes]:
    """Return all disk keys that a host has archived, by key ID."""
    with closing(sqlite3.connect(f"file:{world.vault}?mode=ro", uri=True)) as vault:
        objects = dict(vault.execute("select path, content from object"))
    records = [json.loads(content) for path, content in objects.items() if path.startswith("records/")]
    sealed_keys = {}
    for record in records:
        if record["host"] == host and record["place"].startswith("luks:"):
            sealed_keys[record["key_id"]] = objects[f"sealed/{record['sealed_key']}"]
    return sealed_keys


def add_secrets(world: World) -> None:
    """Learn every archived disk key. The world must already know the key-encryption keys."""
    recovered = (world.fleet.root("host1") / RECOVERED[1:]).read_bytes()
    for host in world.fleet.hosts:
        for key_id, sealed_key in read_sealed_keys(world, host).items():
            private_key = _decrypt(world, sealed_key)
            (text,) = _TEXT.findall(private_key)
            assert hashlib.sha256(text).digest() in private_key
            name = f"{host} disk key {key_id[:8]}"
            world.secrets += _list_forms(name, text)
            if text == recovered:
                world.belongs[f"{name}: text"] = {f"host1 {RECOVERED}"}


def add_one_time_keys(world: World, sampler: Sampler) -> None:
    """Learn the keys that have encrypted the relayed disk keys. They must stay in their files, and be deleted."""
    for path, contents in sampler.files.items():
        if "/var/lib/keyops/disks/" not in path:
            continue
        for content in contents - {b""}:
            name = f"{ONE_TIME_KEY} {hashlib.sha256(content).hexdigest()[:8]}"
            world.secrets.append(Secret(name, content))
            world.belongs.setdefault(name, set()).add(f"temporary file {path}")


def _list_forms(name: str, text: bytes) -> list[Secret]:
    """Return a disk key as it is typed, without its dashes, as 32 bytes, and as the archived X25519 key."""
    letters = text.replace(b"-", b"")
    digits = letters.translate(bytes.maketrans(_MODHEX, b"0123456789abcdef"))
    return [
        Secret(f"{name}: text", text, "text"),
        Secret(f"{name}: letters", letters, "text"),
        Secret(f"{name}: bytes", bytes.fromhex(digits.decode())),
        Secret(f"{name}: hash", hashlib.sha256(text).digest()),
    ]


def _decrypt(world: World, sealed_key: bytes) -> bytes:
    """Return the PKCS#8 in a sealed key. ``openssl cms`` would need the key-encryption key in its arguments."""
    envelope = cms.ContentInfo.load(sealed_key)["content"].native
    (recipient,) = envelope["recipient_infos"]
    name = f"key-encryption key kek-id: {recipient['kekid']['key_identifier'].hex()}"
    (kek,) = (secret.value for secret in world.secrets if secret.name == name)
    content_key = aes_key_unwrap(kek, recipient["encrypted_key"])
    content = envelope["auth_encrypted_content_info"]
    nonce, _tag_length = content["content_encryption_algorithm"]["parameters"].values()
    return AESGCM(content_key).decrypt(nonce, content["encrypted_content"] + envelope["mac"], None)
