# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks notice a former key that is back, a host's former name, and a second token with the same label."""

import shutil
from pathlib import Path

import pytest
from harness import prerequisites
from simulation import token_reader, tokens
from simulation.hosts import TOKEN_CA_KEY, TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.remedies import registry
from simulation.runner import Manner
from simulation.steps import keys


def succeed(simulation, playbook, **variables):
    outcome = simulation.run(Run(playbook, variables))
    assert outcome.succeeded, outcome.message
    return outcome


def fail_for_overwritten_key(simulation, playbook):
    outcome = simulation.run(Run(playbook))
    assert not outcome.succeeded
    assert [problem.id for problem in outcome.problems] == ["archived-key-overwritten"], outcome.message
    return outcome


def accept_loss(simulation, item):
    item["lost"] = "replace"
    succeed(simulation, "provision")
    del item["lost"]


def add_host(simulation, name, shared=None):
    host = simulation.world.add_host()
    if name.startswith("hsm-"):
        prerequisites.require("softhsm2")
        simulation.world.office.add_wrapping_keys()
        host.add_token(shared)
    return host, host.add_item(name)


def rotate(simulation, item):
    """Replace an item's key, and return the former and the current key."""
    former = simulation.state.find_key(item["key"])
    succeed(simulation, "rotate", keyops_rotate_key_ids=[former.key_id])
    current = simulation.state.find_key(item["key"])
    assert current is not former
    return former, current


def restore_older_backup(simulation, host, item):
    """Provision and rotate a key, and restore its token or file. Return the former and the lost key."""
    succeed(simulation, "provision")
    backup = shutil.copytree(host.token.store if host.token else host.keys_dir, simulation.world.directory / "saved")
    former, lost = rotate(simulation, item)
    if host.token:
        shutil.rmtree(host.token.store)
        backup.rename(host.token.store)
    else:
        shutil.copy(backup / Path(item["key"]).name, item["key"])
        shutil.rmtree(backup)
    return former, lost


def check_refusal_and_remedy(simulation, item, former, lost):
    serials = set(former.certificates)
    for playbook in ("provision", "rotate"):
        outcome = simulation.run(Run(playbook), Manner(is_previewed=True))
        assert f"{lost.key_id[:16]}... is lost" in outcome.message
        assert "KeyLost" in outcome.output
        simulation.run(Run("archive"))

    for action in ("replace_key", "recover") if lost.has_messages else ("replace_key",):
        remedy = next(remedy for remedy in outcome.remedies if remedy["action"] == action)
        registry.HANDLERS[action](simulation, remedy, Run("rotate"))
        assert simulation.last.outcome.succeeded, simulation.last.outcome.message

    for playbook in ("provision", "rotate"):
        assert "is lost" not in succeed(simulation, playbook).screen
    assert set(former.certificates) == serials
    assert simulation.state.find_key(item["key"]) not in (former, lost)
    if lost.has_messages:
        assert simulation.state.is_on_a_host(former)
        assert simulation.state.is_on_a_host(lost)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", [TOKEN_DECRYPTION_KEY, "mail", TOKEN_TLS_KEY, "api"])
def test_older_backup_loses_the_current_key(simulation, name):
    host, item = add_host(simulation, name)
    former, lost = restore_older_backup(simulation, host, item)

    check_refusal_and_remedy(simulation, item, former, lost)


@pytest.mark.full
@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("name", [TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY])
def test_older_backup_of_a_shared_hsm_loses_the_current_key(simulation, name):
    world = simulation.world
    world.shared_token = tokens.Token(world.directory / "cluster.hsm", "cluster", is_shared=True)
    host, item = add_host(simulation, name, world.shared_token)
    add_host(simulation, name, world.shared_token)
    former, lost = restore_older_backup(simulation, host, item)

    check_refusal_and_remedy(simulation, item, former, lost)


@pytest.mark.full
@pytest.mark.parametrize("name", [TOKEN_DECRYPTION_KEY, "mail", TOKEN_TLS_KEY, "api"])
def test_accepted_loss_puts_the_former_key_into_use(simulation, name):
    host, item = add_host(simulation, name)
    former, lost = restore_older_backup(simulation, host, item)

    item["lost"] = "replace"
    assert lost.key_id[:16] in succeed(simulation, "provision").screen
    del item["lost"]

    assert "is lost" not in succeed(simulation, "rotate").screen
    assert simulation.state.find_key(item["key"]) is former


def test_rollback_by_hand_fails_until_the_overwritten_key_is_given_up(simulation):
    host, item = add_host(simulation, "backup")
    succeed(simulation, "provision")
    former, lost = rotate(simulation, item)
    for path in (Path(item["key"]), Path(item["certificate"])):
        next(host.keys_dir.glob(f"{path.name}*{former.key_id[:16]}")).rename(path)

    assert f"{lost.key_id[:16]}... is lost" in fail_for_overwritten_key(simulation, "rotate").screen
    failed = fail_for_overwritten_key(simulation, "provision")
    assert f"{lost.key_id[:16]}... is lost" in failed.screen
    assert f"{lost.key_id[:16]}... was overwritten by the key {former.key_id[:16]}" in failed.message

    accept_loss(simulation, item)
    succeed(simulation, "provision")
    assert "is lost" not in succeed(simulation, "rotate").screen
    assert simulation.state.find_key(item["key"]) is former


def test_status_says_how_to_end_a_rollback_by_hand(simulation):
    host, item = add_host(simulation, "backup")
    succeed(simulation, "provision")
    former, _lost = rotate(simulation, item)
    for path in list(host.keys_dir.glob(f"*.{former.key_id[:16]}")):
        path.rename(path.with_suffix(""))
    fail_for_overwritten_key(simulation, "provision")

    status = simulation.run(Run("status"))
    assert not status.succeeded and "KL064" in status.message
    assert f"apply -e keyops_rotate_key_ids={former.key_id}" in status.screen
    accept_loss(simulation, item)
    rotate(simulation, item)
    assert "UNUSABLE" not in succeed(simulation, "status").screen


@pytest.mark.full
def test_former_key_that_the_agents_recover_is_used(simulation):
    host, item = add_host(simulation, TOKEN_DECRYPTION_KEY)
    succeed(simulation, "provision")
    former, lost = rotate(simulation, item)
    host.token.replace()
    assert keys.recover_into_token(simulation, host, former)

    assert f"{lost.key_id[:16]}... is lost" in succeed(simulation, "provision").screen


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(
    ("playbook", "name"), [("provision", TOKEN_TLS_KEY), ("rotate", TOKEN_TLS_KEY), ("archive", TOKEN_DECRYPTION_KEY)]
)
def test_first_run_of_a_renamed_host_warns_of_its_former_name(simulation, playbook, name):
    host, item = add_host(simulation, name)
    succeed(simulation, "provision")
    former_name, host.name = host.name, "renamed.example.com"

    assert f"retire_host -e keyops_host={former_name} " in succeed(simulation, playbook).screen

    assert "The inventory lacks" not in succeed(simulation, "provision").screen
    succeed(simulation, "retire_host", keyops_host=former_name, keyops_reason="renamed", keyops_host_is_gone=True)
    rotate(simulation, item)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", [TOKEN_CA_KEY, TOKEN_DECRYPTION_KEY])
def test_attached_tokens_with_one_label_have_separate_keys(simulation, monkeypatch, name):
    world = simulation.world
    host, item = add_host(simulation, name)
    for variable, value in world.build_environment().items():
        monkeypatch.setenv(variable, value)
    template = {option: item[option] for option in ("pin", "usage", "algorithm")}

    def attach(directory):
        token = tokens.Token(world.directory / directory, host.token.label)
        serial = token_reader.read_serial(token.store)
        (files,) = token.store.iterdir()
        return serial, files.rename(host.token.store / files.name)

    def provision(serial, check_mode=False):
        host.items[name] = {**template, "key": item["key"].replace(";object=", f";serial={serial};object=")}
        return playbooks.play(world.build_site(), Run("provision", check_mode=check_mode))

    host.token.remove()
    first, first_files = attach("first")
    second, _files = attach("second")
    for outcome in (provision(first), provision(second, check_mode=True), provision(second)):
        assert outcome.succeeded, outcome.message
        assert outcome.changed
    assert not provision(first).changed

    shutil.rmtree(first_files)
    replacement, _files = attach("replacement")
    assert "key is lost" in provision(replacement).message
