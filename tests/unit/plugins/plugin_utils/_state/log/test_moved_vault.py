# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A vault that went on elsewhere takes no new keys, and gives back what it has."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from pathlib import Path

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultMoved
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import log_signers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import NamedVault, describe_address
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import vault_migration
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

SERVER, FILE = "openbao https://vault.example.com:8200 mount keyops", "sqlite /srv/keyops/vault.db"


def migrate(source: Path, destination: Path) -> None:
    options = {
        name: {"backend": "sqlite", "path": str(path), "create": True}
        for name, path in (("source", source), ("destination", destination))
    }
    vaults = {name: NamedVault(open_vault(vault), name, describe_address(vault)) for name, vault in options.items()}
    vault_migration.run(ControllerTask({}, None, False, "localhost", "ops", None, None, vaults))  # type: ignore[arg-type]
    for vault in vaults.values():
        vault.close()


def objects(path: Path) -> list[str]:
    with open_vault({"backend": "sqlite", "path": str(path)}) as vault:
        names = [name for folder in ("records", "sealed", "signing", "requests") for name in vault.list(f"{folder}/")]
    return [name for name in names if not name.startswith("signing/token/")]  # a recovery notes where its key is


def test_no_new_key_or_request_and_everything_old_comes_back(scene: story.Scene, tmp_path: Path) -> None:
    host, new = scene.machine("mail1"), tmp_path / "new" / "vault.db"
    key_id = scene.generate(host)
    scene.archive(host)
    request = scene.ask(host, [key_id])
    scene.generate(host, "more.key")
    migrate(scene.vault_path, new)
    before = objects(scene.vault_path)

    def refuse_all() -> None:
        with pytest.raises(VaultMoved, match=str(new)):
            scene.archive(host, "more.key")
        with pytest.raises(VaultMoved):
            scene.generate(host, "login.key", "signature")
        with pytest.raises(VaultMoved):
            scene.ask(host, [key_id], reason="another one")
        assert objects(scene.vault_path) == before

    refuse_all()
    (host.folder / "mail.key").unlink()
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request, "mail1")
    assert scene.recover(host, request, key_id)["changed"]
    refuse_all()  # the events of approving and recovering came after that of the migration

    host.vault_path = new
    assert scene.archive(host, "more.key")["changed"]
    scene.generate(host, "login.key", "signature")  # it is there, and registered now
    assert any(name.startswith("signing/") for name in objects(new))


def test_a_vault_that_came_back_takes_keys_again(scene: story.Scene, tmp_path: Path) -> None:
    host, elsewhere = scene.machine("mail1"), tmp_path / "new" / "vault.db"
    scene.generate(host)
    scene.archive(host)
    migrate(scene.vault_path, elsewhere)
    migrate(elsewhere, scene.vault_path)
    scene.generate(host, "more.key")
    assert scene.archive(host, "more.key")["changed"]


class Counting(MemoryVault):
    """Counts requests, and does something before the first event is created."""

    address = FILE

    def __init__(self) -> None:
        super().__init__()
        self.requests = 0
        self.meanwhile = lambda: None

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        meanwhile, self.meanwhile = self.meanwhile, lambda: None
        meanwhile()
        self.requests += 1
        return super()._create(objects)

    def _exists(self, paths: list[str]) -> frozenset[str]:
        self.requests += 1
        return super()._exists(paths)

    def _read(self, paths: list[str]) -> dict[str, bytes]:
        self.requests += 1
        return super()._read(paths)


def write(vault: Counting, new_keys: bool = True, action: str = "archive", detail: str = "") -> None:
    event_log.append(vault, action=action, outcome="success", actor="ops", host="h", detail=detail, new_keys=new_keys)


def move_away(vault: Counting) -> None:
    write(vault, False, "migrate", moved_vault.format_migration_detail(SERVER, FILE, 7))


def test_it_costs_no_second_search() -> None:
    vault = Counting()
    for _number in range(20):
        write(vault)
    event_log._last_events.clear()  # as the next task finds it
    vault.requests = 0
    write(vault)
    alone, vault.requests = vault.requests, 0
    event_log._last_events.clear()
    event_log.require_not_migrated(vault)
    write(vault)
    assert 0 < vault.requests <= alone + 1  # the writer reads the event to which it chains


@pytest.mark.parametrize("events", [0, 1, 5])
def test_a_migration_in_the_meantime_is_seen(events: int) -> None:
    vault = Counting()
    write(vault)
    event_log.require_not_migrated(vault)

    def meanwhile() -> None:
        move_away(vault)
        for _number in range(events):
            write(vault, new_keys=False)

    vault.meanwhile = meanwhile
    with pytest.raises(VaultMoved):
        write(vault)
    assert event_log.read_head(vault).number == 2 + events


@pytest.mark.parametrize(
    ("place", "is_left"),
    [
        *((FILE, True), (SERVER, False), ("sqlite /a/copy.db", True), ("", False)),
        ("openbao https://another-name.example.com:8200 mount keyops", False),
    ],
)
def test_which_vault_is_the_old_one(place: str, is_left: bool) -> None:
    vault = Counting()
    move_away(vault)
    vault.address = place
    if is_left:
        with pytest.raises(VaultMoved):
            event_log.require_not_migrated(vault)
    else:
        event_log.require_not_migrated(vault)
        write(vault)


@pytest.mark.parametrize(
    ("signer", "own_key", "certificate", "is_named"),
    [
        (None, None, None, True),
        (None, "job", None, False),
        (None, None, "job", False),
        ("job", "job", None, True),
        ("other", "job", "other", True),
        ("other", "job", "job", False),
        ("other", "job", None, False),
        ("other", None, "invalid", False),
    ],
)
def test_a_signed_log_names_only_a_verified_destination(
    tmp_path, signer, own_key, certificate, is_named, reported
) -> None:
    keys, certificates = {}, {"invalid": "no PEM"}
    for name in ("job", "other"):
        story.create_key_and_certificate(
            tmp_path / name, tmp_path / f"{name}.pem", name, "EC:P-256", "digitalSignature"
        )
        keys[name] = load_pem_private_key((tmp_path / name).read_bytes(), None)
        certificates[name] = [(tmp_path / f"{name}.pem").read_text()]
    scope = VariableScope(Templar(DataLoader()), {"keyops_log_signing_certificates": certificates.get(certificate, [])})
    vault = Counting()
    vault.evidence.is_authentic = partial(log_signers.is_authentic, scope, keys.get(own_key))
    append = partial(event_log.append, vault, outcome="success", actor="ops", host="h")
    append(action="migrate", detail=moved_vault.format_migration_detail(SERVER, FILE, 7), signing_key=keys.get(signer))

    for _attempt in range(2):
        with pytest.raises(VaultMoved) as refusal:
            write(vault)
        assert (SERVER in str(refusal.value)) == is_named
        assert ("not signed" in str(refusal.value)) != is_named
        append(action="recover", signing_key=keys["job"])  # a signed reference does not vouch for the migration
    assert bool(reported) == (certificate == "invalid")


def test_a_real_migration_repairs_a_forged_one(scene: story.Scene, tmp_path: Path) -> None:
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    scene.generate(host, "more.key")
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}) as vault:
        move_away(vault)
    with pytest.raises(VaultMoved):
        scene.archive(host, "more.key")

    host.vault_path = tmp_path / "new" / "vault.db"
    migrate(scene.vault_path, host.vault_path)
    assert scene.archive(host, "more.key")["changed"]
