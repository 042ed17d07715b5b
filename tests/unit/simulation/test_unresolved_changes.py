# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status and the audit show a rollback or a revoked certificate until it is resolved, whatever has caused it."""

import json
import shlex
import sqlite3
from contextlib import ExitStack, closing
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from plays import problem_ends
from simulation import drill
from simulation.player import modules, playbooks
from simulation.player.runs import Run
from simulation.player.templating import Variables

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins, run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import sqlite

REVOKED = "KL049"
ROLLED_BACK = "KL050"
DEPARTURE = Run("compromise", {"keyops_departed_owner": "alice@example.com", "keyops_reason": "left"})


def provision(simulation, name, **options):
    host = simulation.world.add_host(name)
    host.items[name].update(options)
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    return host


def report(simulation):
    """Return the states in the status, and the audit's findings about revocations and rollbacks."""
    world = simulation.world
    playbooks.play(world.build_site(), Run("audit"))
    (path,) = world.directory.rglob("audit.json")
    findings = [row["id"] for row in json.loads(path.read_text())["findings"] if row["id"] in (REVOKED, ROLLED_BACK)]
    return [row["state"] for row in drill.read_status_file(world)["installed"]], findings


def revoke(simulation, item, module="revoked_certificates", has_vault=True):
    result = call_revocation(simulation, item, module, has_vault)
    assert result["changed"] and not result.get("failed"), result
    return result


def call_revocation(simulation, item, module, has_vault=True, **added):
    world = simulation.world
    ca = {"key": str(world.authority.key_path), "certificate": str(world.authority.certificate_path)}
    options = (
        ca if module == "revoked_certificates" else {"issuer": {"authority": ca}, "reason": "cessationOfOperation"}
    )
    if has_vault:
        options["vault"] = {"path": str(world.vault_path), "create": True}
    options["certificates"] = [Path(item["certificate"]).read_text()]
    # The action plugin itself runs, because it decides whether the vault can be written.
    variables = Variables({"inventory_hostname": "localhost", "playbook_dir": str(world.directory), **added})
    return modules.run(
        modules.Call(world.build_site(), f"keyops.lifecycle.{module}", options, variables, {}, False, None)
    )


def replace_key(simulation, item):
    return Run("rotate", {"keyops_rotate_key_ids": simulation.state.find_key(item["key"]).key_id})


@pytest.mark.parametrize("cause", ["provision", pytest.param("rotate", marks=pytest.mark.full)])
def test_a_rollback_is_shown_until_a_rotation_resolves_it(simulation, cause):
    host = provision(simulation, "api")
    item = host.items["api"]
    first_key = Path(item["key"]).read_bytes()
    host.set_service_fault("nginx", "fails")
    if cause == "provision":
        item["request"]["subject"] = "CN=other.example.com"
    assert not simulation.run(replace_key(simulation, item) if cause == "rotate" else Run("provision")).succeeded
    assert simulation.counts["3: the status shows a rollback"] == 1
    assert not simulation.run(Run("rotate")).succeeded
    assert report(simulation) == (["rolled_back"], [ROLLED_BACK])
    simulation.run(Run("audit"))
    assert simulation.counts["3: the audit shows a certificate that is rolled_back"] == 1
    screen = simulation.run(Run("status")).screen
    assert "ROLLED BACK" in screen and "keyops.lifecycle.apply" in screen

    host.set_service_fault("nginx", "")
    restored = Path(item["certificate"]).read_bytes()
    assert simulation.run(Run("rotate")).succeeded
    assert Path(item["certificate"]).read_bytes() != restored
    assert (Path(item["key"]).read_bytes() == first_key) == (cause == "provision")
    assert report(simulation) == (["valid"], [])


@pytest.mark.full
def test_a_rollback_ends_when_the_operator_removes_the_successor(simulation):
    host = provision(simulation, "api")
    host.set_service_fault("nginx", "fails")
    assert not simulation.run(replace_key(simulation, host.items["api"])).succeeded
    host.set_service_fault("nginx", "")
    for path in host.keys_dir.rglob("*.next"):
        path.unlink()
    assert playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == (["valid"], [])


def buy_certificate(world, csr, path):
    path.write_bytes(world.authority.answer(x509.load_pem_x509_csr(Path(csr).read_bytes())))


@pytest.mark.full
def test_a_rollback_fails_every_rotation_while_the_successor_waits_for_another_certificate(simulation):
    world = simulation.world
    host = provision(simulation, "api")
    item = host.items["api"]
    item["issuer"] = False
    assert playbooks.play(world.build_site(), replace_key(simulation, item)).succeeded
    csr, reply = item["request"]["path"] + ".next", Path(item["certificate"] + ".next")
    buy_certificate(world, csr, reply)
    host.set_service_fault("nginx", "fails")
    assert "were restored" in playbooks.play(world.build_site(), Run("rotate")).message

    host.set_service_fault("nginx", "")
    reply.unlink()
    for check_mode in (True, False):
        outcome = playbooks.play(world.build_site(), Run("rotate", check_mode=check_mode))
        assert not outcome.succeeded and "rolled back" in outcome.message and str(reply) in outcome.message
    assert report(simulation) == (["rolled_back"], [ROLLED_BACK])

    buy_certificate(world, csr, reply)
    assert playbooks.play(world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == (["valid"], [])


@pytest.mark.full
def test_a_rollback_ends_when_the_operator_removes_the_supplied_certificate(simulation):
    world = simulation.world
    host = provision(simulation, "api")
    item = host.items["api"]
    item.update(issuer=False, reuse_key=True)
    installed = Path(item["certificate"]).read_bytes()
    supplied = Path(item["certificate"] + ".next")
    buy_certificate(world, item["request"]["path"], supplied)
    host.set_service_fault("nginx", "fails")
    rejected = playbooks.play(world.build_site(), Run("rotate"))
    assert f"installs {supplied} again" in rejected.screen and "to withdraw the change, remove it" in rejected.screen
    assert report(simulation) == (["rolled_back"], [ROLLED_BACK])

    host.set_service_fault("nginx", "")
    supplied.unlink()
    assert playbooks.play(world.build_site(), Run("rotate")).succeeded
    assert Path(item["certificate"]).read_bytes() == installed
    assert report(simulation) == (["valid"], [])


@pytest.mark.full
def test_the_rollback_of_a_key_without_a_certificate_is_shown(simulation, tmp_path):
    world = simulation.world
    host = world.add_host("smime")
    item = host.items["smime"]
    del item["certificate"], item["request"]
    item["verify"] = {"command": ["test", "-e", str(tmp_path / "works")], "timeout": 1}
    (tmp_path / "works").touch()
    assert simulation.run(Run("provision")).succeeded

    (tmp_path / "works").unlink()
    for run in (replace_key(simulation, item), Run("rotate")):
        assert "were restored" in playbooks.play(world.build_site(), run).message
        assert report(simulation) == (["rolled_back"], [ROLLED_BACK])
    (tmp_path / "works").touch()
    assert playbooks.play(world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == ([], [])


@pytest.mark.parametrize(
    "module",
    [
        "revoked_certificates",
        pytest.param("issuer_revocation", marks=pytest.mark.full),
    ],
)
def test_a_plain_revocation_is_shown_and_resolved_without_the_cas_records(simulation, module):
    simulation.world.is_ca_on_controller = False
    revoke(simulation, provision(simulation, "api").items["api"], module)
    assert report(simulation) == (["revoked"], [REVOKED])
    assert playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == (["valid"], [])


@pytest.mark.full
@pytest.mark.parametrize("module", ["revoked_certificates", "issuer_revocation"])
def test_a_vault_that_cannot_be_opened_for_writing_does_not_stop_a_revocation(simulation, module):
    refusal = sqlite3.OperationalError("attempt to write a readonly database")
    item = provision(simulation, "api").items["api"]

    def revoke_again(variables):
        with closing(run_logins.RunMemory()) as memory, mock.patch.object(run_logins, "_run", memory):
            assert not call_revocation(simulation, item, module, **variables).get("failed")
            problems = run_problems.read()
        return problem_ends.CallVerdict(not problems, problems)

    with ExitStack() as fault:
        fault.enter_context(mock.patch.object(sqlite, "_enable_wal", side_effect=refusal))  # root ignores a file's mode
        problem_ends.check("vault-not-updated", revoke_again, "repeat the same", lambda _problem: fault.close())
    assert report(simulation)[0] == ["revoked"]


@pytest.mark.full
def test_a_revocation_that_only_the_ca_knows_reaches_the_status_through_a_failed_rotation(simulation):
    item = provision(simulation, "api").items["api"]
    revoke(simulation, item, has_vault=False)
    assert report(simulation)[1] == [REVOKED]
    Path(item["key"]).with_name("link").hardlink_to(item["key"])
    assert not playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == (["revoked"], [REVOKED])


@pytest.mark.full
def test_a_departed_persons_item_is_exempt_until_it_is_reassigned(simulation):
    item = provision(simulation, "alice").items["alice"]
    assert simulation.run(DEPARTURE).succeeded
    assert simulation.counts["3: the status shows a revoked certificate"] == 1
    assert report(simulation) == (["withdrawn"], [])
    item["key_owner"] = "bob@example.com"
    assert report(simulation)[1] == [REVOKED]
    simulation.run(Run("provision"))
    assert report(simulation) == (["revoked"], [REVOKED])

    item["key_owner"] = "alice@example.com"
    assert playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert report(simulation) == (["withdrawn"], [])


def test_the_request_for_a_departed_persons_lost_key_names_that_person(simulation):
    item = provision(simulation, "alice").items["alice"]
    assert simulation.run(DEPARTURE).succeeded
    item["key_owner"] = "bob@example.com"
    Path(item["key"]).unlink()

    message = simulation.run(Run("provision")).message
    playbooks.play(simulation.world.build_site(), Run("audit"))
    (path,) = simulation.world.directory.rglob("audit.json")
    (finding,) = [row for row in json.loads(path.read_text())["findings"] if row["id"] == "KL031"]

    command = message[message.index("ansible-playbook") :]
    assert "'alice@example.com', who has left" in message
    assert finding["remedy"].endswith(command)
    variables = dict(word.split("=") for word in shlex.split(command) if word.startswith("keyops_"))
    assert simulation.run(Run("request", variables)).succeeded


@pytest.mark.full
def test_an_item_is_also_reassigned_by_the_owner_of_its_host(simulation):
    host = provision(simulation, "alice")
    assert simulation.run(DEPARTURE).succeeded
    item = host.items["alice"]
    del item["key_owner"]
    item["request"] = {**item["request"], "subject": "CN=Bob", "subject_alt_name": ["email:bob@example.com"]}
    host.variables["keyops_key_owner"] = "bob@example.com"
    playbooks.play(simulation.world.build_site(), Run("provision"))
    assert report(simulation) == (["revoked"], [REVOKED])


@pytest.mark.full
def test_a_departed_persons_item_with_a_service_is_not_exempt(simulation):
    host = provision(simulation, "alice")
    assert simulation.run(DEPARTURE).succeeded
    host.items["alice"]["restart"] = ["gateway"]
    assert not playbooks.play(simulation.world.build_site(), Run("rotate")).succeeded
    assert report(simulation)[1] == [REVOKED]
