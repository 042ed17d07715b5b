# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A shared HSM that hangs, through the real playbooks. Each call that loads its library misses the deadline."""

import os
from unittest import mock

import pytest
from ansible.errors import AnsibleConnectionFailure
from faults.outside import key_id
from simulation.hosts import TOKEN_TLS_KEY
from simulation.player import modules, playbooks
from simulation.player.runs import Run, describe_scheduled_run

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import library
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import step_deadlines
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.host_progress import HostProgress

pytestmark = pytest.mark.needs("softhsm2")


def play(world, playbook, **variables):
    world.clock.advance(minutes=1)
    with mock.patch.dict(os.environ, world.build_environment()):
        return playbooks.play(world.build_site(), Run(playbook, variables))


@pytest.fixture
def sharers(simulation):
    """Three provisioned hosts with a key on one HSM, and a key in a file each."""
    world = simulation.world
    hosts = [world.add_host() for _count in range(3)]
    for host in hosts:
        host.add_token()
        host.token = hosts[0].token
        host.add_item(TOKEN_TLS_KEY)["shared_hsm"] = "cluster"
        host.add_item("www")
    outcome = play(world, "provision")
    assert outcome.succeeded, outcome.message
    for host in hosts:
        host.configure_services()
    return hosts


@pytest.fixture
def statistics(monkeypatch):
    """What the job's callback would write after the latest task."""
    dumped = {}
    run = modules.run

    def run_and_dump(call):
        result = run(call)
        dumped.update(HostProgress().dump())
        return result

    monkeypatch.setattr(modules, "run", run_and_dump)
    return dumped


def miss_deadlines(monkeypatch):
    """Treat a host as ``ModuleRunner`` does after a missed deadline, and return the hosts that have missed one."""
    run_on_host = modules._run_on_host
    hosts = []

    def run_with_deadline(call, task, name, options, variables):
        if step_deadlines.is_silent(call.host, variables):
            raise AnsibleConnectionFailure(step_deadlines.explain_silence())
        try:
            return run_on_host(call, task, name, options, variables)
        except step_deadlines.DeadlinePassed:
            hosts.append(call.host)
            step_deadlines.note_silent(call.host, variables)
            raise AnsibleConnectionFailure(step_deadlines.explain_silence(15)) from None

    monkeypatch.setattr(modules, "_run_on_host", run_with_deadline)
    return hosts


def hang_hsm(monkeypatch):
    monkeypatch.setattr(library, "load", mock.Mock(side_effect=step_deadlines.DeadlinePassed))
    return miss_deadlines(monkeypatch)


def test_a_hung_hsm_costs_one_deadline_and_the_file_keys_are_rotated(
    simulation, sharers, statistics, monkeypatch, tmp_path
):
    paths = [host.keys_dir / "www.key" for host in sharers[1:]]
    old_ids = set(map(key_id, paths))
    simulation.world.clock.advance(days=61)
    late_hosts = hang_hsm(monkeypatch)

    outcome = play(simulation.world, "rotate", **describe_scheduled_run(tmp_path / "history.json"))

    assert late_hosts == [sharers[0].name]
    assert old_ids.isdisjoint(map(key_id, paths)), outcome.screen
    assert {failure["host"] for failure in outcome.failures} == {host.name for host in sharers}
    assert "the shared HSM cluster was not tried" in outcome.screen
    assert statistics["silent_hsms"] == ["cluster"]


def test_a_new_file_key_is_provisioned_although_the_hsm_hangs(simulation, sharers, monkeypatch):
    sharers[1].add_item("api")
    late_hosts = hang_hsm(monkeypatch)

    outcome = play(simulation.world, "provision")

    assert late_hosts == [sharers[0].name]
    assert (sharers[1].keys_dir / "api.pem").exists(), outcome.screen
    assert not outcome.succeeded


@pytest.mark.parametrize("step", ["reload", "check"])
def test_a_deadline_of_a_service_does_not_mark_the_hsm(simulation, sharers, statistics, monkeypatch, tmp_path, step):
    hung_calls = []

    def hang_on_first_host(original):
        def run(call, *arguments):
            is_service_step = step == "reload" or call.action.endswith("key_services")
            if call.host != sharers[0].name or not is_service_step:
                return original(call, *arguments)
            hung_calls.append(call.action)
            step_deadlines.note_silent(call.host, call.variables.unevaluated)
            raise AnsibleConnectionFailure(step_deadlines.explain_silence(15))

        return run

    simulation.world.clock.advance(days=61)
    if step == "reload":
        monkeypatch.setitem(modules._BUILTIN, "service", hang_on_first_host(modules._manage_service))
    else:
        monkeypatch.setattr(modules, "_run_on_host", hang_on_first_host(modules._run_on_host))

    outcome = play(simulation.world, "rotate", **describe_scheduled_run(tmp_path / "history.json"))

    assert hung_calls
    assert {failure["host"] for failure in outcome.failures} == {sharers[0].name}
    assert statistics["silent_hsms"] == []
