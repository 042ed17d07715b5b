# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key that no agent can recover is written off: that destroys nothing, and the key no longer blocks the others."""

from __future__ import annotations

import shutil

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer, join_lines, list_commands

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    NotArchivedRefused,
    ObjectNotFound,
    OptionError,
    VaultRolledBack,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes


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


REASON = "the laptops were stolen"


@pytest.fixture
def lost(firm):
    """The key of mail1 has lost its quorum. The key of mail2 has the same owner, and today's agents."""
    firm.lose(anna="dora", ben="emil")
    firm.archive("mail2")


@pytest.fixture
def written_off(officer, lost):
    officer.run(write_off=["mail1"], reason=REASON)


def request_by_owner(firm):
    host = firm.scene.machine("new")
    result = host.run("recovery_request", key_owner="owner", reason="a test", **firm.scene.requester(host))
    return {row["key_id"] for row in result["results"]}, result


def decide_by_owner(firm, purpose="destroy"):
    return firm.controller.run(
        "decision_request", purpose=purpose, key_owner="owner", reason="a test", **firm.sign_as_officer()
    )


def retire_empty_host(firm):
    found = {"results": [], "certificates": [], "not_looked_at": [], "searched": {"complete": True}}
    options = {"host": "mail1", "reason": "scrapped", "found": found, "record": True}
    return firm.controller.run("host_retirement", recovery_groups=firm.groups(), **options)


def test_a_recoverable_key_is_not_written_off(firm, officer):
    with pytest.raises(OptionError, match="no key of 'mail1' is beyond recovery"):
        officer.run(write_off=["mail1"], reason=REASON)
    assert firm.list_events("write_off") == []


def test_a_key_that_former_agents_could_hand_over_is_written_off_only_once_they_are_reported_lost(firm, officer):
    firm.members["office"] = ["dora", "emil", "carl"]
    assert firm.read_status()["not_recoverable"] == 1
    with pytest.raises(OptionError, match="list them in the group's lost and successors"):
        officer.run(write_off=["mail1"], reason=REASON)
    firm.successors = {"anna": "dora", "ben": "emil"}
    officer.run(write_off=["mail1"], reason=REASON)
    assert firm.read_status()["not_recoverable"] == 0


def test_a_frozen_key_that_its_agents_could_unfreeze_is_not_written_off(firm, officer):
    with firm.open() as vault:
        freezes.freeze(vault, firm.key_ids["mail1"], "a test")
    with pytest.raises(OptionError, match="beyond recovery"):
        officer.run(write_off=["mail1"], reason=REASON)


@pytest.mark.parametrize("reason", [None, ""])
def test_it_needs_a_reason(firm, officer, lost, reason):
    with pytest.raises(OptionError, match="reason"):
        officer.run(write_off=["mail1"], reason=reason)
    assert firm.read_status()["not_recoverable"] == 1


def test_one_wrong_selector_stops_all(firm, officer, lost):
    with pytest.raises(ObjectNotFound, match=r"^write_off: "):
        officer.run(write_off=["mail1", "no-such-host"], reason=REASON)
    assert firm.read_status()["not_recoverable"] == 1


def test_an_owner_selects_only_the_keys_that_are_beyond_recovery(firm, officer, lost):
    officer.run(write_off=["owner"], reason=REASON)
    (event,) = firm.list_events("write_off")
    assert REASON in str(event)
    assert firm.key_ids["mail1"] in str(event)
    assert firm.key_ids["mail2"] not in str(event)


def test_repeating_it_changes_nothing(firm, officer, written_off):
    officer.finish()
    assert not officer.run(write_off=["mail1"], reason=REASON)["changed"]
    assert len(firm.list_events("write_off")) == 1


def test_check_mode_writes_nothing(firm, officer, lost):
    before = firm.read_all()
    result = officer.run(write_off=["mail1"], reason=REASON, check_mode=True)
    assert "(check mode) Wrote off" in join_lines(result["lines"])
    assert firm.read_all() == before


def test_a_rolled_back_vault_writes_nothing_off(firm, officer, lost, tmp_path):
    backup = shutil.copy(firm.path, tmp_path / "backup.db")
    firm.archive("mail1")
    shutil.copy(backup, firm.path)
    with pytest.raises(VaultRolledBack):
        officer.run(write_off=["mail1"], reason=REASON)


def test_it_destroys_nothing(firm, officer, clock, written_off):
    officer.finish()
    clock.advance(days=30)
    officer.finish()
    assert firm.count_first_shares() == 3
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_the_status_lists_it_and_passes(firm, officer, written_off):
    officer.finish()
    result = firm.read_status()
    assert result["not_recoverable"] == 0
    assert result["status"]["counts"]["written_off"] == 1
    assert f"Written off 1 key: {REASON}" in join_lines(result["lines"])
    assert result["keys"][firm.key_ids["mail1"]]["written_off"] == REASON
    assert list_commands(result["status"]) == []
    lookup = firm.read_status(find="mail1")
    assert lookup["not_recoverable"] == 0
    assert REASON in join_lines(lookup["lines"])


@pytest.mark.parametrize("cause", ["lost quorum", "lost quorum and frozen", "damaged", "no valid record"])
def test_the_write_off_that_the_status_advises_makes_it_pass(firm, officer, cause):
    key_id = firm.key_ids["mail1"]
    (revision,) = firm.read_revisions()
    with firm.open() as vault, vault.destroying():
        if cause == "lost quorum and frozen":
            freezes.freeze(vault, key_id, "a test")
        if cause == "damaged":
            vault.destroy([paths.sealed_key(revision.sealed_key)])
        if cause == "no valid record":
            vault.create({paths.record("f" * 64, 1): b"damaged"})
            key_id = "f" * 64
    if cause.startswith("lost quorum"):
        firm.lose(anna="dora", ben="emil")
    assert "keyops_write_off and keyops_reason" in join_lines(firm.read_status()["lines"])
    officer.run(write_off=[key_id], reason=REASON)
    officer.finish()
    assert firm.read_status()["not_recoverable"] == 0


def test_the_write_off_that_agents_advises_makes_it_pass(officer, lost):
    result = officer.settle()
    assert not result["converged"]
    assert "keyops_write_off and keyops_reason" in join_lines(result["problems"])
    officer.run(write_off=["mail1"], reason=REASON)
    officer.finish()


def test_a_later_handover_finishes_and_its_old_shares_are_destroyed(firm, officer, written_off):
    firm.replace("office", "carl", "gina")
    officer.finish()
    assert firm.recover(firm.path, "mail2", ["gina", "dora"])
    assert not firm.recover(firm.path, "mail2", ["carl", "dora"])
    assert list_commands(firm.read_status()["status"]) == []


def test_a_handover_that_was_begun_without_letters_is_completed(firm, officer, written_off):
    firm.replace("office", "carl", "gina")
    firm.people["carl"].hand_over(firm.path, firm.people["gina"])
    firm.people["gina"].take_over(firm.path, firm.people["carl"])
    assert not officer.run()["problems"]
    assert firm.recover(firm.path, "mail2", ["gina", "dora"])


def test_a_later_resharing_finishes(firm, officer, written_off):
    firm.members["office"].append("gina")
    firm.thresholds["office"] = 3
    officer.finish()
    assert firm.recover(firm.path, "mail2", ["gina", "dora", "emil"])
    assert not firm.recover(firm.path, "mail2", ["dora", "emil"])


def test_a_request_by_owner_recovers_the_other_keys(firm, written_off):
    key_ids, result = request_by_owner(firm)
    assert key_ids == {firm.key_ids["mail2"]}
    assert "is written off" in join_lines(result["warnings"])
    for name in ("dora", "emil"):
        firm.people[name].approve(firm.path, result["request_id"], "owner")
    assert firm.scene.recover(firm.scene.machine("new"), result["request_id"], firm.key_ids["mail2"])["changed"]


def test_a_decision_by_owner_destroys_the_other_keys(firm, written_off):
    asked = decide_by_owner(firm)
    assert "written off" in join_lines(asked["warnings"])
    for name in ("dora", "emil"):
        firm.people[name].decide(firm.path, asked["decision_id"])
    (row,) = firm.controller.run("key_destruction", decision_id=asked["decision_id"])["results"]
    assert (row["key_id"], row["state"]) == (firm.key_ids["mail2"], "destroyed")


def test_it_does_not_block_a_deposit(people, clock, tmp_path):
    firm = Firm(tmp_path, people, escrow=True)
    firm.archive("mail1")
    with firm.open() as vault, vault.destroying():
        vault.destroy([paths.sealed_key(firm.read_revisions()[0].sealed_key)])
    firm.archive("mail2")
    officer = Officer(firm)
    officer.run(write_off=["mail1"], reason=REASON)
    assert not firm.write_deposit().get("failed")
    firm.receive_deposit()
    assert firm.recover(firm.deposit_path, "mail2", ["nina", "otto"])
    officer.ignored_steps = {"prove"}
    assert "deposit" not in [command[0] for command in list_commands(firm.read_status()["status"])]


def test_a_damaged_key_that_is_written_off_fails_no_proof(firm, officer):
    firm.archive("mail2")
    (revision,) = firm.read_revisions()
    with firm.open() as vault, vault.destroying():
        vault.destroy(paths.share(agent.agent_id, agent.share) for agent in revision.groups[0].agents)
    officer.run(write_off=["mail1"], reason=REASON)
    officer.finish()
    assert not firm.people["anna"].prove(firm.path).get("failed")
    assert firm.read_status()["not_recoverable"] == 0


def test_the_audit_does_not_report_it_as_unrecoverable(firm, officer, lost):
    firm.controller.hosts = ["mail1", "mail2"]
    assert firm.list_findings()
    officer.run(write_off=["mail1"], reason=REASON)
    officer.finish()
    assert firm.list_findings() == set()


def test_a_host_that_no_longer_has_the_key_can_be_retired(firm, officer, lost):
    with pytest.raises(NotArchivedRefused, match="keyops_write_off"):
        retire_empty_host(firm)
    officer.run(write_off=["mail1"], reason=REASON)
    assert retire_empty_host(firm)["changed"]


def test_a_host_may_not_remove_its_copy(firm, written_off):
    host = firm.scene.machine("mail1")
    key = host.folder / "mail.key"
    with pytest.raises(NotArchivedRefused):
        host.run("private_key", keys=[{"key": str(key), "state": "absent"}], recovery_groups=firm.groups())
    assert key.exists()


def test_it_ends_when_the_key_is_archived_again(firm, officer, written_off):
    firm.archive("mail1")
    assert firm.read_status()["status"]["written_off"] == []
    officer.finish()
    assert firm.key_ids["mail1"] in request_by_owner(firm)[0]
    assert firm.count_first_shares() == 0
    firm.lost = {"dora", "emil"}
    assert firm.read_status()["not_recoverable"] == 2


@pytest.fixture
def found_again(firm, officer, clock):
    """The key of mail1 was written off, and then Anna and Ben found their keys."""
    firm.archive("mail2")
    firm.lost = {"anna", "ben"}
    officer.run(write_off=["mail1"], reason=REASON)
    clock.advance(days=1)
    firm.lost = set()
    officer.finish()


def test_the_status_ignores_it_once_the_key_is_recoverable(firm, found_again):
    counts = firm.read_status()["status"]["counts"]
    assert (counts["recoverable"], counts["written_off"]) == (2, 0)


def test_a_request_by_owner_includes_the_key_once_it_is_recoverable(firm, found_again):
    assert request_by_owner(firm)[0] == set(firm.key_ids.values())


def test_a_destruction_by_owner_includes_the_key_once_it_is_recoverable(firm, found_again):
    assert decide_by_owner(firm)["key_count"] == 2


def test_an_old_write_off_does_not_hide_a_later_problem_that_a_handover_would_solve(firm, found_again):
    firm.members["office"] = ["dora", "emil", "carl"]
    assert firm.read_status()["not_recoverable"] == 2


def test_merge_names_a_write_off_that_only_the_copy_has(firm, officer, lost, tmp_path):
    older = shutil.copy(firm.path, tmp_path / "older.db")
    officer.run(write_off=["mail1"], reason=REASON)
    result = firm.controller.run(
        "vault_merge", vault={"path": str(older)}, copy=str(firm.path), recovery_groups=firm.groups()
    )
    assert ("write_off", "untrusted") in [(row["kind"], row["reason"]) for row in result["not_restored"]]
    assert not any("freeze of key" in text for text in result["warnings"])


def test_a_damaged_archive_is_recoverable_from_the_backup_as_status_advises(firm, tmp_path):
    backup = shutil.copy(firm.path, tmp_path / "backup.db")
    (revision,) = firm.read_revisions()
    with firm.open() as vault, vault.destroying():
        vault.destroy([paths.sealed_key(revision.sealed_key)])
    damaged = firm.controller.run("archive_status", recovery_groups=firm.groups())
    assert damaged["status"]["next"][0]["text"].startswith("Restore the vault from a backup.")
    shutil.copy(backup, firm.path)
    assert firm.controller.run("archive_status", recovery_groups=firm.groups())["not_recoverable"] == 0
