# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each kind of key store on a bench, read without the collection's code."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from faults import durable_steps
from guarded.bench import Bench
from hsm import tokens
from simulation import age_format

#: Keys are compared by this many digits of their ID, which is what a token shows.
ID_DIGITS = 40


def _identify(private_key) -> str:
    encoding = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(private_key.public_key().public_bytes(*encoding)).hexdigest()[:ID_DIGITS]


def _identify_pem(content: bytes) -> str:
    return _identify(serialization.load_pem_private_key(content, None))


class Files:
    """Key files.

    Attributes:
        item: The options that name a key in the store.
        libraries: The PKCS#11 libraries whose writes are durable steps.
        writes: The Python functions whose calls are durable steps.
    """

    has_certificates = True
    algorithm = "ec-p256"
    libraries: tuple[str, ...] = ()
    writes = durable_steps.DURABLE_WRITES

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.item = {"key": str(bench.key)}

    def list_in_use(self) -> list[str]:
        """Return the IDs of the keys at the item's location."""
        return [_identify_pem(self.bench.key.read_bytes())] if self.bench.key.exists() else []

    def list_all(self) -> set[str]:
        """Return the IDs of all keys, including successors and predecessors."""
        return {_identify_pem(path.read_bytes()) for path in self.bench.host.folder.glob("mail.key*")}

    def locate(self, key_id: str) -> dict:
        """Return the options that name the destination of a recovered key."""
        return self.item

    def run(self, action: str, **options: object) -> dict:
        """Run a task that must succeed."""
        return self.bench.succeed(action, **options)

    def is_between_names(self, old_id: str) -> bool:
        """Return whether the store cannot switch keys without a gap, and has both keys ready in that gap."""
        return False

    def check_companions(self) -> None:
        """Check what the store keeps beside its private keys."""

    def save(self) -> None:
        """Remember what the store keeps outside the bench's directory."""

    def restore(self) -> None:
        """Return that to its state at the last ``save``."""


class AgeIdentities(Files):
    has_certificates = False
    algorithm = "x25519"

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench)
        self.item["format"] = "age"

    def _list_identities(self) -> list[str]:
        content = self.bench.key.read_bytes() if self.bench.key.exists() else b""
        return [_identify(identity) for identity in age_format.list_identities(content)]

    def list_in_use(self) -> list[str]:
        return self._list_identities()[:1]

    def list_all(self) -> set[str]:
        successor = Path(f"{self.bench.key}.next")
        waiting = [_identify_pem(successor.read_bytes())] if successor.exists() else []
        return {*self._list_identities(), *waiting}

    def locate(self, key_id: str) -> dict:
        return {"key": f"{self.bench.key}#age-{key_id[:16]}"}


class Tokens(Files):
    libraries = (tokens.SOFTHSM,)

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench)
        bench.use_token()
        self.item = bench.token.key("mail")

    def _list_keys(self) -> list[tuple[str, str]]:
        listing = self.bench.token.tool("--list-objects", "--type", "privkey")
        return re.findall(r"label: +(\S+)\s+ID: +([0-9a-f]+)", listing)

    def list_in_use(self) -> list[str]:
        return [key_id for label, key_id in self._list_keys() if label == "mail"]

    def list_all(self) -> set[str]:
        return {key_id for _label, key_id in self._list_keys()}
