# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A SoftHSM2 token that belongs to one machine, or that several share like a network HSM. No disk backup has it."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pkcs11
from cryptography.hazmat.primitives.asymmetric import ec
from harness import prerequisites
from hsm import in_process
from hsm.tokens import SOFTHSM
from pkcs11 import Attribute

from simulation import token_reader
from simulation.spellings import Spelling
from simulation.token_reader import PIN, TokenObject

SO_PIN = "officer-pin-of-the-token"
_P256 = bytes.fromhex("06082a8648ce3d030107")
#: The mechanisms of a token that cannot wrap keys, since it has no AES.
_ASYMMETRIC_MECHANISMS = (
    "CKM_EC_KEY_PAIR_GEN,CKM_ECDSA,CKM_ECDH1_DERIVE,CKM_RSA_PKCS_KEY_PAIR_GEN,CKM_RSA_PKCS,CKM_RSA_PKCS_OAEP"
)


def explain_missing_library() -> str | None:
    """Return why this machine cannot simulate tokens, or None if it can."""
    return prerequisites.explain_missing(["softhsm2"])


class Token:
    """One token, in a SoftHSM configuration of its own.

    Attributes:
        store: SoftHSM's directory of tokens.
        environment: The variables with which the library finds the token.
        is_shared: Whether it is a network HSM, whose label is also its name in ``shared_hsm``.
        unwraps: Whether its decryption key is an RSA key with which the service unwraps session keys.
        can_wrap: If not, its decryption key needs ``through_memory``.
        pin_file: A file with the user PIN.
    """

    def __init__(self, directory: Path, label: str, is_shared: bool = False) -> None:
        """Initialize a token in a new directory."""
        self.label = label
        self.is_shared = is_shared
        self.unwraps = False
        self.can_wrap = True
        self.pin_file = directory / "pin"
        self.store = directory / "tokens"
        self._configuration = directory / "softhsm2.conf"
        self.environment = {"SOFTHSM2_CONF": str(self._configuration)}
        self.store.mkdir(parents=True)
        (directory / "empty").mkdir()
        self.pin_file.touch(0o600)
        self.pin_file.write_text(PIN)
        self.attach()
        self.replace()

    def remove(self) -> None:
        """Leave only an uninitialized slot, as in a new HSM."""
        shutil.rmtree(self.store)
        self.store.mkdir()

    @contextlib.contextmanager
    def unmount(self) -> Iterator[None]:
        """Leave an empty mount point for a while. Mounting the store again hides what was written there."""
        volume = self.store.rename(self.store.with_name("unmounted"))
        self.store.mkdir()
        yield
        shutil.rmtree(self.store)
        volume.rename(self.store)

    def replace(self) -> None:
        """Put an empty token with the same label and PINs in this one's place, with the vendor's tool."""
        self.remove()
        command = [shutil.which("softhsm2-util"), "--init-token", "--free", "--label", self.label]
        subprocess.run(
            [*command, "--pin", PIN, "--so-pin", SO_PIN], env=self.environment, capture_output=True, check=True
        )

    def attach(self) -> None:
        """Let the library see the token."""
        self._configure(self.store)

    def disable_wrapping(self) -> None:
        """Let the token offer no mechanism that wraps private keys. It still imports them."""
        self.can_wrap = False
        self.attach()

    def detach(self) -> None:
        """Hide the token from the library."""
        self._configure(self.store.with_name("empty"))

    def _configure(self, store: Path) -> None:
        mechanisms = "ALL" if self.can_wrap else _ASYMMETRIC_MECHANISMS
        self._configuration.write_text(
            f"directories.tokendir = {store}\nobjectstore.backend = file\nlog.level = ERROR\n"
            f"slots.mechanisms = {mechanisms}\n"
        )

    def locate(self, label: str = "") -> str:
        """Return the URI of the object with this label, or else of the token, in the usual spelling."""
        return Spelling().build_uri(self.label, label)

    def read_objects(self) -> list[TokenObject]:
        """Return the token's objects, even while it is detached."""
        return token_reader.read_objects(self.store)

    def delete(self, label: str) -> None:
        """Delete the objects with this label."""
        for found in self.read_objects():
            if found.label == label:
                found.file.unlink()

    def import_signing_key(self, label: str, key: ec.EllipticCurvePrivateKey) -> None:
        """Import a P-256 key that can only sign, as a key ceremony would."""
        numbers = key.private_numbers()
        point = b"\x04" + numbers.public_numbers.x.to_bytes(32, "big") + numbers.public_numbers.y.to_bytes(32, "big")
        common = {
            Attribute.TOKEN: True,
            Attribute.MODIFIABLE: False,
            Attribute.LABEL: label,
            Attribute.ID: label.encode(),
            Attribute.KEY_TYPE: pkcs11.KeyType.EC,
            Attribute.EC_PARAMS: _P256,
        }
        public = {Attribute.CLASS: pkcs11.ObjectClass.PUBLIC_KEY, Attribute.EC_POINT: b"\x04\x41" + point}
        private = {
            Attribute.CLASS: pkcs11.ObjectClass.PRIVATE_KEY,
            Attribute.VALUE: numbers.private_value.to_bytes(32, "big"),
            **dict.fromkeys((Attribute.SIGN, Attribute.SENSITIVE, Attribute.PRIVATE), True),
            **dict.fromkeys((Attribute.DECRYPT, Attribute.UNWRAP, Attribute.DERIVE, Attribute.EXTRACTABLE), False),
        }
        with in_process.fresh_library(SOFTHSM, self.environment):
            token = pkcs11.lib(SOFTHSM).get_token(token_label=self.label)
            with token.open(rw=True, user_pin=PIN) as session:
                session.create_object({**common, **public})
                session.create_object({**common, **private})
