# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tasks that one more host costs. Ansible forks a worker for each, even for a skipped task or an include."""

from pathlib import Path
from unittest import mock

import pytest
from faults.outside import key_id
from plays.counted_fleet import CountedFleet
from simulation.player.playbooks import _Player
from simulation.player.runs import Run

pytestmark = pytest.mark.system


@pytest.fixture
def fleet(tmp_path: Path) -> CountedFleet:
    """Two hosts, each with a key that a CA on another host is to certify."""
    fleet = CountedFleet(tmp_path / "fleet", 2)
    assert fleet.measure(Run("provision", limit="ca")).outcome.succeeded
    for host in fleet.names:
        fleet.add_key(host, "mail", "key_agreement", ca_host="ca")
    return fleet


def count_tasks(fleet: CountedFleet, run: Run) -> int:
    """Run a playbook, and return the number of workers that Ansible would fork for the last host."""
    with (
        mock.patch.object(_Player, "_run_task", autospec=True, side_effect=_Player._run_task) as tasks,
        mock.patch.object(_Player, "_include", autospec=True, side_effect=_Player._include) as includes,
    ):
        outcome = fleet.measure(run).outcome
    assert outcome.succeeded, outcome.message

    count = 0
    for call in tasks.call_args_list + includes.call_args_list:
        _player, task, action, hosts, _scope = call.args
        if "host1" in hosts and not task.get("run_once") and ".import_" not in action:
            count += 1
    return count


def test_the_tasks_of_one_more_host_are_limited(fleet: CountedFleet) -> None:
    assert count_tasks(fleet, Run("provision")) == 13
    assert count_tasks(fleet, Run("provision")) == 2
    assert count_tasks(fleet, Run("archive")) == 2
    assert count_tasks(fleet, Run("rotate")) == 3
    key_ids = [key_id(fleet.directory / host / "mail.key") for host in fleet.names]
    assert count_tasks(fleet, Run("rotate", {"keyops_rotate_key_ids": key_ids})) == 15


def test_a_host_fails_for_the_crl_that_another_could_not_renew(fleet: CountedFleet) -> None:
    assert fleet.measure(Run("provision")).outcome.succeeded
    Path(fleet.root["certificate"]).unlink()

    failures = fleet.measure(Run("rotate", limit="host0,host1")).outcome.failures

    assert [failure["host"] for failure in failures] == fleet.names
    assert all("cannot renew its CRL" in failure["msg"] for failure in failures)


def test_a_host_with_another_ca_asks_that_itself(fleet: CountedFleet) -> None:
    fleet.root = fleet.declare("ca", "second", "ca", "self_signed")
    fleet.add_key("host1", "web", "signature", ca_host="ca")
    assert fleet.measure(Run("provision")).outcome.succeeded
    Path(fleet.root["certificate"]).unlink()

    [failure] = fleet.measure(Run("rotate", limit="host0,host1")).outcome.failures

    assert failure["host"] == "host1"
    assert "cannot renew its CRL" in failure["msg"]
