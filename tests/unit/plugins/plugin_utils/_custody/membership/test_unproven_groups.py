# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit of groups that have new shares, and whose records have the old agents."""

from __future__ import annotations

from datetime import timedelta

import pytest
from agents.resharing_office import Office

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def test_the_audit_says_what_is_not_proven(office):
    old, new = office.scene.agents[:3], office.enrol("berta", "carl")
    group = office.group(new, 2)
    find = office.find_unproven
    old[0].reshare(office.path, group, old[2], new[0])
    old[1].reshare(office.path, group, old[2], new[0])
    assert not find(), "there are no new shares yet"
    old[2].reshare(office.path, group, old[2], new[0])
    (finding,) = find()
    assert "2 keys are being reshared to 2 of 2 agents" in finding.detail
    assert "berta must verify the shares" in finding.detail
    for agent in reversed(new):
        agent.take_new_share(office.path)
    assert find(), "no record has the new group yet"
    office.complete(group)
    assert not find()


def test_it_says_who_has_not_taken_over(office):
    """The prover came too early: it hears that, and the audit does not ask for it again."""
    old, (berta, carl, dora) = office.scene.agents[:3], office.enrol("berta", "carl", "dora")
    group = office.group([berta, carl, dora], 2)
    for agent in old:
        agent.reshare(office.path, group, old[2], berta)
    taken = carl.take_new_share(office.path)
    assert taken["awaited"] == ["dora", "berta"] and not taken.get("warnings")
    proven = berta.take_new_share(office.path)
    assert proven["changed"] and proven["awaited"] == ["dora"]
    assert "dora" in proven["warnings"][0] and "carl" not in proven["warnings"][0]
    (finding,) = office.find_unproven()
    assert "dora must take over their shares" in finding.detail and "berta" not in finding.detail
    assert dora.take_new_share(office.path)["awaited"] == []
    (finding,) = office.find_unproven()
    assert "the playbook agents has not completed" in finding.detail
    office.complete(group)
    assert not office.find_unproven()


def test_a_proven_group_stays_proven_when_its_agents_change(office):
    """The recipient stays, another agent gets a successor, and the group of today gets another key."""
    old = office.scene.agents[:3]
    (berta, carl, late) = office.enrol("berta", "carl", "late")
    office.reshare(old, [old[2], berta, carl], 2)
    berta.hand_over(office.path, late)
    late.take_over(office.path, berta)
    groups = [office.group([old[2], late, carl], 2)]
    completed = office.scene.machine("controller").run("handover_completion", agent="berta", recovery_groups=groups)
    assert {row["state"] for row in completed["results"]} == {"completed"}
    assert not office.find_unproven()
    host = office.scene.machine("new")
    office.scene.generate(host)
    office.scene.archive(host, recovery_groups=groups)
    assert not office.find_unproven()


def test_a_group_that_gets_its_former_agents_back_is_unproven_until_then(office, monkeypatch):
    first, second = office.scene.agents, office.enrol("berta", "carl")
    office.reshare(first[:3], second, 2)
    group = office.group(first, 3)
    later = times.now() + timedelta(hours=1)
    monkeypatch.setattr(times, "now", lambda: later)
    for agent in second:
        agent.reshare(office.path, group, second[1], first[0])
    (finding,) = office.find_unproven()
    assert "2 keys are being reshared to 3 of 5 agents" in finding.detail
    for agent in reversed(first):
        agent.take_new_share(office.path)
    office.complete(group)
    assert not office.find_unproven()
