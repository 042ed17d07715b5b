# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks pass the policy to the CA and to a recovery."""

import json
from pathlib import Path

import pytest
from faults.outside import key_id
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents

ENCRYPTED_CA = {"usages": {"certificate_signing": {"encrypted_file": "required"}}}
CA_RULE = "usages.certificate_signing.encrypted_file"
ON_TOKEN = {"usages": {"key_agreement": {"protection": ["token"]}, "key_transport": {"protection": ["token"]}}}


def play(world, playbook, **variables):
    world.clock.advance(minutes=1)
    return playbooks.play(world.build_site(), Run(playbook, variables))


def check_fails_only_for_the_ca(outcome):
    assert not outcome.succeeded and CA_RULE in outcome.message
    assert {problem.id for problem in outcome.problems} == {"ca-key-violates-policy"}, outcome.message


def read_key_id(item):
    return key_id(Path(item["key"]))


@pytest.mark.parametrize("is_ca_on_controller", [True, False])
def test_ca_against_the_policy_only_renews_and_revokes(simulation, is_ca_on_controller):
    world = simulation.world
    world.is_ca_on_controller = is_ca_on_controller
    item = world.add_host("www").items["www"]
    assert play(world, "provision").succeeded
    world.variables["keyops_policy"] = ENCRYPTED_CA

    first = read_key_id(item)
    check_fails_only_for_the_ca(play(world, "rotate", keyops_rotate_key_ids=[first]))
    stolen = read_key_id(item)
    assert stolen != first
    answered = play(world, "compromise", keyops_compromised_keys=[stolen], keyops_reason="a test")
    check_fails_only_for_the_ca(answered)
    assert read_key_id(item) != stolen

    directory = world.desk / "audit"
    scanned = world.desk if is_ca_on_controller else world.authority.key_path.parent
    play(world, "audit", keyops_audit_dir=str(directory), keyops_audit_paths=[str(scanned)])
    findings = json.loads((directory / "audit.json").read_text())["findings"]
    assert {row["place"] for row in findings if CA_RULE in row["detail"]} == {str(world.authority.key_path)}

    new_item = world.add_host("api").items["api"]
    refused = play(world, "provision")
    assert not refused.succeeded and CA_RULE in refused.message
    assert not Path(new_item["certificate"]).exists()


def test_restore_host_warns_in_both_runs(simulation):
    world = simulation.world
    host = world.add_host("mail")
    assert play(world, "provision").succeeded
    path = Path(host.items["mail"]["key"])
    path.unlink()
    world.variables["keyops_policy"] = ON_TOKEN

    assert ".protection: allows token" in play(world, "restore_host", keyops_host=host.name).screen
    play(world, "agents")
    agents.answer_all(simulation)
    play(world, "agents")
    restored = play(world, "restore_host", keyops_host=host.name)
    assert restored.succeeded and ".protection: allows token" in restored.screen and path.exists()
