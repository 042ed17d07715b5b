# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each rule of count_votes in each procedure that it applies to; and each of these tests fails without its rule."""

from __future__ import annotations

import contextlib
import inspect
from dataclasses import replace

import pytest
from agents import company

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ApprovalMismatch, QuorumNotReached
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import quorum
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.decision_statement import (
    DecisionApproval,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.lift_statement import Lift
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import decisions, freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

OTHER = "ab" * 32
#: For each rule, the text in count_votes and what breaks it.
FAULTS = {
    "threshold": ("group.threshold - len(votes)", "group.threshold - 1 - len(votes)"),
    "exclusion": ("poll.excluded", "()"),
    "purpose": ('{"agent_id": agent.agent_id, **poll.purpose}', "{}"),
}


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    return company.enrol(tmp_path_factory.mktemp("people"))


@pytest.fixture
def firm(people, tmp_path):
    made = company.Company(tmp_path, people)
    made.archive("mail1")
    return made


def key_of(agent):
    return read_private_key(str(agent.folder / "signing.key"), None, "")


@contextlib.contextmanager
def signing_instead(kind, **members):
    """An agent's machine signs for something else. The shares of a handover keep their recipient."""
    sign = kind.sign

    def misdirect(statement, key):
        return sign(statement if kind is Handover and statement.shares else replace(statement, **members), key)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(kind, "sign", misdirect)
        yield


def recovery(firm, rule):
    """In each procedure anna votes, and carl is the requester or lost."""
    host, key_id, carl = firm.scene.machine("new"), firm.key_ids["mail1"], firm.people["carl"]
    signing = {"signing_key": str(carl.folder / "signing.key"), "signing_certificate": str(carl.folder / "signing.pem")}
    request_id = firm.scene.ask(host, [key_id], owner="owner", **signing)
    firm.people["anna"].approve(firm.path, request_id, "owner")
    if rule == "exclusion":
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(release, "require_other_requester", lambda *_arguments: None)
            carl.approve(firm.path, request_id, "owner")
    if rule == "purpose":
        with signing_instead(Approval, request_id=OTHER):
            firm.people["ben"].approve(firm.path, request_id, "owner")
    # Without the threshold, the sharing itself still refuses, in other words.
    with pytest.raises((QuorumNotReached, ApprovalMismatch), match="has 1 of 2 approvals"):
        firm.scene.recover(host, request_id, key_id)


def unfreezing(firm, rule):
    key_id = firm.key_ids["mail1"]
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, key_id, "a test")
        freeze_id = freeze_standing.find_frozen(vault, [key_id])[key_id].freeze_id
    firm.people["anna"].lift(firm.path, key_id, freeze_id)
    if rule == "purpose":
        with signing_instead(Lift, freeze_id=OTHER):
            firm.people["ben"].lift(firm.path, key_id, freeze_id)
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"])


def destruction(firm, rule):
    carl = firm.people["carl"]
    signing = {
        "signing_key": str(carl.folder / "signing.key"),
        "signing_certificate": carl.option()["signing_certificate"],
    }
    asked = firm.controller.run("decision_request", purpose="destroy", key_owner="owner", reason="a test", **signing)
    decision_id, carl_id = asked["decision_id"], carl.prove(firm.path)["agent_id"]
    firm.people["anna"].decide(firm.path, decision_id)
    if rule == "exclusion":
        vote = DecisionApproval(decision_id, "destroy", carl_id, "2026-01-31T12:00:00Z").sign(key_of(carl))
        with open_vault({"path": str(firm.path)}) as vault:
            decisions.add_approval(vault, decision_id, carl_id, vote)
    if rule == "purpose":
        with signing_instead(DecisionApproval, purpose="lift_hold"):
            firm.people["ben"].decide(firm.path, decision_id)
    assert firm.controller.run("key_destruction", decision_id=decision_id)["results"][0]["state"] == "not approved"


def handover(firm, rule):
    """The successor has the right share, so only the vote is missing."""
    anna, ben, carl, emil = (firm.people[name] for name in ("anna", "ben", "carl", "emil"))
    ben_id, carl_id = (agent.prove(firm.path)["agent_id"] for agent in (ben, carl))
    with signing_instead(Handover, recipient_id=OTHER) if rule == "purpose" else contextlib.nullcontext():
        ben.repair(firm.path, carl, anna, emil)
    anna.repair(firm.path, carl, anna, emil)
    emil_id = emil.take_over(firm.path, carl)["agent_id"]
    path = paths.succession(emil_id, ben_id, 1)
    with open_vault({"path": str(firm.path)}) as vault:
        if rule == "exclusion":
            vote = Handover.read_unverified(vault.read([path])[path]).sign(key_of(carl))
            vault.create({paths.succession(emil_id, carl_id, 1): vote})
        if rule != "purpose":
            vault.destroy([path])
    firm.replace("office", "carl", "emil")
    assert [row["state"] for row in firm.complete(agent="carl")["results"]] == ["missing"]


#: Unfreezing has no requester, and excludes nobody.
CASES = [
    (procedure, rule)
    for procedure in (recovery, unfreezing, destruction, handover)
    for rule in FAULTS
    if (procedure, rule) != (unfreezing, "exclusion")
]


@pytest.mark.parametrize(("procedure", "rule"), CASES)
def test_the_rule_holds(firm, procedure, rule):
    procedure(firm, rule)


@pytest.mark.parametrize(("procedure", "rule"), CASES)
def test_a_broken_rule_is_noticed(firm, procedure, rule, monkeypatch):
    source, namespace = inspect.getsource(quorum.count_votes), dict(vars(quorum))
    assert FAULTS[rule][0] in source
    exec(source.replace(*FAULTS[rule]), namespace)  # pylint: disable=exec-used
    monkeypatch.setattr(quorum.count_votes, "__code__", namespace["count_votes"].__code__)
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        procedure(firm, rule)
