# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archiving a key again gives no shares to a new agent whose handover is pending or was declined."""

from __future__ import annotations

import contextlib

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer, join_lines
from plays import host_side, problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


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


@pytest.fixture
def pending(firm, officer):
    """Dora has Anna's position in the inventory. Returns Anna's letter."""
    firm.replace("office", "anna", "dora")
    return officer.find_letter("anna", "hand_over")


@pytest.fixture
def declined(officer, clock, pending):
    officer.reply(pending, "--decline", "wrong code")
    officer.run()
    clock.advance(seconds=60)


def archive(firm, **options):
    options = {"key_owner": "owner", "recovery_groups": firm.groups(), **options}
    return firm.scene.archive(firm.scene.machine("mail1"), **options)


def provision(firm, **options):
    host = firm.scene.machine("mail1")
    key = {"key": str(host.folder / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    return host.run("provision", keys=[key], key_owner="owner", recovery_groups=firm.groups(), **options)


def list_agents(firm, host="mail1"):
    groups = (group for revision in firm.read_revisions(host) for group in revision.groups)
    return {agent.name for group in groups for agent in group.agents}


def read_decline(firm):
    """Archive the key, and return the text of the problem about the declined handover."""
    problems = problem_ends.call(lambda: archive(firm))({}).problems
    (decline,) = (problem for problem in problems if problem.id == "handover-declined")
    return " ".join(decline.lines)


def assert_archived_quietly(firm):
    result = archive(firm)
    assert not result["changed"]
    assert not any(word in join_lines(result["warnings"]) for word in ("handover", "pending"))


@pytest.mark.parametrize("run", [archive, provision])
@pytest.mark.parametrize("check_mode", [False, True])
def test_after_a_decline_the_new_agent_gets_no_share(firm, declined, run, check_mode):
    result = {}
    (problem,) = problem_ends.call(lambda: result.update(run(firm, check_mode=check_mode)))({}).problems
    assert not result["changed"]
    assert not result.get("failed")
    assert "'dora' was declined (anna: wrong code)" in problem.text
    assert "dora" not in list_agents(firm)


def test_a_decline_is_a_problem_until_the_letter_is_answered_again(firm, officer, pending, declined):
    def answer_again(_problem):
        officer.reply(pending)
        officer.finish()

    run = problem_ends.call(lambda: archive(firm))
    problem_ends.check("handover-declined", run, "have the letter answered again", answer_again)


@pytest.mark.parametrize("run", [archive, provision])
def test_a_pending_handover_gives_no_share_and_its_remedy_works(firm, officer, pending, run):
    warnings = join_lines(run(firm)["warnings"])
    assert "while the change to it is pending" in warnings
    assert "keyops.lifecycle.agents" in warnings
    assert "dora" not in list_agents(firm)
    officer.finish()
    assert_archived_quietly(firm)
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_a_decline_is_reported_also_for_a_key_from_the_time_of_the_pending_handover(firm, officer, pending):
    """Dora has a share of each key that was first archived before the agent read the letter."""
    firm.archive("mail2")
    officer.reply(pending, "--decline", "wrong code")
    officer.run()
    host = firm.scene.machine("mail2")

    def answer_again(_problem):
        officer.reply(pending)
        officer.finish()

    run = problem_ends.call(lambda: firm.scene.archive(host, key_owner="owner", recovery_groups=firm.groups()))
    problem_ends.check("declined-agent-has-shares", run, "have the letter answered again", answer_again)


def test_a_pending_change_is_a_problem_while_the_remaining_agents_are_no_quorum(firm, officer, pending):
    firm.replace("office", "ben", "emil")
    officer.run()
    assert not archive(firm)["changed"]

    run = problem_ends.call(lambda: archive(firm))
    problem_ends.check("group-change-without-quorum", run, "Collect the agents' replies", lambda _: officer.finish())
    assert_archived_quietly(firm)


def test_a_damaged_archive_is_replaced_while_the_handover_is_pending(firm, pending):
    with contextlib.closing(open_vault({"backend": "sqlite", "path": str(firm.path)}, False)) as vault:
        vault.destroy(list(vault.list(paths.SEALED_KEYS)))
    assert archive(firm)["changed"]
    assert "dora" in list_agents(firm)


@pytest.mark.parametrize("change", ["repair", "resharing"])
def test_other_declined_changes_give_the_new_agent_no_share(firm, officer, change):
    if change == "repair":
        firm.lose(anna="dora")
    else:
        firm.members["office"].append("dora")
    officer.reply(officer.run()["results"][0], "--decline", "wrong code")
    officer.run()
    assert "'dora' was declined" in read_decline(firm)
    assert "dora" not in list_agents(firm)


def test_the_decline_outlasts_its_letter(firm, officer, declined):
    firm.replace("office", "dora", "anna")
    officer.finish()
    firm.replace("office", "anna", "dora")
    archive(firm)
    officer.run()
    archive(firm)
    assert "dora" not in list_agents(firm)


def test_a_new_key_is_refused(firm, declined):
    host = firm.scene.machine("mail2")
    keys = [{"key": str(host.folder / "mail.key"), "usage": "key_agreement"}]
    host.run("private_key", keys=[{**keys[0], "algorithm": "ec-p256"}])
    result = host.run("key_archive", keys=keys, key_owner="owner", recovery_groups=firm.groups())
    assert result["failed"]
    assert "was declined (anna: wrong code)" in result["results"][0]["refusal"]["message"]


def test_a_new_certificate_is_added_without_a_share(firm, declined):
    host = firm.scene.machine("mail1")
    certificate = host.folder / "mail.pem"
    extensions = ("-addext", "keyUsage=critical,keyAgreement", "-addext", "basicConstraints=CA:FALSE")
    host_side.openssl(
        "req", "-x509", "-key", host.folder / "mail.key", "-subj", "/CN=a", "-out", certificate, *extensions
    )
    assert archive(firm, item={"certificate": str(certificate)})["changed"]
    assert firm.read_revisions()[-1].certificates
    assert "dora" not in list_agents(firm)


def test_a_key_that_must_be_sealed_again_is_refused(firm, declined):
    result = archive(firm, key_owner="another owner", item={"former_owner": "owner"})
    assert result["failed"]
    assert result["results"][0]["refusal"]["class"] == "HandoverDeclinedRefused"
    assert "dora" not in list_agents(firm)


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_key_whose_old_group_has_no_quorum_is_refused(firm, declined, check_mode):
    firm.lose(ben="emil")
    result = archive(firm, check_mode=check_mode)
    assert result["failed"]
    assert "the agents in the inventory cannot recover it" in result["msg"]
    assert "dora" not in list_agents(firm)

    firm.replace("office", "dora", "anna")
    assert archive(firm)["changed"]
    assert "emil" in list_agents(firm)


def test_replacing_the_wrong_agent_leads_to_success(firm, officer, declined):
    assert "If the inventory has the wrong agent.yml, replace it" in read_decline(firm)
    firm.replace("office", "dora", "emil")
    officer.finish()
    assert_archived_quietly(firm)
    assert list_agents(firm) == {"anna", "ben", "carl", "emil"}


def test_answering_the_letter_again_leads_to_success(firm, officer, pending, declined):
    assert "have the letter answered again" in read_decline(firm)
    officer.reply(pending)
    officer.finish()
    assert_archived_quietly(firm)
    assert firm.recover(firm.path, "mail1", ["dora", "ben"])


def test_enrolling_with_new_keys_leads_to_success(firm, officer, clock, declined, tmp_path):
    assert "have the agent enrol with new keys, and run the playbook agents" in read_decline(firm)
    firm.people = {**firm.people, "dora": story.make_agent(tmp_path / "again", "dora", "EC:P-256")}
    clock.advance(days=1)
    officer.finish()
    assert_archived_quietly(firm)
    assert firm.recover(firm.path, "mail1", ["dora", "ben"])


def test_the_status_shows_the_decline(firm, declined):
    assert "DECLINED: wrong code" in join_lines(firm.read_status()["lines"])
