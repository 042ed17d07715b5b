# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A report passes with its duty's policy, and fails without any stanza that it uses.

test_openbao_missing_rights.py shows the same on a real server.
"""

import os
from unittest import mock

import pytest
from simulation.people import ESCROW_GROUP
from simulation.player import playbooks
from simulation.player.runs import Run
from vaults import policies
from vaults.reporting_runs import REPORTS, has_failed_with_remedy


def play(world, run, policy):
    """Run a playbook under a policy, and return its outcome and the stanzas that it has used."""
    with mock.patch.dict(os.environ, world.build_environment()), policies.enforce(policy, world.vault_path) as used:
        return playbooks.play(world.build_site(), run), used


def provision(world):
    world.add_host("mail")
    outcome, _used = play(world, Run("provision"), policies.read_policy("archiver"))
    assert outcome.succeeded, outcome.message
    for agent in world.office.list_current():
        agent.files.prove(world.vault_path)


def list_unnoticed_stanzas(world, run, duty):
    """Return the stanzas that a successful run uses, and without which it does not fail with the remedy."""
    policy = policies.read_policy(duty)
    outcome, used = play(world, run, policy)
    assert outcome.succeeded and used, outcome.message
    outcomes = {stanza: play(world, run, {**policy, stanza: []})[0] for stanza in sorted(used)}
    return [stanza for stanza, outcome in outcomes.items() if not has_failed_with_remedy(outcome)]


@pytest.mark.parametrize("report", REPORTS, ids=lambda report: report.playbook)
def test_a_report_fails_without_a_right_that_it_uses(simulation, report):
    provision(simulation.world)
    run = Run(report.playbook, report.variables, check_mode=report.check_mode)

    assert list_unnoticed_stanzas(simulation.world, run, report.duty) == []


def test_a_deposit_fails_without_a_right_that_it_uses(simulation):
    world = simulation.world
    world.office.enrol_escrow_agents(False)
    provision(world)
    world.deposit_path.parent.mkdir(mode=0o700, exist_ok=True)
    variables = {
        "keyops_deposit_group": ESCROW_GROUP,
        "keyops_deposit_file": str(world.deposit_path),
        "keyops_deposit_key": str(world.officer_key),
    }

    assert list_unnoticed_stanzas(world, Run("deposit", variables, check_mode=True), "migrator") == []
