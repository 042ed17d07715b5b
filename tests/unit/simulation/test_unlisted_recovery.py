# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lost key is requested and recovered, although the inventory lacks its item or its owner."""

import json
import re
import shlex
from pathlib import Path
from unittest import mock

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from plays import problem_ends
from simulation import pki
from simulation.player import playbooks, project
from simulation.player.runs import Run
from simulation.player.templating import mark_templates
from simulation.steps import agents

HOST = {"keyops_host": "host1"}
REQUEST = {**HOST, "keyops_reason": "a test"}


def lose(simulation, *names):
    """Provision keys, delete their files, and return their host."""
    host = simulation.world.add_host(*names)
    assert simulation.run(Run("provision")).succeeded
    for item in host.items.values():
        Path(item["key"]).unlink()
    return host


def play(simulation, playbook, variables, **inventory):
    """Run a playbook with other variables in the host's inventory."""
    site = simulation.world.build_site()
    site.hosts["host1"].update(inventory)
    return playbooks.play(site, Run(playbook, variables))


def read_requests(text):
    """Return the variables of each printed command that runs the playbook request."""
    commands = re.findall(r"keyops\.lifecycle\.request((?: -e [^\s\"\\]+)+)", text)
    return [dict(word.split("=", 1) for word in shlex.split(command)[1::2]) for command in dict.fromkeys(commands)]


def declare(simulation, *names, **options):
    """Return items for keys on a new host. They have no certificates."""
    directory = simulation.world.add_host().keys_dir
    return [
        {"key": f"{directory}/{name}.key", "usage": "key_agreement", "algorithm": "ec-p256", **options}
        for name in names
    ]


def run_own_play(simulation, items, inventory_items, **variables):
    """Run a play that passes its own items to the role apply."""
    site = simulation.world.build_site()
    site.hosts["host1"]["keyops_keys"] = inventory_items
    call = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}, "vars": {"keyops_keys": items}}
    path = site.inventory.with_name("site.yml")
    path.write_text(
        json.dumps([{"name": "Site", "hosts": "host1", "gather_facts": False, "tasks": [{"name": "Apply", **call}]}])
    )
    with mock.patch.object(project, "write", return_value=(site, path)):
        return playbooks.play(site, Run("apply", variables))


def read_key_id(item):
    return pki.compute_key_id(load_pem_private_key(Path(item["key"]).read_bytes(), None).public_key())


def is_encrypted(item):
    return "ENCRYPTED" in Path(item["key"]).read_text()


def test_a_key_without_an_item_waits_for_its_destination_and_blocks_no_other(simulation):
    kept, deleted = declare(simulation, "kept", "deleted", passphrase="a long passphrase")
    assert play(simulation, "provision", {}, keyops_keys=[kept, deleted]).succeeded
    for item in (kept, deleted):
        Path(item["key"]).unlink()

    selection = {"keyops_request_places": [kept["key"], deleted["key"]]}
    requested = play(simulation, "request", REQUEST | selection, keyops_keys=[kept])
    assert requested.succeeded and "keyops.lifecycle.recover" not in requested.screen
    agents.exchange_letters(simulation, rounds=1)
    withheld = play(simulation, "recover", HOST, keyops_keys=[kept])
    assert not withheld.succeeded and "recovery-without-item" in withheld.message
    assert is_encrypted(kept) and not Path(deleted["key"]).exists()

    assert play(simulation, "recover", HOST, keyops_keys=[kept, deleted]).succeeded
    assert is_encrypted(deleted)


@pytest.mark.parametrize("playbook", ["recover", "apply"])
def test_an_encrypted_key_returns_unencrypted_only_with_an_empty_passphrase(simulation, playbook):
    (item,) = declare(simulation, "data")
    variables = HOST if playbook == "recover" else {"keyops_apply_recover": True}
    assert play(simulation, "provision", {}, keyops_keys=[{**item, "passphrase": "a long passphrase"}]).succeeded
    Path(item["key"]).unlink()
    assert not play(simulation, "provision", {}, keyops_keys=[item]).succeeded

    requested = play(simulation, "request", REQUEST, keyops_keys=[item])
    assert "passphrase: ''" in requested.screen and "keyops.lifecycle.recover" not in requested.screen
    agents.exchange_letters(simulation, rounds=1)
    withheld = play(simulation, playbook, variables, keyops_keys=[item])
    assert "recovery-lacks-passphrase" in withheld.message and not Path(item["key"]).exists()

    assert play(simulation, playbook, variables, keyops_keys=[{**item, "passphrase": ""}]).succeeded
    assert not is_encrypted(item)


@pytest.mark.parametrize("options", [{}, {"format": "age", "algorithm": "x25519"}])
def test_an_empty_passphrase_means_unencrypted_in_every_playbook(simulation, options):
    items = declare(simulation, "data", passphrase="", **options)
    assert play(simulation, "apply", {}, keyops_keys=items).succeeded
    simulation.world.clock.advance(days=2)
    due = {"keyops_rotate_before": f"{simulation.world.clock.now().date()}T00:00:00Z"}
    for playbook, variables in (("rotate", due), ("archive", {}), ("provision", {})):
        outcome = play(simulation, playbook, variables, keyops_keys=items)
        assert outcome.succeeded, outcome.message
    assert not is_encrypted(items[0])


@pytest.mark.parametrize("is_mixed", [False, True])
def test_restore_host_requests_the_keys_of_a_play_and_fails_until_they_are_back(simulation, is_mixed):
    own, other = declare(simulation, "own", "other", passphrase="a long passphrase")
    listed = [other] if is_mixed else []
    assert play(simulation, "provision", {}, keyops_keys=listed).succeeded
    assert run_own_play(simulation, [own], listed).succeeded
    for item in (own, *listed):
        Path(item["key"]).unlink()

    requested = play(simulation, "restore_host", HOST, keyops_keys=listed)
    assert requested.succeeded and "site.yml -e keyops_apply_recover=true --limit host1" in requested.screen
    assert ("keyops.lifecycle.restore_host" in requested.screen) == is_mixed
    agents.exchange_letters(simulation, rounds=1)
    assert "keyops_apply_recover=true" in play(simulation, "agents", {}, keyops_keys=listed).screen
    if not is_mixed:
        withheld = play(simulation, "restore_host", HOST, keyops_keys=listed)
        assert not withheld.succeeded and [remedy["action"] for remedy in withheld.remedies] == ["run_play"]

    assert run_own_play(simulation, [own], listed, keyops_apply_recover=True).succeeded
    restored = play(simulation, "restore_host", HOST, keyops_keys=listed)
    assert restored.succeeded, restored.message
    assert all(map(is_encrypted, (own, *listed))) and not simulation.world.office.list_waiting_letters()


def test_restore_host_leaves_a_request_for_an_old_key_alone(simulation):
    items = declare(simulation, "data")
    assert play(simulation, "provision", {}, keyops_keys=items).succeeded
    old_id = pki.compute_key_id(load_pem_private_key(Path(items[0]["key"]).read_bytes(), None).public_key())
    assert play(simulation, "rotate", {"keyops_rotate_key_ids": [old_id]}, keyops_keys=items).succeeded
    assert play(simulation, "request", REQUEST | {"keyops_request_key_ids": [old_id]}, keyops_keys=items).succeeded

    assert play(simulation, "restore_host", HOST, keyops_keys=items).succeeded


@pytest.mark.parametrize("playbook", ["provision", "rotate", "audit"])
def test_printed_requests_work_without_the_owners_in_the_inventory(simulation, playbook):
    host = lose(simulation, "alice", "backup")
    failed = play(simulation, playbook, {})
    printed = read_requests(failed.output)

    assert {variables["keyops_request_places"] for variables in printed} == {
        item["key"] for item in host.items.values()
    }
    offered = [remedy for remedy in failed.remedies if remedy["action"] == "recover"]
    assert {remedy["keyops_key_owner"] for remedy in offered} == {item["key_owner"] for item in host.items.values()}
    for variables in printed:
        outcome = play(simulation, "request", variables, keyops_keys=[], keyops_key_owner="another")
        assert outcome.succeeded, outcome.message


@pytest.mark.parametrize("playbook", ["request", "restore_host"])
def test_lost_keys_without_items_get_a_request_command_that_works(simulation, playbook):
    host = lose(simulation, "alice", "backup")
    failed = play(simulation, playbook, HOST | {"keyops_reason": "a test"}, keyops_keys=[])
    printed = read_requests(failed.output)

    assert not failed.succeeded
    assert {variables["keyops_request_places"] for variables in printed} == {
        item["key"] for item in host.items.values()
    }
    for variables in printed:
        outcome = play(simulation, "request", variables, keyops_keys=[])
        assert outcome.succeeded, outcome.message
        assert "keyops.lifecycle.recover" not in outcome.screen


def test_a_plain_request_begins_with_the_command_for_keys_without_items(simulation):
    lose(simulation, "backup")

    message = play(simulation, "request", HOST | {"keyops_reason": "a test"}, keyops_keys=[]).message

    assert read_requests(message.partition("Remedy:")[2].partition(". ")[0])


def test_apply_prints_a_request_for_its_own_lost_key_and_for_that_of_a_later_call(simulation):
    host = lose(simulation, "alice", "backup")

    failed = play(simulation, "apply", {}, keyops_keys=[host.items["alice"]])

    assert "run this play with -e keyops_apply_recover=true" in failed.message
    assert "(which prints the next step)" in failed.screen
    printed = {variables["keyops_request_places"]: variables for variables in read_requests(failed.screen)}
    outcome = play(simulation, "request", printed[host.items["backup"]["key"]], keyops_keys=[])
    assert outcome.succeeded, outcome.message


def test_request_does_not_advise_moving_an_unreadable_key_without_an_item(simulation):
    path = lose(simulation, "backup").items["backup"]["key"]
    Path(path).write_text("only its role can read this")

    outcome = play(simulation, "request", HOST | {"keyops_reason": "a test"}, keyops_keys=[])

    assert "has no item in keyops_keys, and cannot be read" in outcome.screen
    assert "move it away" not in outcome.screen


def test_a_secret_that_is_empty_by_mistake_neither_recovers_nor_generates_a_key_unencrypted(simulation):
    (item,) = declare(simulation, "data", passphrase="a long passphrase")
    assert play(simulation, "apply", {}, keyops_keys=[item]).succeeded
    Path(item["key"]).unlink()
    play(simulation, "request", REQUEST, keyops_keys=[item])
    agents.exchange_letters(simulation, rounds=1)

    (new,) = declare(simulation, "new")
    blank, new_blank = (mark_templates([{**each, "passphrase": "{{ unset_secret }}"}]) for each in (item, new))
    recovered = play(simulation, "recover", HOST, keyops_keys=blank, unset_secret="")
    assert "passphrase: is empty" in recovered.message
    assert not play(simulation, "apply", {}, keyops_keys=new_blank, unset_secret="").succeeded
    assert not Path(item["key"]).exists() and not Path(new["key"]).exists()


def test_the_play_removes_its_encrypted_key_before_its_host_is_retired(simulation):
    """The play has another key too, so it would fail on a retired host."""
    encrypted, plain = declare(simulation, "encrypted", "plain")
    encrypted["passphrase"] = "a long passphrase"
    assert run_own_play(simulation, [encrypted, plain], []).succeeded
    simulation.world.prove_once()

    refused = play(simulation, "retire_host", REQUEST, keyops_keys=[])
    assert not refused.succeeded and [step["action"] for step in refused.remedies] == ["move_file", "run_play"]
    assert Path(encrypted["key"]).exists() and Path(plain["key"]).exists()

    removed = run_own_play(simulation, [{**encrypted, "state": "absent"}, plain], [])
    assert removed.succeeded, removed.message
    retired = play(simulation, "retire_host", REQUEST, keyops_keys=[])
    assert retired.succeeded, retired.message
    assert not Path(encrypted["key"]).exists() and not Path(plain["key"]).exists()


@pytest.mark.parametrize("is_linked", [False, True])
def test_a_retirement_removes_the_keys_of_a_play_outside_the_audited_paths(simulation, is_linked):
    (item,) = declare(simulation, "data")
    directory = Path(item["key"]).parent
    if is_linked:
        link = directory.with_name("link")
        link.symlink_to(directory)
        item["key"] = str(link / "data.key")
    assert run_own_play(simulation, [item], []).succeeded
    assert run_own_play(simulation, [item], [], keyops_rotate_key_ids=[read_key_id(item)]).succeeded
    assert len(list(directory.glob("data.key*"))) == 2
    simulation.world.prove_once()

    retired = play(simulation, "retire_host", REQUEST, keyops_keys=[], keyops_audit_paths=[])

    assert retired.succeeded, retired.message
    assert not list(directory.glob("data.key*")) and "Not found" not in retired.screen


def test_a_requested_key_whose_destination_is_taken_fails_apply_until_that_is_free(simulation):
    (item,) = declare(simulation, "data")
    assert play(simulation, "apply", {}, keyops_keys=[item]).succeeded
    old_id = read_key_id(item)
    assert play(simulation, "apply", {"keyops_rotate_key_ids": [old_id]}, keyops_keys=[item]).succeeded
    old_file = Path(f"{item['key']}.{old_id[:16]}")
    old_file.unlink()
    selection = {"keyops_request_keys": [{"key_id": old_id, "key": str(old_file)}]}
    assert play(simulation, "request", {**REQUEST, **selection}, keyops_keys=[item]).succeeded
    agents.exchange_letters(simulation, rounds=1)
    old_file.touch(0o600)
    old_file.write_bytes(Path(item["key"]).read_bytes())

    problem_ends.check(
        "requested-key-obstructed",
        lambda added: play(simulation, "apply", {"keyops_apply_recover": True, **added}, keyops_keys=[item]),
        "Free the destination",
        lambda _problem: old_file.unlink(),
    )
    assert read_key_id({"key": old_file}) == old_id
