# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The statistics of a scheduled job name a lost key as failed, whichever playbook finds it."""

from pathlib import Path

import pytest
from simulation.player import modules, playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import Statistics


@pytest.mark.parametrize("playbook", ["apply", "archive", "provision", "rotate", "audit"])
def test_a_lost_key_is_failed_and_not_pending(simulation, monkeypatch, playbook):
    world = simulation.world
    host = world.add_host("mail")
    assert playbooks.play(world.build_site(), Run("provision")).succeeded
    path = Path(host.items["mail"]["key"])
    path.unlink()

    statistics = Statistics()
    run_module = modules.run

    def count(call):
        result = run_module(call)
        seen = {**result, "failed": False}  # the roles' failed_when applies before a callback sees the result
        statistics.take(call.action, seen, call.options, call.check_mode)
        statistics.take_keys(call.host, call.action, seen, call.check_mode)
        return result

    monkeypatch.setattr(modules, "run", count)
    variables = {
        "keyops_audit_dir": str(world.desk / "audit"),
        "keyops_audit_paths": [str(path.parent)],
        "keyops_audit_crypttab": "",
    }
    assert not playbooks.play(world.build_site(), Run(playbook, variables)).succeeded
    assert statistics.failed_keys == {host.name: [str(path)]}
    assert not any((statistics.keys or {}).values())
