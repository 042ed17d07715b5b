# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What would prevent a renewal does not fail a rotation that has nothing to renew."""

import pytest
from simulation.player.runs import Run

pytestmark = pytest.mark.full


@pytest.fixture(name="host")
def _host(simulation):
    host = simulation.world.add_host("www", "api")
    assert simulation.run(Run("provision")).succeeded
    return host


def assert_rotation_succeeds(simulation):
    outcome = simulation.run(Run("rotate"))
    assert outcome.succeeded, outcome.message


@pytest.mark.parametrize("options", [{"subject": "not a name"}, {"subject_alt_name": ["IP:not an address"]}])
def test_invalid_csr_options(simulation, host, options):
    host.items["api"]["request"].update(options)
    assert_rotation_succeeds(simulation)


def test_a_ca_key_that_violates_the_policy(simulation, host):
    host.variables["keyops_policy"] = {"usages": {"certificate_signing": {"protection": ["token"]}}}
    assert_rotation_succeeds(simulation)


def test_the_csr_file_of_another_item(simulation, host):
    host.items["api"]["request"]["path"] = host.items["www"]["request"]["path"]
    assert_rotation_succeeds(simulation)


def test_a_new_name_is_a_warning_until_it_is_provisioned(simulation, host):
    warning = "rotate does not apply that change"
    host.items["api"]["request"]["subject_alt_name"] = ["DNS:shop.example.com"]
    outcome = simulation.run(Run("rotate"))
    assert outcome.succeeded and warning in outcome.screen

    assert simulation.run(Run("provision")).succeeded
    assert warning not in simulation.run(Run("rotate")).screen
