# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The roles and playbooks describe their items in the vault, and an idle run writes nothing."""

import contextlib
from pathlib import Path
from unittest import mock

import pytest
import yaml
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from simulation.player import project
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import item_descriptions, notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.item_descriptions import (
    Description,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

HOST = "host0"
PASSPHRASE = "correct horse battery staple"


class Fleet(CountedFleet):
    """One host with an encrypted decryption key and a signing key."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory, 1)
        self.mail = self.add_key(HOST, "mail", "key_agreement", passphrase=PASSPHRASE)
        self.web = self.add_key(HOST, "web", "signature", fullchain=f"{directory}/{HOST}/full.pem")
        self.play("provision", limit="ca")

    def play(self, playbook: str, limit: str = HOST, **options: object):
        outcome = self.measure(Run(playbook, limit=limit, **options)).outcome
        assert outcome.succeeded, outcome.message
        return outcome

    def call_role(self, playbook: str, items: list[dict], role: str = "apply"):
        """Run a team's playbook that passes these items to a role."""
        call = {"name": "Call", "ansible.builtin.include_role": {"name": f"keyops.lifecycle.{role}"}}
        path = self.directory / playbook
        tasks = [{**call, "vars": {"keyops_keys": items}}]
        path.write_text(yaml.safe_dump([{"name": "Team", "hosts": HOST, "tasks": tasks}]))
        with mock.patch.object(project, "write", lambda site, _run: (site, path)):
            return self.play(role)

    def open(self):
        return contextlib.closing(open_vault(self.shared["keyops_vault"], False, False, False, ""))

    def read(self) -> dict[str, Description]:
        """Return the host's descriptions by the names of their keys."""
        with self.open() as vault:
            return {Path(description.key).stem: description for description in item_descriptions.read(vault, HOST)}

    def count_notes(self) -> int:
        with self.open() as vault:
            return len(vault.list(f"places/items/{notes.hash_host(HOST)}/"))

    def store(self, *descriptions: Description) -> None:
        with self.open() as vault:
            item_descriptions.record(vault, HOST, descriptions)

    def damage(self) -> None:
        number = self.count_notes() + 1
        with self.open() as vault:
            vault.create({paths.item_descriptions(notes.hash_host(HOST), number): b"damaged"})


@pytest.fixture
def fleet(tmp_path):
    return Fleet(tmp_path / "fleet")


def test_all_writers_agree_on_the_inventory_s_items(fleet):
    fleet.play("provision", check_mode=True)
    assert fleet.count_notes() == 0

    fleet.play("provision")
    for playbook in ("archive", "rotate", "apply"):
        fleet.play(playbook)
    passed_on = [{**fleet.web, "leaf": f"{fleet.directory}/{HOST}/leaf.pem"}]
    for role in ("apply", "certify"):
        fleet.call_role("site.yml", passed_on, role)

    assert fleet.count_notes() == 1
    files = {"certificate": fleet.mail["certificate"], "request": f"{fleet.directory}/{HOST}/mail.csr"}
    assert fleet.read()["mail"] == Description(fleet.mail["key"], is_encrypted=True, files=files, is_in_inventory=True)
    assert fleet.read()["web"].files["fullchain"] == fleet.web["fullchain"]
    assert PASSPHRASE.encode() not in fleet.vault_path.read_bytes()


@pytest.mark.parametrize("role", ["provision", "rotate", "archive", "certify"])
def test_each_role_replaces_a_damaged_note(fleet, role):
    items = fleet.hosts[HOST].pop("keyops_keys")
    fleet.call_role("site.yml", items)
    described = fleet.read()
    fleet.damage()
    assert fleet.read() == {}

    fleet.call_role("site.yml", items, role)

    assert fleet.read() == described
    assert [(entry.is_in_inventory, entry.playbook) for entry in described.values()] == [(False, "site.yml")] * 2


def test_the_first_playbook_stays_while_its_file_exists(fleet):
    fleet.call_role("site.yml", fleet.hosts[HOST].pop("keyops_keys"))
    fleet.call_role("web.yml", [fleet.web])
    assert fleet.count_notes() == 1

    (fleet.directory / "site.yml").unlink()
    fleet.call_role("web.yml", [fleet.web])

    assert {name: entry.playbook for name, entry in fleet.read().items()} == {"mail": "site.yml", "web": "web.yml"}


@pytest.mark.parametrize("decrypting_playbook", ["provision", "rotate"])
def test_a_key_counts_as_encrypted_until_its_file_is_not(fleet, decrypting_playbook):
    fleet.play("provision")
    del fleet.mail["passphrase"]
    for playbook in ("archive", "rotate", "provision"):
        assert not fleet.measure(Run(playbook, limit=HOST)).outcome.succeeded
        assert fleet.read()["mail"].is_encrypted

    fleet.mail["old_passphrase"] = PASSPHRASE
    fleet.play(decrypting_playbook)

    assert not fleet.read()["mail"].is_encrypted


def test_a_removed_key_s_description_goes(fleet):
    fleet.play("apply")
    fleet.web["state"] = "absent"

    fleet.play("apply")

    assert list(fleet.read()) == ["mail"]


def test_a_failure_to_write_fails_the_run_until_it_is_written(fleet):
    def provision(variables):
        return fleet.measure(Run("provision", variables, limit=HOST)).outcome

    with contextlib.ExitStack() as fault:
        fault.enter_context(mock.patch.object(item_descriptions, "update", side_effect=VaultError("the disk is full")))
        problem_ends.check("vault-not-updated", provision, "Correct the cause", lambda _problem: fault.close())

    assert list(fleet.read()) == ["mail", "web"]


def test_a_reader_escapes_text_and_ignores_oversized_entries(fleet):
    fleet.store(
        Description("/escaped.key", services=("nginx\x1b[2J",)),
        Description("/long.key", playbook="x" * (item_descriptions.MAX_TEXT_LENGTH + 1)),
        Description("/many.key", services=("nginx",) * (item_descriptions.MAX_MEMBERS + 1)),
    )

    assert fleet.read() == {"escaped": Description("/escaped.key", services=("nginx\\u001b[2J",))}


def test_a_uri_is_described_without_its_query():
    uri = "pkcs11:token=hsm;object=app"

    assert item_descriptions.build_name(f"{uri}?module-path=/lib/hsm.so&pin-source=/etc/pin") == uri
