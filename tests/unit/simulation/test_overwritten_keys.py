# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archived key that an unknown key has overwritten is reported until it is back or given up."""

import json
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from plays import problem_ends
from simulation import pki
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.remedies import registry
from simulation.services import OTHER_PASSPHRASE
from simulation.world import KEY_LAYOUTS

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

CAUSE = "was overwritten by"


def succeed(simulation, playbook, **variables):
    outcome = simulation.run(Run(playbook, variables))
    assert outcome.succeeded, outcome.message
    return outcome.screen


def fail(simulation, playbook, **variables):
    outcome = simulation.run(Run(playbook, variables))
    assert {problem.id for problem in outcome.problems} == {"archived-key-overwritten"}
    return outcome.message


def write_key(item):
    key = rsa.generate_private_key(65537, 2048)
    path = Path(item["key"])
    path.touch(0o600)
    encryption = serialization.BestAvailableEncryption(item["passphrase"].encode())
    path.write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption))


def archive_application_key(simulation):
    host = simulation.world.add_host()
    item = {"key": str(host.keys_dir / "data.key"), "usage": "key_transport", "accept_declared_usage": True}
    item["passphrase"] = OTHER_PASSPHRASE  # so that the audit cannot read a recovered copy
    host.items["data"] = item
    write_key(item)
    succeed(simulation, "archive")
    return item, simulation.state.find_key(item["key"]).key_id


def audit(simulation):
    simulation.run(Run("audit"))
    (report,) = [content for path, content in simulation.state.files.items() if path.endswith("/audit.json")]
    findings = json.loads(report)["findings"]
    return [(row["id"], row["key_id"]) for row in findings if row["id"] in ("KL031", "KL055", "KL061", "KL064")]


def test_overwritten_key_is_reported_until_it_is_recovered(simulation):
    item, former_id = archive_application_key(simulation)
    write_key(item)
    new_content = Path(item["key"]).read_bytes()
    assert audit(simulation) == [("KL064", former_id)]
    assert CAUSE in fail(simulation, "archive")
    assert CAUSE in fail(simulation, "apply")
    status = simulation.run(Run("status"))
    assert not status.succeeded and "KL064" in status.message and "lifecycle.request" in status.screen
    assert audit(simulation) == [("KL064", former_id)]
    assert not simulation.last.outcome.succeeded

    remedy = next(remedy for remedy in simulation.last.outcome.remedies if remedy["action"] == "recover")
    registry.HANDLERS["recover"](simulation, remedy, Run("audit"))
    assert simulation.last.outcome.succeeded, simulation.last.outcome.message
    assert Path(item["key"]).read_bytes() == new_content
    assert audit(simulation) == []
    succeed(simulation, "status")
    succeed(simulation, "archive")
    assert audit(simulation) == []


def test_both_reports_fail_for_an_overwritten_key_of_a_teams_play(simulation):
    item, former_id = archive_application_key(simulation)
    simulation.world.key_layout = KEY_LAYOUTS["all"]
    simulation.world.has_own_list = True
    succeed(simulation, "apply")
    write_key(item)
    assert CAUSE in fail(simulation, "apply")

    assert "KL064" in simulation.run(Run("status")).message
    assert audit(simulation) == [("KL064", former_id)]

    item["lost"] = "replace"
    succeed(simulation, "apply")
    succeed(simulation, "status")


@pytest.mark.parametrize("playbook", ["apply", "provision"])
def test_the_status_fails_for_a_lost_key_that_has_no_certificate(simulation, playbook):
    item, _key_id = archive_application_key(simulation)
    backup = Path(item["key"]).rename(simulation.world.hosts[0].disk / "backup.key")
    assert not simulation.run(Run(playbook)).succeeded

    assert "KL031" in simulation.run(Run("status")).message

    backup.rename(item["key"])
    succeed(simulation, playbook)
    succeed(simulation, "status")


@pytest.mark.parametrize("has_certificate", [False, True])
@pytest.mark.parametrize("playbook", ["apply", pytest.param("provision", marks=pytest.mark.full)])
def test_the_status_fails_for_an_overwritten_key_whose_successor_is_refused(simulation, playbook, has_certificate):
    item = simulation.world.add_host("backup").items["backup"]
    item["passphrase"] = OTHER_PASSPHRASE
    if not has_certificate:
        del item["certificate"], item["request"]
    succeed(simulation, playbook)
    write_key(item)  # nothing shows its usage
    assert not simulation.run(Run(playbook)).succeeded  # with a certificate, apply also replaces the unknown key

    status = simulation.run(Run("status"))
    assert "KL064" in status.message and "lifecycle.request" in status.screen

    item["lost"] = "replace"
    Path(item["key"]).unlink()
    simulation.run(Run(playbook))  # the refused key may still be there as an old one
    succeed(simulation, "status")


@pytest.mark.full
def test_giving_up_the_former_key_keeps_the_new_one_expected(simulation):
    item, _former_id = archive_application_key(simulation)
    write_key(item)
    assert CAUSE in fail(simulation, "provision")
    new_id = simulation.state.find_key(item["key"]).key_id
    item["lost"] = "replace"
    assert simulation.run(Run("provision", check_mode=True)).succeeded
    succeed(simulation, "provision")
    del item["lost"]
    succeed(simulation, "apply")
    succeed(simulation, "status")
    assert audit(simulation) == []
    Path(item["key"]).unlink()
    assert audit(simulation) == [("KL031", new_id)]


@pytest.mark.full
def test_rotation_fails_for_the_overwritten_key_and_does_not_hide_it(simulation):
    item, former_id = archive_application_key(simulation)
    write_key(item)
    succeed(simulation, "status")  # the simulation reads its hosts after each run
    new_id = simulation.state.find_key(item["key"]).key_id
    assert CAUSE in fail(simulation, "rotate", keyops_rotate_key_ids=[new_id])
    assert audit(simulation) == [("KL064", former_id)]


@pytest.mark.full
@pytest.mark.parametrize("change", ["rotation", "regenerate", "lost", "overwritten with lost"])
def test_replacement_that_the_operator_asked_for_is_not_reported(simulation, change):
    item, former_id = archive_application_key(simulation)
    declared = dict(item)
    if change == "rotation":
        screen = succeed(simulation, "rotate", keyops_rotate_key_ids=[former_id])
    else:
        if change == "regenerate":
            item.update(regenerate="full_idempotence", algorithm="rsa3072")
        else:
            item["lost"] = "replace"
            Path(item["key"]).unlink()
        if change == "overwritten with lost":
            write_key(item)
        screen = succeed(simulation, "provision")
    item.clear()
    item.update(declared)
    assert simulation.state.find_key(item["key"]).key_id != former_id
    assert CAUSE not in screen
    with open_vault({"backend": "sqlite", "path": str(simulation.world.vault_path)}, False) as vault:
        expected = location_notes.find_expected(vault, "host1")
    assert expected and not location_notes.list_superseded(expected), "idle runs would read the whole history"
    assert audit(simulation) == []


@pytest.mark.parametrize("remedy", ["lost: replace", pytest.param("request", marks=pytest.mark.full)])
def test_a_key_that_a_backup_has_overwritten_is_a_problem_with_an_end(simulation, remedy):
    item, former_id = archive_application_key(simulation)
    backup = Path(item["key"]).read_bytes()
    succeed(simulation, "rotate", keyops_rotate_key_ids=[former_id])
    Path(item["key"]).write_bytes(backup)
    fail(simulation, "apply")

    def follow_remedy(problem):
        if remedy == "request":
            step = next(step for step in problem.remedies if step["action"] == "recover")
            registry.HANDLERS["recover"](simulation, {**step, "from": problem.host}, Run("apply"))
        else:
            item["lost"] = "replace"
            succeed(simulation, "apply")
            del item["lost"]

    problem_ends.check(
        "archived-key-overwritten", lambda added: simulation.run(Run("archive", added)), remedy, follow_remedy
    )
    assert Path(item["key"]).read_bytes() == backup


def test_an_old_key_that_cannot_be_archived_is_a_problem_until_it_is_moved(simulation):
    item, _key_id = archive_application_key(simulation)
    path = Path(item["key"])
    unknown = path.with_name("unknown.key")
    write_key({**item, "key": str(unknown)})
    public_key = serialization.load_pem_private_key(unknown.read_bytes(), OTHER_PASSPHRASE.encode()).public_key()
    old_file = unknown.rename(f"{path}.{pki.compute_key_id(public_key)[:16]}")

    problem_ends.check(
        "old-key-refused",
        lambda added: playbooks.play(simulation.world.build_site(), Run("archive", added)),
        "move the key",
        lambda _problem: old_file.rename(path.parent.parent / "kept.key"),
    )
