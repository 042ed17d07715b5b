# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A managed key that other users can read fails each run until its item has a mode."""

from pathlib import Path

import pytest
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run


@pytest.fixture(name="fleet")
def _fleet(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "controller"))
    return CountedFleet(tmp_path / "fleet", 1)


def expose_key(fleet, mode, **variables):
    """Return the item of a managed key that has this mode, and the function that runs ``apply``."""
    item = fleet.add_key("host0", "www", "authentication")

    def apply(added):
        return fleet.measure(Run("apply", {**variables, **added})).outcome

    assert apply({}).succeeded
    Path(item["key"]).chmod(mode)
    return item, apply


def test_a_key_that_all_can_read_fails_the_run_until_its_item_has_a_mode(fleet):
    item, apply = expose_key(fleet, 0o644)
    assert [problem.place for problem in apply({}).problems] == [item["key"]]

    problem_ends.check("world-readable-key", apply, "mode", lambda _problem: item.update(mode="0600"))

    assert Path(item["key"]).stat().st_mode & 0o777 == 0o600


def test_a_mode_against_the_policy_fails_the_run_until_the_item_has_a_mode(fleet):
    item, apply = expose_key(fleet, 0o660, keyops_policy="default")
    assert [problem.place for problem in apply({}).problems] == [item["key"]]

    problem_ends.check("key-mode-violates-policy", apply, "mode", lambda _problem: item.update(mode="0600"))

    assert Path(item["key"]).stat().st_mode & 0o777 == 0o600
