# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A fleet that is provisioned under the profile cnsa-2.0 passes its audit."""

import json
import os
from pathlib import Path
from unittest import mock

from auditing.cbom_reader import Cbom
from harness.ordinary_user import drop_unreadable_ssh_findings
from issuers.declared_ca import declare_root_ca
from simulation.hosts import set_algorithm
from simulation.player import playbooks
from simulation.player.runs import Run


def run(world, playbook, succeeds=True, **variables):
    world.clock.advance(minutes=1)
    with mock.patch.dict(os.environ, world.build_environment()):
        outcome = playbooks.play(world.build_site(), Run(playbook, variables))
    assert outcome.succeeded == succeeds, outcome.message or outcome.screen
    return outcome


def answer_letters(world):
    run(world, "agents", succeeds=False)  # it waits for the replies
    for agent, letter in world.office.list_waiting_letters():
        world.office.answer(agent, letter)
    run(world, "agents")


def provision_fleet(world):
    world.variables["keyops_policy"] = "cnsa-2.0"
    for agent in world.office.agents.values():
        agent.files.make_post_quantum_key(algorithm="ml-kem-1024")
    declare_root_ca(world)
    for name in ("api", "mail"):
        host = world.add_host(name)
        set_algorithm(host.items[name], is_post_quantum=True, is_strong=True)
    run(world, "provision")

    answer_letters(world)


def audit(world):
    """Return the result and the CBOM of an audit that has no finding."""
    directory = world.desk / "audit"
    run(world, "audit", keyops_audit_dir=str(directory), keyops_audit_fail_at="never")
    outcome = json.loads((directory / "audit.json").read_text())
    assert drop_unreadable_ssh_findings(outcome["findings"]) == []
    return outcome, Cbom((directory / "cbom.json").read_text())


def test_no_finding_before_and_after_a_rotation(simulation):
    world = simulation.world
    provision_fleet(world)
    outcome, cbom = audit(world)
    assert outcome["policy"] == "cnsa-2.0"
    keys = {Path(key["place"]).stem: (key["algorithm"], key["archived"]) for key in outcome["keys"]}
    assert keys == {"ca": ("ml-dsa-87", False), "api": ("ml-dsa-87", False), "mail": ("ml-kem-1024", True)}
    algorithms = [reference for reference in cbom.by_reference if reference.startswith("algorithm:")]
    assert algorithms == ["algorithm:ml-dsa-87:signature", "algorithm:ml-kem-1024:kem"]

    key_id = cbom.find("/mail.key")["id"]
    run(world, "rotate", keyops_rotate_key_ids=[key_id])
    _outcome, cbom = audit(world)
    assert cbom.find("/mail.key")["state"] == "active"
    assert cbom.resolve(f"private-key:{key_id}")["state"] == "deactivated"


def restore(world, host):
    run(world, "restore_host", keyops_host=host.name)
    answer_letters(world)
    run(world, "restore_host", keyops_host=host.name)


def lose_and_restore(world, host):
    path = Path(host.items["mail"]["key"])
    path.unlink()
    restore(world, host)
    assert path.exists()


def find_policy_violation(world, **variables):
    directory = world.desk / "audit"
    run(world, "audit", succeeds=False, keyops_audit_dir=str(directory), **variables)
    findings = json.loads((directory / "audit.json").read_text())["findings"]
    of_hosts = [finding for finding in findings if finding["place"] != str(world.authority.key_path)]
    (finding,) = (finding for finding in of_hosts if finding["id"] == "KL023")
    return finding


def test_the_requester_key_is_migrated_as_its_finding_says(simulation):
    world = simulation.world
    provision_fleet(world)
    host = world.hosts[-1]
    lose_and_restore(world, host)
    finding = find_policy_violation(world, keyops_hosts=host.name, keyops_audit_paths=[str(host.disk)])
    assert "Declare it in keyops_keys with usage: signature" in finding["remedy"]

    host.declare("requester", {"key": finding["place"], "usage": "signature", "algorithm": "ec-p384"})
    run(world, "rotate")
    lose_and_restore(world, host)

    run(world, "audit", keyops_audit_dir=str(world.desk / "audit"))


def test_a_requester_key_that_was_declared_as_ml_dsa_is_replaced(simulation):
    world = simulation.world
    host = world.add_host("mail")
    item = {"key": f"{host.disk}/state/requester.key", "usage": "signature", "algorithm": "ml-dsa-87"}
    host.declare("requester", item)
    run(world, "provision")
    path = Path(host.items["mail"]["key"])
    path.unlink()
    assert "P-384" in run(world, "restore_host", succeeds=False, keyops_host=host.name).message

    item["algorithm"] = "ec-p384"
    run(world, "rotate", succeeds=False)  # it reports the lost key, and replaces the other
    restore(world, host)

    assert path.exists()


def test_a_predecessor_needs_no_further_replacement(simulation):
    world = simulation.world
    for agent in world.office.agents.values():
        agent.files.make_post_quantum_key(algorithm="ml-kem-1024")
    item = world.add_host("mail").items["mail"]
    run(world, "provision")
    set_algorithm(item, is_post_quantum=True, is_strong=True)
    world.variables["keyops_policy"] = "cnsa-2.0"
    run(world, "rotate")

    assert "already replaced" in find_policy_violation(world)["remedy"]
