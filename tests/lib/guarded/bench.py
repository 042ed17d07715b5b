# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host, a vault and recovery agents, on which the real action plugins run in this process."""

from __future__ import annotations

import functools
import json
import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from unittest import mock

from agents import lost_quorum
from hsm import token_scene, tokens
from issuers import authorities
from luks import luks_images
from plays import host_side, story
from plays.problem_ends import CallVerdict
from simulation.player import modules, runs
from simulation.player.templating import Variables

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import actions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PASSWORD = "a long password for a test"


@functools.cache
def _enrol(directory: Path) -> dict[str, story.Agent]:
    return lost_quorum.enrol(directory)


@functools.cache
def _create_ca(directory: Path) -> authorities.CaFiles:
    return authorities.authority(directory)


@dataclass
class Attempt:
    """A task that destroys or creates something unless a guard stops it.

    Attributes:
        is_done: Returns whether that has happened.
        rules: Values of policy rules that this task violates, in place of the usual ones.
        is_partial: Whether the task violates only ``rules``, and not all rules of the guard.
        usage: The section of the policy that applies; None for ``all_usages``.
    """

    options: dict
    is_done: Callable[[], bool]
    rules: dict = field(default_factory=dict)
    is_partial: bool = False
    usage: str | None = "key_agreement"


class Bench:
    """The host ``mail1`` with one key, which any two of anna, ben and carl can recover once it is archived."""

    def __init__(self, directory: Path, people: dict[str, story.Agent] | None = None) -> None:
        self.directory = directory
        self.firm = lost_quorum.Firm(directory, people or _enrol(directory.parent / "guarded-agents"))
        self.host = self.firm.scene.machine("mail1")
        self.key = self.host.folder / "mail.key"
        self.csr = self.host.folder / "mail.csr"
        self.certificate = self.host.folder / "mail.pem"
        self.volume = self.host.folder / "data.img"
        self.vault_path = self.firm.path
        self.token: token_scene.Host | None = None
        self.device: tokens.Store | None = None

    @property
    def issuer(self) -> dict:
        ca = _create_ca(self.directory.parent / "guarded-ca")
        files = {"key": str(ca.key), "certificate": str(ca.certificate)}
        return {"authority": {**files, "days": 20}}

    @property
    def archiving(self) -> dict:
        """The options with which a task archives keys."""
        return {"key_owner": "owner", "recovery_groups": self.firm.groups()}

    def declare(self, **options: object) -> dict:
        """Return the key's item."""
        return {"key": str(self.key), "usage": "key_agreement", "algorithm": "ec-p256", **options}

    def declare_certified(self, **options: object) -> dict:
        """Return the key's item, with a CSR and a certificate."""
        request = {"path": str(self.csr), "subject": "CN=mail", "extended_key_usage": ["emailProtection"]}
        return self.declare(request=request, certificate=str(self.certificate), **options)

    def run(self, action: str, options: dict, variables: dict | None = None, check_mode: bool = False) -> dict:
        """Run one task for the host, and return its result. ``variables`` are those of the host.

        The name of a scope, such as ``rotate``, stands for applied_keys with that scope.
        """
        if action in actions.SCOPES:
            options = {**options, "scope": action}
            action = "applied_keys"
        spec = modules.load_action(action).argument_spec
        defaults = {
            "vault": {"path": str(self.vault_path), "create": True},
            "state_dir": str(self.host.folder / "state"),
        }
        options = {**{name: value for name, value in defaults.items() if name in spec}, **options}
        own = {"inventory_hostname": "mail1", "groups": {"all": ["mail1"]}, **(variables or {})}
        site = runs.Site(self.directory / "inventory.yml", {}, {"mail1": own})
        if self.token:
            site.token_environments["mail1"] = self.token.store.environment
        if self.device:
            site.token_environments["mail1"] = self.device.environment
            site.token_libraries = frozenset([self.device.library])
        task_variables = Variables({**own, "hostvars": _HostVariables(site.hosts)})
        call = modules.Call(site, f"keyops.lifecycle.{action}", options, task_variables, {}, check_mode, None)
        return modules.run(call)

    def judge(self, action: str, options: dict, variables: dict | None = None) -> CallVerdict:
        """Run one task that must not fail, and return how its run would end."""
        problems = []
        with mock.patch.object(run_problems, "add", lambda *found: problems.append(run_problems.describe(*found))):
            result = self.run(action, options, variables)
        assert not result.get("failed"), result["msg"]
        return CallVerdict(not problems, problems)

    def use_token(self) -> dict:
        """Give the host a SoftHSM token, and return the item of a signing key on it."""
        self.token = token_scene.Host(self.firm.scene, "mail1", ("ops",))
        return {**self.token.key("www"), "usage": "signature", "algorithm": "ec-p256"}

    def succeed(self, action: str, **options: object) -> dict:
        result = self.run(action, options)
        assert not result.get("failed"), result["msg"]
        return result

    def create_vault(self) -> None:
        """Create the vault, with the event of another host."""
        self.firm.scene.generate(self.firm.scene.machine("first"), usage="signature")

    def declare_import(self) -> dict:
        """Create a directory with another key's PKCS#12 file; return the options with which a task imports it."""
        source = self.host.folder / "old-archive"
        source.mkdir(mode=0o700)
        key = self.directory / "old.key"
        certificate = self.directory / "old.pem"
        story.create_key_and_certificate(key, certificate, "old", "EC:P-256", "keyAgreement")
        files = ("-inkey", key, "-in", certificate, "-out", source / "old.p12")
        host_side.openssl("pkcs12", "-export", *files, "-passout", "stdin", stdin=PASSWORD.encode())
        (source / "list.csv").write_text(f"file,password,owner\nold.p12,{PASSWORD},owner\n")
        return {"path": str(source), "list": "list.csv", "recovery_groups": self.firm.groups()}

    def declare_people(self) -> dict:
        """Return the options with which a task gives one person an encryption key."""
        return {
            "people": [{"id": "e1", "name": "Erika Berg", "email": "erika@example.com"}],
            "keys": [{"purpose": "smime_encryption", "algorithm": "ec-p256"}],
            "issuer": {"authority": {**self.issuer["authority"], "crl_url": False}},
            "plaintext_pages": True,
            "recovery_groups": self.firm.groups(),
        }

    def has_file_for_person(self) -> bool:
        """Return whether a person's file is ready, so that its key files have been removed."""
        return any(self.host.folder.glob("state/people/files/*.p12"))

    def declare_volume(self) -> dict:
        """Create a LUKS image, and return the options with which a task protects it."""
        luks_images.create(self.volume)
        return {"disks": [{"device": str(self.volume), "passphrase": luks_images.PASSPHRASE}], **self.archiving}

    def protect_volume(self) -> tuple[dict, str]:
        """Create a LUKS image with an archived disk key, and return the task's options and the key's ID."""
        options = self.declare_volume()
        return options, self.succeed("disk_keys", **options)["results"][0]["key_id"]

    def read_vault(self, prefix: str) -> dict[str, bytes]:
        """Return the objects below a prefix of the vault that tasks use."""
        with open_vault({"path": str(self.vault_path)}) as vault:
            return vault.read(list(vault.list(prefix)))

    def watch_vault(self, prefix: str) -> Callable[[], bool]:
        """Return a function that tells whether the objects below a prefix have changed since now."""
        before = self.read_vault(prefix)
        return lambda: self.read_vault(prefix) != before

    def roll_back(self) -> None:
        """Restore a backup that lacks an event which the controller has seen."""
        backup = shutil.copy(self.vault_path, self.directory / "backup.db")
        self.firm.archive("other")
        shutil.copy(backup, self.vault_path)

    def migrate(self) -> Path:
        """Migrate the vault, and return the new one's path. Tasks keep using the old one."""
        new_path = self.vault_path.with_name("new.db")
        self.succeed("vault_migration", source={"path": str(self.vault_path)}, destination={"path": str(new_path)})
        return new_path


class _HostVariables(dict):
    """The part of Ansible's ``hostvars`` that actions use."""

    raw_get = dict.get


def read_messages(result: dict) -> str:
    """Return what a task tells its user."""
    names = ("msg", "warnings", "displayed", "problem", "problems", "lines", "results")
    return json.dumps([result.get(name) for name in names])
