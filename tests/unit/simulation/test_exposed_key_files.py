# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A managed key that other users can read fails each run until its item has a mode."""

from pathlib import Path

import pytest
from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run


@pytest.mark.parametrize(
    ("mode", "policy", "problem_id"),
    [(0o644, {}, "world-readable-key"), (0o660, {"keyops_policy": "default"}, "key-mode-violates-policy")],
)
def test_an_exposed_key_fails_the_run_until_its_item_has_a_mode(tmp_path, monkeypatch, mode, policy, problem_id):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "controller"))
    fleet = CountedFleet(tmp_path / "fleet", 1)
    item = fleet.add_key("host0", "www", "authentication")
    run = Run("apply", policy)
    assert fleet.measure(run).outcome.succeeded
    Path(item["key"]).chmod(mode)

    problems = fleet.measure(run).outcome.problems

    assert [(problem.id, problem.place) for problem in problems] == [(problem_id, item["key"])]
    item["mode"] = "0600"
    assert fleet.measure(run).outcome.succeeded
    assert Path(item["key"]).stat().st_mode & 0o777 == 0o600
