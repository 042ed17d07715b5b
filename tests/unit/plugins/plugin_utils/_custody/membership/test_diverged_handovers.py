# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A restored vault uses revision numbers again, so a newer copy's handovers may be for other sealed keys."""

from __future__ import annotations

import shutil

import pytest
from agents.changing_office import Office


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


@pytest.mark.system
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


@pytest.mark.system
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
