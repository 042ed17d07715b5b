# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Agents left before they had an ML-KEM key; a quorum of those who are there now decides about their old shares."""

from __future__ import annotations

import shutil

import pytest
from agents.changing_office import Office, list_states, prove, recover
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ObjectNotFound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import contract


@pytest.fixture(name="office")
def _office(tmp_path):
    office = Office(tmp_path)
    office.replace(0, "dora")
    office.replace(1, "emil")
    return office


def test_old_shares_of_those_who_left_go_and_the_keys_come_back(office):
    dora, emil, _third = office.scene.agents
    assert office.audit() == ([], set(office.key_ids))
    decision_id = office.ask()
    office.approve(decision_id, dora, _third)
    assert "not approved this decision: emil" in office.destroy(decision_id, check_mode=True)["warnings"][-1]
    (_first, shown) = office.approve(decision_id, dora, emil)
    assert shown["former_agents"] == [{"name": "agent-1", "key_count": 2}, {"name": "agent-2", "key_count": 2}]
    prove(office, dora)
    (warning,) = office.destroy(decision_id)["warnings"]
    assert "'emil'" in warning and not office.list_plain(office.former[0])
    assert len(office.list_plain(office.former[1])) == 2, "emil has not shown that its keys work"
    prove(office, emil)
    result = office.destroy(decision_id)
    assert list_states(result) == ["protected"] * 2 and not result["warnings"]
    assert not office.list_plain(*office.former) and office.audit() == ([], set())
    with pytest.raises(ObjectNotFound, match="already protected"):
        office.ask()
    deposit(office)
    recover(office, dora, emil)


def deposit(office):
    """A deposit is whole without the old shares."""
    folder = office.scene.folder
    signing = {"signing_key": str(folder / "office.key")}
    office.controller.run("escrow_deposit", group="office", dest=str(folder / "deposit.db"), **signing)
    notary = story.Machine("notary", folder / "notary", folder / "deposit.db")
    notary.folder.mkdir()
    depositor = {"depositor_certificate": (folder / "office.pem").read_text()}
    verified = notary.run("deposit_verification", receipt=str(folder / "receipt"), **depositor, **signing)
    assert verified["key_count"] == len(office.key_ids)


def test_a_place_that_changed_hands_twice_and_a_frozen_key(office):
    """And runs that are killed before and after each share that they destroy."""
    office.replace(0, "fred")
    fred, emil, third = office.scene.agents
    with office.open() as vault:
        freezes.freeze(vault, office.key_ids[0], "somebody said so")
    decision_id = office.ask()
    office.approve(decision_id, fred, emil)
    prove(office, fred, emil)
    kills = kill_destroyers(office, decision_id)
    assert kills == len(office.former) * len(office.key_ids) + 1
    assert list_states(office.destroy(decision_id)) == ["protected"] * 2
    assert office.audit() == ([], set())
    with office.open(True) as vault:
        frozen = freeze_standing.find_frozen(vault, office.key_ids)
    assert list(frozen) == office.key_ids[:1]
    for agent in (emil, third):
        agent.lift(office.scene.vault_path, office.key_ids[0], frozen[office.key_ids[0]].freeze_id)
    recover(office, fred, third)


def kill_destroyers(office, decision_id):
    """Run it until it is not killed any more: each run destroys one object, the first none; returns how many were."""
    destroy, kills = contract.Vault.destroy, 0

    def destroy_some(vault, paths):
        left = sorted(vault.exists(paths))
        destroy(vault, left[: min(kills, 1)])
        if left[min(kills, 1) :] or not kills:
            raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(contract.Vault, "destroy", destroy_some)
        while True:
            try:
                office.destroy(decision_id)
            except KeyboardInterrupt:
                kills += 1
            else:
                return kills + 1


def test_what_was_handed_over_without_the_layer_goes_too(tmp_path):
    """It does not come back with an older copy of the vault; and handovers go on."""
    office = Office(tmp_path)
    for place, name in enumerate(("dora", "emil")):
        office.replace(place, name, layered=False)
    copy = tmp_path / "copy" / "vault.db"
    shutil.copytree(office.scene.vault_path.parent, copy.parent)
    for agent in office.scene.agents:
        agent.make_post_quantum_key()
    office.controller.run("share_protection", recovery_groups=office.scene.groups())
    decision_id = office.ask()
    dora, emil, _third = office.scene.agents
    office.approve(decision_id, *office.scene.agents)
    prove(office, dora)
    assert list_states(office.destroy(decision_id)) == ["protected"] * 2
    assert office.count_handed() == 1, "emil has not shown that its keys work"
    prove(office, emil)
    assert list_states(office.destroy(decision_id, check_mode=True)) == ["protected"] * 2 and office.count_handed() == 1
    assert kill_destroyers(office, decision_id) > 2 and not office.destroy(decision_id)["changed"]
    assert office.count_handed() == 0 and office.audit() == ([], set())
    merged = office.controller.run("vault_merge", copy=str(copy))
    assert merged["warnings"] == ["2 statements were skipped: a decision has destroyed them in the vault"]
    assert office.count_handed() == 0 and office.audit() == ([], set())
    office.replace(2, "gina")
    recover(office, dora, office.scene.agents[2])
    assert office.audit() == ([], set())


def test_agents_who_were_lost_and_the_messages_that_replaced_them(tmp_path):
    """The same two replace one after the other, and their statements of the first time are gone by then."""
    office = Office(tmp_path)
    _lost, helper, recipient = office.scene.agents
    for agent in (helper, recipient):
        agent.make_post_quantum_key()
    for name in ("dora", "emil"):
        lost, successor = office.scene.agents[0], office.enrol(name)
        for agent in (helper, recipient):
            agent.repair(office.scene.vault_path, lost, recipient, successor)
        assert successor.take_over(office.scene.vault_path, lost)["changed"]
        office.complete(0, successor)
        office.controller.run("share_protection", recovery_groups=office.scene.groups())
        assert office.count_handed() == 1 and len(office.list_plain(helper, recipient)) == (4 if name == "dora" else 0)
        decision_id = office.ask(keys=office.key_ids)
        office.approve(decision_id, successor, helper, recipient)
        prove(office, successor)
        assert list_states(office.destroy(decision_id)) == ["protected"] * 2
        assert office.count_handed() == 0 and not office.list_plain(lost, helper, recipient)
        assert office.audit() == ([], set())
    recover(office, successor, helper)


def test_a_whole_group_that_was_replaced(tmp_path):
    """Its shares were made anew, and lie in many statements. Two of the three new agents suffice."""
    office = Office(tmp_path)
    old = office.scene.agents
    new = office.scene.agents = [office.enrol(name, layered=name != "dora") for name in ("dora", "emil", "fred")]
    (group,) = office.scene.groups()
    for agent in old[:2]:
        agent.reshare(office.scene.vault_path, group, old[1], new[2])
    for agent in new:
        assert agent.take_new_share(office.scene.vault_path)["changed"]
    new[0].make_post_quantum_key()
    office.controller.run("handover_completion", group="office", recovery_groups=office.scene.groups())
    assert office.audit() == ([], set(office.key_ids)) and office.count_handed() > 1
    decision_id = office.ask()
    office.approve(decision_id, *new[1:])
    prove(office, new[1])
    assert list_states(office.destroy(decision_id)) == ["not protected"] * 2 and len(office.list_plain(*old)) == 6
    prove(office, new[2])
    assert list_states(office.destroy(decision_id)) == ["protected"] * 2 and not office.list_plain(*old)
    assert office.count_handed() == 1, "dora has not seen that the layer around her share opens"
    office.approve(decision_id, new[0])
    assert office.destroy(decision_id)["changed"] and office.count_handed() == 0
    assert office.audit() == ([], set())
    recover(office, *new[:2])


def test_new_shares_without_the_layer_count_before_their_group_is_there(tmp_path):
    office = Office(tmp_path)
    old = office.scene.agents
    for agent in old:
        agent.make_post_quantum_key()
    office.controller.run("share_protection", recovery_groups=office.scene.groups())
    decision_id = office.ask()
    office.approve(decision_id, *old)
    assert list_states(office.destroy(decision_id)) == ["protected"] * 2 and office.audit() == ([], set())
    new = [office.enrol(name, layered=False) for name in ("dora", "emil")]
    group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in new]}
    for agent in old[:2]:
        agent.reshare(office.scene.vault_path, group, old[1], new[1])
    assert office.audit() == (["KL037"], set(office.key_ids))
