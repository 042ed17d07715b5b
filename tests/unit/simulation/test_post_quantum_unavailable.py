# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Post-quantum keys where they cannot be used: with a library that lacks them, without a seed, and on tokens."""

import os
from pathlib import Path
from unittest import mock

import pytest
from key_files.post_quantum_files import compute_key_id, openssl
from simulation import hosts
from simulation.player import modules, playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import post_quantum

TOKEN = "pkcs11:token=anna;object=mail?module-path=/nonexistent/module.so"
NOT_ON_TOKENS = "keys are not supported on PKCS#11 tokens and smart cards"


@pytest.fixture(name="host")
def _host(simulation):
    simulation.world.office.add_post_quantum_keys()
    host = simulation.world.add_host("classical", "classical-files")
    for name in ("dsa", "kem-files"):
        item = host.add_item(name)
        hosts.set_algorithm(item, is_post_quantum=True)
        del item["request"], item["certificate"]
        item["issuer"] = False
    return host


@pytest.fixture(name="key_ids")
def _key_ids(simulation, host):
    """Provision the host, and return its key IDs by name."""
    assert simulation.run(Run("provision")).succeeded
    return {Path(copy.path).stem: copy.key.key_id for copy in simulation.state.copies}


def play(simulation, run, old=None):
    """Run a playbook while the library of the ``host`` or of the ``controller`` lacks the algorithms."""
    run_on_host = modules._run_on_host

    def run_with_host_library(*arguments):
        with mock.patch.object(post_quantum, "_is_implemented", return_value=old != "host"):
            return run_on_host(*arguments)

    with (
        mock.patch.dict(os.environ, simulation.world.build_environment()),
        mock.patch.object(modules, "_run_on_host", run_with_host_library),
        mock.patch.object(post_quantum, "_is_implemented", return_value=old != "controller"),
    ):
        return playbooks.play(simulation.world.build_site(), run)


def assert_asks_for_library(outcome):
    assert "need cryptography 50" in outcome.message
    assert f" on {os.uname().nodename} has " in outcome.message
    assert {remedy["action"] for remedy in outcome.remedies}.isdisjoint({"move_file", "remove_file", "restore_file"})


def list_keys(host):
    return sorted(path.stem for path in host.keys_dir.glob("*.key"))


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("old", ["host", "controller"])
def test_only_the_other_keys_are_provisioned(simulation, host, old):
    for check_mode in (True, False):
        outcome = play(simulation, Run("provision", check_mode=check_mode), old)
        assert_asks_for_library(outcome)
        assert "dsa.key" in outcome.message and "kem-files.key" in outcome.message
    assert list_keys(host) == ["classical", "classical-files"]
    assert (host.keys_dir / "classical-files.pem").exists()
    assert play(simulation, Run("provision")).succeeded


def test_a_compromise_is_unfinished_while_a_host_cannot_identify_the_key(simulation, key_ids):
    def report(name):
        return Run("compromise", {"keyops_compromised_keys": [key_ids[name]], "keyops_reason": name})

    assert play(simulation, report("classical"), "host").succeeded
    for name in ("dsa", "kem-files"):
        assert_asks_for_library(play(simulation, report(name), "host"))
        assert play(simulation, report(name)).succeeded


def test_an_old_controller_reports_a_stolen_signing_key(simulation, key_ids):
    run = Run("compromise", {"keyops_compromised_keys": [key_ids["dsa"]], "keyops_reason": "stolen"})

    assert "Left to do:" in play(simulation, run, "controller").screen


def write_without_seed(source, destination):
    content = openssl("pkey", "-in", source, "-provparam", "ml-kem.output_formats=priv-only")
    destination.touch(0o600)
    destination.write_bytes(content)


def test_a_compromise_names_a_copy_without_a_seed(simulation, host, key_ids):
    copy = host.keys_dir / "copy.key"
    write_without_seed(host.items["kem-files"]["key"], copy)
    variables = {"keyops_compromised_keys": [key_ids["kem-files"]], "keyops_reason": "stolen"}

    outcome = play(simulation, Run("compromise", variables))

    assert f"{copy}: this ml-kem-768 key is in the expanded form without a seed" in outcome.screen
    assert "with OpenSSL 3.5 or later, 'openssl pkey -in FILE -pubout -outform DER | sha256sum" in outcome.screen
    assert compute_key_id(copy.read_bytes()) == key_ids["kem-files"]
    assert "Look at what was not checked" in outcome.screen.partition("Advice, which")[2]

    copy.unlink()
    screen = play(simulation, Run("compromise", variables)).screen
    assert "Nothing." in screen and "Look at what was not checked" not in screen


def test_a_compromise_names_every_key_that_it_cannot_compare(simulation, host, key_ids):
    source = host.items["kem-files"]["key"]
    bundle = host.keys_dir / "bundle.pem"
    write_without_seed(source, bundle)
    bundle.write_bytes(Path(host.items["classical"]["key"]).read_bytes() + bundle.read_bytes())
    copies = [host.keys_dir / f"copy{number}.key" for number in range(5)]
    for copy in copies:
        openssl("pkey", "-in", source, "-aes256", "-passout", "pass:unknown to the host", "-out", copy)
    variables = {"keyops_compromised_keys": [key_ids["kem-files"]], "keyops_reason": "stolen"}

    screen = play(simulation, Run("compromise", variables)).screen

    assert f"{bundle} (key 2): First check that it is not a stolen key" in screen
    assert "give it each PEM block alone" in screen
    for copy in copies:
        assert f"{copy}: encrypted or unreadable" in screen


def test_a_retirement_asks_for_no_passphrase_of_a_key_without_a_seed(simulation, host, key_ids):
    path = Path(host.items["kem-files"]["key"])
    write_without_seed(path, path)
    retirement = Run("retire_host", {"keyops_host": host.name, "keyops_reason": "replaced"})

    message = play(simulation, retirement).message
    assert "without a seed" in message and "move the file away" in message
    assert "passphrase" not in message

    path.rename(simulation.world.desk / path.name)
    assert play(simulation, retirement).succeeded


def test_a_retirement_overlooks_no_key(simulation, host, key_ids):
    for old in ("host", "controller"):
        retirement = Run("retire_host", {"keyops_host": host.name, "keyops_reason": "replaced"})
        assert_asks_for_library(play(simulation, retirement, old))
        assert list_keys(host) == sorted(host.items)

    other = simulation.world.add_host("other")
    assert play(simulation, Run("provision", limit=other.name), "controller").succeeded
    retirement = Run("retire_host", {"keyops_host": other.name, "keyops_reason": "replaced"})
    assert play(simulation, retirement, "controller").succeeded


def test_agents_are_not_asked_for_a_key_that_cannot_be_recovered(simulation, host, key_ids):
    restoration = Run("restore_host", {"keyops_host": host.name})
    assert_asks_for_library(play(simulation, restoration, "host"))

    for name in ("kem-files", "classical-files"):
        os.unlink(host.items[name]["key"])
    outcome = play(simulation, restoration, "host")
    assert_asks_for_library(outcome)
    assert "The request was not created" in outcome.message

    variables = {"keyops_host": host.name, "keyops_reason": "lost"}
    into_token = {"keyops_request_keys": [{"key_id": key_ids["kem-files"], "key": TOKEN, "pin": "123456"}]}
    assert NOT_ON_TOKENS in play(simulation, Run("request", variables | into_token)).message
    others = {"keyops_request_places": [host.items["classical-files"]["key"]]}
    assert play(simulation, Run("request", variables | others), "host").succeeded


def test_no_key_is_generated_for_a_token(simulation, host):
    keys = [{"key": host.items["kem-files"]["key"]}]
    host.variables["keyops_exports"] = [{"dest": TOKEN, "format": "token", "pin": "123456", "keys": keys}]
    assert NOT_ON_TOKENS in play(simulation, Run("issue_cards")).message

    host.items["dsa"].update(key=TOKEN, pin="123456")
    assert NOT_ON_TOKENS in play(simulation, Run("provision")).message
    assert "dsa" not in list_keys(host)
