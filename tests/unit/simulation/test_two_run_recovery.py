# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery in two successful runs, through the real playbooks and keyops-agent."""

from __future__ import annotations

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest
from ansible.parsing.splitter import parse_kv
from simulation import drill
from simulation.player import playbooks
from simulation.player.runs import Run

HOST = {"keyops_host": "host1", "keyops_reason": "a test"}


class Site:
    """One host that has lost its archived key, which has a certificate."""

    def __init__(self, simulation):
        self.world = simulation.world
        self.ledger = simulation.ledger
        self.office = self.world.office
        self.host = self.world.add_host()
        self.key = self.host.keys_dir / "mail.key"
        request = {"path": str(self.host.keys_dir / "mail.csr"), "subject": "CN=mail"}
        item = {"key": str(self.key), "usage": "key_agreement", "algorithm": "ec-p256", "request": request}
        self.host.variables["keyops_keys"] = [item]
        self.run("provision")
        self.key.unlink()

    def play(self, playbook, check_mode=False, **variables):
        self.world.clock.advance(minutes=1)
        return playbooks.play(self.world.build_site(), Run(playbook, HOST | variables, check_mode=check_mode))

    def run(self, playbook, **variables):
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def fail(self, playbook, text, **variables):
        outcome = self.play(playbook, **variables)
        assert not outcome.succeeded and text in outcome.message, outcome.message

    def show_status(self, succeeds=True):
        """Return the screen without its line breaks, which depend on the length of the paths."""
        outcome = self.play("status")
        assert outcome.succeeded == succeeds, outcome.message
        return " ".join(outcome.screen.replace('", "', " ").split())

    def list_letters(self, step="approve"):
        return [(agent, path) for agent, path in self.office.list_waiting_letters() if f"-{step}-" in path.name]

    def answer(self, count, step="approve"):
        for agent, letter in self.list_letters(step)[:count]:
            self.office.answer(agent, letter)

    def list_inbox(self):
        return sorted(self.office.inbox.iterdir())


def parse_options(options):
    """Return the variables that Ansible reads from these ``-e`` options of a shell command."""
    variables = {}
    for value in shlex.split(options)[1::2]:
        variables.update(json.loads(value) if value.startswith("{") else parse_kv(value))
    return variables


@pytest.fixture(name="site")
def _site(simulation, monkeypatch):
    for name, value in simulation.world.build_environment().items():
        monkeypatch.setenv(name, value)
    return Site(simulation)


def test_request_writes_the_letters_and_recover_reads_the_replies(site):
    site.fail("provision", "lost")
    site.fail("recover", "host1 has no open recovery request")
    site.run("request", check_mode=True)
    assert not site.office.outbox.exists()
    screen = site.run("request").screen
    assert len(site.list_letters()) == 3 and all(path.name in screen for _agent, path in site.list_letters())
    assert "keyops.lifecycle.recover -e keyops_host=host1" in screen
    assert not site.run("request").changed

    site.answer(2)
    assert site.run("recover", check_mode=True).changed
    assert len(site.list_inbox()) == 2 and not site.key.exists()
    site.run("recover")

    assert site.key.exists() and not site.list_inbox() and not list(site.office.outbox.iterdir())
    status = drill.read_status_file(site.world)
    assert not status["letters"] and not status["requests"]
    assert status["certificates"]["counts"]["valid"] == 1 and not status["certificates"]["unknown"]

    repeated = site.run("recover")
    assert not repeated.changed and "Nothing to recover" in repeated.screen


def test_a_key_without_a_certificate_is_present_unless_it_is_lost(site):
    site.key = site.key.with_name("other.key")
    item = {"key": str(site.key), "purpose": "smime_encryption", "names": ["anna@example.com"], "issuer": False}
    site.host.variables["keyops_keys"] = [item]
    site.run("provision")
    assert "other.key: the key was present on" in site.show_status()
    site.key.unlink()
    site.run("request")
    screen = site.show_status(succeeds=False)
    assert "other.key: its recovery was requested on" in screen and "was present" not in screen
    assert "lifecycle.recover -e keyops_host=host1" in screen and screen.count("lifecycle.agents") == 1
    assert "lifecycle.apply" not in screen

    site.world.clock.advance(days=2)
    screen = site.show_status(succeeds=False)
    assert "Request the lost keys again" in screen and "was present" not in screen

    for _agent, expired_letter in site.list_letters():
        expired_letter.unlink()
    site.run("request")
    site.answer(2)
    site.run("recover")
    screen = site.show_status()
    assert "other.key: the key was present on" in screen and "was not seen" not in screen
    assert "Have a CA sign the CSR" in screen and "certificates are unknown" not in screen
    counts = drill.read_status_file(site.world)["certificates"]["counts"]
    assert counts["unknown"] == counts["uncertified"] == 1

    site.key.unlink()
    site.fail("provision", "lost")
    assert "other.key: the key or its certificate was not seen" in site.show_status(succeeds=False)


def test_a_later_decline_keeps_every_reply_out_of_the_vault(site):
    site.run("request")
    site.answer(2)
    site.world.clock.advance(minutes=1)
    site.office.answer(*site.list_letters()[0], declines=True)
    site.fail("recover", "approved, and then DECLINED: I doubt it")
    assert len(site.list_inbox()) == 3 and not site.key.exists()


def test_a_lost_agent_gets_no_letter_and_the_reply_is_not_stored(site):
    site.run("request")
    agent, letter = site.list_letters()[0]
    kept = Path(shutil.copy(letter, site.world.desk))
    site.office.lost.append(agent.name)
    site.play("agents")
    site.run("request")
    assert agent not in dict(site.list_letters())

    site.office.answer(agent, kept)
    site.answer(1)
    site.fail("recover", f"{agent.name} is no longer asked to approve")


@pytest.mark.full
def test_other_letters_and_replies_are_left_for_the_playbook_agents(site):
    site.play("agents")
    proofs = site.list_letters("prove")
    site.run("request")
    approvals = site.list_letters()
    site.play("agents")
    assert site.list_letters() == approvals and site.list_letters("prove") == proofs

    site.answer(3, "prove")
    site.answer(2)
    site.run("recover")
    assert len(site.list_inbox()) == 3 and site.list_letters("prove") == proofs
    site.run("agents")


def test_each_owners_key_is_recovered_with_the_printed_command(site):
    berta_key = site.key.with_name("berta.key")
    item = {"key": str(berta_key), "usage": "key_agreement", "algorithm": "ec-p256", "key_owner": "berta@example.com"}
    site.host.variables["keyops_keys"].append(item)
    site.fail("provision", "lost")
    berta_key.unlink()

    printed = re.findall(r"lifecycle\.recover ([^\"\n]*)", site.run("request").screen)
    site.fail("recover", "1 key(s) of 'berta@example.com', reason 'a test'")
    site.answer(6)
    for options in printed:
        site.run("recover", **parse_options(options))
    assert site.key.exists() and berta_key.exists()


def test_a_second_request_needs_an_id_and_closes_without_approvals(site):
    unwanted_id = re.search(r"keyops_request_id=(\w+)", site.run("request", keyops_reason="disk").screen)[1]
    unwanted_letters = site.list_letters()
    wanted_id = re.search(r"keyops_request_id=(\w+)", site.run("request", keyops_reason="disk failed").screen)[1]
    site.fail("recover", "host1 has 2 open recovery requests. Set keyops_request_id")
    site.fail("recover", f"{unwanted_id} (1 key(s) of 'host1', reason 'disk', until")
    for agent, letter in site.list_letters():
        if (agent, letter) not in unwanted_letters:
            site.office.answer(agent, letter)
    site.run("recover", keyops_request_id=wanted_id)
    assert site.list_letters() == unwanted_letters

    site.run("recover", keyops_request_id=unwanted_id)
    assert not site.list_letters() and not drill.read_status_file(site.world)["requests"]
    assert "Nothing to recover" in site.run("recover").screen


@pytest.mark.parametrize("owner", ["berta@example.com", "Berta O'Neil"])
def test_a_stolen_key_is_requested_with_the_printed_options(site, owner):
    key = site.key.with_name("berta.key")
    item = {"key": str(key), "usage": "key_agreement", "algorithm": "ec-p256", "key_owner": owner}
    site.host.variables["keyops_keys"] = [item]
    site.run("provision")
    key_id = site.ledger.observe().find_key(str(key)).key_id
    report = site.world.desk / "report.txt"
    site.run("compromise", keyops_compromised_keys=[key_id], keyops_compromise_report=str(report))

    options = re.search(r"run the playbook request with (.*)\.$", report.read_text(), re.MULTILINE)[1]
    site.run("request", **parse_options(options))

    refusal = site.play("request", keyops_request_key_ids=key_id).message
    options = re.search(r"Request it with (.*?), or set", refusal)[1]
    assert parse_options(options) == {"keyops_key_owner": owner}


@pytest.mark.full
def test_restore_host_takes_two_runs(site):
    assert "keyops.lifecycle.restore_host -e keyops_host=host1" in site.run("restore_host").screen
    site.answer(2)
    site.run("restore_host")
    assert site.key.exists() and not site.list_letters()


def test_the_last_failure_has_the_class_of_its_cause(site):
    def list_classes(playbook, **variables):
        return [failure.get("error_class") for failure in site.play(playbook, **variables).failures]

    for playbook in ("provision", "archive", "rotate"):
        assert list_classes(playbook) == ["KeyLost"], playbook
    for playbook in ("provision", "rotate"):
        assert list_classes(playbook, keyops_serial=1) == ["KeyLost"], playbook
    site.run("request")
    for playbook in ("recover", "restore_host"):
        assert list_classes(playbook) == ["QuorumNotReached"], playbook

    item = {"key": str(site.key.with_name("www.key")), "purpose": "tls_server", "names": ["www.example.com"]}
    ca = {"host": "host1", "key": str(site.key.with_name("ca.key")), "certificate": str(site.key.with_name("ca.pem"))}
    assert list_classes("provision", keyops_keys=[{**item, "issuer": {"authority": ca}}]) == ["FileMissing"]
    assert list_classes("provision", keyops_keys=[{**item, "reload": ["unknown"]}]) == ["ServiceError"]
