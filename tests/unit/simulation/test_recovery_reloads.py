# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The service of a recovered key is reloaded once, also if the run that recovers the key is killed."""

import shutil
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.services import Service
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.age.installation import IdentityTargets
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.installation import FileTargets

HOST = {"keyops_host": "host1"}
APPLY = Run("apply", {"keyops_apply_recover": True})
RECOVER = Run("recover", HOST)


class LostKey:
    """A host whose service has lost its key. The agents have approved the recovery."""

    def __init__(self, simulation, **options):
        self.world = simulation.world
        self.host = self.world.add_host()
        self.path = Path(self.host.keys_dir, "orders.key")
        self.item = {"key": str(self.path), "usage": "key_agreement", "reload": "shop", **options}
        self.host.manager.write("shop", Service(state="active"))
        self.play(Run("apply"))
        self.path.unlink()
        self.play(Run("request", {**HOST, "keyops_reason": "a test"}))
        agents.exchange_letters(simulation, rounds=1)
        self.host.manager.write("shop", Service(state="active"))

    def play(self, run):
        site = self.world.build_site()
        site.hosts["host1"]["keyops_keys"] = [self.item]
        outcome = playbooks.play(site, run)
        assert outcome.succeeded, outcome.message

    def count_reloads(self):
        return self.host.manager.read("shop").loads


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize(
    ("run", "options"), [(APPLY, {}), (RECOVER, {}), (APPLY, {"format": "age", "algorithm": "x25519"})]
)
def test_the_run_after_a_killed_recovery_reloads_the_service(simulation, run, options):
    lost = LostKey(simulation, **options)
    writes = [(FileTargets, "install"), (IdentityTargets, "install")]
    assert run_until_step(lambda: lost.play(run), 1, writes).was_killed
    assert lost.path.exists() and lost.count_reloads() == 0

    lost.play(run)
    assert lost.count_reloads() == 1
    lost.play(run)
    assert lost.count_reloads() == 1


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("run", [APPLY, RECOVER])
def test_a_host_without_a_note_of_its_service_reloads_it_once(simulation, run):
    lost = LostKey(simulation)
    (notes,) = lost.host.disk.glob("state/served")
    shutil.rmtree(notes)

    lost.play(run)
    assert lost.count_reloads() == 1


@pytest.mark.full
def test_a_damaged_note_stops_no_recovery(simulation):
    lost = LostKey(simulation)
    (note,) = lost.host.disk.glob("state/served/*.json")
    note.write_text("damaged")

    with pytest.raises(AssertionError, match="remove it, reload the services"):
        lost.play(RECOVER)
    assert lost.path.exists()
