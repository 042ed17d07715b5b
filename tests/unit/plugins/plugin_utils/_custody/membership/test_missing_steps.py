# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A change of agents is not completed while one of its steps is missing."""

from __future__ import annotations

import shutil

import pytest
from agents.resharing_office import Office


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def is_refused(completed):
    return {row["state"] for row in completed["results"]} == {"missing"} and completed["failed"]


def test_each_state_of_a_new_group(office):
    old, (berta, carl, dora) = office.scene.agents[:3], office.enrol("berta", "carl", "dora")
    group = office.group([berta, carl, dora], 2)
    for agent in old:
        assert is_refused(office.complete(group))
        agent.reshare(office.path, group, old[2], berta)
    for agent in (carl, berta, dora):
        assert is_refused(office.complete(group))
        agent.take_new_share(office.path)
    assert "failed" not in office.complete(group)


class Departure:
    """Agent 1 leaves, and berta comes; the completion of that."""

    def __init__(self, office):
        self.office, self.leaving = office, office.scene.agents[0]
        (self.berta,) = office.enrol("berta")
        self.rest = office.scene.agents[1:]

    def complete(self, successor=None):
        groups = [self.office.group([successor or self.berta, *self.rest], 3)]
        controller = self.office.scene.machine("controller")
        return controller.run("handover_completion", agent=self.leaving.name, recovery_groups=groups)


def test_each_state_of_a_handover(office):
    case = Departure(office)
    (stranger,) = office.enrol("stranger")
    assert is_refused(case.complete())
    case.leaving.hand_over(office.path, case.berta)
    assert is_refused(case.complete())
    assert is_refused(case.complete(stranger))
    case.berta.take_over(office.path, case.leaving)
    assert "failed" not in case.complete()


def test_each_state_of_a_replacement(office):
    case = Departure(office)
    helpers = case.rest[:3]
    for agent in helpers[:2]:
        agent.repair(office.path, case.leaving, helpers[2], case.berta)
    assert is_refused(case.complete())
    helpers[2].repair(office.path, case.leaving, helpers[2], case.berta)
    assert is_refused(case.complete())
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
    assert is_refused(case.complete())
    controller.run("vault_merge", copy=str(copy))
    assert is_refused(case.complete())
    groups = [office.group([case.berta, *case.rest], 3)]
    controller.run("vault_merge", copy=str(copy), recovery_groups=groups)
    assert "failed" not in case.complete()
