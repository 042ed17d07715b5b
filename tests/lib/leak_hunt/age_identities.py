# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The age identity files of the hunt, and their identities as secrets to search for."""

from __future__ import annotations

import re
import subprocess

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from leak_hunt import key_numbers
from leak_hunt.needles import Secret
from leak_hunt.world import World

#: host1's is generated, lost, recovered and rotated; host2's comes from age-keygen, and is adopted.
FILE = "/etc/keyops/age.txt"
ITEM = {"key": FILE, "usage": "key_agreement", "format": "age"}
_BECH32 = b"QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L"
#: The group has neither the prefix, which all identities share, nor the checksum.
_IDENTITY = re.compile(rb"^AGE-SECRET-KEY-1(\w{52})\w{6}$", re.MULTILINE)


def generate(world: World, host: str) -> None:
    """Give a host an identity file from age-keygen."""
    subprocess.run(["age-keygen", "-o", world.fleet.root(host) / FILE[1:]], capture_output=True, check=True)


def add_secrets(world: World, host: str) -> None:
    """Learn the identities that the host has now. Only their text belongs in the file."""
    path = world.fleet.root(host) / FILE[1:]
    if not path.exists():
        return
    for text in _IDENTITY.findall(path.read_bytes()):
        scalar = _decode(text)
        key_id = key_numbers.key_id(X25519PrivateKey.from_private_bytes(scalar))
        name = f"{host} age identity {key_id[:8]}"
        forms = [
            Secret(f"{name}: text", text, "text"),
            Secret(f"{name}: lower case", text.lower(), "text"),
            Secret(f"{name}: bytes", scalar),
        ]
        world.secrets += [form for form in forms if form not in world.secrets]
        world.belongs[f"{name}: text"] = {f"{host} {FILE}"}


def _decode(text: bytes) -> bytes:
    """Return the 32 bytes that 52 characters of Bech32 encode."""
    bits = "".join(f"{_BECH32.index(character):05b}" for character in text)
    return int(bits[:256], 2).to_bytes(32, "big")
