# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status and the audit name each recorded key that its host lacks, with a remedy that works."""

import json
from pathlib import Path

import pytest
from simulation import drill
from simulation.player.runs import Run
from simulation.remedies import registry
from simulation.remedies.registry import follow


def succeed(simulation, playbook, **variables):
    outcome = simulation.run(Run(playbook, variables))
    assert outcome.succeeded, outcome.message
    return outcome


def provision(simulation, name):
    host = simulation.world.add_host()
    item = host.add_item(name)
    succeed(simulation, "provision")
    return host, item, simulation.state.find_key(item["key"])


def audit(simulation):
    simulation.run(Run("audit"))
    (report,) = [content for path, content in simulation.state.files.items() if path.endswith("/audit.json")]
    findings = json.loads(report)["findings"]
    return [(row["id"], row["key_id"]) for row in findings if row["id"] in ("KL031", "KL055", "KL056")]


def status(simulation):
    return [(row["cause"], row["key_id"]) for row in drill.read_status_file(simulation.world)["differences"]]


def follow_recovery(simulation):
    remedy = next(remedy for remedy in simulation.last.outcome.remedies if remedy["action"] == "recover")
    registry.HANDLERS["recover"](simulation, remedy, Run("audit"))
    assert simulation.last.outcome.succeeded, simulation.last.outcome.message
    return remedy


def test_rebuilt_host_lacks_its_signing_key_until_it_is_provisioned(simulation):
    host, _item, key = provision(simulation, "www")
    host.install()
    host.add_item("api")  # never in service
    simulation.run(Run("rotate"))
    assert audit(simulation) == [("KL055", key.key_id)]
    assert status(simulation) == [("missing", key.key_id)]
    assert simulation.run(Run("status")).artifacts["keyops_result"]["counts"]["missing"] == 1
    succeed(simulation, "provision")
    assert audit(simulation) == status(simulation) == []


@pytest.mark.full
def test_key_without_a_certificate_is_missed_unless_it_was_removed(simulation):
    host = simulation.world.add_host()
    for name in ("lost", "removed"):
        host.items[name] = {"key": str(host.keys_dir / f"{name}.key"), "usage": "signature"}
    succeed(simulation, "provision")
    key = simulation.state.find_key(host.items["lost"]["key"])
    host.items["removed"]["state"] = "absent"
    succeed(simulation, "provision")
    del host.items["removed"]["state"]
    Path(host.items["lost"]["key"]).unlink()
    assert audit(simulation) == [("KL055", key.key_id)]


@pytest.mark.full
def test_key_that_a_backup_has_displaced_is_lost(simulation):
    _host, item, former = provision(simulation, "mail")
    backup = Path(item["key"]).read_bytes()
    succeed(simulation, "rotate", keyops_rotate_key_ids=[former.key_id])
    lost = simulation.state.find_key(item["key"])
    Path(item["key"]).write_bytes(backup)
    assert audit(simulation) == [("KL031", lost.key_id)]
    for playbook in ("rotate", "provision"):
        simulation.run(Run(playbook))
        assert status(simulation) == [("displaced", lost.key_id)]


@pytest.mark.full
def test_two_live_hosts_may_have_their_own_keys_for_one_owner_and_path(simulation):
    host, item, _key = provision(simulation, "backup")
    simulation.world.add_host().name = host.name
    host.install()
    host.name += "r"
    assert "not in the inventory" not in succeed(simulation, "provision").screen
    assert simulation.state.find_key(item["key"])
    assert status(simulation) == []


def replace_host(simulation):
    host, item, key = provision(simulation, "backup")
    former_name = host.name
    host.install()
    host.name += "r"
    item["lost"] = "replace"
    assert f"{former_name}, which is not in the inventory" in simulation.run(Run("provision", check_mode=True)).screen
    assert f"{former_name}, which is not in the inventory" in succeed(simulation, "provision").screen
    del item["lost"]
    assert status(simulation) == [("host_replaced", key.key_id)]
    return host, item, key, former_name


def test_replacement_recovers_the_former_key_and_is_then_expected_to_have_it(simulation):
    host, item, key, _former_name = replace_host(simulation)
    remedy = follow_recovery(simulation)
    assert status(simulation) == []

    path = json.loads(remedy["keyops_request_keys"])[0]["key"]
    host.items["old"] = {"key": path, "usage": item["usage"]}
    Path(path).unlink()
    assert audit(simulation) == [("KL031", key.key_id)]
    follow_recovery(simulation)
    assert simulation.state.find_key(path) is key


@pytest.mark.full
def test_retiring_the_former_host_ends_the_difference(simulation):
    _host, _item, key, former_name = replace_host(simulation)
    assert audit(simulation) == [("KL056", key.key_id)]
    succeed(simulation, "retire_host", keyops_host=former_name, keyops_reason="replaced", keyops_host_is_gone=True)
    assert audit(simulation) == status(simulation) == []


@pytest.mark.parametrize("action", ["recover", "set_option"])
def test_a_replacement_host_gets_no_new_key_until_the_former_one_is_settled(simulation, action):
    host, item, key = provision(simulation, "backup")
    host.install()
    host.name += "r"
    for check_mode in (True, False, False):
        outcome = simulation.run(Run("provision", check_mode=check_mode))
        assert "second-key-for-owner" in outcome.message
    assert not Path(item["key"]).exists()

    outcome.remedies = [remedy for remedy in outcome.remedies if remedy["action"] == action]
    if action == "recover":
        follow(simulation, simulation.last.run, outcome)
    else:
        item[outcome.remedies[0]["option"]] = outcome.remedies[0]["value"]
    succeed(simulation, "provision")
    assert (simulation.state.find_key(item["key"]) is key) == (action == "recover")
