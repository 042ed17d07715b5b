# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A controller without state notices a restored backup, and ordinary runs write again what hosts can prove."""

import os
import shutil
import tempfile
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest
from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.player.templating import Template, Variables, _LookupTemplar

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError, StateError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import expected_heads, run_logins
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Jobs:
    """Runs each playbook with an empty state directory, as a CI job does, unless ``kept_state`` names one."""

    def __init__(self, world):
        self.world = world
        self.host_variables = {}
        self.kept_state = None

    def play(self, playbook, **variables):
        site = self.world.build_site()
        for name, own in self.host_variables.items():
            site.hosts[name].update(own)
        state = self.kept_state or tempfile.mkdtemp(dir=self.world.directory)
        with mock.patch.dict(os.environ, {**self.world.build_environment(), "XDG_STATE_HOME": state}):
            return playbooks.play(site, Run(playbook, variables))

    def succeed(self, playbook, **variables):
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def back_up(self):
        shutil.copy(self.world.vault_path, self.world.directory / "backup.db")

    def restore(self):
        shutil.copy(self.world.directory / "backup.db", self.world.vault_path)

    def open_vault(self):
        return open_vault({"path": str(self.world.vault_path)})

    def lose_events(self, count):
        """Append events, restore the vault's earlier state, and return the last lost head."""
        self.back_up()
        with self.open_vault() as vault:
            for _number in range(count):
                head = event_log.append(vault, action="audit", outcome="success", actor="test", host="localhost")
        self.restore()
        return {"number": head.number, "digest": head.digest}


@pytest.fixture
def jobs(simulation):
    return Jobs(simulation.world)


def test_expected_heads_stop_playbooks_until_that_rollback_is_accepted(jobs):
    host = jobs.world.add_host("www")
    jobs.succeed("provision")
    head = jobs.lose_events(5)
    expected = {"keyops_expected_heads": [head], "keyops_reason": "a test"}

    assert "remembers no head" in jobs.succeed("status").screen
    assert "was rolled back" in jobs.play("status", **expected).message
    assert "was rolled back" in jobs.play("retire_host", keyops_host=host.name, **expected).message
    assert "was rolled back" in jobs.play("compromise", keyops_compromised_host=host.name, **expected).message
    assert "each item needs a number" in jobs.play("status", keyops_expected_heads=[{"number": 1}]).message
    jobs.succeed("status", keyops_known_lost_heads=[head["digest"]], **expected)

    jobs.succeed("merge", keyops_accept_rollback="disk failure", **expected)
    assert "remembers no head" not in jobs.succeed("status", **expected).screen
    assert "was rolled back" in jobs.play("status", keyops_expected_heads=[jobs.lose_events(1)]).message


def test_only_a_controller_with_earlier_heads_does_without_heads_that_it_cannot_evaluate(jobs):
    host = jobs.world.add_host("www")
    item = host.items["www"]
    jobs.kept_state = tempfile.mkdtemp(dir=jobs.world.directory)
    jobs.succeed("provision")
    jobs.back_up()
    unreadable = {"keyops_expected_heads": Template("{{ heads_of_the_auditor }}")}
    variables = dict(unreadable)
    problem_ends.check(
        "unreadable-expected-heads",
        lambda added: jobs.play("provision", **variables, **added),
        "heads_of_the_auditor",
        lambda _: variables.update(keyops_expected_heads=[]),
    )
    assert "must be a list" in jobs.play("status", keyops_expected_heads="a text").message

    kept_state = jobs.kept_state
    jobs.kept_state = None
    retirement = {"keyops_host": host.name, "keyops_reason": "a test", **unreadable}
    assert "heads_of_the_auditor" in jobs.play("status", **unreadable).message
    assert "heads_of_the_auditor" in jobs.play("retire_host", **retirement).message
    assert os.path.exists(item["key"])

    jobs.kept_state = kept_state
    jobs.world.prove_once()
    assert {problem.id for problem in jobs.play("retire_host", **retirement).problems} == {"unreadable-expected-heads"}
    assert not os.path.exists(item["key"])
    jobs.restore()
    assert "was rolled back" in jobs.play("status", **unreadable).message


def test_expected_heads_reveal_a_rollback_although_the_state_directory_is_unusable(jobs):
    jobs.world.add_host("www")
    jobs.succeed("provision")
    head = jobs.lose_events(1)
    with mock.patch.object(known_heads, "find_missing_heads", side_effect=StateError("it cannot be read")):
        assert "was rolled back" in jobs.play("status", keyops_expected_heads=[head]).message


def test_head_from_an_earlier_task_of_the_run_does_not_replace_the_expected_heads(jobs):
    jobs.world.add_host("www")
    jobs.succeed("provision")
    variables = {"keyops_expected_heads": Template("{{ heads_of_the_auditor }}")}
    templar = _LookupTemplar(Variables(variables))
    with (
        mock.patch.dict(os.environ, XDG_STATE_HOME=tempfile.mkdtemp(dir=jobs.world.directory)),
        closing(run_logins.RunMemory()) as memory,
        mock.patch.object(run_logins, "_run", memory),
        jobs.open_vault() as first_task,
        jobs.open_vault() as second_task,
    ):
        for vault in (first_task, second_task):
            expected_heads.watch(templar, variables, {}, vault)
        head = event_log.append(first_task, action="audit", outcome="success", actor="test", host="localhost")
        known_heads.remember(first_task, head)
        with pytest.raises(OptionError, match="heads_of_the_auditor"):
            known_heads.require_current(second_task)


def test_another_vault_expects_only_its_own_heads(jobs):
    jobs.world.add_host("www")
    staging = jobs.world.add_host("www").name
    jobs.host_variables[staging] = {
        "keyops_vault": {"path": str(jobs.world.directory / "staging" / "vault.db"), "create": True}
    }
    jobs.succeed("provision")
    heads = [jobs.lose_events(1)]

    assert "remembers no head" in jobs.succeed("status", keyops_vault_of=staging, keyops_expected_heads=heads).screen
    jobs.host_variables[staging]["keyops_expected_heads"] = heads
    assert "was rolled back" in jobs.play("status", keyops_vault_of=staging).message
    jobs.succeed("status")


@pytest.mark.parametrize(
    ("playbook", "signing_key"),
    [
        ("provision", "www"),
        ("rotate", "www"),
        ("archive", "www"),
        pytest.param("rotate", "hsm-tls", marks=[pytest.mark.full, pytest.mark.needs("softhsm2")]),
    ],
)
def test_an_ordinary_run_writes_again_what_the_host_can_prove(jobs, playbook, signing_key):
    def read_contents():
        with jobs.open_vault() as vault:
            registered = {
                (key.key_id, key.host, key.place, key.usage) for key in signing_register.iterate_proven(vault)
            }
            archived = {path.split("/")[1] for path in vault.list("records/")}
            certificates = {certificate.der for certificate in key_notes.iterate_certificates(vault)}
            return registered, archived, certificates

    jobs.world.add_host("smtp")
    jobs.succeed("provision")
    jobs.back_up()
    host = jobs.world.add_host("old-files")
    if signing_key == "hsm-tls":
        host.add_token()
    host.add_item(signing_key)
    jobs.succeed("provision")
    before = read_contents()
    jobs.restore()
    jobs.succeed("merge", keyops_accept_rollback="disk failure")
    assert all(restored < complete for restored, complete in zip(read_contents(), before))

    jobs.succeed(playbook)
    assert read_contents()[:2] == before[:2]
    jobs.succeed("rotate")
    assert read_contents() == before


def test_missing_keys_are_reported_with_a_known_rollback(jobs):
    host = jobs.world.add_host("www", "old-files")
    jobs.succeed("provision")
    for item in jobs.world.build_site().hosts[host.name]["keyops_keys"]:
        os.remove(item["key"])
    expected = {"keyops_expected_heads": [jobs.lose_events(1)]}

    outcome = jobs.play("rotate", **expected)
    assert outcome.message.count("Merge first") == 2
    assert "A key is lost" in outcome.message and "is missing, but" in outcome.message
    assert "Merge first" in jobs.play("provision", **expected).message

    jobs.succeed("merge", keyops_accept_rollback="disk failure", **expected)
    message = jobs.play("rotate", **expected).message
    assert "A key is lost" in message and "Merge first" not in message


@pytest.mark.parametrize("knows_lost_head", [True, False])
def test_a_rotation_names_what_it_records_after_an_accepted_rollback(jobs, knows_lost_head):
    jobs.world.add_host("smtp")
    jobs.succeed("provision")
    jobs.back_up()
    jobs.world.add_host("www", "old-files")
    jobs.succeed("provision")
    with jobs.open_vault() as vault:
        head = event_log.append(vault, action="audit", outcome="success", actor="test", host="localhost")
    jobs.restore()
    heads = [{"number": head.number, "digest": head.digest}] if knows_lost_head else []
    jobs.succeed("merge", keyops_accept_rollback="disk failure", keyops_expected_heads=heads)

    outcome = jobs.succeed("rotate")
    assert 'www.key": "registered"' in outcome.output and 'old-files.key": "archived"' in outcome.output
    assert ("lost or rewritten" in outcome.screen) is not knows_lost_head
    assert ("already accepted" in outcome.screen) is not knows_lost_head
    assert '"recorded"' not in jobs.succeed("rotate").output


@pytest.mark.parametrize("playbook", ["archive", "apply"])
def test_a_rollback_that_only_receipts_show_is_a_problem_unless_it_is_accepted(jobs, playbook):
    host = jobs.world.add_host("mail")
    jobs.succeed("provision")
    jobs.back_up()
    host.add_item("old-files")
    jobs.succeed("provision")
    jobs.restore()

    outcome = jobs.play(playbook)

    assert {problem.id for problem in outcome.problems} == {"vault-rolled-back"}, outcome.screen
    assert "keyops_accept_rollback" in outcome.message and not outcome.has_failed_task
    jobs.restore()
    jobs.succeed("merge", keyops_accept_rollback="disk failure")
    jobs.succeed(playbook)


def test_unreadable_heads_fail_the_run_and_an_unwritable_directory_does_not(jobs):
    jobs.world.add_host("www")
    jobs.kept_state = tempfile.mkdtemp(dir=jobs.world.directory)
    heads = Path(jobs.kept_state, "keyops-controller/heads")
    heads.parent.mkdir()
    heads.touch()
    assert "cannot keep the head" in jobs.succeed("provision").screen

    heads.unlink()
    heads.symlink_to(heads)  # not even root can read this
    problem_ends.check(
        "rollback-not-checked",
        lambda added: jobs.play("provision", **added),
        "XDG_STATE_HOME",
        lambda _: setattr(jobs, "kept_state", None),
    )
