# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks apply an item's old_passphrase, or tolerate it, and show neither passphrase."""

from pathlib import Path

import pytest
from plays import host_side, problem_ends
from simulation.checks.passphrases import has_passphrase
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.runner import Manner
from simulation.services import OTHER_PASSPHRASE, PASSPHRASE
from simulation.steps.keys import restore_lost_keys

CHANGING = ["apply", "provision", "rotate"]


@pytest.fixture(name="host")
def _host(simulation):
    host = simulation.world.add_host("mail", "www")
    host.items["www"]["passphrase"] = PASSPHRASE
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()  # starts the services
    return host


def request_change(item):
    item.update(passphrase=OTHER_PASSPHRASE, old_passphrase=PASSPHRASE)


def is_changed(item):
    return has_passphrase(Path(item["key"]).read_bytes(), OTHER_PASSPHRASE)


@pytest.mark.parametrize("playbook", CHANGING)
def test_a_change_is_predicted_and_made_once_without_a_reload(simulation, host, playbook):
    item = host.items["www"]
    request_change(item)
    service = host.list_services()["www"]

    predicted = simulation.run(Run(playbook, check_mode=True))
    assert predicted.succeeded and predicted.changed and not is_changed(item)
    assert predicted.screen.count(f"the passphrase would be changed for {item['key']}") == 1
    outcome = simulation.run(Run(playbook))
    assert outcome.succeeded and outcome.changed and is_changed(item)
    assert "re-encrypted" in outcome.screen and "No key was changed" not in outcome.screen
    assert not simulation.run(Run(playbook)).changed
    assert host.list_services()["www"] == service


def test_check_mode_predicts_the_reload_of_a_key_that_keeps_its_old_passphrase(simulation, host):
    request_change(host.items["www"])
    simulation.world.clock.advance(days=70)
    assert simulation.run(Run("rotate", check_mode=True)).succeeded
    host.items["www"]["request"]["subject"] = "CN=other.example.com"
    assert simulation.run(Run("provision", check_mode=True)).succeeded


@pytest.mark.parametrize("playbook", CHANGING)
def test_a_key_that_cannot_change_fails_alone(simulation, host, playbook):
    www = host.items["www"]
    www.update(passphrase=PASSPHRASE[::-1], old_passphrase=OTHER_PASSPHRASE)
    request_change(host.items["mail"])
    outcome = play_unchecked(simulation, playbook)
    assert not outcome.succeeded and is_changed(host.items["mail"])
    assert f"{www['key']}: neither passphrase nor old_passphrase" in outcome.message


def play_unchecked(simulation, playbook, **variables):
    """Run a playbook without the simulation's checks, which presume that one of an item's passphrases is right."""
    return playbooks.play(simulation.world.build_site(), Run(playbook, variables))


@pytest.mark.parametrize("playbook", CHANGING)
def test_the_policy_can_forbid_removing_a_passphrase(simulation, host, playbook):
    item = host.items["www"]
    item["old_passphrase"] = item.pop("passphrase")
    policy = {"usages": {"authentication": {"encrypted_file": "required"}}}
    outcome = play_unchecked(simulation, playbook, keyops_policy=policy)
    assert "encrypted_file" in outcome.message
    assert has_passphrase(Path(item["key"]).read_bytes(), PASSPHRASE)


def test_the_other_playbooks_accept_the_option(simulation, host):
    request_change(host.items["mail"])
    assert simulation.run(Run("provision")).succeeded
    for playbook in ("archive", "audit", "status", "validate"):
        outcome = simulation.run(Run(playbook))
        assert outcome.succeeded, outcome.message


def test_a_lost_key_is_recovered_with_the_new_passphrase(simulation, host):
    item = host.items["mail"]
    request_change(item)
    host.delete_key(item["key"])
    restore_lost_keys(simulation, host, Manner())
    assert is_changed(item)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"key": "pkcs11:token=a;object=b?module-path=/lib/a.so"}, "applies only to a key file"),
        ({"format": "age"}, "an encrypted identity file is not supported"),
        ({"old_passphrase": 1234}, "it must be a string"),
    ],
)
def test_an_unsuitable_option_is_refused(simulation, options, text):
    host = simulation.world.add_host()
    item = {"key": str(host.keys_dir / "a.key"), "usage": "key_agreement", "old_passphrase": "", **options}
    assert f"old_passphrase: {text}" in play_unchecked(simulation, "rotate", keyops_keys=[item]).message


@pytest.mark.parametrize("remedy", ["old_passphrase", "move the file"])
def test_an_old_key_with_a_former_passphrase_is_a_problem(simulation, host, remedy):
    item = host.items["mail"]
    key = Path(item["key"])
    old_id = simulation.state.find_key(item["key"]).key_id
    item.update(passphrase=PASSPHRASE, old_passphrase=item.get("passphrase", ""))
    assert play_unchecked(simulation, "apply", keyops_rotate_key_ids=[old_id]).succeeded
    old_file = Path(f"{key}.{old_id[:16]}")
    forgotten = old_file.read_bytes()
    request_change(item)
    assert play_unchecked(simulation, "apply").succeeded
    del item["old_passphrase"]
    old_file.write_bytes(forgotten)

    def follow_remedy(_problem):
        if remedy == "old_passphrase":
            item["old_passphrase"] = PASSPHRASE
        else:
            old_file.rename(host.disk / "forgotten.key")

    problem_ends.check(
        "unreadable-old-key", lambda added: play_unchecked(simulation, "apply", **added), remedy, follow_remedy
    )


def test_an_old_key_that_neither_passphrase_opens_stops_no_change(simulation, host):
    item = host.items["www"]
    old_file = Path(f"{item['key']}.{'0' * 16}")
    old_file.touch(0o600)
    old_file.write_bytes(host_side.openssl("genpkey", "-algorithm", "ed25519", "-aes256", "-pass", "pass:a third one"))
    request_change(item)

    outcome = play_unchecked(simulation, "apply")

    assert {(problem.id, problem.place) for problem in outcome.problems} == {("unreadable-old-key", str(old_file))}
    assert is_changed(item) and not outcome.has_failed_task
