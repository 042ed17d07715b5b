# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The report on a CA's stolen key says how to stop relying on it, and those steps work."""

import os
from pathlib import Path
from unittest import mock

import pytest
from issuers.declared_ca import declare_root_ca, sign_root_certificate
from key_files.post_quantum_files import compute_key_id, openssl
from simulation.player import playbooks
from simulation.player.runs import Run

pytestmark = pytest.mark.system


def play(world, playbook, **variables):
    with mock.patch.dict(os.environ, world.build_environment()):
        outcome = playbooks.play(world.build_site(), Run(playbook, variables))
    assert outcome.succeeded, outcome.message
    return outcome.screen


@pytest.mark.parametrize("by_certificate", [False, True])
def test_the_steps_for_a_stolen_root_replace_what_it_certified(simulation, by_certificate):
    world = simulation.world
    declare_root_ca(world)
    (ca_host,) = world.hosts
    ca = ca_host.items["ca"]
    root = ca.pop("certificate")  # otherwise the rotation waits for the new certificate
    leaf = world.add_host("api").items["api"]
    play(world, "provision")
    stolen_id = compute_key_id(Path(ca["key"]).read_bytes())
    stolen = {"keyops_compromised_certificate": root} if by_certificate else {"keyops_compromised_keys": [stolen_id]}

    report = play(world, "compromise", keyops_reason="stolen", **stolen)

    assert f"The thief can issue certificates with key {stolen_id[:16]}" in report
    assert ("Remove each self-signed certificate above" in report) == by_certificate
    assert "Nothing." not in report

    sign_root_certificate(ca, root)
    play(world, "rotate", keyops_rotate_key_ids=[compute_key_id(Path(leaf["key"]).read_bytes())])

    assert compute_key_id(Path(ca["key"]).read_bytes()) != stolen_id
    assert openssl("verify", "-no_check_time", "-CAfile", root, leaf["certificate"]).endswith(b": OK\n")
