# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks try a rejected PIN once, work around a failing token, and renew keys that a URI selects by ID."""

import json
import re
import shutil
from pathlib import Path
from unittest import mock

import pkcs11
import pytest
from cryptography import x509
from harness import prerequisites
from hsm import in_process
from hsm.tokens import SOFTHSM
from simulation import pki, token_reader, tokens
from simulation.faults import Fault
from simulation.hosts import TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.runner import Manner

from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import switch_notes

WRONG_PIN = "not-the-pin"
CKR_PIN_INCORRECT = 0xA0


@pytest.fixture(name="world")
def _world(simulation, monkeypatch):
    prerequisites.require("softhsm2")
    for name, value in simulation.world.build_environment().items():
        monkeypatch.setenv(name, value)
    simulation.world.office.add_wrapping_keys()
    return simulation.world


@pytest.fixture(name="rejections")
def _rejections(world):
    with in_process.count_rejected_pins(SOFTHSM) as rejections:
        yield rejections


def play(world, playbook, **variables):
    world.clock.advance(minutes=1)
    return playbooks.play(world.build_site(), Run(playbook, variables))


def add_host(world, *names):
    host = world.add_host()
    host.add_token()
    for name in names:
        host.add_item(name)
    return host


def add_card(host):
    """Give a host a second token, and return the item of a decryption key on it."""
    card = tokens.Token(host.directory / "card", "card")
    shutil.copytree(card.store, host.token.store, dirs_exist_ok=True)
    item = {"key": card.locate("notes"), "pin": token_reader.PIN, "usage": "key_agreement", "algorithm": "ec-p256"}
    host.items["notes"] = item
    return item


def find_key_id(host, label):
    return next((key.key_id for key in host.token.read_objects() if key.private_key and key.label == label), None)


@pytest.mark.parametrize(
    ("fault", "cause"), [("pin", "rejected this PIN"), ("absent", "no token has"), ("library", "no PKCS#11 library")]
)
def test_failing_token_blocks_no_other_key(world, rejections, fault, cause):
    host = add_host(world)
    item = add_card(host)
    host.items["other"] = {**item, "key": host.token.locate("other")}
    host.items["file"] = {"key": str(host.keys_dir / "file.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    certificate = Path(host.add_item("smime")["certificate"])
    if fault == "pin":
        item["pin"] = WRONG_PIN
    elif fault == "absent":
        item["key"] = item["key"].replace("token=card", "token=gone")
    else:
        item["key"] = item["key"].replace(SOFTHSM, str(host.directory / "missing.so"))
    host.variables["keyops_tokens"] = [
        {"uri": item["key"].replace(";object=notes", ""), "pin": item["pin"], "so_pin": tokens.SO_PIN},
        {"uri": host.token.locate(), "pin": token_reader.PIN},
    ][fault == "absent" :]

    host.items["file"].update(archive=False)
    outcome = play(world, "provision")
    assert cause in outcome.message and WRONG_PIN not in outcome.output
    assert find_key_id(host, "other") and certificate.exists()

    del host.items["file"]["archive"]
    outcome = play(world, "archive")
    assert cause in outcome.message
    (archived,) = re.findall(r"^\S+ keyops.lifecycle.key_archive (.*)", outcome.output, re.MULTILINE)
    rows = json.loads(archived)["results"]
    assert [(row["state"], row["changed"]) for row in rows] == [("archived", False), ("archived", True)]

    first_key_id = find_key_id(host, "other")
    assert cause in play(world, "rotate", keyops_rotate_key_ids=[first_key_id]).message
    assert find_key_id(host, "other") != first_key_id
    assert rejections == [CKR_PIN_INCORRECT] * (3 if fault == "pin" else 0)


def test_each_playbook_tries_a_wrong_pin_once(simulation, world, rejections):
    host = add_host(world, TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY, "smime")
    assert play(world, "provision").succeeded
    stolen = simulation.ledger.observe().find_key(host.items["smime"]["key"]).key_id
    for name in (TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY):
        host.items[name]["pin"] = WRONG_PIN
    host.variables["keyops_audit_tokens"] = [{"uri": host.token.locate(), "pin": WRONG_PIN}]
    named = {"keyops_host": host.name, "keyops_reason": "a test"}
    runs = {
        "audit": {},
        "request": named,
        "retire_host": named,
        "compromise": {"keyops_compromised_keys": [stolen], "keyops_reason": "a test"},
    }

    for playbook, variables in runs.items():
        rejections.clear()
        outcome = play(world, playbook, **variables)
        assert rejections == [CKR_PIN_INCORRECT], (playbook, outcome.message)
        assert "rejected this PIN" in outcome.output and "now missing from the host" not in outcome.output
        assert playbook == "audit" or not outcome.succeeded
    assert simulation.ledger.observe().find_key(host.items["smime"]["key"]).key_id != stolen


@pytest.mark.parametrize(("declaration", "tries"), [({"shared_hsm": "cluster"}, 1), ({}, 3)], ids=["shared", "own"])
def test_shared_hsm_gets_one_wrong_pin_from_all_hosts(world, rejections, declaration, tries):
    token = tokens.Token(world.directory / "cluster", "cluster")
    for _number in range(3):
        host = world.add_host()
        host.token = token
        host.add_item(TOKEN_TLS_KEY).update(pin=WRONG_PIN, **declaration)
        host.variables["keyops_tokens"] = [{"uri": token.locate(), "pin": WRONG_PIN}]

    outcome = play(world, "provision")
    assert ["rejected this PIN" in failure["msg"] for failure in outcome.failures] == [True] * 3
    assert len(rejections) == tries


def test_new_pin_works_although_it_was_rejected_before_the_change(world, rejections):
    host = add_host(world, TOKEN_TLS_KEY)
    host.items[TOKEN_TLS_KEY]["pin"] = "the-new-pin"
    host.variables["keyops_tokens"] = [{"uri": host.token.locate(), "pin": "the-new-pin", "old_pin": token_reader.PIN}]
    assert play(world, "provision").succeeded
    assert len(rejections) == 1


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", [TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY])
def test_key_with_id_is_renewed_and_rotates_after_the_remedy(world, name):
    host = add_host(world, name)
    item = host.items[name]
    by_label = item["key"]
    item["key"] = by_label.replace("?", ";id=%01?")
    assert play(world, "provision").succeeded
    key_id = find_key_id(host, name)
    certificate = Path(item["certificate"]).read_text()

    world.clock.advance(days=80)
    outcome = play(world, "rotate")
    assert outcome.succeeded, outcome.message
    assert Path(item["certificate"]).read_text() != certificate and find_key_id(host, name) == key_id
    assert not play(world, "rotate").changed

    outcome = play(world, "rotate", keyops_rotate_key_ids=[key_id])
    (remedy,) = {remedy["value"] for remedy in outcome.remedies if remedy["action"] == "set_option"}
    assert f"{item['key']} is due" in outcome.message and remedy == by_label

    item["key"] = remedy
    outcome = play(world, "rotate", keyops_rotate_key_ids=[key_id])
    assert outcome.succeeded, outcome.message
    assert find_key_id(host, name) not in (None, key_id)
    for playbook in ("provision", "archive"):
        assert play(world, playbook).succeeded
    assert "Nothing was requested" in play(world, "request", keyops_host=host.name, keyops_reason="a test").message


@pytest.mark.full
def test_key_without_a_label_in_its_uri_is_renewed(world):
    host = add_host(world, TOKEN_TLS_KEY)
    item = host.items[TOKEN_TLS_KEY]
    item["key"] = item["key"].replace("?", ";id=%01?")
    assert play(world, "provision").succeeded
    certificate = Path(item["certificate"]).read_text()
    item["key"] = item["key"].replace(f";object={TOKEN_TLS_KEY}", "")

    world.clock.advance(days=85)
    outcome = play(world, "rotate", keyops_rotate_before=world.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ"))
    assert not outcome.succeeded and "Replace id= in its URI with object=" in outcome.message
    assert Path(item["certificate"]).read_text() != certificate


@pytest.mark.full
def test_key_with_id_is_a_problem_once_its_cryptoperiod_is_overdue(world):
    host = add_host(world, TOKEN_TLS_KEY)
    item = host.items[TOKEN_TLS_KEY]
    by_label = item["key"]
    item["key"] = by_label.replace("?", ";id=%01?")
    assert play(world, "provision").succeeded
    policy = {"usages": {item["usage"]: {"originator_usage_period": "30d"}}}

    world.clock.advance(days=22)
    outcome = play(world, "rotate", keyops_policy=policy)
    assert outcome.succeeded and "Remove id= from its URI" in outcome.screen

    world.clock.advance(days=5)
    (problem,) = play(world, "rotate", keyops_policy=policy).problems
    assert problem.id == "renewal-overdue" and "Remove id= from its URI" in problem.text

    item["key"] = by_label
    assert play(world, "rotate", keyops_policy=policy).succeeded


@pytest.mark.full
@pytest.mark.parametrize("is_on_token", [False, True])
def test_a_bought_certificate_is_installed_for_a_reused_key(world, is_on_token):
    host = add_host(world, "hsm-tls")
    item = host.items["hsm-tls"]
    item.update(reuse_key=True, certificate_on_token=is_on_token)
    assert play(world, "provision").succeeded
    item["issuer"] = False
    path = Path(item["certificate"] + ".next")
    path.write_bytes(world.authority.answer(x509.load_pem_x509_csr(Path(item["request"]["path"]).read_bytes())))
    bought = x509.load_pem_x509_certificate(path.read_bytes())

    outcome = play(world, "rotate")
    assert outcome.succeeded, outcome.message
    assert x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()) == bought and not path.exists()
    stored = [found.certificate for found in host.token.read_objects() if found.certificate]
    assert stored == ([bought] if is_on_token else [])
    assert not play(world, "rotate").changed


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("name", [TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY])
@pytest.mark.parametrize("step", [6, 3, 4, 5, 7, 8, 9, 10, 11])
def test_one_rotation_repairs_a_killed_switch_of_which_the_host_has_lost_all_files(simulation, world, name, step):
    host = add_host(world, name)
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    backup = shutil.copytree(host.disk, host.directory / "backup")
    old_id = simulation.state.find_key(host.items[name]["key"]).key_id
    simulation.run(Run("rotate", {"keyops_rotate_key_ids": [old_id]}), Manner(Fault("token_kill", step)))
    shutil.rmtree(host.disk)
    shutil.copytree(backup, host.disk)

    outcome = play(world, "rotate")

    assert outcome.succeeded, outcome.message
    objects = host.token.read_objects()
    (in_use,) = [found for found in objects if found.private_key and found.label == name]
    served = x509.load_pem_x509_certificate(host.manager.get_served_path(name).read_bytes())
    assert pki.compute_key_id(served.public_key()) == in_use.key_id != old_id
    assert [found.label for found in objects if found.label.endswith(".next")] == []
    assert (old_id in [found.key_id for found in objects if found.private_key]) == (name == TOKEN_DECRYPTION_KEY)

    assert play(world, "rotate", keyops_rotate_key_ids=[in_use.key_id]).succeeded
    assert [found.label for found in host.token.read_objects() if found.kind == "data"] == []


def test_a_token_that_refuses_data_objects_rotates_without_a_note(simulation, world):
    host = add_host(world, TOKEN_TLS_KEY)
    assert simulation.run(Run("provision")).succeeded
    location = host.items[TOKEN_TLS_KEY]["key"]
    old_id = simulation.state.find_key(location).key_id

    # SoftHSM refuses to create an object of this class, as other HSMs refuse a data object.
    with mock.patch.object(switch_notes, "ObjectClass", mock.Mock(DATA=pkcs11.ObjectClass.HW_FEATURE)):
        killed = simulation.run(Run("rotate", {"keyops_rotate_key_ids": [old_id]}), Manner(Fault("token_kill", 5)))
        assert killed.was_killed
        assert [found for found in host.token.read_objects() if found.kind == "data"] == []
        assert simulation.run(Run("rotate")).succeeded

    assert simulation.state.find_key(location).key_id != old_id


def test_a_second_key_with_the_label_is_not_taken_for_a_successor_without_a_note(world):
    host = add_host(world, TOKEN_TLS_KEY)
    assert play(world, "provision").succeeded
    host.token.import_signing_key(TOKEN_TLS_KEY, pki.generate_key())
    before = sorted((found.label, found.kind, found.key_id) for found in host.token.read_objects())

    assert "2 keys on the token have the label" in play(world, "rotate").message

    assert sorted((found.label, found.kind, found.key_id) for found in host.token.read_objects()) == before
