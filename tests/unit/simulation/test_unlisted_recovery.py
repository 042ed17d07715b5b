# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lost key is requested and recovered, although the inventory lacks its item or its owner."""

import os
import pwd
import re
import shlex
from pathlib import Path

import pytest
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents

pytestmark = pytest.mark.system

HOST = {"keyops_host": "host1"}
PROTECTION = f"unencrypted, with owner {pwd.getpwuid(os.geteuid()).pw_name} and mode 0600"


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


@pytest.mark.parametrize("has_item", [True, False])
def test_request_and_recover_warn_of_a_key_without_an_item(simulation, has_item):
    path = lose(simulation, "backup").items["backup"]["key"]
    inventory = {"keyops_strict": True} if has_item else {"keyops_strict": True, "keyops_keys": []}
    selection = {"keyops_reason": "a test", "keyops_request_places": path, "keyops_key_owner": "backup@example.com"}

    requested = play(simulation, "request", HOST | selection, **inventory)
    agents.exchange_letters(simulation, rounds=1)
    status = play(simulation, "status", {}, **inventory)
    agenda = play(simulation, "agents", {}, **inventory)
    recovered = play(simulation, "recover", HOST, **inventory)

    for outcome in (requested, recovered):
        assert outcome.succeeded, outcome.message
        assert (PROTECTION in outcome.screen) != has_item
        assert ("keyops_keys__ROLE: {role: ROLE}" in outcome.screen) != has_item
        assert ("keyops_apply_recover=true" in outcome.screen) != has_item
    before_command, command, _rest = status.screen.partition("keyops.lifecycle.recover")
    assert command and ("keyops_recover_keys" in before_command) != has_item
    assert "is approved" in agenda.screen
    assert ("keyops_apply_recover=true" in agenda.screen) != has_item
    assert ("old_passphrase: ''" in recovered.screen) != has_item
    assert has_item or Path(path).stat().st_mode & 0o777 == 0o600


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

    assert not failed.succeeded and "keyops_apply_recover=true" in failed.message
    assert {variables["keyops_request_places"] for variables in printed} == {
        item["key"] for item in host.items.values()
    }
    for variables in printed:
        outcome = play(simulation, "request", variables, keyops_keys=[])
        assert outcome.succeeded, outcome.message
        assert "finish its recovery there" in outcome.screen


def test_a_plain_request_begins_with_the_command_for_keys_without_items(simulation):
    lose(simulation, "backup")

    message = play(simulation, "request", HOST | {"keyops_reason": "a test"}, keyops_keys=[]).message

    assert read_requests(message.partition(". ")[0])
    assert message.index("keyops_apply_recover=true") < message.index("does not call apply, add only this line")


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
