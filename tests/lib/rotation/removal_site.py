# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with an inventory, on which the playbooks that remove keys run in process (task by task) or as real plays."""

from __future__ import annotations

import datetime
import functools
import json
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest
from agents import company
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from cryptography import x509
from faults import outside
from harness.ordinary_user import drop_unreadable_ssh_files
from hsm import token_scene
from issuers import authorities
from plays import host_side, local_play, story

from ansible_collections.keyops.lifecycle.plugins.filter.delivered_keys import delivered_keys
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.private_key_info import run as run_search
from ansible_collections.keyops.lifecycle.plugins.modules import private_key_info
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from rotation.successors import list_successors

#: The steps of the playbook retire_host.
STAGES = ("check", "begin", "revoke", "record", "remove", "finish")
PASSWORD = "a long password for a test"


@functools.cache
def _create_agents(directory: Path) -> dict[str, story.Agent]:
    """Create five test recovery agents in a directory, only once per directory, and return them by name."""
    names = ("anna", "ben", "carl", "dora", "emil")
    return {name: story.make_agent(directory, name, "EC:P-256", wrapping="RSA:2048") for name in names}


@functools.cache
def _create_ca(directory: Path) -> authorities.CaFiles:
    return authorities.authority(directory)


def advance_clock(monkeypatch: pytest.MonkeyPatch, seconds: int = 5) -> None:
    """Advance the clock that the collection's code reads in this process."""
    earlier = times.now
    monkeypatch.setattr(times, "now", lambda: earlier() + datetime.timedelta(seconds=seconds))


class Site:
    """The host ``mail1``, a CA and a recovery group of three agents.

    Attributes:
        firm: The vault, the controller and the recovery agents.
        keys: The value of ``keyops_keys``.
        revoked: The serial numbers of the certificates that the CA has revoked.
    """

    def __init__(self, directory: Path) -> None:
        """Set up a test host without keys in ``directory``, with a vault, three recovery agents and a CA."""
        self.directory = directory
        self.firm = company.Company(directory, _create_agents(directory.parent / "removal-agents"))
        self.ca = _create_ca(directory.parent / "removal-ca")
        self.host = self.firm.scene.machine("mail1")
        self.host.hosts = ["mail1", "mail2"]
        self.key_dir = self.host.folder / "keys"
        self.key_dir.mkdir(mode=0o700)
        self.keys: list[dict] = []
        self.revoked: list[int] = []
        self.token: token_scene.Host | None = None

    def declare(self, name: str = "mail", usage: str = "key_agreement", **options: object) -> dict:
        """Add a key to the test host's inventory, in a file or on its token, and return the key's entry."""
        location = self.token.key(name) if self.token else {"key": str(self.key_dir / f"{name}.key")}
        self.keys.append({**location, "usage": usage, "algorithm": "ec-p256", **options})
        return self.keys[-1]

    def use_token(self) -> None:
        """Give the test host a SoftHSM token, which holds all keys that are added to its inventory from now on."""
        self.token = token_scene.Host(self.firm.scene, "mail1", ("ops",))
        self.token.machine.hosts = self.host.hosts
        self.host = self.token.machine

    def has(self, key_id: str) -> bool:
        """Return whether openssl or pkcs11-tool finds the private key on the host."""
        if self.token:
            return key_id[:40] in self.token.tool("--list-objects", "--type", "privkey")
        return key_id in map(outside.key_id, self.host.folder.rglob("*.key*"))

    def read_files(self) -> dict[Path, bytes]:
        """Return every file of the host."""
        return {path: path.read_bytes() for path in self.host.folder.rglob("*") if path.is_file()}

    def open_vault(self) -> Vault:
        """Open the vault for writing."""
        return open_vault({"backend": "sqlite", "path": str(self.firm.path)})

    def certify(self, key: str, path: Path, key_usage: str = "digitalSignature,keyAgreement") -> int:
        """Issue an S/MIME certificate for the key file ``key``, write it to ``path``, and return its serial number."""
        path.parent.mkdir(exist_ok=True)
        extensions = ["basicConstraints=CA:FALSE", f"keyUsage=critical,{key_usage}", "extendedKeyUsage=emailProtection"]
        arguments = ["req", "-x509", "-key", key, "-CA", self.ca.certificate, "-CAkey", self.ca.key, "-days", 20]
        for extension in extensions:
            arguments += ["-addext", extension]
        host_side.openssl(*arguments, "-subj", f"/CN={path.stem}", "-out", path)
        return x509.load_pem_x509_certificate(path.read_bytes()).serial_number

    def certify_public_key(self, public_key: str) -> Path:
        """Issue a certificate for a PEM public key and return its path. Lacking a key usage, it allows encryption."""
        public = self.directory / "public.pem"
        public.write_text(public_key)
        path = self.directory / "certificate.pem"
        issuer = ("-CA", self.ca.certificate, "-CAkey", self.ca.key)
        host_side.openssl("x509", "-new", "-force_pubkey", public, "-subj", "/CN=token", *issuer, "-out", path)
        return path

    def lose_quorum(self) -> None:
        """Report two of the three recovery agents as lost in the inventory, so that too few remain to recover keys."""
        self.firm.lost = {"anna", "ben"}

    def replace_quorum(self) -> None:
        """Replace two of the three recovery agents in the inventory, without transferring their key shares."""
        self.firm.lost = set()
        self.firm.replace("office", "anna", "dora")
        self.firm.replace("office", "ben", "emil")

    def back_up(self) -> Path:
        """Return a backup of the vault."""
        return Path(shutil.copy(self.firm.path, self.directory / "backup.db"))

    def restore(self, backup: Path) -> None:
        """Copy a backup to the vault's path."""
        shutil.copy(backup, self.firm.path)

    def roll_back(self) -> None:
        """Simulate a rollback of the key archive: back it up, log an event for another host, and restore the backup.

        The Ansible controller has already seen the event that is lost in this way.
        """
        backup = self.back_up()
        self.firm.scene.generate(self.firm.scene.machine("other"), usage="signature")
        self.restore(backup)

    def generate(self, **options: object) -> str:
        """Generate the inventory's keys with the module private_key, without archiving them; return the last key ID."""
        result = self.host.run("private_key", keys=key_options(self.keys, "private_key"), **options)
        return result["results"][-1]["key_id"]

    def remove_alone(self, **options: object) -> dict:
        """Run the module private_key to delete all keys in the test host's inventory, and return its result.

        Unlike the roles, this does not pass the list of recovery agents. ``options`` are further module options.
        """
        items = [{**item, "state": "absent"} for item in key_options(self.keys, "private_key")]
        return self.host.run("private_key", keys=items, **options)

    def provision(self, **options: object) -> dict:
        """Generate and archive the inventory's keys as the role provision does, and return the module's result."""
        result = self.host.run("provision", keys=self.keys, **self._archiving(), **options)
        self.prove_once()
        return result

    def archive(self, **options: object) -> dict:
        """Archive the inventory's keys as the role archive does, and return the module's result."""
        keys = key_options(self.keys, "key_archive")
        result = self.host.run("key_archive", keys=keys, predecessors=True, **self._archiving(), **options)
        self.prove_once()
        return result

    def prove_once(self) -> None:
        """Give each current agent an old proof, if the SQLite vault exists."""
        if self.firm.path.exists():
            self.firm.prove_once()

    def rotate(self, key_id: str, **changed: object) -> str:
        """Rotate one key as the role rotate does, and return the new key's ID; ``changed`` overrides its options."""
        rotated = key_options(self.keys, "key_rotation")
        rows = self.host.run("key_rotation_info", keys=rotated, key_ids=[key_id])["results"]
        successor_items = [{**item, **changed} for item in list_successors(self.keys, rows, rotated)]
        (successor,) = self.host.run("private_key", keys=key_options(successor_items, "private_key"))["results"]

        if to_archive := key_options(successor_items, "key_archive"):
            self.host.run("key_archive", keys=to_archive, **self._archiving())
        for item in successor_items:
            if item.get("certificate"):
                key_usage = "digitalSignature" if item["usage"] == "signature" else "keyAgreement"
                self.certify(item["key"], Path(item["certificate"]), key_usage)

        self.host.run("key_rotation", keys=rotated)
        self.host.run("key_rotation", keys=rotated, state="announced")
        return successor["key_id"]

    def end_retention(self) -> list[str]:
        """Delete the old keys of past rotations now, as the role rotate would, and return the warnings."""
        rotated = key_options(self.keys, "key_rotation")
        groups = self.firm.groups()
        plan = self.host.run("key_rotation_info", keys=rotated, keep="0d", ahead="0d", recovery_groups=groups)
        if due := retired_keys(plan["results"], rotated):
            self.host.run("private_key", keys=due, recovery_groups=groups)
        return plan["warnings"]

    def export(self, item: dict) -> tuple[list[dict], list[dict]]:
        """Export an inventory entry's key to a file; return key_export's option ``exports`` and results."""
        exported = {name: item[name] for name in ("key", "certificate") if name in item}
        file_format = "pkcs12" if "certificate" in item else "pkcs8"
        exports = [
            {"dest": str(self.directory / "owner.p12"), "format": file_format, "password": PASSWORD, "keys": [exported]}
        ]
        return exports, self.host.run("key_export", exports=exports, key_owner="owner")["results"]

    def remove_delivered(self, exports: list[dict], rows: list[dict]) -> dict:
        """Delete exported keys from the host as the role deliver does; ``rows`` are the results of key_export."""
        keys = delivered_keys(exports, rows, self.keys)
        return self.host.run("private_key", keys=keys, recovery_groups=self.firm.groups(), _exports=rows)

    def search(self, files: Sequence[str] = ()) -> dict:
        """Return the keys and certificates that the module private_key_info finds in the test host's key directories.

        The search is the one that the playbooks compromise and retire_host do. ``files`` are those that the vault
        expects on the host.
        """
        search = {"paths": [str(self.key_dir)], "contents": True}
        search["paths"] += [item["rotation_dir"] for item in self.keys if "rotation_dir" in item]
        if files:
            search["_files"] = list(files)
        keys = key_options(self.keys, "private_key_info")
        options = {"keys": keys, "search": search, "state_dir": str(self.host.folder / "state")}
        validated = ArgumentSpecValidator(private_key_info.ARGUMENT_SPEC).validate(options)
        found = self.host._step(run_search, HostTask(validated.validated_parameters))
        not_looked_at = drop_unreadable_ssh_files(found.extra["not_looked_at"])
        return json.loads(json.dumps({**found.extra, "results": found.results, "not_looked_at": not_looked_at}))

    def compromise(self, **options: object) -> dict:
        """Report keys as stolen with the module key_compromise, which bans their further use, and return its result.

        ``options`` are further module options, which select the keys.
        """
        common = {"reason": "stolen", "recovery_groups": self.firm.groups()}
        return self.firm.controller.run("key_compromise", **common, **options)

    def retire(self, until: str = "finish", is_gone: bool = False, **options: object) -> dict:
        """Decommission the test host as the playbook retire_host does, and return the last result of host_retirement.

        Args:
            until: The last of ``STAGES`` to run.
            is_gone: Whether the host no longer exists, so that it is not searched for keys.
        """
        stages = STAGES[: STAGES.index(until) + 1]
        groups = self.firm.groups()
        waived = [item["key"] for item in self.keys if item.get("destroy_unarchived")]
        options.update(host=self.host.name, reason="replaced", recovery_groups=groups, expendable=waived)
        if not is_gone:
            options["found"] = self.search()
        result = self.host.run("host_retirement", **options)
        removed = retired_keys(result["results"], self.keys + key_options(self.keys, "key_rotation"))
        retirement = {"results": result["results"], "hosts": [self.host.name]}
        if removed:
            self.host.run("private_key", check_mode=True, keys=removed, recovery_groups=groups, _retirement=retirement)
        if "begin" in stages:
            result = self.host.run("host_retirement", record=True, **options)
        if "revoke" in stages:
            options["revoked"] = [self._revoke(text) for text in result["to_revoke"]]
        if "record" in stages:
            result = self.host.run("host_retirement", record=True, **options)
        if "remove" in stages and removed:
            self.host.run("private_key", keys=removed, recovery_groups=groups, _retirement=retirement)
        if "finish" in stages:
            result = self.host.run("host_retirement", finish=True, **options)
        return result

    def recover(self, key_id: str, agents: tuple[str, ...] = ("dora", "emil")) -> str:
        """Have the agents recover a key into a file on a new host, and return the key ID that openssl computes."""
        scene = self.firm.scene
        target = scene.machine("new")
        request_id = scene.ask(target, [key_id], owner="owner")
        for name in agents:
            self.firm.people[name].approve(scene.vault_path, request_id, "owner", allow_file=bool(self.token))
        scene.recover(target, request_id, key_id)
        return outside.key_id(target.folder / "mail.key")

    def play(self, command: str, **variables: object) -> tuple[int, str]:
        """Write the test host's inventory with additional ``variables``, and run a playbook.

        ``command`` is a whole ansible-playbook command line, or the name of a playbook of the collection and its
        arguments.

        Returns:
            The exit status, and the output in one line.
        """
        host = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_vault": {"path": str(self.firm.path), "create": True},
            "keyops_recovery_groups": self.firm.groups(),
            "keyops_key_owner": "owner",
            "keyops_state_dir": str(self.host.folder / "state"),
            "keyops_audit_paths": [str(self.key_dir)],
            "keyops_keys": self.keys,
        }
        inventory = self.directory / "inventory.json"
        inventory.write_text(json.dumps({"all": {"hosts": {"mail1": {**host, **variables}}}}))
        if not command.startswith("ansible-playbook "):
            command = f"ansible-playbook -i {inventory} keyops.lifecycle.{command}"
        done = subprocess.run(
            [str(local_play.CHECKOUT / "tests/tools/with-env"), *shlex.split(command)],
            cwd=self.directory,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=600,
            check=False,
        )
        return done.returncode, " ".join(done.stdout.split())

    def _archiving(self) -> dict:
        """Return the module options needed to archive a key, which name its owner and the recovery agents."""
        return {"key_owner": "owner", "recovery_groups": self.firm.groups()}

    def _revoke(self, text: str) -> dict:
        """Simulate revoking a PEM certificate: note its serial number, and return its digest and its new state."""
        serial = x509.load_pem_x509_certificate(text.encode()).serial_number
        if serial not in self.revoked:
            self.revoked.append(serial)
        der = host_side.openssl("x509", "-outform", "DER", stdin=text.encode())
        return {"digest": canonical.hash_bytes(der), "state": "revoked"}
