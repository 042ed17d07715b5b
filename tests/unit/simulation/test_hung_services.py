# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What later runs do with a restart that has missed its deadline."""

from dataclasses import replace
from pathlib import Path

from simulation.player import modules
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.step_deadlines import ServiceOverdue


def hang_in_rotation(simulation, name, service):
    """Rotate a key whose service hangs, and another key. Return the host and the first key's former certificate."""
    host = simulation.world.add_host(name, "api")
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    simulation.world.clock.advance(days=70)
    former = Path(host.items[name]["certificate"]).read_bytes()
    host.manager.write(service, replace(host.manager.read(service), fault="outlasts", has_history=True))

    outcome = simulation.run(Run("rotate"))

    assert not outcome.succeeded and "UNREACHABLE" not in outcome.screen
    assert host.manager.get_served_path("api").read_bytes() == Path(host.items["api"]["certificate"]).read_bytes()
    host.set_service_fault(service, "")
    return host, former


def test_a_late_failure_is_rolled_back_without_another_attempt(simulation):
    host, former = hang_in_rotation(simulation, "shop", "haproxy")
    assert "haproxy has not finished an earlier" in simulation.run(Run("rotate")).message
    host.manager.finish_job("haproxy", succeeds=False)
    loads = host.manager.read("haproxy").loads

    assert not simulation.run(Run("rotate")).succeeded

    assert Path(host.items["shop"]["certificate"]).read_bytes() == former
    assert (host.manager.read("haproxy").state, host.manager.read("haproxy").loads) == ("active", loads + 1)
    assert simulation.run(Run("rotate")).succeeded


def test_a_late_success_completes_the_rotation_without_another_restart(simulation):
    host, _former = hang_in_rotation(simulation, "shop", "haproxy")
    host.manager.finish_job("haproxy", succeeds=True)
    loads = host.manager.read("haproxy").loads

    outcome = simulation.run(Run("rotate"))

    assert outcome.succeeded and "haproxy restarted, not checked" in outcome.screen
    assert host.manager.read("haproxy").loads == loads


def test_a_key_that_cannot_be_restored_is_tried_again_after_a_late_failure(simulation):
    host, former = hang_in_rotation(simulation, "mail", "gateway")
    host.manager.finish_job("gateway", succeeds=False)

    assert simulation.run(Run("rotate")).succeeded

    assert host.manager.read("gateway").state == "active"
    assert Path(host.items["mail"]["certificate"]).read_bytes() != former


def test_a_check_that_misses_its_deadline_fails_only_its_own_key(simulation, monkeypatch):
    host = simulation.world.add_host("www", "shop")
    assert simulation.run(Run("provision")).succeeded
    simulation.world.clock.advance(days=70)
    run_on_host = modules._run_on_host

    def hang_in_check(call, task, name, options, variables):
        if options.get("step") == "confirm" and any(item.get("verify") for item in options["keys"]):
            raise ServiceOverdue(40)
        return run_on_host(call, task, name, options, variables)

    with monkeypatch.context() as patches:
        patches.setattr(modules, "_run_on_host", hang_in_check)
        outcome = simulation.run(Run("rotate"))

    assert "the check of nginx gave no answer within 40 seconds" in outcome.message
    assert "restored" not in outcome.message and host.items["shop"]["key"] not in outcome.message
    assert simulation.run(Run("rotate")).succeeded
