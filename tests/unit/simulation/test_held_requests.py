# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Requests that a CA holds for approval, with the issuer ``tasks`` and ``openssl ca``. Each CSR is submitted once."""

import datetime
import re
import shutil
import time
from pathlib import Path
from unittest import mock

import pytest
from issuers.new_fleet import NewFleet
from issuers.openssl_ca import OpensslCa
from key_files.post_quantum_files import compute_key_id
from simulation import history
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import bans


class Site(NewFleet):
    """web1 has one TLS key, whose CA queues its requests. The certificates last 20 days."""

    def __init__(self, directory):
        super().__init__(directory, "web1")
        self.ca = OpensslCa(directory / "ca", has_queue=True)
        self.www = self.declare("web1", "www", "tls_server", {"tasks": self.ca.issuer["tasks"]["certify"]})
        self.certificate = Path(self.www["certificate"])

    def run(self, playbook, check_mode=False, **variables):
        vault = {"path": f"{self.directory}/vault/vault.db", "create": True}
        search = {"keyops_audit_paths": [str(self.directory / "web1")], "keyops_audit_crypttab": ""}
        return self.play(Run(playbook, variables, check_mode=check_mode), keyops_vault=vault, **search)

    def succeed(self, playbook, check_mode=False, **variables):
        outcome = self.run(playbook, check_mode, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def certify(self):
        self.succeed("provision")
        self.ca.approve("1")
        self.succeed("provision")

    def start_rotation(self):
        """Leave request 2 at the CA, for the key's successor."""
        self.certify()
        self.succeed("rotate", keyops_rotate_key_ids=[self.read_key_id()])

    def read_key_id(self):
        return compute_key_id(Path(self.www["key"]).read_bytes())


@pytest.fixture(name="site")
def _site(tmp_path):
    return Site(tmp_path)


@pytest.fixture(name="pause_after_ban")
def _pause_after_ban(monkeypatch):
    """Let the ban's second pass, because a successor of that second counts as stolen too."""
    add = bans.add

    def add_and_pause(*arguments):
        add(*arguments)
        time.sleep(1.1)

    monkeypatch.setattr(bans, "add", add_and_pause)


def _after(days):
    moment = times.now() + datetime.timedelta(days=days)
    return mock.patch.object(times, "now", lambda: moment)


def _unwrap(screen):
    """Join the lines of the status, whose breaks depend on the length of the test's directory."""
    return re.sub(r'", " +', " ", screen)


def _list_unwanted(screen):
    return sorted(set(re.findall(r"Have the CA deny request (\d+) ", screen)))


def _follow_remedy(outcome):
    (remedy,) = [remedy for remedy in outcome.remedies if remedy["action"] == "remove_file"]
    Path(remedy["path"]).unlink()


def test_a_pending_request_is_shown_and_fetched_by_a_controller_without_state(site):
    first = site.succeed("provision")
    assert "request 1 waits for the CA's approval" in first.screen
    assert first.artifacts["keyops_result"]["outcome"] == "waiting"
    assert first.artifacts["keyops_result"]["counts"]["pending"] == 1
    status = site.succeed("status")
    assert re.search(r"Pending at CA:? +web1:\S+www.key: request 1 ", _unwrap(status.screen))
    assert "Have a CA sign" not in status.screen
    assert status.artifacts["keyops_result"]["counts"]["pending"] == 1

    shutil.rmtree(site.directory / "controller")
    site.succeed("provision")
    site.succeed("rotate")
    assert not site.certificate.exists()
    site.ca.approve("1")
    last = site.succeed("provision")

    assert last.artifacts["keyops_result"]["outcome"] == "done"
    assert "OK" in site.ca.verify(site.certificate.read_text())
    assert site.ca.list_submitted() == ["1"]
    assert "Pending at CA" not in site.succeed("status").screen
    assert not list(site.directory.glob("web1/state/held/*")) + list(site.directory.glob("web1/*.issued"))


def test_check_mode_says_that_it_does_not_ask_the_ca(site):
    site.succeed("provision")
    for playbook in ("provision", "rotate"):
        outcome = site.succeed(playbook, check_mode=True)
        assert "check mode does not ask the CA" in outcome.screen
        assert not outcome.changed


def test_a_denied_request_is_submitted_again_only_on_request(site):
    site.succeed("provision")
    site.ca.deny("1", "No ticket was given.")

    for playbook, check_mode in (("provision", False), ("provision", True), ("rotate", False), ("provision", False)):
        outcome = site.run(playbook, check_mode)
        assert "the CA has denied request 1: No ticket was given.\nRemedy: To submit" in outcome.message
    assert "DENIED by CA" in site.succeed("status").screen
    assert site.ca.list_submitted() == ["1"]

    _follow_remedy(outcome)
    site.succeed("provision")
    assert site.ca.list_submitted() == ["1", "2"]


def test_a_changed_csr_is_submitted_and_the_former_request_is_named(site):
    site.succeed("provision")
    site.www["names"] = ["other.example.com"]

    outcome = site.succeed("provision")

    assert "the earlier request 1 was for another CSR" in outcome.screen
    assert site.ca.list_submitted() == ["1", "2"]


def test_a_reference_that_a_shell_would_interpret_is_refused(site):
    site.succeed("provision")
    (site.ca.directory / "queue/1.answer").write_text("pending $(id)\n")
    assert "its reference '$(id)' is not" in site.run("provision").message


@pytest.mark.parametrize("playbook", ["provision", "rotate"])
def test_waiting_fails_if_a_service_has_no_certificate(site, playbook):
    site.succeed("provision")
    site.www["verify"] = {"port": 1}
    assert "check mode does not ask the CA" in site.succeed(playbook, check_mode=True).screen

    outcome = site.run(playbook)

    assert "request 1 has waited" in outcome.message and "its services have no certificate" in outcome.message
    assert site.ca.list_submitted() == ["1"]


def test_a_staged_key_appears_with_its_certificate(site):
    site.www["rotation_dir"] = str(site.directory / "staging")
    site.succeed("provision")
    site.succeed("provision")
    assert "request 1 of" in _unwrap(site.succeed("status").screen)
    site.ca.approve("1")
    site.succeed("provision")
    assert site.certificate.exists()
    assert site.ca.list_submitted() == ["1"]
    assert "Pending at CA" not in site.succeed("status").screen


@pytest.mark.parametrize("reuse_key", [False, True])
def test_a_rotation_keeps_the_old_certificate_until_the_approval(site, reuse_key):
    site.www["reuse_key"] = reuse_key
    site.certify()
    old_key_id = site.read_key_id()
    old = site.certificate.read_text()

    with _after(days=14):
        for _run in range(2):
            outcome = site.succeed("rotate")
            assert "request 2 waits for the CA's approval" in outcome.screen
            assert outcome.artifacts["keyops_result"]["outcome"] == "waiting"
        site.succeed("provision")
        assert "request 2 of" in _unwrap(site.succeed("status").screen)
    with _after(days=19):
        assert "but its certificate expires at" in site.run("rotate").message
    assert site.certificate.read_text() == old

    site.ca.approve("2")
    with _after(days=14):
        site.run("rotate")  # the CA's clock has not moved, so the new certificate is due too
    assert site.certificate.read_text() != old
    assert (site.read_key_id() == old_key_id) == reuse_key


@pytest.mark.usefixtures("pause_after_ban")
def test_waiting_fails_compromise(site):
    site.certify()
    stolen = site.read_key_id()
    variables = {"keyops_compromised_keys": [stolen], "keyops_reason": "a test"}

    outcome = site.run("compromise", **variables)

    assert not outcome.succeeded and "request 2 has waited" in outcome.output
    assert "Have the CA approve request 2 " in outcome.message and "Fix " not in outcome.message
    site.ca.approve("2")
    site.run("compromise", **variables)
    assert site.read_key_id() != stolen
    assert site.ca.list_submitted() == ["1", "2"]


@pytest.mark.usefixtures("pause_after_ban")
def test_compromise_of_a_key_names_the_request_of_the_successor_that_it_abandons(site):
    site.start_rotation()
    variables = {"keyops_compromised_keys": [site.read_key_id()], "keyops_reason": "a test"}

    waiting = site.run("compromise", **variables)
    site.ca.approve("3")
    replaced = site.run("compromise", **variables)

    for outcome in (waiting, replaced):
        assert _list_unwanted(outcome.screen.partition("Left to do")[2]) == ["2"]


def test_retirement_names_an_uncollected_request_and_removes_the_state_directory(site):
    site.succeed("provision")
    site.ca.approve("1")

    outcome = site.run("retire_host", keyops_host="web1", keyops_reason="a test")

    assert _list_unwanted(outcome.message) == ["1"]
    assert not (site.directory / "web1/state").exists()
    assert "a CA still holds request 1 " in _unwrap(site.run("status").screen)
    site.succeed("retire_host", keyops_host="web1", keyops_reason="a test", keyops_revoked_by_hand="request:1")
    assert "request 1 of" not in _unwrap(site.succeed("status").screen)


def test_the_request_of_a_compromised_hosts_successor_is_to_be_denied(site):
    site.start_rotation()

    outcome = site.run("compromise", keyops_compromised_host="web1", keyops_reason="a test")

    assert _list_unwanted(outcome.screen.partition("Left to do")[2]) == ["2"]
    status = _unwrap(site.run("status").screen)
    assert re.search(r"TO DENY at CA:? +web1:\S+www.key: request 2 ", status)
    assert "Have the CA deny" in status and "requests approved" not in status


@pytest.mark.parametrize("option", ["", "denied=yes"])
def test_the_simulation_follows_a_request_to_its_approval(option):
    result = history.replay(history.parse(f"fleet always_preview=yes\nawait_approval {option}"))
    assert result.promise is None, "\n".join([*result.trace, result.detail])
    assert result.counts["approval: rotate ends after it"] == 1
