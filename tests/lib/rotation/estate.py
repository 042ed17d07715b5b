# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with keys and certificates from openssl and keytool, on which the roles' steps run in this process."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

from agents import first_proofs
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from issuers.authorities import CaFiles, create_csr, signed_by_openssl
from plays import story
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_services
from ansible_collections.keyops.lifecycle.plugins.modules.key_services import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from rotation.successors import list_successors

TLS = ("keyUsage=critical,digitalSignature,keyEncipherment", "extendedKeyUsage=serverAuth")
PASSWORD = "keystore password"


def keytool(*arguments: object) -> str:
    """Run Java's keytool with the test keystore password, and return its output."""
    # In so short a run, the optimizing compiler costs more than it saves.
    java_options = ["-J-Duser.language=en", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC"]
    command = ["keytool", *java_options, *map(str, arguments), "-storepass", PASSWORD, "-noprompt"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@dataclass
class Estate:
    """A host, its vault, and the CA that certifies its keys. The methods take items of ``keyops_keys``."""

    scene: story.Scene
    host: story.Machine
    authority: CaFiles

    @property
    def issuer(self) -> dict:
        """The value of the option ``issuer`` that has certificates signed with the test CA's key file."""
        return {"authority": {"key": str(self.authority.key), "certificate": str(self.authority.certificate)}}

    def plant(self, name: str, *extensions: str, kind: list[str] | None = None) -> dict:
        """Create a key and its certificate on the test host with openssl, and return the key's inventory entry.

        ``extensions`` are X.509 extensions in openssl's syntax, and ``kind`` has the options of ``openssl genpkey``.
        """
        path = self.host.folder / name
        csr = create_csr(path.parent, path.name, *extensions, subject="/CN=www", kind=kind)
        Path(f"{path}.key").chmod(0o600)
        Path(f"{path}.pem").write_text(signed_by_openssl(self.authority, csr))
        return self.item(name)

    def item(self, name: str, **more: object) -> dict:
        """Return the inventory entry for the authentication key ``NAME.key``, with the additional options ``more``."""
        path = self.host.folder / name
        csr = {"path": f"{self.host.folder}/{path.name}.csr", "subject": "CN=www"}
        return {"key": f"{path}.key", "certificate": f"{path}.pem", "usage": "authentication", "request": csr, **more}

    def provision(self, *items: dict) -> dict:
        """Generate the keys of these inventory entries, archive those that need it, and install their certificates.

        Return the result of the module key_certificate.
        """
        self.host.run("private_key", keys=key_options(items, "private_key"))
        self.archive(items)
        self.host.run("csr", keys=key_options(items, "csr"))
        return self.certify(items)

    def archive(self, items: tuple | list) -> None:
        """Archive the keys whose inventory entries call for archiving."""
        keys = key_options(items, "key_archive")
        if keys:
            self.host.run("key_archive", keys=keys, key_owner=self.host.name, recovery_groups=self.scene.groups())

    def list_orders(self, items: tuple | list) -> list[dict]:
        """Return the items of key_certificate without their issuer, so that the module itself asks no CA."""
        (group,) = issuers.group_by_issuer(declarations.read(items), self.issuer)
        return group["certificates"]

    def certify(self, items: tuple | list) -> dict:
        """Issue certificates for the keys with openssl, install them with key_certificate, and return its result."""
        requested = self.list_orders(items)
        rows = self.host.run("key_certificate", check_mode=True, keys=requested)["results"]
        chain = openssl("x509", "-in", self.authority.certificate).decode()
        issued = [signed_by_openssl(self.authority, row["request"]) + chain for row in rows]
        keys = [{**options, "issued": certificate} for options, certificate in zip(requested, issued)]
        return self.host.run("key_certificate", keys=keys)

    def plan(self, *items: dict, **order: object) -> list[dict]:
        """Return each key's rotation status from the module key_rotation_info; ``order`` has further module options."""
        keys = key_options(items, "key_rotation", self.issuer)
        return self.host.run("key_rotation_info", keys=keys, **order)["results"]

    def prepare(self, *items: dict, **order: object) -> None:
        """Generate, archive and certify a new key for each of these keys that is due for rotation.

        ``order`` has further options of the module key_rotation_info, which decides what is due.
        """
        keys = key_options(items, "key_rotation", self.issuer)
        successors = list_successors(items, self.plan(*items, **order), keys)
        if successors:
            self.provision(*successors)

    def switch(self, *items: dict) -> list[str]:
        """Activate the new keys of a rotation, record that the services have loaded them, and return the warnings."""
        keys = key_options(items, "key_rotation", self.issuer)
        self.host.run("key_rotation", keys=keys)
        return self.host.run("key_rotation", keys=keys, state="announced")["warnings"]

    def rotate(self, *items: dict) -> list[str]:
        """Rotate the keys whether or not they are due, and return the warnings."""
        key_ids = [row["key_id"] for row in self.plan(*items)]
        self.prepare(*items, key_ids=key_ids)
        return self.switch(*items)

    def retire(self, *items: dict) -> None:
        """Delete the old keys that a rotation of these keys has replaced, without a retention period."""
        first_proofs.add(self.host.vault_path, [agent.folder for agent in self.scene.agents])
        rows = self.plan(*items, keep="0d")
        self.host.run("private_key", keys=retired_keys(rows, items))

    def serve(self, *items: dict, check_mode: bool = False, **options: object) -> FlowResult:
        """Run the module key_services for these inventory key entries, with further ``options``; return its result.

        The module updates the certificate copies that services read, and reports which services need a reload.
        """
        values = {"keys": key_options(items, "key_services", None, True), "state_dir": str(self.host.folder / "state")}
        validated = ArgumentSpecValidator(ARGUMENT_SPEC).validate({**values, **options})
        assert not validated.error_messages
        return key_services.run(HostTask(validated.validated_parameters, check_mode))
