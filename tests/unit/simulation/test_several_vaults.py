# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""In an inventory with several vaults, guards consider only the hosts of one, and remedies act on the right one."""

import os
import re
import shlex
import shutil
from pathlib import Path
from unittest import mock

from faults import outside
from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run


class Fleet:
    """Production, which uses the vault of the group all, and staging, which has its own. Each has one host."""

    def __init__(self, world, *key_names):
        self.world = world
        self.production = world.add_host(*key_names)
        self.staging = world.add_host(*key_names)
        self.staging_vault = world.directory / "staging" / "vault.db"

    def play(self, playbook, limit=None, **variables):
        if playbook == "retire_host":
            self.world.prove_once()
            self.world.prove_once(self.staging_vault)
        site = self.world.build_site()
        site.hosts[self.staging.name]["keyops_vault"] = {"path": str(self.staging_vault), "create": True}
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(site, Run(playbook, variables, limit))

    def succeed(self, playbook, limit=None, **variables):
        outcome = self.play(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome


def test_a_file_of_the_same_name_stops_a_retirement_only_in_the_same_vault(simulation):
    fleet = Fleet(simulation.world, "www")
    fleet.succeed("provision")
    retirement = {"keyops_host": fleet.production.name, "keyops_reason": "replaced"}
    unseen = simulation.world.add_host("www")
    assert f"knows no key of {unseen.name}, where" in fleet.play("retire_host", **retirement).message

    fleet.succeed("provision", unseen.name)
    fleet.succeed("retire_host", **retirement)
    assert not Path(fleet.production.items["www"]["key"]).exists()


def test_hosts_of_two_vaults_are_retired_and_rebuilt_together(simulation):
    fleet = Fleet(simulation.world, "www")
    fleet.succeed("provision")
    both = {"keyops_host": [fleet.production.name, fleet.staging.name], "keyops_reason": "replaced"}
    fleet.succeed("retire_host", **both)
    fleet.production.install()
    fleet.staging.install()
    fleet.succeed("retire_host", **both, keyops_rebuilt=True)
    fleet.succeed("provision")


def test_the_printed_command_accepts_the_hosts_own_vault(simulation):
    fleet = Fleet(simulation.world, "old-files")
    fleet.succeed("provision")
    fleet.staging_vault = fleet.staging_vault.with_name("new.db")
    refused = fleet.play("provision")
    (remedy,) = [remedy for remedy in refused.remedies if remedy.get("playbook") == "merge"]
    assert remedy["keyops_vault_of"] == fleet.staging.name

    command = shlex.split(re.search("ansible-playbook .*", refused.failures[0]["msg"])[0])
    variables = dict(argument.split("=") for argument in command if "=" in argument)
    production = simulation.world.vault_path.read_bytes()
    fleet.succeed("merge", **{**variables, "keyops_accept_new_vault": "vault lost"})
    assert simulation.world.vault_path.read_bytes() == production
    fleet.succeed("provision")
    assert f"-e keyops_vault_of={fleet.staging.name}" in fleet.succeed("status", keyops_vault_of="host2").screen


def test_a_host_of_the_default_vault_needs_no_selection(simulation):
    fleet = Fleet(simulation.world, "old-files")
    fleet.succeed("provision")
    simulation.world.vault_path = simulation.world.vault_path.with_name("new.db")
    refused = fleet.play("provision")
    assert "keyops_accept_new_vault" in refused.screen
    assert "keyops_vault_of" not in refused.output


def test_a_compromise_fails_for_the_hosts_of_another_vault_that_it_leaves_out(simulation):
    fleet = Fleet(simulation.world, "www")
    neighbour = simulation.world.add_host("www")
    fleet.succeed("provision")
    stolen_id = outside.key_id(Path(fleet.production.items["www"]["key"]))
    theft = {"keyops_compromised_keys": [stolen_id], "keyops_reason": "stolen"}
    partial = fleet.play("compromise", keyops_hosts=fleet.production.name, **theft)
    assert f"keyops_hosts were not searched: {neighbour.name}." in partial.message

    theft["keyops_hosts"] = f"all:!{fleet.staging.name}"
    problem_ends.check(
        "other-vault-not-covered",
        lambda added: fleet.play("compromise", **theft, **added),
        "with all hosts included",
        lambda _problem: theft.pop("keyops_hosts"),
    )


def test_a_service_of_another_vault_does_not_stop_a_departure(simulation):
    fleet = Fleet(simulation.world)
    fleet.production.add_item("signing")["request"]["extended_key_usage"] = ["clientAuth"]
    fleet.staging.add_item("www")
    for item in (fleet.production.items["signing"], fleet.staging.items["www"]):
        item["key_owner"] = "alice@example.com"
    fleet.succeed("provision")
    departure = {"keyops_departed_owner": "alice@example.com", "keyops_reason": "left"}
    outcome = fleet.play("compromise", **departure)
    (problem,) = outcome.problems
    assert f"-e keyops_vault_of={fleet.staging.name}" in problem.text and not outcome.has_failed_task

    refused = fleet.play("compromise", keyops_vault_of=fleet.staging.name, **departure)
    assert "a service or CA depends on a key" in refused.message
    fleet.staging.items["www"]["state"] = "absent"
    assert f"-e keyops_vault_of={fleet.staging.name}" in fleet.succeed("compromise", **departure).screen


def test_a_copy_on_a_host_of_another_vault_does_not_stop_a_rotation(simulation):
    fleet = Fleet(simulation.world, "signing")
    fleet.production.add_item("old-files")
    item = fleet.production.items["old-files"]
    item["archive"] = False
    del item["request"], item["certificate"]
    fleet.succeed("provision")
    copy = shutil.copy(item["key"], fleet.staging.disk)
    fleet.staging.items["old-files"] = {**item, "key": copy}
    old_id = outside.key_id(Path(item["key"]))
    fleet.succeed("rotate", keyops_rotate_key_ids=[old_id])
    assert outside.key_id(Path(item["key"])) != old_id
