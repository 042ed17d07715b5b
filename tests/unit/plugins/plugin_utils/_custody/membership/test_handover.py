# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A leaving agent's shares go to its successor: archived keys come back by agents who came later."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    FrozenRefused,
    ObjectNotFound,
    OptionError,
    QuorumNotReached,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.groups import parse_agent
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import share_repair
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.new_revisions import (
    build_recorded_agent,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    current_revisions,
    freeze_standing,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Office:
    """Two hosts that archived keys to agents 1, 2 and 3, of whom 2 must agree; others come and go."""

    def __init__(self, folder):
        self.scene = story.create_scene(folder)
        self.old = self.scene.machine("old")
        self.live = self.scene.machine("live")
        self.key_id = self.scene.generate(self.old)
        self.scene.archive(self.old)
        self.live_id = self.scene.generate(self.live)
        self.scene.archive(self.live)

    def replace(self, leaving, name, **options):
        """Hand over, take over, complete; returns the successor, and the three results."""
        successor = story.make_agent(self.scene.folder / "agents", name, "EC:P-256")
        handed = leaving.hand_over(self.scene.vault_path, successor, **options)
        taken = successor.take_over(self.scene.vault_path, leaving)
        self.scene.agents = [successor if agent is leaving else agent for agent in self.scene.agents]
        return successor, handed, taken, self.complete(leaving)

    def complete(self, leaving, **options):
        options = {"agent": leaving.name, "recovery_groups": self.scene.groups(), **options}
        return self.scene.machine("controller").run("handover_completion", **options)

    def recover(self, agents, key_id=None, host=None):
        host = host or self.scene.machine("replacement")
        request = self.scene.ask(host, [key_id or self.key_id], owner="old")
        for agent in agents:
            agent.approve(self.scene.vault_path, request, "old")
        return self.scene.recover(host, request, key_id or self.key_id)

    def revisions(self, key_id=None):
        vault = open_vault({"backend": "sqlite", "path": str(self.scene.vault_path)}, True)
        try:
            return records.read_revisions(vault, [key_id or self.key_id])[key_id or self.key_id]
        finally:
            vault.close()


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def test_three_generations_of_agents(office):
    first, second, _third = office.scene.agents
    shutil.rmtree(office.old.folder)
    fourth, handed, taken, completed = office.replace(first, "agent-4")
    assert handed["changed"] and taken["changed"] and completed["changed"]
    assert {row["state"] for row in completed["results"]} == {"completed"}
    fifth, *_more = office.replace(second, "agent-5")
    sixth, *_more = office.replace(fourth, "agent-6")
    assert [agent.name for agent in office.scene.agents] == ["agent-6", "agent-5", "agent-3"]
    result = office.recover([sixth, fifth])
    assert result["changed"], "two agents of whom none was there when the key was archived"
    # Each agent that left was replaced once, not in every revision before.
    assert len(office.revisions()) == 4
    assert len({revision.sealed_key for revision in office.revisions()}) == 1


def test_archiving_again_finds_nothing_to_do(office):
    office.replace(office.scene.agents[0], "agent-4")
    again = office.scene.archive(office.live)
    assert not again["changed"] and again["results"][0]["record"] == 2
    office.scene.agents.reverse()
    assert not office.scene.archive(office.live)["changed"], "the order of agents means nothing"


def test_who_leaves_must_not_be_an_agent_any_more(office):
    with pytest.raises(OptionError, match="still an agent"):
        office.complete(office.scene.agents[0])


def test_runs_again_without_change_and_goes_on(office):
    first = office.scene.agents[0]
    successor, *_results = office.replace(first, "agent-4")
    assert not first.hand_over(office.scene.vault_path, successor)["changed"]
    assert not successor.take_over(office.scene.vault_path, first)["changed"]
    assert not office.complete(first)["changed"]
    office.scene.agents[0] = first
    other = office.scene.machine("other")
    office.scene.generate(other)
    office.scene.archive(other)
    assert [row["key_owner"] for row in first.hand_over(office.scene.vault_path, successor)["results"]] == ["other"]


def test_check_mode_changes_nothing(office):
    first = office.scene.agents[0]
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    assert first.hand_over(office.scene.vault_path, successor, check_mode=True)["changed"]
    with pytest.raises(ObjectNotFound):
        successor.take_over(office.scene.vault_path, first)
    first.hand_over(office.scene.vault_path, successor)
    assert successor.take_over(office.scene.vault_path, first, check_mode=True)["changed"]
    office.scene.agents[0] = successor
    completed = office.complete(first)
    assert {row["state"] for row in completed["results"]} == {"missing"} and completed["failed"]
    successor.take_over(office.scene.vault_path, first)
    assert office.scene.machine("controller").run(
        "handover_completion", True, agent=first.name, recovery_groups=office.scene.groups()
    )["changed"]
    assert len(office.revisions()) == 1


def test_a_frozen_key_stays_frozen_and_the_new_agents_lift_that(office):
    vault = open_vault({"backend": "sqlite", "path": str(office.scene.vault_path)}, False)
    freezes.freeze(vault, office.key_id, "a test")
    first, second, third = office.scene.agents
    fourth, *_results = office.replace(first, "agent-4")
    with pytest.raises(FrozenRefused):
        office.recover([fourth, third])
    freeze_id = freeze_standing.find_frozen(vault, [office.key_id])[office.key_id].freeze_id
    fifth, *_results = office.replace(second, "agent-5")
    for agent in (fourth, fifth):
        agent.lift(office.scene.vault_path, office.key_id, freeze_id)
    assert office.recover([fourth, fifth])["changed"], "the revisions of agents who left hold nothing back"
    vault.close()


def test_the_leaving_agent_can_open_nothing_new(office):
    first = office.scene.agents[0]
    office.replace(first, "agent-4")
    new = office.scene.machine("new")
    key_id = office.scene.generate(new)
    office.scene.archive(new)
    request = office.scene.ask(new, [key_id])
    with pytest.raises(AgentUnknown):
        first.approve(office.scene.vault_path, request, "new")


def test_who_is_who(office):
    first, second, _third = office.scene.agents
    handed = first.hand_over(office.scene.vault_path, second)
    assert not handed["changed"] and handed["failed"], "nobody gets two shares"
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    with pytest.raises(AgentUnknown):
        successor.hand_over(office.scene.vault_path, first)


def test_nobody_hands_over_what_is_anothers(office):
    """Mallory writes a handover in the name of agent 1, and takes it over."""
    first, second, third = office.scene.agents
    mallory = story.make_agent(office.scene.folder / "agents", "mallory", "EC:P-256")
    forger = story.Agent(first.name, second.folder)
    with pytest.raises(AgentUnknown):
        forger.hand_over(office.scene.vault_path, mallory)
    office.scene.agents = [mallory, second, third]
    assert {row["state"] for row in office.complete(first)["results"]} == {"missing"}
    with pytest.raises(QuorumNotReached):
        office.recover([second])


def test_a_forged_revision_supersedes_none(office):
    """A copy of the record with another agent in it, by whoever may create objects, hides no genuine revision."""
    first, second, _third = office.scene.agents
    mallory = story.make_agent(office.scene.folder / "agents", "mallory", "EC:P-256")
    (genuine,) = office.revisions()
    agents = genuine.groups[0].agents
    identity = {
        "name": "mallory",
        "agent_id": key_id_of_certificate(der_of(mallory, "encryption")),
        "encryption_certificate": der_of(mallory, "encryption"),
        "signing_certificate": der_of(mallory, "signing"),
    }
    group = replace(genuine.groups[0], agents=(*agents[:2], replace(agents[2], **identity)))
    vault = open_vault({"backend": "sqlite", "path": str(office.scene.vault_path)}, False)
    story.add_record(vault, replace(genuine, groups=(group,)))
    vault.close()
    fourth, *_results = office.replace(first, "agent-4")
    fifth, *_results = office.replace(second, "agent-5")
    assert office.recover([fourth, fifth])["changed"]


def test_a_lost_agent_is_replaced_by_a_quorum(office):
    """Agent 1 has lost its keys. Agents 2 and 3 give its successor the share that it had."""
    first, second, third = office.scene.agents
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    alone = second.repair(office.scene.vault_path, first, second, successor)
    assert not alone["changed"] and alone["failed"], "one agent is no quorum"
    assert third.repair(office.scene.vault_path, first, second, successor)["changed"]
    assert second.repair(office.scene.vault_path, first, second, successor)["changed"]
    assert successor.take_over(office.scene.vault_path, first)["changed"]
    office.scene.agents = [successor, second, third]
    assert {row["state"] for row in office.complete(first)["results"]} == {"completed"}
    assert office.recover([successor, third])["changed"]
    assert not office.scene.archive(office.live)["changed"]
    fifth, *_results = office.replace(second, "agent-5")
    assert len(office.revisions()) == 3, "the revision with the lost agent is superseded"
    assert office.recover([successor, fifth], host=office.scene.machine("another"))["changed"]


def test_a_lying_recipient_is_found_out(office, monkeypatch):
    """Agent 2 gives the successor a copy of its own share in the place of the lost one."""
    first, second, third = office.scene.agents
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    third.repair(office.scene.vault_path, first, second, successor)

    def lie(_revision, _group, _lost, own, _released, _keys, successor):
        return replace(own, agent_id=successor.agent_id)

    with monkeypatch.context() as patched:
        patched.setattr(share_repair, "_reconstruct_share", lie)
        assert second.repair(office.scene.vault_path, first, second, successor)["changed"]
    taken = successor.take_over(office.scene.vault_path, first)
    assert not taken["changed"] and taken["failed"]
    office.scene.agents = [successor, second, third]
    assert {row["state"] for row in office.complete(first)["results"]} == {"missing"}
    assert office.recover([second, third])["changed"]
    for agent in (second, third):
        agent.repair(office.scene.vault_path, first, third, successor)
    assert successor.take_over(office.scene.vault_path, first)["changed"], "with another recipient it works"
    assert {row["state"] for row in office.complete(first)["results"]} == {"completed"}


def test_one_agent_replaces_nobody(office):
    """Agent 2 signs a handover of agent 1's place to Mallory, with its own share in it."""
    first, second, third = office.scene.agents
    mallory = story.make_agent(office.scene.folder / "agents", "mallory", "EC:P-256")
    second.repair(office.scene.vault_path, first, third, mallory)
    with pytest.raises(ObjectNotFound):
        mallory.take_over(office.scene.vault_path, first)
    office.scene.agents = [mallory, second, third]
    assert {row["state"] for row in office.complete(first)["results"]} == {"missing"}


def der_of(agent, kind):
    return host_side.openssl("x509", "-in", agent.folder / f"{kind}.pem", "-outform", "DER")


def test_the_same_two_agents_replace_one_after_the_other(office):
    """After a first try with somebody else's certificates."""
    first, second, third = office.scene.agents
    wrong = story.make_agent(office.scene.folder / "agents", "wrong", "EC:P-256")
    third.repair(office.scene.vault_path, first, second, wrong)
    second.repair(office.scene.vault_path, first, second, wrong)
    lost = first
    for name in ("agent-4", "agent-5"):
        successor = story.make_agent(office.scene.folder / "agents", name, "EC:P-256")
        for agent in (third, second):
            assert agent.repair(office.scene.vault_path, lost, second, successor)["changed"]
            assert not agent.repair(office.scene.vault_path, lost, second, successor)["changed"]
        successor.take_over(office.scene.vault_path, lost)
        office.scene.agents = [successor, second, third]
        assert {row["state"] for row in office.complete(lost)["results"]} == {"completed"}
        lost = successor
    assert len(office.revisions()) == 3
    assert office.recover([successor, third])["changed"]


@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_two_agents_are_followed_in_one_round(office, order):
    """Agent 1 leaves, and agent 2 is lost: agent 1 helps to replace it before both are completed."""
    first, second, third = office.scene.agents
    fourth, fifth = (story.make_agent(office.scene.folder / "agents", f"agent-{n}", "EC:P-256") for n in (4, 5))
    for agent in (first, third):
        assert agent.repair(office.scene.vault_path, second, third, fifth)["changed"]
    assert first.hand_over(office.scene.vault_path, fourth)["changed"]
    assert fifth.take_over(office.scene.vault_path, second)["changed"]
    assert fourth.take_over(office.scene.vault_path, first)["changed"]
    office.scene.agents = [fourth, fifth, third]
    for place in order:
        completed = office.complete((first, second)[place])
        assert {row["state"] for row in completed["results"]} == {"completed"} and "failed" not in completed
    assert not any(office.complete(agent)["results"] for agent in (first, second))
    assert [agent.name for agent in office.revisions()[-1].groups[0].agents] == ["agent-4", "agent-5", "agent-3"]
    assert not office.scene.archive(office.live)["changed"]
    assert office.recover([fourth, fifth])["changed"]
    with open_vault({"path": str(office.scene.vault_path)}, True) as vault:
        ((_sound, present),) = current_revisions.iterate_valid_and_current(vault)
    assert [revision.number for revision in present[office.key_id]] == [len(office.revisions())]


def test_agents_work_with_a_copy_while_the_vault_is_in_use(office):
    """Anna hands over in a copy, her successor takes over there; it comes back into the vault, which has grown."""
    first, second, third = office.scene.agents
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    copy = office.scene.folder / "copy" / "vault.db"
    shutil.copytree(office.scene.vault_path.parent, copy.parent)
    later = office.scene.machine("later")
    office.scene.generate(later)
    office.scene.archive(later)
    first.hand_over(copy, successor)
    successor.take_over(copy, first)
    office.scene.agents = [successor, second, third]
    controller = office.scene.machine("controller")
    options = {"copy": str(copy), "recovery_groups": office.scene.groups()}
    assert controller.run("vault_merge", True, **options)["changed"]
    merged = controller.run("vault_merge", **options)
    assert {row["agent"] for row in merged["results"]} == {first.name, successor.name} and not merged["warnings"]
    assert not controller.run("vault_merge", **options)["changed"]
    assert [row["key_owner"] for row in office.complete(first)["results"] if row["state"] == "missing"] == ["later"]
    assert office.recover([successor, third])["changed"]


def test_of_a_copy_only_what_known_agents_signed_is_taken(office, reported):
    first = office.scene.agents[0]
    mallory = story.make_agent(office.scene.folder / "agents", "mallory", "EC:P-256")
    copy = office.scene.folder / "copy" / "vault.db"
    shutil.copytree(office.scene.vault_path.parent, copy.parent)
    first.hand_over(copy, mallory)
    mallory.take_over(copy, first)
    with open_vault({"backend": "sqlite", "path": str(copy)}) as vault:
        vault.create({f"approvals/handover/{'0' * 64}/{'1' * 64}/1": b"{}", f"records/{'0' * 64}/1": b"{}"})
    merged = office.scene.machine("controller").run("vault_merge", copy=str(copy))
    assert [row["agent"] for row in merged["results"]] == [first.name]
    (statements,) = merged["warnings"]
    (records_left,) = [message.cause for message in reported if message.id == "merge-leaves-keys-out"]
    assert len(merged["rejected"]) == 2 and "2 statements" in statements and "records/" in records_left


def test_a_forged_revision_completes_no_handover(office):
    """Whoever may create records names the successor, with a share that there is not, before the controller does."""
    leaving, *others = office.scene.agents
    successor = story.make_agent(office.scene.folder / "agents", "agent-4", "EC:P-256")
    leaving.hand_over(office.scene.vault_path, successor)
    successor.take_over(office.scene.vault_path, leaving)
    own = parse_agent("successor", successor.option(), times.now())
    with open_vault({"path": str(office.scene.vault_path)}, False) as vault:
        genuine = records.read_revisions(vault, [office.key_id])[office.key_id][0]
        group = genuine.groups[0]
        false = build_recorded_agent(own, b"", group.agents[0].share_digest, "0" * 64)
        story.add_record(vault, replace(genuine, groups=(replace(group, agents=(false, *group.agents[1:])),)))
    office.scene.agents = [successor, *others]
    completed = office.complete(leaving)
    assert [row["state"] for row in completed["results"]] == ["completed"] * 2
    assert not office.complete(leaving)["results"]
    assert office.recover([successor, others[0]])["changed"]
