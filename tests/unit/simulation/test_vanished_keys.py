# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whichever playbook finds that a signing key has vanished, its summary and the status name the key."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from simulation import exit_table
from simulation.exit_table import Table
from simulation.world import World


def build(world: World) -> None:
    world.add_host("www", "mail")
    exit_table.run(world, "apply")


@pytest.fixture(name="web_server", scope="module")
def _web_server() -> Iterator[Table]:
    with exit_table.prepare("apply", build) as table:
        yield table


@pytest.mark.parametrize("playbook", ["apply", "provision", "rotate"])
def test_a_vanished_key_is_reported_as_missing_until_it_is_replaced(web_server, playbook):
    with web_server.restore() as fleet:
        item = fleet.get_item("host1", "www")
        Path(item["key"]).unlink()

        outcome = fleet.play(playbook)

        assert [failure["error_class"] for failure in outcome.failures] == ["KeyLost"]
        assert f"{item['key']}: MISSING" in outcome.screen
        assert f"MISSING KEYS     host1:{item['key']}" in fleet.play("status").screen

        item["lost"] = "replace"
        assert "certificates of vanished keys are still valid" in fleet.succeed("apply").screen
        assert "MISSING KEYS" not in fleet.play("status").screen
