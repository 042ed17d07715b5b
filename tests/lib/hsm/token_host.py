# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with keys on a token: run the modules private_key and csr on it, and inspect the token with other tools."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import receipt_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import Receipt
from ansible_collections.keyops.lifecycle.plugins.modules import csr, private_key
from hsm import tokens

SEALED_KEY_DIGEST = "cd" * 32


@dataclass
class TokenHost:
    """One token and the state directory of one host.

    Attributes:
        token: The token's label, encoded as in a PKCS#11 URI.
    """

    store: tokens.Store
    token: str
    state: Path

    @property
    def pin(self) -> str:
        """The user PIN."""
        return self.store.pins["pin"]

    def uri(self, label: str, **parts: str) -> str:
        """Return the PKCS#11 URI of a key on the token."""
        return self.store.uri(self.token, object=label, **parts)

    def key(self, label: str, **options: object) -> dict:
        """Return an item of private_key's option ``keys``, by default for an EC key agreement key."""
        item = {"key": self.uri(label), "usage": "key_agreement", "algorithm": "ec-p256", "pin": self.pin, **options}
        return {name: value for name, value in item.items() if value is not None}

    def params(self, *items: dict, module: object = private_key) -> dict:
        """Return an Ansible module's validated options, with defaults filled in and ``items`` as ``keys``."""
        validated = ArgumentSpecValidator(module.ARGUMENT_SPEC).validate(  # type: ignore[attr-defined]
            {"keys": list(items), "state_dir": str(self.state)}
        )
        assert not validated.error_messages, validated.error_messages
        return dict(validated.validated_parameters)

    def run(self, *items: dict, check: bool = False, step: str | None = None, relay: object = None) -> dict:
        """Run the module private_key with ``items`` as its keys; return its result, or its error's class and message.

        ``check`` selects check mode. The action plugin may call the module several times per task: ``step`` names the
        call (None for the default action), and ``relay`` is the data that the plugin would send with it.
        """
        return self.store.call("private_key", check, step, relay, **self.params(*items))

    def csr(self, *items: dict, check: bool = False) -> dict:
        """Run the module csr with ``items`` as its keys; return its result, or its error's class and message.

        ``check`` selects check mode.
        """
        return self.store.call("csr", check, **self.params(*items, module=csr))

    def archived(self, row: dict) -> None:
        """Write the receipt file that tells a host that a key is archived; ``row`` is the key's module result."""
        receipt = Receipt(row["key_id"], row["usage"], SEALED_KEY_DIGEST, 1, "ef" * 32)
        receipt_files.write_receipts(str(self.state), [receipt])

    def tool(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run pkcs11-tool, logged in to the token."""
        command = ["pkcs11-tool", "--module", self.store.library, "--token-label", self.token]
        command += ["--login", "--pin", self.pin]
        return self.store.run([*command, *arguments])

    def certutil(self) -> str:
        """Return certutil's listing of the private keys in the NSS database, which pkcs11-tool cannot initialize."""
        pins = str(self.store.folder / "pin")
        done = self.store.run(["certutil", "-K", "-d", f"sql:{self.store.folder}", "-f", pins])
        return done.stdout

    def seen(self) -> dict[str, dict[str, str]]:
        """Return the IDs of the key objects that pkcs11-tool lists, as ``{"mail": {"Private": "01", "Public": "01"}}``.

        Two key objects of the same class with the same label fail the test.
        """
        result = self.tool("--list-objects")
        assert result.returncode == 0, result.stderr

        objects: dict[str, dict[str, str]] = {}
        kind = ""
        label = ""
        for line in result.stdout.splitlines():
            name, _separator, value = line.strip().partition(":")
            if not line.startswith(" ") and "Object" in line:
                kind = line.split()[0] if " Key Object" in line else ""
                label = ""
            elif name == "label":
                label = value.strip()
            elif name == "ID" and kind:
                ids = objects.setdefault(label, {})
                assert kind not in ids, f"two {kind} halves of {label}"
                ids[kind] = value.strip()
        return objects


def softhsm(folder: Path, label: str = "ops") -> TokenHost:
    """Create a host with one initialized SoftHSM token."""
    store = tokens.softhsm(folder / "hsm")
    store.pins = tokens.new_pins()
    command = ["softhsm2-util", "--init-token", "--free", "--label", label, "--so-pin", store.pins["so_pin"]]
    assert store.run([*command, "--pin", store.pins["pin"]]).returncode == 0
    return TokenHost(store, label, folder / "state")


def nss(folder: Path) -> TokenHost:
    """Create a host whose token is an NSS database (softokn)."""
    return TokenHost(tokens.nss(folder / "nss"), "NSS%20Certificate%20DB", folder / "state")
