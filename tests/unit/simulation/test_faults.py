# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The outcome of a run with a fault must be as readable for the checks as any other."""

from __future__ import annotations

from types import SimpleNamespace

from simulation.faults import Fault
from simulation.player.runs import Outcome, Run, Site


def test_the_results_of_overlapping_runs_stay_on_separate_lines(tmp_path):
    def play(site: Site, _run: Run) -> Outcome:
        site.before_call()
        return Outcome(output="host1 module {}")

    world = SimpleNamespace(build_site=lambda: Site(tmp_path / "inventory", {}, {}))

    outcome = Fault("second_run", 1).play(play, world, Run("retire_host"))

    assert outcome.output.splitlines() == ["host1 module {}", "host1 module {}"]
