# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An incident stays open for a key on a token that its search has not opened."""

import os
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from harness import prerequisites
from plays import problem_ends
from simulation import pki, runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Run

WARNING = "this run has not looked there"


@pytest.fixture
def simulation(tmp_path):
    prerequisites.require("softhsm2")
    with runner.start(tmp_path, Clock(), playbooks.play, print) as started:
        yield started


def play(simulation, run):
    """Run a playbook without the simulation's checks, which know no acceptance."""
    with mock.patch.dict(os.environ, simulation.world.build_environment()):
        return playbooks.play(simulation.world.build_site(), run)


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
def test_a_key_whose_item_is_absent_fails_the_run_until_apply_has_removed_it(simulation, name):
    host, compromise = provision(simulation, name)
    host.items[name].update(state="absent", destroy_unarchived=True)

    assert "has not found it there" not in simulation.run(compromise).screen
    assert not simulation.run(Run("status")).succeeded

    def run(added):
        return play(simulation, replace(compromise, variables={**compromise.variables, **added}))

    problem_ends.check("key-left-on-token", run, "run apply", lambda _problem: simulation.run(Run("apply")))
    assert "Unfinished" not in simulation.run(Run("status")).screen


@pytest.mark.parametrize("has_item", [True, False])
def test_a_retirement_is_unfinished_while_it_leaves_a_key_on_a_token(simulation, has_item):
    host, _compromise = provision(simulation, "hsm-tls")
    simulation.world.add_host("www")
    assert simulation.run(Run("provision")).succeeded
    item = host.items.pop("hsm-tls")
    if has_item:
        host.items["hsm-tls"] = {**item, "state": "absent"}
    retirement = Run("retire_host", {"keyops_host": host.name, "keyops_reason": "replaced"})

    for _attempt in range(2):
        (problem,) = play(simulation, retirement).problems
        assert problem.id == "key-left-on-token" and "without state: absent" in problem.text
    assert f"the retirement of {host.name} has not removed" in play(simulation, Run("status")).screen

    host.items["hsm-tls"] = item
    assert play(simulation, retirement).succeeded
    assert not host.has_key(item["key"])
    assert "Unfinished" not in play(simulation, Run("status")).screen


def test_a_token_that_another_item_names_is_searched(simulation):
    host, compromise = provision(simulation, "hsm-tls", "hsm-mail")
    host.items["hsm-tls"]["state"] = "absent"

    outcome = simulation.run(compromise)
    assert "with its token's tools" in outcome.message
    assert WARNING not in outcome.screen
