# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""While a change of agents is not complete, its last step says who or what is missing."""

from __future__ import annotations

import shutil

import pytest
from agents.resharing_office import Office


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def read_remedy(completed):
    """The message of the failure."""
    assert {row["state"] for row in completed["results"]} == {"missing"}
    assert completed["failed"] and completed["error_class"] == "HandoverIncomplete"
    return completed["msg"]


@pytest.mark.system
def test_each_state_of_a_new_group(office):
    old, (berta, carl, dora) = office.scene.agents[:3], office.enrol("berta", "carl", "dora")
    group = office.group([berta, carl, dora], 2)
    looked = office.complete(group, check_mode=True)
    assert f"No old agent has released shares for the group with the ID {looked['group_id']}" in looked["warnings"][0]
    assert "failed" not in looked and office.complete(group)["failed"]
    for agent in old[:2]:
        agent.reshare(office.path, group, old[2], berta)
    remedy = read_remedy(office.complete(group))
    assert "agent-1, agent-2 released shares to agent-3, and agent-3 must create the new shares" in remedy
    assert office.complete(group, check_mode=True)["failed"]
    old[2].reshare(office.path, group, old[2], berta)
    carl.take_new_share(office.path)
    assert "dora must take over their shares, and then berta must verify the shares" in read_remedy(
        office.complete(group)
    )
    berta.take_new_share(office.path)
    remedy = read_remedy(office.complete(group))
    assert "dora must take over their shares" in remedy and "berta" not in remedy
    dora.take_new_share(office.path)
    assert "failed" not in office.complete(group)


class Departure:
    """Agent 1 leaves, and berta comes; the completion of that."""

    def __init__(self, office):
        self.office, self.leaving = office, office.scene.agents[0]
        (self.berta,) = office.enrol("berta")
        self.rest = office.scene.agents[1:]

    def complete(self, successor=None, check_mode=False):
        groups = [self.office.group([successor or self.berta, *self.rest], 3)]
        controller = self.office.scene.machine("controller")
        return controller.run("handover_completion", check_mode, agent=self.leaving.name, recovery_groups=groups)


def test_each_state_of_a_handover(office):
    case = Departure(office)
    (stranger,) = office.enrol("stranger")
    remedy = read_remedy(case.complete())
    assert "agent-1 has not handed over" in remedy and "the group's lost" in remedy
    case.leaving.hand_over(office.path, case.berta)
    assert "berta must take over the shares of agent-1" in read_remedy(case.complete())
    assert "The successor is berta, who is not in recovery_groups" in read_remedy(case.complete(stranger))
    case.berta.take_over(office.path, case.leaving)
    assert "failed" not in case.complete()


def test_each_state_of_a_replacement(office):
    case = Departure(office)
    helpers = case.rest[:3]
    for agent in helpers[:2]:
        agent.repair(office.path, case.leaving, helpers[2], case.berta)
    remedy = read_remedy(case.complete())
    assert "agent-2, agent-3 released shares to agent-4, and agent-4 must restore the lost shares" in remedy
    helpers[2].repair(office.path, case.leaving, helpers[2], case.berta)
    assert "berta must take over" in read_remedy(case.complete())
    case.berta.take_over(office.path, case.leaving)
    assert "failed" not in case.complete()


def test_a_successor_whose_statements_were_not_merged(office):
    """The merge came before the successor was in the inventory. Letters would do, but so does a second merge."""
    case = Departure(office)
    copy = office.scene.folder / "copy" / "vault.db"
    shutil.copytree(office.path.parent, copy.parent)
    case.leaving.hand_over(copy, case.berta)
    case.berta.take_over(copy, case.leaving)
    controller = office.scene.machine("controller")
    assert "Run the playbook agents" in read_remedy(case.complete())
    controller.run("vault_merge", copy=str(copy))
    remedy = read_remedy(case.complete())
    assert "berta must take over" in remedy and "Run the playbook agents" in remedy
    groups = [office.group([case.berta, *case.rest], 3)]
    controller.run("vault_merge", copy=str(copy), recovery_groups=groups)
    assert "failed" not in case.complete()
