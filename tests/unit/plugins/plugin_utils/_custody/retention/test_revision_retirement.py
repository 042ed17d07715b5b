# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Retiring a revision whose group has lost its quorum: the procedure, and each row of the threat model's table."""

from __future__ import annotations

import datetime
import os
import shutil
from dataclasses import replace

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer, join_lines, list_commands
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    RecoveryGroupError,
    VaultRolledBack,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import retired_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import NamedVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import vault_migration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    return lost_quorum.enrol(tmp_path_factory.mktemp("people"))


@pytest.fixture
def clock(people, monkeypatch):
    return lost_quorum.Clock(monkeypatch)


@pytest.fixture
def firm(people, clock, tmp_path):
    """The key of mail1 is archived to 2 of anna, ben and carl."""
    made = Firm(tmp_path, people)
    made.archive("mail1")
    return made


@pytest.fixture
def officer(firm):
    return Officer(firm)


def lose_two(firm):
    firm.lose(anna="dora", ben="emil")
    firm.archive("mail1")


def lose_all(firm):
    firm.lose(anna="dora", ben="emil", carl="finn")
    firm.archive("mail1")


@pytest.fixture
def waiting(firm, officer):
    """All old agents are lost, and the waiting period has just begun. Returns the result of the last run."""
    lose_all(firm)
    return officer.finish()


@pytest.fixture
def retired(firm, officer):
    """Anna and Ben were lost, and the first revision is retired."""
    lose_two(firm)
    officer.finish()
    assert firm.count_first_shares() == 0


def read_retirement(firm):
    (row,) = firm.read_status()["status"]["retirements"]
    return row


def object_to(officer, name):
    officer.reply(officer.find_letter(name), "--decline", "I am not lost")
    return officer.run()


def add_forged(firm, revision):
    with firm.open() as vault:
        return story.add_record(vault, revision)


def assert_clean(firm, officer):
    """Nothing is left to do, and nothing is left of former agents."""
    status = firm.read_status()["status"]
    assert status["former_agents"] == []
    assert status["retirements"] == []
    assert status["problems"] == []
    assert list_commands(status) == []
    again = officer.run()
    assert again["converged"]
    assert not again["changed"]
    assert again["results"] == []


# The procedure


def test_the_revision_is_retired_at_once_if_every_remaining_old_agent_approves(firm, officer):
    lose_two(firm)
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])
    officer.finish()
    assert firm.count_first_shares() == 0
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"])
    assert firm.recover(firm.path, "mail1", ["dora", "emil"])
    assert firm.list_events("retire_revision")
    assert_clean(firm, officer)


def test_the_approval_of_the_old_agent_is_not_enough_without_a_new_quorum(firm, officer, clock):
    lose_two(firm)
    officer.silent = {"dora", "emil"}
    officer.settle()
    clock.advance(days=30)
    assert not officer.settle()["converged"]
    assert firm.count_first_shares() == 3


def test_nothing_is_retired_before_the_key_is_archived_again(firm, officer, clock):
    firm.lose(anna="dora", ben="emil")
    officer.settle()
    clock.advance(days=30)
    assert not officer.settle()["converged"]
    assert firm.read_status()["status"]["retirements"] == []
    assert firm.count_first_shares() == 3


@pytest.mark.parametrize("lose", [lose_two, lose_all])
def test_without_the_approval_of_an_old_agent_it_waits_exactly_14_days(firm, officer, clock, lose):
    lose(firm)
    officer.silent = {"carl"}
    officer.settle()
    clock.advance(days=14, seconds=-1)
    officer.run()
    assert firm.count_first_shares() == 3
    clock.advance(seconds=1)
    officer.run()
    assert firm.count_first_shares() == 0
    assert not firm.recover(firm.path, "mail1", ["anna", "ben", "carl"])
    assert firm.recover(firm.path, "mail1", ["dora", "emil"])


def test_a_late_approval_of_the_remaining_old_agent_ends_the_wait(firm, officer, clock):
    lose_two(firm)
    officer.silent = {"carl"}
    officer.settle()
    clock.advance(days=3)
    officer.reply(officer.find_letter("carl"))
    officer.run()
    assert firm.count_first_shares() == 0


def test_approvals_of_lost_agents_do_not_end_the_wait(firm, officer, waiting):
    for name in ("anna", "ben", "carl"):
        officer.reply(officer.find_letter(name))
    officer.run()
    assert firm.count_first_shares() == 3


def test_meanwhile_agents_passes_and_names_the_former_quorum(firm, officer, clock, waiting):
    end = times.format_time(clock.now + datetime.timedelta(days=14))
    clock.advance(days=1)
    before = firm.read_all()
    again = officer.run()
    assert again["converged"]
    assert not again["changed"]
    assert firm.read_all() == before
    assert "former agents anna, ben, carl" in join_lines(again["lines"])
    assert end in join_lines(again["lines"])


def test_meanwhile_the_status_passes_and_recommends_no_playbook(firm, waiting):
    result = firm.read_status()
    assert result["not_recoverable"] == 0
    assert "anna, ben, carl still form a quorum" in join_lines(result["lines"])
    assert list_commands(result["status"]) == []


def test_the_status_recommends_agents_once_the_time_that_it_names_has_come(firm, officer, clock, waiting):
    clock.now = times.parse(read_retirement(firm)["not_before"])
    assert ["agents"] in list_commands(firm.read_status()["status"])
    assert officer.run()["changed"]
    assert_clean(firm, officer)


def test_the_letter_of_a_lost_agent_has_no_share(firm, officer):
    lose_two(firm)
    names = {}
    for name in ("anna", "carl"):
        files = officer.find_letter(name)["files"]
        message = armour.join_parts([part for path in files for part in armour.read_parts(armour.LETTER, path)])
        names[name] = [path for path in message.objects if path.startswith("shares/")]
    old, new = firm.read_revisions()
    assert names["anna"] == []
    assert len(names["carl"]) == 1
    assert names["carl"][0] in retired_revisions.list_share_paths([new]) - retired_revisions.list_share_paths([old])


def test_the_letter_shows_whose_shares_go_and_how_to_object(firm, officer):
    lose_two(firm)
    shown = join_lines([officer.reply(officer.find_letter("carl"))])
    assert "Old shares of: anna, ben, carl" in shown
    assert "New agents: carl, dora, emil" in shown
    assert "--decline REASON" in shown


@pytest.mark.parametrize("name", ["carl", "anna"], ids=["remaining", "lost"])
def test_an_objection_extends_the_wait_to_28_days(firm, officer, clock, name):
    lose_two(firm)
    officer.silent = {"carl"}
    officer.settle()
    clock.advance(days=13)
    assert f"{name} OBJECTS" in join_lines(object_to(officer, name)["lines"])
    assert f"OBJECTION by {name}: I am not lost" in join_lines(firm.read_status()["lines"])
    clock.advance(days=15, seconds=-1)
    officer.run()
    assert firm.count_first_shares() == 3
    clock.advance(seconds=1)
    officer.run()
    assert firm.count_first_shares() == 0


def test_agents_passes_during_an_extended_wait(officer, waiting):
    object_to(officer, "anna")
    again = officer.run()
    assert again["converged"]
    assert not again["changed"]
    assert "OBJECTION by anna" in join_lines(again["lines"])


def test_the_objection_of_a_lost_agent_outweighs_the_approval_of_the_remaining_one(firm, officer, clock):
    lose_two(firm)
    object_to(officer, "anna")
    officer.finish()
    clock.advance(days=27)
    officer.run()
    assert firm.count_first_shares() == 3


def test_an_objection_that_is_read_after_the_14_days_still_counts(firm, officer, clock, waiting):
    officer.reply(officer.find_letter("anna"), "--decline", "I am not lost")
    clock.advance(days=20)
    officer.run()
    assert firm.count_first_shares() == 3


@pytest.mark.parametrize("is_approval_read", [True, False])
def test_an_agent_can_object_after_approving(firm, officer, clock, is_approval_read):
    lose_two(firm)
    letter = officer.keep_letter("carl")
    officer.reply(letter)
    if is_approval_read:
        officer.run()
    clock.advance(seconds=60)
    officer.reply(letter, "--decline", "I have met Anna")
    (problem,) = officer.run()["problems"]
    assert problem.endswith("Remove it from the inbox.")
    os.remove(problem.partition(": ")[0])
    officer.finish()
    clock.advance(days=27)
    officer.run()
    assert firm.count_first_shares() == 3
    assert read_retirement(firm)["objection"] == "carl: I have met Anna"


def test_a_new_agent_who_declines_does_not_extend_the_wait(firm, officer):
    lose_all(firm)
    object_to(officer, "finn")
    officer.silent = {"finn"}
    officer.settle()
    assert read_retirement(firm)["objection"] is None


def test_agents_who_are_not_lost_are_put_back_as_the_objection_advises(firm, officer, clock, waiting):
    assert "put them back into the inventory" in join_lines(object_to(officer, "anna")["lines"])
    clock.advance(days=1)
    firm.put_back()
    officer.finish()
    clock.advance(days=29)
    officer.finish()
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])
    assert not firm.recover(firm.path, "mail1", ["dora", "emil"])


def test_a_wait_that_was_called_off_does_not_run_on(firm, officer, clock, waiting):
    """Otherwise the same inventory edit, repeated later, destroys the shares without any notice."""
    object_to(officer, "anna")
    firm.put_back()
    officer.run()
    clock.advance(days=40)
    assert firm.read_status()["status"]["retirements"] == []
    firm.lose(anna="dora", ben="emil", carl="finn")
    officer.run()
    assert firm.count_first_shares() == 3


def test_an_expired_decision_is_replaced(firm, officer, clock):
    lose_two(firm)
    officer.run()
    clock.advance(days=91)
    officer.finish()
    assert firm.count_first_shares() == 0


def test_a_key_that_is_archived_again_later_has_its_own_wait(firm, officer, clock):
    firm.archive("mail2")
    lose_all(firm)
    officer.settle()
    clock.advance(days=10)
    firm.archive("mail2")
    officer.finish()
    clock.advance(days=4)
    officer.finish()
    assert firm.count_first_shares("mail1") == 0
    assert firm.count_first_shares("mail2") == 3
    clock.advance(days=10)
    officer.finish()
    assert firm.count_first_shares("mail2") == 0


def test_revisions_from_before_an_earlier_handover_are_retired_too(firm, officer):
    firm.hand_over("office", "carl", "gina")
    lose_two(firm)
    officer.finish()
    assert [firm.count_shares(revision) for revision in firm.read_revisions()] == [0, 0, 3]
    assert_clean(firm, officer)


def test_a_second_quorum_can_be_lost(firm, officer, retired):
    firm.lose(dora="gina", emil="hugo")
    firm.successors = {"dora": "gina", "emil": "hugo"}
    firm.archive("mail1")
    officer.finish()
    assert [firm.count_shares(revision) for revision in firm.read_revisions()] == [0, 0, 3]
    assert_clean(firm, officer)


# Later changes of agents


def hand_over(firm):
    firm.replace("office", "dora", "gina")


def repair(firm):
    firm.lose(dora="gina")


def reshare(firm):
    firm.members["office"] = ["emil", "finn", "gina", "hugo"]
    firm.thresholds["office"] = 3
    firm.successors = {"anna": "gina", "ben": "emil", "carl": "finn"}


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("days", [5, 14], ids=["during", "after"])
@pytest.mark.parametrize("change", [hand_over, repair, reshare])
def test_later_changes_finish_during_and_after_the_wait(firm, officer, clock, waiting, change, days):
    clock.advance(days=days)
    officer.finish()
    change(firm)
    if change is not reshare:
        firm.successors["anna"] = "gina"
    officer.finish()
    assert firm.recover(firm.path, "mail1", ["gina", "emil", "finn"])
    clock.advance(days=14)
    officer.finish()
    assert not firm.recover(firm.path, "mail1", ["anna", "ben", "carl"])
    assert not firm.recover(firm.path, "mail1", ["dora", "emil"])
    assert firm.recover(firm.path, "mail1", ["gina", "emil", "finn"])
    assert_clean(firm, officer)


def test_if_a_successor_leaves_during_the_wait_the_error_leads_to_success(firm, officer, waiting):
    hand_over(firm)
    with pytest.raises(RecoveryGroupError, match=r"successors: 'dora' is not one of its agents\. Remedy: correct it"):
        officer.run()
    firm.successors["anna"] = "gina"
    officer.finish()
    assert firm.recover(firm.path, "mail1", ["gina", "emil"])


def test_the_lost_agents_can_be_removed_from_the_inventory_afterwards(firm, officer, retired):
    firm.successors = {}
    assert_clean(firm, officer)
    assert not firm.scene.archive(firm.scene.machine("mail1"), key_owner="owner", recovery_groups=firm.groups())[
        "changed"
    ]


# Afterwards


def approve(firm, decision_id, *names):
    for name in names:
        firm.people[name].decide(firm.path, decision_id)


def test_the_key_can_be_destroyed_afterwards(firm, officer, retired):
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    approve(firm, decision_id, "dora", "emil")
    (row,) = firm.controller.run("key_destruction", decision_id=decision_id)["results"]
    assert row["state"] == "destroyed"
    with firm.open() as vault:
        assert not vault.exists(paths.sealed_key(revision.sealed_key) for revision in firm.read_revisions())
    assert_clean(firm, officer)


@pytest.mark.parametrize("lose", [lose_two, lose_all])
def test_a_destruction_that_was_requested_before_the_retirement_is_carried_out(firm, officer, clock, lose):
    lose(firm)
    options = {"purpose": "destroy", "key_owner": "owner", "reason": "erasure", "expires_in": "20d"}
    decision_id = firm.controller.run("decision_request", **options, **firm.sign_as_officer())["decision_id"]
    officer.codes["the requester"] = spoken_code.format_code(decision_id)
    officer.finish()
    clock.advance(days=14)
    officer.finish()
    command = ["decide", "-e", "keyops_purpose=destroy", "-e", f"keyops_decision_id={decision_id}"]
    assert command in list_commands(firm.read_status()["status"])
    (row,) = firm.controller.run("key_destruction", decision_id=decision_id)["results"]
    assert row["state"] == "destroyed"


def test_a_destruction_during_the_wait_is_refused_with_the_remedy(firm, waiting):
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    approve(firm, decision_id, "dora", "emil", "finn")
    result = firm.controller.run("key_destruction", decision_id=decision_id)
    assert not result["changed"]
    assert "playbook agents" in join_lines(result["warnings"])


def test_the_status_does_not_recommend_a_destruction_that_must_wait(firm, officer, waiting):
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    approve(firm, decision_id, "dora", "emil", "finn")
    assert list_commands(firm.read_status()["status"]) == []
    assert "Run the playbook decide" not in join_lines(officer.run()["lines"])


def test_a_hold_outlasts_the_retirement_and_can_then_be_released(firm, officer):
    firm.controller.run("key_hold", keys=[firm.key_ids["mail1"]], reason="a lawsuit")
    lose_two(firm)
    officer.finish()
    assert firm.count_first_shares() == 0
    assert firm.read_status()["status"]["holds"]
    decision_id = firm.ask_decision("lift_hold", firm.key_ids["mail1"])
    approve(firm, decision_id, "dora", "emil")
    firm.controller.run("key_hold", state="absent", decision_id=decision_id)
    assert firm.read_status()["status"]["holds"] == []


def test_the_audit_finds_nothing_afterwards(firm, retired):
    firm.controller.hosts = ["mail1"]
    assert firm.list_findings() == set()


def test_a_migrated_vault_has_the_revision_retired(firm, officer, retired, tmp_path):
    moved = tmp_path / "moved" / "vault.db"
    with firm.open() as source, open_vault({"path": str(moved)}, False, True) as destination:
        vaults = {
            "source": NamedVault(source, "source", source.address),
            "destination": NamedVault(destination, "destination", destination.address),
        }
        with messages.hold() as reported:
            vault_migration.run(ControllerTask({}, None, False, "localhost", "tester", None, None, vaults))
    assert not reported
    firm.path = firm.controller.vault_path = moved
    assert firm.count_first_shares() == 0
    assert_clean(firm, Officer(firm))


def test_merging_an_older_copy_brings_no_share_back(firm, officer, tmp_path):
    lose_two(firm)
    copy = tmp_path / "copy" / "vault.db"
    copy.parent.mkdir(mode=0o700)
    shutil.copy(firm.path, copy)
    officer.finish()
    firm.controller.run("vault_merge", copy=str(copy), recovery_groups=firm.groups())
    assert firm.count_first_shares() == 0
    assert_clean(firm, officer)


def test_approvals_from_a_copy_of_the_vault_are_merged(firm, officer, tmp_path):
    lose_two(firm)
    officer.run()
    copy = tmp_path / "copy" / "vault.db"
    copy.parent.mkdir(mode=0o700)
    shutil.copy(firm.path, copy)
    for name in ("carl", "dora"):
        agent = firm.people[name]
        agent.decide(copy, read_retirement(firm)["id"], encryption_key=str(agent.folder / "encryption.key"))
    firm.controller.run("vault_merge", copy=str(copy), recovery_groups=firm.groups())
    officer.run()
    assert firm.count_first_shares() == 0


# Two groups, and the post-quantum layer


@pytest.fixture
def with_notary(people, clock, tmp_path):
    """The office has lost its quorum, the notary has not, and the key is archived again."""
    firm = Firm(tmp_path, people, escrow=True)
    firm.archive("mail1")
    firm.write_deposit()
    firm.receive_deposit()
    lose_two(firm)
    return firm


def test_a_quorum_of_every_new_group_must_sign(with_notary, clock):
    officer = Officer(with_notary)
    officer.silent = {"otto"}
    officer.settle()
    clock.advance(days=30)
    officer.settle()
    assert with_notary.count_first_shares() == 5
    officer.silent = set()
    officer.finish()
    assert with_notary.count_first_shares() == 0
    assert with_notary.recover(with_notary.path, "mail1", ["nina", "otto"])


def test_removing_the_other_group_from_the_inventory_does_not_shorten_the_wait(people, clock, tmp_path):
    firm = Firm(tmp_path, people, escrow=True)
    firm.archive("mail1")
    del firm.members["notary"]
    lose_two(firm)
    officer = Officer(firm)
    officer.silent = {"nina", "otto"}
    result = officer.settle()
    assert {"nina", "otto"} <= {row["agent"] for row in result["results"]}
    assert firm.count_first_shares() == 5


def test_the_status_recommends_nothing_for_a_group_that_was_removed(people, clock, tmp_path):
    firm = Firm(tmp_path, people, escrow=True)
    firm.archive("mail1")
    del firm.members["notary"]
    Officer(firm).settle()
    result = firm.read_status()
    assert "nina, otto still form a quorum" in join_lines(result["lines"])
    assert list_commands(result["status"]) == []


def test_a_deposit_is_complete_afterwards(with_notary):
    firm = with_notary
    officer = Officer(firm)
    officer.finish()
    assert not firm.write_deposit()["warnings"]
    firm.receive_deposit()
    assert firm.recover(firm.deposit_path, "mail1", ["nina", "otto"])
    assert_clean(firm, officer)


def test_shares_with_the_post_quantum_layer_are_verified_and_destroyed(people, clock, tmp_path):
    firm = Firm(tmp_path, people)
    firm.members["office"] = ["pia", "quinn", "carl"]
    firm.archive("mail1")
    firm.lose(pia="rosa", quinn="sam")
    firm.archive("mail1")
    officer = Officer(firm)
    officer.finish()
    assert firm.count_first_shares() == 0
    assert not firm.recover(firm.path, "mail1", ["pia", "quinn"])
    assert firm.recover(firm.path, "mail1", ["rosa", "sam"])
    assert_clean(firm, officer)


# Check mode, interruptions and backups


def test_check_mode_changes_nothing_at_any_step(firm, officer, clock):
    def predict():
        before = firm.read_all()
        result = officer.run(check_mode=True)
        assert firm.read_all() == before
        assert result["changed"]
        return join_lines(result["lines"])

    lose_all(firm)
    assert "Requested a decision" in predict()
    for name in ("dora", "emil"):
        officer.reply(officer.find_letter(name))
    assert "The waiting period begins" in predict()
    officer.finish()
    officer.reply(officer.find_letter("anna"), "--decline", "I am not lost")
    assert "OBJECTS" in predict()
    officer.run()
    clock.advance(days=28)
    assert "Destroyed the shares" in predict()


@pytest.mark.parametrize("destroyed", [0, 1, 2, 3])
def test_an_interrupted_destruction_is_completed_by_the_next_run(firm, officer, clock, waiting, destroyed):
    destroy = SqliteVault._destroy

    def destroy_some(vault, names):
        destroy(vault, list(names)[:destroyed])
        raise VaultUnavailable("interrupted")

    clock.advance(days=14)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SqliteVault, "_destroy", destroy_some)
        with pytest.raises(VaultUnavailable):
            officer.run()
    assert firm.read_status()["not_recoverable"] == 0
    officer.finish()
    assert firm.count_first_shares() == 0
    assert_clean(firm, officer)


def test_a_backup_from_before_an_objection_retires_nothing(firm, officer, clock, waiting, tmp_path):
    backup = shutil.copy(firm.path, tmp_path / "backup.db")
    object_to(officer, "anna")
    shutil.copy(backup, firm.path)
    clock.advance(days=14)
    with pytest.raises(VaultRolledBack):
        officer.run()
    assert firm.count_first_shares() == 3


# The threat model's rows


def test_an_archiver_who_notes_the_real_agents_as_lost_achieves_nothing(firm, officer, clock):
    lose_all(firm)
    firm.put_back()
    officer.silent = {"anna", "ben", "carl", "dora", "emil", "finn"}
    officer.settle()
    clock.advance(days=30)
    officer.settle()
    assert firm.list_events("retire_revision") == []
    assert firm.count_first_shares() == 3


def test_an_archiver_who_makes_proofs_fail_achieves_nothing(firm, officer):
    """The inventory is never edited, and Anna and Ben have working keys."""
    firm.archive("mail2")
    (other,) = firm.read_revisions("mail2")
    anna, ben, carl = other.groups[0].agents
    without_shares = (replace(anna, share="a" * 64), replace(ben, share="b" * 64), carl)
    add_forged(firm, replace(other, groups=(replace(other.groups[0], agents=without_shares),)))
    for name in ("anna", "ben"):
        officer.deliver(officer.answer(officer.find_letter(name, "prove")["files"]).replies)
    alone = {"name": "office", "threshold": 1, "agents": [firm.people["carl"].option()]}
    firm.scene.archive(firm.scene.machine("mail1"), key_owner="owner", recovery_groups=[alone], minimum_threshold=1)
    officer.silent = {"anna", "ben"}
    officer.settle()
    assert firm.count_first_shares() == 3


@pytest.mark.parametrize("shares", ["random bytes", "of another key"])
def test_agents_sign_nothing_for_shares_that_they_cannot_decrypt(firm, officer, clock, shares):
    firm.lose(anna="dora", ben="emil")
    firm.archive("mail2")
    (other,) = firm.read_revisions("mail2")
    (group,) = other.groups
    if shares == "random bytes":
        contents = {agent: os.urandom(300) for agent in group.agents}
        agents = tuple(replace(agent, share=canonical.hash_bytes(contents[agent])) for agent in group.agents)
        with firm.open() as vault:
            vault.create(
                {paths.share(one.agent_id, canonical.hash_bytes(data)): data for one, data in contents.items()}
            )
        group = replace(group, agents=agents)
    add_forged(firm, replace(firm.read_revisions()[0], sealed_key=other.sealed_key, groups=(group,)))
    for name in ("carl", "dora", "emil"):
        answered = officer.answer(officer.find_letter(name)["files"])
        assert answered.exit_code != 0
        officer.deliver(answered.replies)
    officer.run()
    clock.advance(days=30)
    officer.run()
    assert read_retirement(firm)["not_before"] is None
    assert firm.count_first_shares() == 3


def test_an_inventory_edit_is_announced_to_every_old_agent_and_destroys_nothing_for_14_days(firm, officer, clock):
    lose_all(firm)
    result = officer.finish()
    assert [row["agent"] for row in result["results"]] == ["anna", "ben", "carl"]
    assert all(row["files"] for row in result["results"])
    assert "anna, ben, carl" in join_lines(result["lines"])
    assert read_retirement(firm)["former_agents"] == ["anna", "ben", "carl"]
    clock.advance(days=13)
    officer.run()
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_an_old_decision_with_old_approvals_does_not_shorten_the_wait(firm, officer, clock):
    lose_all(firm)
    officer.run()
    for name in ("dora", "emil"):
        agent = firm.people[name]
        agent.decide(firm.path, read_retirement(firm)["id"], encryption_key=str(agent.folder / "encryption.key"))
    clock.advance(days=30)
    officer.finish()
    assert firm.count_first_shares() == 3
    assert read_retirement(firm)["not_before"] == times.format_time(clock.now + datetime.timedelta(days=14))


@pytest.mark.parametrize("lose", [lose_two, lose_all])
def test_the_agents_of_a_forged_copy_of_the_old_revision_do_not_end_the_wait(firm, officer, lose):
    lose(firm)
    old, new = firm.read_revisions()
    anna, ben, carl = old.groups[0].agents
    (dora,) = (agent for agent in new.groups[0].agents if agent.name == "dora")
    impostor = replace(dora, share=carl.share, share_digest=carl.share_digest)
    add_forged(firm, replace(old, groups=(replace(old.groups[0], agents=(anna, ben, impostor)),)))
    officer.ignored_steps = {"prove"}
    officer.silent = {"carl"}
    officer.settle()
    assert read_retirement(firm)["not_before"] is not None
    assert firm.count_first_shares() == 3


def test_shares_that_a_revision_of_another_key_names_are_never_destroyed(firm, officer):
    firm.archive("mail2")
    (other,) = firm.read_revisions("mail2")
    add_forged(firm, replace(firm.read_revisions()[0], sealed_key=other.sealed_key, groups=other.groups))
    lose_two(firm)
    officer.ignored_steps = {"prove"}
    officer.settle()
    assert firm.count_first_shares("mail1") == 0
    assert firm.count_first_shares("mail2") == 3
    assert firm.recover(firm.path, "mail2", ["anna", "ben"])


def test_a_forged_revision_whose_shares_must_stay_is_not_reported_as_destroyed_again(firm, officer):
    firm.archive("mail2")
    (other,) = firm.read_revisions("mail2")
    add_forged(firm, replace(firm.read_revisions()[0], sealed_key=other.sealed_key, groups=other.groups))
    lose_two(firm)
    officer.ignored_steps = {"prove"}
    officer.settle()
    again = officer.run()
    assert "Destroyed" not in join_lines(again["lines"])
    assert not again["changed"]


def test_a_forged_mark_does_not_take_the_decision_from_the_real_agents(firm):
    lose_all(firm)
    with firm.open() as vault:
        retired_revisions.mark(vault, firm.read_revisions()[:1], "0" * 64)
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    approve(firm, decision_id, "dora", "emil", "finn")
    assert not firm.controller.run("key_destruction", decision_id=decision_id)["changed"]
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_repeated_objections_extend_the_wait_once(firm, officer, clock, waiting):
    for name in ("anna", "ben", "anna"):
        clock.advance(days=9)
        object_to(officer, name)
    letter = officer.find_letter("carl")
    assert firm.count_first_shares() == 3
    clock.advance(days=1)
    officer.reply(letter, "--decline", "nor am I")
    officer.run()
    assert firm.count_first_shares() == 0
