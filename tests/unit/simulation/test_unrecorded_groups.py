# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery group that ``agents`` has not recorded stops a key's replacement, but not its renewal."""

import os
from pathlib import Path
from unittest import mock

import pytest
from simulation.player import playbooks
from simulation.player.runs import Run


def test_an_overdue_key_is_renewed_until_its_group_is_recorded(simulation):
    world = simulation.world
    world.records_groups = False
    item = world.add_host("mail").items["mail"]

    def run(playbook):
        with mock.patch.dict(os.environ, world.build_environment()):
            return playbooks.play(world.build_site(), Run(playbook))

    assert run("apply").succeeded
    key, certificate = Path(item["key"]).read_bytes(), Path(item["certificate"]).read_bytes()
    world.office.members.pop()
    world.clock.advance(days=85)

    outcome = run("apply")

    assert not outcome.succeeded and "leaving: carl" in outcome.message
    assert Path(item["key"]).read_bytes() == key and Path(item["certificate"]).read_bytes() != certificate
    run("agents")
    world.clock.advance(days=85)
    outcome = run("apply")
    assert outcome.succeeded, outcome.message
    assert Path(item["key"]).read_bytes() != key


@pytest.mark.parametrize("is_ca_on_controller", [True, False])
def test_groups_that_the_policy_refuses_stop_a_successor_but_no_overdue_renewal(simulation, is_ca_on_controller):
    world = simulation.world
    world.is_ca_on_controller = is_ca_on_controller
    item = world.add_host("mail").items["mail"]

    def run(**options):
        with mock.patch.dict(os.environ, world.build_environment()):
            return playbooks.play(world.build_site(), Run("apply", **options))

    assert run().succeeded
    key, certificate = Path(item["key"]).read_bytes(), Path(item["certificate"]).read_bytes()
    world.variables["keyops_policy"] = {"all_usages": {"minimum_threshold": 3}}
    world.clock.advance(days=89)

    for check_mode in (True, False):
        outcome = run(check_mode=check_mode)
        assert not outcome.succeeded and "minimum_threshold" in outcome.message
    assert Path(item["key"]).read_bytes() == key and not Path(item["key"] + ".next").exists()
    assert Path(item["certificate"]).read_bytes() != certificate

    del world.variables["keyops_policy"]
    before = set(simulation.ledger.observe().vault.objects)
    assert run().succeeded
    assert any(path.startswith("records/") for path in simulation.ledger.observe().vault.objects.keys() - before)
