# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handover steps match agents by ID, and pass only when their work is done."""

from __future__ import annotations

import pytest
from agents.changing_office import Office, read_agent_id, recover
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    ObjectNotFound,
    OptionError,
)


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def complete(office, name):
    return office.controller.run("handover_completion", agent=name, recovery_groups=office.scene.groups())


def archive_another(office):
    key_id = office.scene.generate(office.host, "c.key")
    office.scene.archive(office.host, "c.key")
    return key_id


def read_failure(result):
    assert result["failed"] and result["error_class"] == "HandoverIncomplete"
    return result["msg"]


@pytest.mark.parametrize("is_lost", [False, True])
def test_an_agent_enrols_again_under_the_same_name(office, is_lost):
    path, (old, second, third) = office.scene.vault_path, office.scene.agents
    new = office.scene.agents[0] = office.enrol(old.name, False)
    archive_another(office)
    for expected in (set(office.key_ids), set()):
        if is_lost:
            results = [agent.repair(path, old, third, new) for agent in (second, third)]
        else:
            results = [old.hand_over(path, new)]
        for result in (*results, new.take_over(path, old), complete(office, old.name)):
            assert "failed" not in result and {row["key_id"] for row in result["results"]} == expected
            assert {line[:16] for line in result["summary"]} == {key_id[:16] for key_id in expected}
    recover(office, new, third)


def test_a_renamed_agent_hands_over_the_shares_of_both_names(office):
    path, berta = office.scene.vault_path, office.enrol("berta", False)
    renamed = office.scene.agents[0] = story.Agent("anna", office.scene.agents[0].folder)
    archive_another(office)
    renamed.hand_over(path, berta)
    berta.take_over(path, renamed)
    office.scene.agents[0] = berta
    assert [row["state"] for row in complete(office, read_agent_id(renamed))["results"]] == ["completed"] * 3
    recover(office, berta, office.scene.agents[1])


def test_a_replacement_in_the_wrong_order(office):
    path, (lost, second, third), berta = office.scene.vault_path, office.scene.agents, office.enrol("berta", False)
    assert ". agent-2 must release their shares" in read_failure(third.repair(path, lost, third, berta))
    second.repair(path, lost, third, berta)
    with pytest.raises(ObjectNotFound, match="agent-3"):
        berta.take_over(path, lost)


def test_a_prover_who_is_too_early(office):
    path, old = office.scene.vault_path, office.scene.agents[:2]
    berta, carl = office.scene.agents = [office.enrol(name, False) for name in ("berta", "carl")]
    for agent in old:
        agent.reshare(path, office.scene.groups()[0], old[1], berta)
    assert "carl must take over their shares" in read_failure(berta.take_new_share(path))
    assert not any("failed" in agent.take_new_share(path) for agent in (carl, berta, berta))


def test_a_key_archived_after_the_handover_is_left(office):
    path, leaving, berta = office.scene.vault_path, office.scene.agents[0], office.enrol("berta", False)
    leaving.hand_over(path, berta)
    late = archive_another(office)
    office.scene.agents[0] = berta
    for result in (berta.take_over(path, leaving), complete(office, leaving.name)):
        assert result["changed"] and late[:16] in read_failure(result)


def test_mistyped_names_get_the_nearest_match(office):
    path, (first, second, third), berta = office.scene.vault_path, office.scene.agents, office.enrol("berta", False)
    typo, groups = story.Agent("agnet-1", first.folder), office.scene.groups()
    for step in (
        lambda: typo.hand_over(path, berta),
        lambda: berta.take_over(path, typo),
        lambda: typo.repair(path, second, third, berta),
        lambda: second.repair(path, typo, third, berta),
        lambda: second.repair(path, third, typo, berta),
        lambda: complete(office, typo.name),
        lambda: berta.take_new_share(path, "ofice"),
        lambda: first.reshare(path, {**groups[0], "name": "ofice"}, second, third),
    ):
        with pytest.raises((AgentUnknown, OptionError), match=r"did you mean (agent-1|office)"):
            step()
