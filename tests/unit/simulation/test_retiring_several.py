# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook retire_host with several hosts. host1 and host2 share the key www, and host2 has one of its own."""

from __future__ import annotations

from pathlib import Path

import pytest
from cryptography import x509
from simulation import history, runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run


class Fleet:
    def __init__(self, simulation: runner.Simulation) -> None:
        self.simulation = simulation
        self.world = simulation.world
        self.first = self.world.add_host("www")
        self.second = self.world.add_host("smtp")
        assert simulation.run(Run("provision")).succeeded
        self.second.copy_key(self.first, "www")
        assert simulation.run(Run("provision")).succeeded
        self.serials = {}
        for name, item in self.second.items.items():
            self.serials[name] = x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()).serial_number

    def retire(self, hosts="host1,host2", limit=None, check_mode=False, **variables) -> Outcome:
        variables.update(keyops_host=hosts, keyops_reason="fewer hosts")
        return self.simulation.run(Run("retire_host", variables, limit, check_mode))

    def list_retired(self) -> list[str]:
        return [name for name in ("host1", "host2") if self.simulation.state.vault.is_out_of_service(name)]

    def list_revoked(self) -> list[str]:
        return sorted(name for name, serial in self.serials.items() if serial in self.simulation.state.revoked)

    def assert_refused(self, outcome: Outcome, cause: str) -> None:
        assert cause in outcome.message
        assert (outcome.changed, self.list_retired(), self.list_revoked()) == (False, [], [])


@pytest.fixture
def fleet():
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as simulation:
        yield Fleet(simulation)


def test_a_key_that_only_the_retiring_hosts_share_is_revoked_as_predicted(fleet):
    predicted = fleet.retire(check_mode=True)
    assert f"{fleet.serials['www']:x}" in predicted.screen and "Not revoked" not in predicted.screen
    assert fleet.list_retired() == []

    assert fleet.retire(["host1", "host2"]).succeeded
    assert (fleet.list_retired(), fleet.list_revoked()) == (["host1", "host2"], ["smtp", "www"])
    assert not [*fleet.first.keys_dir.glob("*.key"), *fleet.second.keys_dir.glob("*.key")]

    fleet.world.hosts = [fleet.first, fleet.second]
    repeated = fleet.retire()
    assert repeated.succeeded and not repeated.changed


def test_a_host_that_fails_its_check_keeps_the_shared_certificate(fleet):
    fleet.second.is_reachable = False
    assert "other hosts have the key" in fleet.retire(check_mode=True).screen
    assert [failure["host"] for failure in fleet.retire().failures] == ["host2"]
    assert (fleet.list_retired(), fleet.list_revoked()) == (["host1"], [])

    fleet.second.is_reachable = True
    assert fleet.retire().succeeded
    assert fleet.list_revoked() == ["smtp", "www"]


def test_a_mistake_changes_nothing_on_any_host(fleet):
    fleet.assert_refused(fleet.retire("host1, hots2"), "no host hots2")
    fleet.assert_refused(fleet.retire("host1,host*"), "no host host*")
    fleet.assert_refused(fleet.retire([], keyops_host_is_gone=True), "keyops_host is empty")
    fleet.assert_refused(fleet.retire("hots2,host1", keyops_host_is_gone=True), "nor the vault has 'hots2'")
    fleet.assert_refused(fleet.retire(limit="host1"), "with --limit host1,host2,")
    limited = fleet.retire("host1,old", limit="host2", keyops_host_is_gone=True)
    fleet.assert_refused(limited, "with --limit host2,host1,localhost,")
    by_hand = f"{fleet.serials['smtp']:x},abc"
    fleet.assert_refused(fleet.retire(keyops_revoked_by_hand=by_hand), "has the serial number abc")


def test_a_serial_number_may_belong_to_any_of_the_hosts(fleet):
    assert fleet.retire(keyops_revoked_by_hand=[f"{serial:x}" for serial in fleet.serials.values()]).succeeded
    assert (fleet.list_retired(), fleet.list_revoked()) == (["host1", "host2"], [])


@pytest.mark.parametrize("unlisted", [1, 2])
def test_hosts_that_are_gone_are_retired_and_return_together(fleet, unlisted):
    fleet.world.add_host("api")  # the inventory must still have the issuer
    del fleet.world.hosts[:unlisted]
    assert fleet.retire(keyops_host_is_gone=True).succeeded
    assert (fleet.list_retired(), fleet.list_revoked()) == (["host1", "host2"], ["smtp", "www"])

    assert "host3 is not retired" in fleet.retire("host1,host3", keyops_rebuilt=True).message
    assert fleet.list_retired() == ["host1", "host2"]
    assert fleet.retire(keyops_rebuilt=True).succeeded
    assert fleet.list_retired() == []
