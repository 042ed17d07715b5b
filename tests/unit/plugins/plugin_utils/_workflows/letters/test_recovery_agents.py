# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The officer edits the inventory and repeats one module; agents answer letters."""

from __future__ import annotations

import datetime
import shutil
from pathlib import Path

import pytest
from agents import company
from agents.post import Post
from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import QuorumNotReached, RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour


def read_objects(firm, *prefixes):
    with open_vault({"path": str(firm.path)}, True) as vault:
        return vault.read(path for prefix in prefixes for path in vault.list(prefix))


def assert_retired(post, today, former):
    firm = post.firm
    assert all(firm.recover(firm.path, host, today) for host in firm.key_ids)
    assert not firm.recover(firm.path, "mail1", former)
    assert not read_objects(firm, "approvals/handover/", "approvals/replacement/")
    status = firm.read_status()["status"]
    assert not (status["former_agents"] or status["decisions"] or status["letters"] or status["problems"])
    assert not post.run()["changed"] and not [*post.inbox.iterdir(), *post.outbox.iterdir()]
    assert max(len(text.splitlines()) for text in post.outputs) <= 20


@pytest.mark.parametrize("successor", ["dora", "emil"])
def test_a_handover(firm, post, successor):
    firm.replace("office", "anna", successor)
    rounds = ["anna:hand_over", f"{successor}:take_over", f"{successor}:prove"]
    assert post.converge() == [*rounds, f"ben:decide carl:decide {successor}:decide"]
    assert_retired(post, [successor, "ben"], ["anna", "ben"])


def test_a_former_agent_with_the_post_quantum_layer_is_retired(firm, post):
    for leaving, successor in (("anna", "dora"), ("dora", "pia")):
        firm.replace("office", leaving, successor)
        post.converge()
    assert_retired(post, ["pia", "ben"], ["anna", "dora", "ben"])


@pytest.mark.parametrize("successor", ["dora", "again/carl"])
def test_a_lost_agent(firm, post, successor):
    firm.lost.add("carl")
    assert "successors: {carl: NAME}" in post.run()["problems"][0]
    firm.replace("office", "carl", successor)
    name = firm.people[successor].name
    post.extra = {"lost": ["carl"], "successors": {"carl": name}}
    assert post.converge()[:3] == ["ben:repair", "anna:repair", f"{name}:take_over"]
    assert "anna's machine" in post.outputs[3] and "THIS machine" in post.outputs[4]
    assert_retired(post, [successor, "ben"], ["carl", "ben"])


def test_a_new_threshold(firm, post):
    firm.members["office"], firm.thresholds["office"] = ["ben", "carl", "dora", "emil"], 3
    post.extra = {"recipient": "carl", "prover": "dora"}
    taking = "ben:take_new_shares carl:take_new_shares emil:take_new_shares"
    assert post.converge()[:4] == ["ben:reshare", "carl:reshare", taking, "dora:take_new_shares"]
    assert [number for number, text in enumerate(post.outputs) if "THIS machine" in text] == [4, 8]
    assert_retired(post, ["ben", "dora", "emil"], ["anna", "ben", "carl"])


def test_handovers_come_before_a_repair(firm, post):
    firm.members["office"] = ["dora", "emil", "nina"]
    post.extra = {"lost": ["carl"], "successors": {"carl": "dora"}}
    rounds = ["anna:hand_over ben:hand_over", "emil:take_over nina:take_over", "nina:repair", "emil:repair"]
    assert post.converge()[:4] == rounds
    assert_retired(post, ["dora", "nina"], ["anna", "ben", "carl", "emil"])


def test_an_agent_who_stays_in_another_group_hands_nothing_over(people, tmp_path):
    firm = company.Company(tmp_path, people, escrow=True)
    firm.members["notary"] = ["anna", "otto"]
    firm.archive("mail1")
    firm.replace("office", "anna", "emil")
    post = Post(firm)
    assert post.converge()[0] == "carl:reshare"
    assert_retired(post, ["anna", "otto"], ["anna", "ben"])


def test_too_many_lost_agents(firm, post):
    firm.members["office"] = ["carl", "dora", "emil"]
    post.extra = {"lost": ["anna", "ben"], "successors": {"anna": "dora", "ben": "emil"}}
    result = post.run()
    assert not result["converged"] and not result["results"] and "2 keys NOT recoverable" in result["problems"][1]
    firm.archive("mail1")
    firm.archive("mail2")
    post.converge()


def test_keys_that_are_archived_meanwhile_join_the_next_round(firm, post):
    firm.replace("office", "anna", "dora")
    letter = post.letter_for("anna")
    firm.archive("mail2")
    firm.replace("office", "dora", "anna")
    firm.archive("late")
    firm.replace("office", "anna", "dora")
    assert post.letter_for("anna") == letter
    assert post.converge()[:3] == ["anna:hand_over", "anna:hand_over", "dora:take_over"]
    assert_retired(post, ["dora", "ben"], ["anna", "ben"])


def test_the_post_quantum_layer(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.archive("mail1")
    for name in firm.members["office"]:
        firm.people[name].make_post_quantum_key()
    assert Post(firm).converge()[1:] == ["anna:decide ben:decide carl:decide"]
    assert not read_objects(firm, "shares/") and firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_a_recovery_by_former_agents_warns_until_they_are_retired(firm, post):
    firm.members["office"] = ["carl", "dora", "emil"]
    post.converge(until="decide")
    assert firm.read_status()["status"]["former_agents"][0]["text"] == "anna, ben"
    host, key_id = firm.scene.machine("new"), firm.key_ids["mail1"]
    request_id = firm.scene.ask(host, [key_id], owner="owner")
    for name in ("anna", "ben"):
        firm.people[name].approve(firm.path, request_id, "owner")
    assert "former quorum (anna, ben)" in firm.scene.recover(host, request_id, key_id)["warnings"][0]


def test_a_recovery(firm, post):
    host, key_id = firm.scene.machine("new"), firm.key_ids["mail1"]
    request_id = firm.scene.ask(host, [key_id], owner="owner")
    assert post.run()["codes"] is None, "the code comes from the requester"
    post.codes["the requester"] = spoken_code.format_code(request_id)
    assert post.converge() == ["anna:approve ben:approve carl:approve"]
    assert not firm.scene.recover(host, request_id, key_id)["warnings"]
    assert (host.folder / "mail.key").read_bytes() == (firm.directory / "mail1" / "mail.key").read_bytes()


def test_releasing_a_hold_and_destruction(firm, post):
    key_id = firm.key_ids["mail1"]
    firm.controller.run("key_hold", keys=[key_id], reason="a lawsuit")
    for purpose, module, more in (("lift_hold", "key_hold", {"state": "absent"}), ("destroy", "key_destruction", {})):
        post.codes["the requester"] = decision_id = firm.ask_decision(purpose, key_id)
        post.converge()
        assert ("Holds: a lawsuit" in post.outputs[-1]) == (purpose == "lift_hold")
        assert firm.controller.run(module, decision_id=decision_id, **more)["changed"]
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"]) and post.run()["converged"]


def test_unfreezing(firm, post):
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, firm.key_ids["mail1"], "it seemed to sign")
    assert post.run()["converged"]
    post.run(unfreeze=firm.key_ids["mail1"], reason="the evidence was forged")
    assert post.converge() == ["anna:unfreeze ben:unfreeze carl:unfreeze"]
    assert "it seemed to sign" in post.outputs[-1] and firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_an_unfrozen_key_that_only_another_group_can_recover_is_named(people, tmp_path):
    firm = company.Company(tmp_path, people, escrow=True)
    firm.archive("mail1")
    key_id = firm.key_ids["mail1"]
    post = Post(firm)
    firm.members["office"] = ["carl", "dora", "emil"]
    post.extra = {"lost": ["anna", "ben"], "successors": {"anna": "dora", "ben": "emil"}}
    assert "cannot be changed" in post.run()["problems"][0]

    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, key_id, "it signs")
    (advice,) = [problem for problem in post.run()["problems"] if key_id in problem]
    assert "keyops_unfreeze" in advice and "archive" not in advice
    asked = post.run(unfreeze=key_id, reason="old mail")
    assert "cannot be changed" in asked["problems"][0]
    post.answer_all(asked)
    post.converge()

    text = " ".join(" ".join(post.run()["lines"]).split())
    assert f"The unfrozen key {key_id[:16]} keeps a group" in text
    assert "anna, ben still form a quorum for it" in text


def test_an_agent_declines_and_changes_their_mind(firm, post):
    firm.replace("office", "anna", "dora")
    letter = post.letter_for("anna")
    post.deliver(post.answer(letter, "--decline", "I have never met dora").replies)
    assert [(row["state"], row["files"]) for row in post.run()["results"]] == [("declined", letter)]
    assert "DECLINED: I have never met dora" in " ".join(" ".join(firm.read_status()["lines"]).split())
    post.converge()


def test_a_reply_in_the_outbox_is_pointed_out(firm, post):
    firm.replace("office", "anna", "dora")
    (reply,) = post.answer(post.letter_for("anna")).replies
    misplaced = post.inbox.with_name("outbox") / Path(reply).name
    Path(reply).rename(misplaced)
    assert f"{misplaced} is a reply. Move it to the inbox." in post.run()["lines"]


def test_a_failed_proof_reaches_the_officer(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.archive("mail1")
    post = Post(firm)
    (firm.people["anna"].folder / "encryption.key").unlink()
    answered = post.answer(post.letter_for("anna"))
    post.deliver(answered.replies)
    assert answered.exit_code == 1 and post.run()["results"][0]["state"] == "failed"
    assert firm.read_status()["status"]["agents"][0]["state"] == "failed"


def test_check_mode_shows_the_plan_and_changes_nothing(firm, post):
    firm.replace("office", "anna", "dora")
    assert "anna hands over, then dora takes over" in post.run(check_mode=True)["lines"][0]
    result = {"converged": False}
    while not result["converged"]:
        before = read_objects(firm, "events/", "requests/", "shares/"), sorted(post.inbox.parent.rglob("*"))
        assert post.run(check_mode=True)["changed"]
        assert (read_objects(firm, "events/", "requests/", "shares/"), sorted(post.inbox.parent.rglob("*"))) == before
        post.answer_all(result := post.run())


def test_expired_certificates_block_no_handover_merge_or_old_deposit(people, tmp_path, monkeypatch):
    firm = company.Company(tmp_path, people, escrow=True)
    firm.archive("mail1")
    firm.write_deposit()
    later = times.now() + datetime.timedelta(days=20 * 365)
    monkeypatch.setattr(times, "now", lambda: later)
    assert firm.receive_deposit()["changed"]
    copy = Path(shutil.copy(firm.path, firm.path.with_name("copy.db")))
    firm.people["ben"].prove(copy)
    assert firm.controller.run("vault_merge", copy=str(copy), recovery_groups=firm.groups())["changed"]
    firm.replace("office", "anna", "dora")
    Post(firm).converge()


def test_a_successor_renews_their_certificate_in_the_middle(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.archive("mail1")
    firm.replace("office", "anna", "emil")
    post, own = Post(firm), firm.people["emil"].folder
    post.converge(until="take_over")
    firm.people["emil"].take_over(firm.path, firm.people["anna"])
    host_side.openssl("x509", "-in", own / "signing.pem", "-key", own / "signing.key", "-out", own / "signing.pem")
    post.converge()
    assert_retired(post, ["emil", "ben"], ["anna", "ben"])


def test_a_large_letter_has_parts(firm, post, monkeypatch):
    monkeypatch.setattr(armour, "PART_LIMIT", 1500)
    firm.replace("office", "anna", "dora")
    first, *others = post.letter_for("anna")
    assert "part 1 of" in post.answer(others).output
    first, *others = post.answer([*others, first]).replies
    post.deliver(others)
    assert "incomplete" in post.run()["problems"][0]
    post.deliver([first])
    assert post.converge()[0] == "dora:take_over"


@pytest.mark.parametrize(
    "extra",
    [
        {"successors": {"ana": "dora"}},
        {"successors": {"anna": "doro"}},
        {"successors": {"ben": "dora"}},
        {"lost": ["anna"]},
        {"recipient": "benn"},
        {"prover": "anna"},
        {"successors": {"anna": "ben"}},
        {"lost": ["anna"], "successors": {"anna": "dora"}, "recipient": "dora"},
    ],
)
def test_a_mistyped_name_writes_no_letter(firm, post, extra):
    firm.replace("office", "anna", "dora")
    post.extra = extra
    with pytest.raises(RecoveryGroupError):
        post.run()
    assert not list(post.outbox.iterdir())


def test_nobody_follows_if_the_inventory_says_so(firm, post):
    firm.replace("office", "anna", "dora")
    post.extra = {"successors": {"anna": None}}
    assert {row["step"] for row in post.run()["results"]} == {"reshare"}


def test_a_renamed_group_that_changes_is_not_passed_over(firm, post):
    firm.members, firm.thresholds = {"board": firm.members["office"]}, {"board": 2, "office": 2}
    assert post.run()["converged"]
    firm.replace("board", "anna", "dora")
    assert not post.run()["converged"]
    firm.members["office"] = firm.members["board"]
    post.converge()
    assert_retired(post, ["dora", "ben"], ["anna", "ben"])


def test_a_dropped_second_group_is_named(people, tmp_path):
    firm = company.Company(tmp_path, people, escrow=True)
    firm.archive("mail1")
    del firm.members["notary"]
    post = Post(firm)
    post.converge()
    assert "notary" in post.run()["lines"][0]


def test_approvals_of_retired_agents_no_longer_count(firm, post):
    host, key_id = firm.scene.machine("new"), firm.key_ids["mail1"]
    request_id = firm.scene.ask(host, [key_id], owner="owner")
    for name in ("anna", "ben"):
        firm.people[name].approve(firm.path, request_id, "owner")
    firm.members["office"] = ["carl", "dora", "emil"]
    while rows := [row for row in post.run()["results"] if row["step"] != "approve"]:
        post.answer_all({"results": rows})
    with pytest.raises(QuorumNotReached):
        firm.scene.recover(host, request_id, key_id)


def request_and_approve(post, *names, **options):
    firm = post.firm
    host = firm.scene.machine("new")
    request_id = firm.scene.ask(host, [firm.key_ids["mail1"]], owner="owner", **options)
    post.codes["the requester"] = request_id
    for name in names:
        firm.people[name].approve(firm.path, request_id, "owner")
    return host, request_id, firm.key_ids["mail1"]


def test_the_approval_of_a_retired_agent_is_replaced(firm, post):
    recovery = request_and_approve(post, "anna", "ben")
    firm.replace("office", "anna", "dora")
    post.converge()
    assert firm.scene.recover(*recovery)["changed"]


def test_after_a_resharing_a_request_needs_the_new_threshold(firm, post):
    firm.members["office"], firm.thresholds["office"] = ["anna", "ben", "carl", "dora"], 3
    post.converge()
    recovery = request_and_approve(post, "anna", "ben")
    with pytest.raises(QuorumNotReached, match=r"2 of 3 approvals \([^)]*\)\. Remedy: Collect"):
        firm.scene.recover(*recovery)
    post.converge()
    assert firm.scene.recover(*recovery)["changed"]


def test_an_approval_from_before_a_resharing_needs_a_new_request(firm, post):
    recovery = request_and_approve(post, "anna", "ben")
    firm.members["office"], firm.thresholds["office"] = ["ben", "carl", "dora"], 3
    post.converge()
    with pytest.raises(QuorumNotReached, match="older than a change of agents, so request the key again"):
        firm.scene.recover(*recovery)
    recovery = request_and_approve(post, reason="another reason")
    post.converge()
    assert firm.scene.recover(*recovery)["changed"]


@pytest.mark.parametrize("name", ["0-before", "z-after"])
def test_a_decline_after_an_approval_stops_the_run(firm, post, monkeypatch, name):
    post.codes["the requester"] = firm.ask_decision("destroy", firm.key_ids["mail1"])
    letter = post.letter_for("ben")
    post.deliver(post.answer(letter).replies)
    assert f"mail.key ({firm.key_ids['mail1'][:16]})" in post.outputs[-1]
    later = times.now() + datetime.timedelta(minutes=1)
    monkeypatch.setattr(times, "now", lambda: later)
    shutil.copy(*post.answer(letter, "--decline", "wrong key").replies, post.inbox / name)
    for _run in range(2):
        assert "wrong key" in post.run()["problems"][0]
    (post.inbox / name).unlink()
    assert not post.run()["problems"]


def test_each_copy_of_a_reply_is_named(firm, post):
    firm.replace("office", "anna", "dora")
    (reply,) = post.answer(post.letter_for("anna")).replies
    for name in ("one", "two"):
        shutil.copy(reply, post.inbox / name)
    assert post.run()["lines"][0].startswith("one, two: ")
