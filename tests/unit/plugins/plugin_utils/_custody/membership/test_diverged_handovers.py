# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A restored vault uses revision numbers again, so a newer copy's handovers may be for other sealed keys."""

from __future__ import annotations

import itertools
import shutil
from dataclasses import replace

import pytest
from agents.changing_office import Office
from faults.durable_steps import run_until_step

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import current_revisions, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.merging import colliding_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


class Change:
    """A change of agents by one of the three procedures, in a vault whose backup has only two keys."""

    def __init__(self, directory, procedure):
        self.office = Office(directory)
        self.scene = self.office.scene
        self.procedure = procedure
        self.successor = self.office.enrol("dora", layered=False)
        self.groups = self.scene.groups()
        self.groups[0]["agents"][0] = self.successor.option()
        self.copy = directory / "newer.db"
        self.backup = shutil.copy(self.scene.vault_path, directory / "backup.db")

    def add_key(self):
        key_id = self.scene.generate(self.office.host)
        self.archive()
        return key_id

    def archive(self):
        self.scene.archive(self.office.host)

    def send(self):
        vault = self.scene.vault_path
        leaving, helper, recipient = self.scene.agents
        if self.procedure == "hand_over":
            leaving.hand_over(vault, self.successor)
            return
        for agent in (helper, recipient):
            if self.procedure == "repair":
                agent.repair(vault, leaving, recipient, self.successor)
            else:
                agent.reshare(vault, self.groups[0], recipient, self.successor)

    def accept(self):
        if self.procedure != "reshare":
            self.successor.take_over(self.scene.vault_path, self.scene.agents[0])
            return
        for agent in (*self.scene.agents[1:], self.successor):
            agent.take_new_share(self.scene.vault_path)

    def restore_backup(self):
        shutil.copy(self.scene.vault_path, self.copy)
        shutil.copy(self.backup, self.scene.vault_path)
        self.office.controller.run("vault_merge", accept_rollback="a test", accept_new_vault="a test")

    def merge(self, **options):
        return self.office.controller.run("vault_merge", copy=str(self.copy), recovery_groups=self.groups, **options)

    def complete(self):
        subject = {"group": "office"} if self.procedure == "reshare" else {"agent": self.scene.agents[0].name}
        return self.office.controller.run("handover_completion", recovery_groups=self.groups, **subject)

    def list_keys_of_former_agent(self):
        """Return the keys that have a current revision without the successor."""
        key_ids = set()
        with open_vault({"path": str(self.scene.vault_path)}) as vault:
            for _valid, current in current_revisions.iterate_valid_and_current(vault):
                for revision in itertools.chain.from_iterable(current.values()):
                    if self.successor.name not in [agent.name for agent in revision.groups[0].agents]:
                        key_ids.add(revision.key_id)
        return key_ids

    def assert_recoverable(self, key_id):
        """Delete the added key, and recover it with the successor's share."""
        host = self.office.host
        path = host.folder / "mail.key"
        content = path.read_bytes()
        path.unlink()
        request_id = self.scene.ask(host, [key_id])
        for agent in (self.successor, self.scene.agents[1]):
            agent.approve(self.scene.vault_path, request_id, host.name)
        self.scene.recover(host, request_id, key_id)
        assert path.read_bytes() == content


@pytest.mark.parametrize("merges_first", [True, False])
@pytest.mark.parametrize("procedure", ["hand_over", "repair", "reshare"])
def test_shares_of_a_lost_revision_do_not_enter_the_one_with_its_number(tmp_path, procedure, merges_first):
    change = Change(tmp_path, procedure)
    key_id = change.add_key()
    change.send()
    change.accept()
    change.restore_backup()

    if not merges_first:
        change.archive()
    preview = change.merge(check_mode=True)
    merged = change.merge()
    assert not change.merge()["changed"]
    change.archive()

    change.send()
    change.accept()
    assert not change.complete().get("failed")
    change.assert_recoverable(key_id)
    assert "revisions that the vault lacks" in merged["warnings"][0]
    assert preview["warnings"] == merged["warnings"]


@pytest.mark.parametrize("procedure", ["hand_over", "repair"])
def test_statements_for_revisions_in_the_backup_are_merged(tmp_path, procedure):
    change = Change(tmp_path, procedure)
    change.send()
    change.add_key()
    change.send()
    change.accept()
    change.restore_backup()

    change.merge()
    assert [row["state"] for row in change.complete()["results"]] == ["completed"] * 2


def test_a_resharing_is_not_merged_in_part(tmp_path):
    """Each new agent signs a takeover for each handover, but releases the shares of both in one statement."""
    change = Change(tmp_path, "reshare")
    change.send()
    change.add_key()
    change.send()
    for agent in change.scene.agents[1:]:
        agent.take_new_share(change.scene.vault_path)
    change.restore_backup()

    assert not change.merge()["results"]
    change.send()
    change.accept()
    assert [row["state"] for row in change.complete()["results"]] == ["completed"] * 2


@pytest.mark.parametrize("was_completed", [True, False])
@pytest.mark.parametrize("procedure", ["reshare", "hand_over", "repair"])
def test_a_completed_change_is_merged_for_all_keys_but_the_colliding_one(tmp_path, procedure, was_completed):
    change = Change(tmp_path, procedure)
    key_id = change.add_key()
    change.send()
    change.accept()
    if was_completed:
        change.complete()
    change.restore_backup()
    change.archive()

    merged = change.merge(accept_rollback="a test")
    assert not change.merge(accept_rollback="a test")["changed"]
    assert ("diverged" in {row["reason"] for row in merged["not_restored"]}) != was_completed
    assert change.complete()["failed"]
    assert key_id in change.list_keys_of_former_agent()
    assert len(change.list_keys_of_former_agent()) == (1 if was_completed else 3)

    change.send()
    change.accept()
    assert not change.complete().get("failed")
    assert change.list_keys_of_former_agent() == set()
    change.assert_recoverable(key_id)


def test_an_interrupted_move_of_revisions_keeps_their_order(tmp_path):
    change = Change(tmp_path, "hand_over")
    key_id = change.add_key()
    change.restore_backup()
    change.archive()
    path = change.scene.vault_path
    with open_vault({"path": str(path)}) as vault:
        [first] = records.read_valid(vault, [key_id])[key_id]
        records.add_many(vault, [replace(first, host="a later host")])
    before = shutil.copy(path, tmp_path / "before.db")

    def move():
        with open_vault({"path": str(change.copy)}) as copy, open_vault({"path": str(path)}) as vault:
            colliding_revisions.move(copy, vault, key_id)

    for step in itertools.count(1):
        shutil.copy(before, path)
        ending = run_until_step(move, step, [(SqliteVault, "_create")])
        move()
        with open_vault({"path": str(path)}) as vault:
            current = current_revisions.read_current(vault, [key_id])[key_id]
            assert not vault.exists([paths.record(key_id, current[-1].number + 1)])
        assert [revision.host for revision in current] == [first.host, "a later host"]
        assert current[0].number > 1
        if not ending.was_killed:
            break
    assert step > 2
