# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A YubiHSM, a NetHSM or a TPM as the key store of a bench, read without the collection's code."""

from __future__ import annotations

import hashlib
import importlib
import os
import re
import shutil
import sys

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from faults import durable_steps
from guarded.bench import Bench
from hsm.devices import DeviceHost
from hsm.token_host import TokenHost

from stores.observed_stores import ID_DIGITS, Files

_LIST_PROGRAM = """
import json, sys
import pkcs11
from pkcs11 import Attribute, KeyType, ObjectClass
from pkcs11.util import ec, rsa

def read_value(item, kind):
    if kind == "CERTIFICATE":
        return item[Attribute.VALUE]
    is_rsa = item[Attribute.KEY_TYPE] == KeyType.RSA
    return rsa.encode_rsa_public_key(item) if is_rsa else ec.encode_ec_public_key(item)

asked = json.load(sys.stdin)
with pkcs11.lib(asked["library"]).get_token(token_label=asked["token"]).open(user_pin=asked["pin"]) as session:
    items = list(session.get_objects({Attribute.CLASS: ObjectClass[asked["kind"]]}))
    print(json.dumps({"objects": [(item[Attribute.LABEL], read_value(item, asked["kind"]).hex()) for item in items]}))
"""


def _encode(public_key) -> bytes:
    return public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _identify(public_key) -> str:
    return hashlib.sha256(_encode(public_key)).hexdigest()[:ID_DIGITS]


class Devices(Files):
    """The key ``mail`` and its certificate on a device, whose own files are outside the bench's directory."""

    writes = ()  # The other stores cover the kills after writes to files and the vault.

    def __init__(self, bench: Bench, host: TokenHost, algorithm: str, options: dict) -> None:
        super().__init__(bench)
        bench.device = host.store
        self.host = host
        self.algorithm = algorithm
        self.libraries = (host.store.library,)
        self.item = {"key": host.uri("mail"), "pin": host.pin, "certificate_on_token": True, **options}

    def run(self, action: str, **options: object) -> dict:
        """Run the task in a fork. The libraries start threads, after which this process could not be forked safely."""

        def work() -> tuple[dict, list[str]]:
            result = self.bench.succeed(action, **options)
            return result, [name for name in sys.modules if name.startswith("ansible_collections.keyops.")]

        result, imported = durable_steps.run_until_step(work, number=0, writes=()).value
        for name in imported:  # for the next fork
            importlib.import_module(name)
        return result

    def list_in_use(self) -> list[str]:
        return [key_id for label, key_id in self._list_keys("PRIVATE_KEY") if label == "mail"]

    def list_all(self) -> set[str]:
        if isinstance(self.host, DeviceHost):
            return {key.key_id[:ID_DIGITS] for key in self.host.list_objects("key")}
        return {key_id for _label, key_id in self._list_keys("PRIVATE_KEY")}

    def locate(self, key_id: str) -> dict:
        return {**self.item, "certificate": str(self.bench.certificate)}

    def is_between_names(self, old_id: str) -> bool:
        """A NetHSM's names are unique, so the old key must leave before its successor arrives."""
        labels = {label for label, _key_id in self._list_keys("PRIVATE_KEY")}
        return self.host.store.library.endswith("libnethsm_pkcs11.so") and labels == {
            f"mail.{old_id[:16]}",
            "mail.next",
        }

    def check_companions(self) -> None:
        """Check that each private key has one public key and certificate under its label, and no other is left."""
        keys = self._list_keys("PRIVATE_KEY")
        public_keys = self._list_keys("PUBLIC_KEY")
        assert public_keys == keys, (public_keys, keys)
        certificates = [(label, x509.load_der_x509_certificate(der)) for label, der in self._list("CERTIFICATE")]
        certified = sorted((label, _identify(certificate.public_key())) for label, certificate in certificates)
        assert certified == keys, (certified, keys)
        if "mail" in dict(keys):
            assert dict(certificates)["mail"] == x509.load_pem_x509_certificate(self.bench.certificate.read_bytes())

    def check_decrypts(self, certificate: bytes) -> None:
        """Have pkcs11-tool compute a secret that only the holder of the certified key can."""
        public_key = x509.load_pem_x509_certificate(certificate).public_key()
        if isinstance(public_key, rsa.RSAPublicKey):
            secret = os.urandom(32)
            message = public_key.encrypt(secret, padding.PKCS1v15())
            operation = ["--decrypt", "--mechanism", "RSA-PKCS"]
        else:
            sender = ec.generate_private_key(public_key.curve)
            secret = sender.exchange(ec.ECDH(), public_key)
            message = _encode(sender.public_key())
            operation = ["--derive", "--mechanism", "ECDH1-DERIVE"]
        listing = self.host.tool("--list-objects", "--type", "privkey").stdout
        (object_id,) = re.findall(r"label: +mail\s+ID: +([0-9a-f]+)", listing)
        source = self.host.store.folder / "message"
        output = self.host.store.folder / "secret"
        source.write_bytes(message)
        result = self.host.tool(
            *operation, "--id", object_id, "--input-file", str(source), "--output-file", str(output)
        )
        assert result.returncode == 0, result.stderr
        assert output.read_bytes() == secret

    def save(self) -> None:
        if isinstance(self.host, DeviceHost):
            self.host.save()
        else:
            shutil.copytree(self.host.store.folder / "store", self.host.store.folder / "saved", dirs_exist_ok=True)

    def restore(self) -> None:
        if isinstance(self.host, DeviceHost):
            self.host.restore()
        else:
            shutil.copytree(self.host.store.folder / "saved", self.host.store.folder / "store", dirs_exist_ok=True)

    def _list_keys(self, kind: str) -> list[tuple[str, str]]:
        """Return labels and key IDs. The IDs are computed, since not every device has them as CKA_ID."""
        return sorted((label, _identify(serialization.load_der_public_key(der))) for label, der in self._list(kind))

    def _list(self, kind: str) -> list[tuple[str, bytes]]:
        host = self.host
        answer = host.store.python(_LIST_PROGRAM, library=host.store.library, token=host.token, pin=host.pin, kind=kind)
        return [(label, bytes.fromhex(value)) for label, value in answer["objects"]]
