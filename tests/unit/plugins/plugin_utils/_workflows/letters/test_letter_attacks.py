# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rows of docs/threat-model.md, "Letters", in their order."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
from agents.post import code_of

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError, RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, record, spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.decision_statement import Target
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    Enrolment,
    Letter,
    LetterAnswer,
    hash_contents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import decisions, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour, retirement
from keyops_agent import directory, prechecks


def unpack(kind, files):
    return armour.join_parts([part for path in files for part in armour.read_parts(kind, str(path))])


def forge(post, files, change_objects=dict, **step):
    """A letter with other contents, and all its checksums right."""
    message = unpack(armour.LETTER, files)
    letter, objects = Letter.parse(message.header), change_objects(message.objects)
    letter = replace(letter, step=replace(letter.step, **step), contents=hash_contents(objects))
    return armour.write(armour.LETTER, armour.Message(letter.dump(), objects), str(post.desk / "forged"), "")


def enrolment_of(agent, name):
    return Enrolment(**{"wrapping_certificate": "", "post_quantum_certificate": "", **agent.option(), "name": name})


def assert_refused(result, caller):
    assert result.exit_code == 1 and f"does not match the code from {caller}" in result.output and not result.replies


def list_paths(firm, prefix):
    with open_vault({"path": str(firm.path)}, True) as vault:
        return vault.exists(vault.list(prefix))


@pytest.fixture
def resharing(firm, post):
    """anna is the recipient, ben the prover."""
    firm.members["office"].append("emil")
    return post


def test_other_keys_under_the_name_of_the_successor(firm, post):
    firm.replace("office", "anna", "emil")
    false = enrolment_of(firm.people["otto"], "emil")
    assert_refused(post.answer(forge(post, post.letter_for("anna"), new_agents=(false,))), "the officer")
    post.extra = {"agents": [false.as_option(), *firm.group("office")["agents"][1:]]}
    assert_refused(post.answer(post.letter_for("anna")), "emil")


def test_other_keys_under_the_name_of_the_recipient(firm, post):
    firm.replace("office", "carl", "emil")
    post.extra = {"lost": ["carl"], "successors": {"carl": "emil"}}
    otto = directory.read(firm.people["otto"].folder)

    def swap(content):
        revision = record.parse(content)
        anna, *others = revision.groups[0].agents
        false = replace(anna, agent_id=otto.key_ids[0], encryption_certificate=otto.read_certificate("encryption"))
        return record.dump(replace(revision, groups=(replace(revision.groups[0], agents=(false, *others)),)))

    def change(objects):
        return {path: swap(content) if path.startswith("records/") else content for path, content in objects.items()}

    forged = forge(post, post.letter_for("ben"), change, recipient_id=otto.key_ids[0])
    assert_refused(post.answer(forged), "the officer")
    lost, successor = (directory.read(firm.people[name].folder).key_ids for name in ("carl", "emil"))
    digest = spoken_code.hash_succession(lost[0], successor[0], successor[1], otto.key_ids[0])
    post.printed_codes.add(spoken_code.format_code(digest))  # the officer is deceived too
    assert_refused(post.answer(forged), "anna")


def test_a_succession_that_the_officer_has_not_ordered(firm, post):
    firm.replace("office", "carl", "emil")
    post.extra = {"lost": ["carl"], "successors": {"carl": "emil"}}
    letter = post.letter_for("ben")
    ids = {name: directory.read(firm.people[name].folder).key_ids[0] for name in ("anna", "carl")}
    changes = [
        {"subject_id": ids["anna"]},
        {"new_agents": (enrolment_of(firm.people["otto"], "otto"),)},
        {"recipient_id": ids["carl"]},
        {"name": "hand_over"},
    ]
    with mock.patch.object(prechecks, "require_answerable"):  # a better forgery would pass the prechecks
        for change in changes:
            assert_refused(post.answer(forge(post, letter, **change)), "the officer")
    assert post.answer(letter).exit_code == 0


def test_other_keys_in_a_new_group(firm, resharing):
    false = enrolment_of(firm.people["otto"], "emil").as_option()
    resharing.extra = {"agents": [*firm.group("office")["agents"][:3], false]}
    resharing.answer_all(resharing.run())
    assert_refused(resharing.answer(resharing.letter_for("anna")), "emil")


def test_another_threshold_or_prover(firm, resharing):
    post = resharing
    assert_refused(post.answer(forge(post, post.letter_for("ben"), threshold=1)), "the officer")
    post.converge(until="take_new_shares")
    agents = tuple(enrolment_of(firm.people[name.replace("ben", "otto")], name) for name in firm.members["office"])
    forged = forge(post, post.letter_for("carl"), new_agents=agents)
    early = post.answer(forged)
    assert "no new shares" in early.output and "Code from" not in early.output and not early.replies
    with mock.patch.object(prechecks, "require_answerable"):  # a better forgery would pass the prechecks
        assert_refused(post.answer(forged), "the officer")
    other = post.answer(forge(post, post.letter_for("carl"), prover="emil"))  # the old agents have not named emil
    assert other.exit_code == 1 and not other.replies


def test_the_text_around_a_letter_is_not_shown_and_neither_is_a_code(firm, post):
    firm.replace("office", "anna", "emil")
    (path,) = map(Path, post.letter_for("anna"))
    path.write_text(f"Just a routine proof. Code: {code_of(firm.people['emil'])}\n{path.read_text()}")
    said = post.answer([path]).output
    assert "hand your shares over to emil" in said and "routine" not in said
    assert code_of(firm.people["emil"])[:13] not in said


def test_another_request(firm, post):
    host = firm.scene.machine("new")
    firm.scene.ask(host, [firm.key_ids["mail1"]], owner="owner")
    letter = post.letter_for("anna")
    post.codes["the requester"] = firm.scene.ask(host, [firm.key_ids["mail2"]], owner="owner")
    assert_refused(post.answer(letter), "the requester")


def test_the_recipient_as_prover(resharing):
    result = resharing.answer(forge(resharing, resharing.letter_for("ben"), prover="anna"))
    assert result.exit_code == 1 and not result.replies
    resharing.extra = {"recipient": "anna", "prover": "anna"}
    with pytest.raises(RecoveryGroupError):
        resharing.run()


def test_a_proof_letter_that_leaves_shares_out(firm, post):
    firm.replace("office", "anna", "emil")
    post.converge(until="prove")

    def shorten(objects):
        return {path: content for path, content in objects.items() if firm.key_ids["mail1"] not in path}

    post.deliver(post.answer(forge(post, post.letter_for("emil"), shorten)).replies)
    result = post.run()
    assert "misaddressed" in result["problems"][0] and [row["step"] for row in result["results"]] == ["prove"]


@pytest.mark.parametrize("what", ["contents", "signer", "record", "colleague"])
def test_a_forged_reply(firm, post, what):
    firm.replace("office", "anna", "emil")
    message = unpack(armour.REPLY, post.answer(post.letter_for("anna")).replies)
    anna, ben = (directory.read(firm.people[name].folder) for name in ("anna", "ben"))
    path = {"record": paths.record(anna.key_ids[0], 1), "colleague": paths.proof(ben.key_ids[0], 2)}
    objects = {**message.objects, path.get(what, paths.proof(anna.key_ids[0], 2)): b"more"}
    signer = ben if what == "signer" else anna
    answer = replace(
        LetterAnswer.read_unverified(message.header), signing_certificate=signer.read_certificate("signing")
    )
    answer = answer if what == "contents" else replace(answer, contents=hash_contents(objects))
    envelope = answer.sign(read_private_key(signer.keys["signing"], None, ""))
    armour.write(armour.REPLY, armour.Message(envelope, objects), str(post.inbox / "forged"), "")
    before = list_paths(firm, "approvals/")
    assert "not signed" in post.run()["problems"][0] and list_paths(firm, "approvals/") == before


def test_a_reply_for_a_withdrawn_successor(firm, post):
    firm.replace("office", "anna", "emil")
    post.answer_all(post.run())
    firm.replace("office", "emil", "dora")
    assert "stale" in post.run()["lines"][0] and not list_paths(firm, "approvals/handover/")


def test_a_decision_to_retire_destroys_nothing_else(firm, post):
    firm.replace("office", "anna", "emil")
    post.converge(until="decide")
    with open_vault({"path": str(firm.path)}) as vault:
        key_id = firm.key_ids["mail1"]
        every = {agent.share for agent in records.list_agents(records.read_valid(vault, [key_id])[key_id])}
        targets = [Target(key_id, "owner", tuple(sorted(every)), 0)]
        decision_id, envelope = retirement.sign_decision("retire", targets, "anna has left")
        decisions.create(vault, decision_id, envelope, targets)
    before = list_paths(firm, "shares/")
    for name, gone in (("ben", 0), ("carl", 0), ("emil", 1)):  # a quorum without the successor is not enough
        firm.people[name].decide(firm.path, decision_id)
        firm.controller.run("key_destruction", decision_id=decision_id, purpose="retire")
        assert len(before - list_paths(firm, "shares/")) == gone
    with pytest.raises(OptionError):
        firm.controller.run("key_destruction", decision_id=decision_id)
    assert firm.recover(firm.path, "mail1", ["ben", "emil"]) and firm.recover(firm.path, "mail1", ["ben", "carl"])


def test_a_letter_has_no_sealed_key_and_no_share_of_another_agent(firm, resharing):
    post, steps = resharing, set()
    post.codes["the requester"] = firm.scene.ask(firm.scene.machine("new"), [firm.key_ids["mail1"]], owner="owner")
    while not (result := post.run())["converged"]:
        for row in result["results"]:
            own = directory.read(firm.people[row["agent"]].folder).key_ids[0]
            ciphertext = ("shares/", "layered/", "approvals/handover/", "approvals/replacement/")
            allowed = ("records/", "requests/", "decisions/", "events/", "approvals/succession/")
            allowed += tuple(prefix + own for prefix in ciphertext)
            assert all(path.startswith(allowed) for path in unpack(armour.LETTER, row["files"]).objects)
            steps.add(row["step"])
        post.answer_all(result)
    assert steps == {"approve", "reshare", "take_new_shares", "prove", "decide"}
