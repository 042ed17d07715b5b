# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery group gets other agents and another threshold: m of the old ones agree, and the new ones prove it."""

from __future__ import annotations

import shutil
from functools import partial

import pytest
from agents.resharing_office import Office

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    FrozenRefused,
    ObjectNotFound,
    OptionError,
    RecoveryGroupError,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention.layer_coverage import Coverage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def test_three_generations_with_other_numbers(office):
    first = office.scene.agents
    second = [first[4], *office.enrol("berta", "carl")]
    completed = office.reshare(first[1:4], second, 2)
    assert {row["state"] for row in completed["results"]} == {"completed"} and not completed["warnings"]
    third = office.enrol(*(f"late-{number}" for number in range(7)))
    office.reshare(second[:2], third, 4)
    assert office.recover(third[2:6], "replacement")["changed"]


def test_who_stays_counts_in_the_new_group(office):
    """Its approval has a share for each revision, of the same sealed key."""
    old = office.scene.agents
    new = [old[0], *office.enrol("berta", "carl")]
    office.reshare(old[1:4], new, 3)
    assert office.recover(new, "replacement")["results"][0]["record"] == 2


def test_the_old_quorum_still_opens_what_was_archived_before(office):
    """Its shares are the way back, should the new agents fail (docs/reference/agents.md)."""
    old = office.scene.agents
    office.reshare(old[:3], [*old, *office.enrol("berta")], 5)
    assert office.recover(old[2:], "replacement")["results"][0]["record"] == 1


def test_live_hosts_archive_nothing_anew(office):
    new = office.enrol("berta", "carl", "dora")
    office.reshare(office.scene.agents[:3], new, 2)
    again = office.scene.archive(office.live)
    assert not again["changed"] and again["results"][0]["record"] == 2


def test_a_host_that_archives_anew_meanwhile_does_no_harm(office):
    """Its key has an archive for the new agents, and the old one gets new shares as well."""
    old, new = office.scene.agents[:3], office.enrol("berta", "carl")
    assert office.scene.archive(office.live, recovery_groups=[office.group(new, 2)])["changed"]
    office.reshare(old, new, 2)
    assert not office.scene.archive(office.live)["changed"]
    assert office.recover(new, "replacement")["changed"]


def test_each_step_runs_again_without_change_and_changes_nothing_in_check_mode(office):
    old, new = office.scene.agents[2:], office.enrol("berta", "carl")
    group = office.group(new, 2)
    steps = [
        *(partial(agent.reshare, office.path, group, old[-1], new[0]) for agent in old),
        *(partial(agent.take_new_share, office.path) for agent in reversed(new)),
        partial(office.complete, group),
    ]
    for step in steps:
        before = office.list_objects()
        assert step(check_mode=True)["changed"]
        assert office.list_objects() == before
        assert step()["changed"]
    before = office.list_objects()
    assert not any(step()["changed"] for step in steps)
    assert office.list_objects() == before


def test_a_frozen_key_stays_frozen_and_the_new_agents_lift_that(office):
    with open_vault({"path": str(office.path)}, False) as vault:
        freezes.freeze(vault, office.key_id, "a test")
        new = office.enrol("berta", "carl", "dora")
        office.reshare(office.scene.agents[:3], new, 2)
        with pytest.raises(FrozenRefused):
            office.recover(new[:2], "too-early")
        freeze_id = freeze_standing.find_frozen(vault, [office.key_id])[office.key_id].freeze_id
    for agent in new[1:]:
        agent.lift(office.path, office.key_id, freeze_id)
    assert office.recover(new[1:], "replacement")["changed"], "the revision of the old group holds nothing back"


def test_an_agent_of_the_new_group_leaves(office):
    new = office.enrol("berta", "carl", "dora")
    office.reshare(office.scene.agents[:3], new, 2)
    (last,) = office.enrol("emil")
    new[0].hand_over(office.path, last)
    last.take_over(office.path, new[0])
    groups = [office.group([last, *new[1:]], 2)]
    office.scene.machine("controller").run("handover_completion", agent="berta", recovery_groups=groups)
    assert office.recover([last, new[2]], "replacement")["changed"]


def test_agents_work_with_a_copy_while_the_vault_is_in_use(office):
    old, new = office.scene.agents[:3], office.enrol("berta", "carl")
    group = office.group(new, 2)
    copy = office.scene.folder / "copy" / "vault.db"
    shutil.copytree(office.path.parent, copy.parent)
    for agent in old:
        agent.reshare(copy, group, old[-1], new[0])
    for agent in reversed(new):
        agent.take_new_share(copy)
    merged = office.scene.machine("controller").run("vault_merge", copy=str(copy), recovery_groups=[group])
    assert {row["agent"] for row in merged["results"]} == {agent.name for agent in (*old, *new)}
    assert not merged["warnings"]
    assert {row["state"] for row in office.complete(group)["results"]} == {"completed"}
    assert office.recover(new, "replacement")["changed"]


def test_shares_of_agents_with_post_quantum_keys_have_the_layer_on_their_whole_way(office):
    """A key that was safe from quantum computers stays so: fewer than m shares were anywhere without the layer."""
    old, new = office.scene.agents, office.enrol("berta", "carl", "dora")
    for agent in (*old, *new):
        agent.make_post_quantum_key()
    host = office.scene.machine("safe")
    key_id = office.scene.generate(host)
    office.scene.archive(host, recovery_groups=office.scene.groups(3))
    office.reshare(old[:3], new, 3)
    with open_vault({"path": str(office.path)}) as vault:
        assert len(vault.list("layered/")) == 5 + 9 and len(vault.list("shares/")) == 10
        revisions = records.read_revisions(vault, [key_id, office.key_id])
        assert set(Coverage(vault).find_unprotected_keys(revisions)) == {office.key_id}
    assert office.recover(new, "replacement")["changed"]


def test_one_agent_alone_and_back(office):
    """With m = 1 all shares are the same."""
    new = office.enrol("berta", "carl")
    group = office.group(new, 1)
    old = office.scene.agents[:3]
    for agent in old:
        agent.reshare(office.path, group, old[-1], new[0], minimum_threshold=1)
    for agent in reversed(new):
        agent.take_new_share(office.path)
    office.complete(group, minimum_threshold=1)
    assert office.recover(new[1:], "one")["changed"]
    last = office.enrol("dora", "emil")
    group = office.group(last, 1)
    new[1].reshare(office.path, group, new[1], last[0], minimum_threshold=1)
    for agent in reversed(last):
        agent.take_new_share(office.path)
    assert office.complete(group, minimum_threshold=1)["changed"]
    assert not office.complete(group, minimum_threshold=1)["results"]
    assert office.recover(last[:1], "another")["changed"]


def test_nothing_counts_before_the_prover_has_proven_it(office):
    old, new = office.scene.agents[:3], office.enrol("berta", "carl", "dora")
    group = office.group(new, 2)
    assert not old[2].reshare(office.path, group, old[2], new[0])["changed"], "one agent is no quorum"
    for agent in old:
        agent.reshare(office.path, group, old[2], new[0])
    assert not new[0].take_new_share(office.path)["changed"], "one new agent is none either"
    new[1].take_new_share(office.path)
    assert {row["state"] for row in office.complete(group)["results"]} == {"missing"}
    assert new[0].take_new_share(office.path)["changed"]
    assert {row["state"] for row in office.complete(group)["results"]} == {"missing"}, "dora has not looked at hers"
    new[2].take_new_share(office.path)
    assert {row["state"] for row in office.complete(group)["results"]} == {"completed"}


def test_bad_options(office):
    old, new = office.scene.agents, office.enrol("berta", "carl")
    with pytest.raises(OptionError, match="prover"):
        old[0].reshare(office.path, office.group(new, 2), old[1], old[2])
    with pytest.raises(OptionError, match="recipient"):
        old[0].reshare(office.path, office.group([*new, old[1]], 2), old[1], old[1])
    with pytest.raises(RecoveryGroupError, match="new_group"):
        old[0].reshare(office.path, office.group(new, 3), old[1], new[1])
    with pytest.raises(OptionError, match="leave out"):
        old[0].reshare(office.path, office.group(new, 2), old[1], new[1], lost="agent-3")
    with pytest.raises(OptionError, match="successor"):
        old[0]._run("share_repair", office.path, recipient="agent-2")
    with pytest.raises(OptionError, match="predecessor"):
        old[0]._run("share_takeover", office.path)
    with pytest.raises(AgentUnknown):
        new[0].take_new_share(office.path, "another")
    with pytest.raises(ObjectNotFound):
        new[0].take_new_share(office.path)
    with pytest.raises(AgentUnknown):
        old[0]._run("share_repair", office.path, recipient="nobody", prover="berta", new_group=office.group(new, 2))
