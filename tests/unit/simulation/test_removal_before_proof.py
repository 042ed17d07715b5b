# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The last copy of a key leaves its host only after a quorum has proven once."""

from __future__ import annotations

from pathlib import Path

import pytest
from simulation.player.runs import Run
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.fixture(name="item")
def _item(simulation):
    """The item of an archived key whose agents have never proven."""
    simulation.owes_first_proofs = False
    host = simulation.world.add_host("mail")
    assert simulation.run(Run("provision")).succeeded
    return host.items["mail"]


def test_a_key_stays_until_a_quorum_has_proven(simulation, item):
    item["state"] = "absent"
    anna, ben, _third = simulation.world.office.list_current()
    agents.hear_only(simulation, anna)
    for check_mode in (True, False):
        assert "has ever proven" in simulation.run(Run("provision", check_mode=check_mode)).message
    assert Path(item["key"]).exists()

    agents.hear_only(simulation, ben)
    simulation.world.clock.advance(days=200)  # a proof counts however old it is
    assert simulation.run(Run("provision")).succeeded
    assert not Path(item["key"]).exists()


def test_a_rotation_succeeds_and_keeps_the_old_key(simulation, item):
    key = Path(item["key"])
    simulation.world.variables["keyops_rotate_keep"] = "1d"
    simulation.settle()
    before = times.format_time(simulation.world.clock.now())
    assert simulation.run(Run("rotate", {"keyops_rotate_before": before})).succeeded
    simulation.world.clock.advance(days=2)
    assert simulation.run(Run("rotate")).succeeded
    (old_key,) = key.parent.glob(f"{key.name}.{'?' * 16}")

    agents.exchange_letters(simulation, rounds=2)
    assert simulation.run(Run("rotate")).succeeded
    assert not old_key.exists()


def test_a_banned_key_needs_no_proof(simulation, item):
    (key,) = simulation.list_archived_keys()
    variables = {"keyops_compromised_keys": [key.key_id], "keyops_reason": "stolen"}
    assert simulation.run(Run("compromise", variables)).succeeded
    assert key not in {copy.key for copy in simulation.state.copies}
