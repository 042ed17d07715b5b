# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook compromise names a stolen key on a token that its search has not opened."""

from pathlib import Path

import pytest
from cryptography import x509
from harness import prerequisites
from simulation import pki, runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Run

pytestmark = pytest.mark.system

WARNING = "this run has not looked there"


@pytest.fixture
def simulation(tmp_path):
    prerequisites.require("softhsm2")
    with runner.start(tmp_path, Clock(), playbooks.play, print) as started:
        yield started


def provision(simulation, *names):
    """Provision a host with these keys on its token, and return it with the run that reports the first as stolen."""
    host = simulation.world.add_host()
    host.add_token()
    simulation.world.office.add_wrapping_keys()
    items = [host.add_item(name) for name in names]
    assert simulation.run(Run("provision")).succeeded
    certificate = x509.load_pem_x509_certificate(Path(items[0]["certificate"]).read_bytes())
    key_id = pki.compute_key_id(certificate.public_key())
    return host, Run("compromise", {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"})


@pytest.mark.parametrize("name", ["hsm-tls", "hsm-mail"])
def test_a_key_whose_item_is_absent_is_named_until_provision_has_removed_it(simulation, name):
    host, compromise = provision(simulation, name)
    host.items[name].update(state="absent", destroy_unarchived=True)

    outcome = simulation.run(compromise)
    assert outcome.succeeded
    assert WARNING in outcome.screen
    assert "has not found it there" not in outcome.screen

    assert simulation.run(Run("provision")).succeeded
    outcome = simulation.run(compromise)
    assert outcome.succeeded
    assert WARNING not in outcome.screen


def test_a_token_that_another_item_names_is_searched(simulation):
    host, compromise = provision(simulation, "hsm-tls", "hsm-mail")
    host.items["hsm-tls"]["state"] = "absent"

    outcome = simulation.run(compromise)
    assert "with its token's tools" in outcome.message
    assert WARNING not in outcome.screen
