# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refusals of a token key's item return remedies that work."""

import pytest
from harness import prerequisites
from simulation import runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Run


@pytest.fixture
def simulation(tmp_path):
    prerequisites.require("softhsm2")
    with runner.start(tmp_path, Clock(), playbooks.play, print) as started:
        yield started


@pytest.fixture
def item(simulation):
    host = simulation.world.add_host()
    host.add_token()
    return host.add_item("hsm-tls")


def test_a_missing_pin_is_to_be_corrected(simulation, item):
    del item["pin"]
    refused = simulation.run(Run("provision"))
    assert "pin: is missing" in refused.message
    assert [remedy["action"] for remedy in refused.remedies] == ["correct"]


def test_a_key_is_regenerated_once_its_uri_has_no_id(simulation, item):
    item["key"] = item["key"].replace(";object=", ";id=%01;object=")
    assert simulation.run(Run("provision")).succeeded
    item["regenerate"] = "always"
    (remedy,) = simulation.run(Run("provision")).remedies
    item[remedy["option"]] = remedy["value"]
    outcome = simulation.run(Run("provision"))
    assert outcome.succeeded and outcome.changed
