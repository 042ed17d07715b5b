# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The restore that docs/how-to/restore-a-backup.md describes keeps the results of later incidents."""

import os
import shutil
from pathlib import Path
from unittest import mock

import pytest
from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import certificate_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def play(world, playbook, **variables):
    with mock.patch.dict(os.environ, world.build_environment()):
        return playbooks.play(world.build_site(), Run(playbook, variables))


def succeed(world, playbook, **variables):
    outcome = play(world, playbook, **variables)
    assert outcome.succeeded, outcome.message
    return outcome


def restore(world, backup):
    """Put the backup in the vault's place, and return the newer file."""
    newer = world.vault_path.rename(world.vault_path.with_name("newer.db"))
    shutil.copy(backup, world.vault_path)
    return str(newer)


def test_a_stolen_key_that_the_backup_never_knew_stays_banned_and_revoked(simulation):
    world = simulation.world
    world.add_host("smtp")
    succeed(world, "provision")
    backup = shutil.copy(world.vault_path, world.directory / "backup.db")
    item = world.add_host("www").items["www"]
    succeed(world, "provision")
    stolen = Path(item["key"]).read_bytes()
    succeed(world, "compromise", keyops_compromised_certificate=item["certificate"], keyops_reason="stolen")
    newer = restore(world, backup)

    untrusted = play(world, "merge", keyops_vault_copy=newer)
    assert [problem.id for problem in untrusted.problems] == ["merge-leaves-keys-out", "vault-rolled-back"]
    assert "NOT restored: ban of key" in untrusted.screen
    assert any(remedy["action"] == "repeat" and "keyops_accept_rollback" in remedy for remedy in untrusted.remedies)
    succeed(world, "merge", keyops_accept_rollback="disk failure")
    succeed(world, "merge", keyops_vault_copy=newer, keyops_accept_rollback="disk failure")

    with open_vault({"path": str(world.vault_path)}) as vault:
        assert len(certificate_standing.list_noted_as_revoked(vault)) == 1
    Path(item["key"]).write_bytes(stolen)
    assert "permanently banned" in play(world, "provision").message


def test_a_retired_host_stays_retired_and_has_lost_no_key(simulation):
    world = simulation.world
    staying = world.add_host("smtp")
    retired = world.add_host("www", "old-files")
    succeed(world, "provision")
    backup = shutil.copy(world.vault_path, world.directory / "backup.db")
    world.prove_once()
    succeed(world, "retire_host", keyops_host=retired.name, keyops_reason="replaced")
    newer = restore(world, backup)

    succeed(world, "merge", keyops_vault_copy=newer, keyops_accept_rollback="disk failure")
    assert f"{retired.name} is retired" in play(world, "provision").message
    world.hosts = [staying]
    for playbook in ("archive", "status", "audit"):
        succeed(world, playbook)
    world.hosts = [staying, retired]
    retired.install()
    succeed(world, "retire_host", keyops_host=retired.name, keyops_reason="again", keyops_rebuilt=True)
    succeed(world, "provision")


@pytest.mark.parametrize("playbook", ["apply", pytest.param("archive", marks=pytest.mark.full)])
def test_a_run_on_a_restored_vault_does_its_work_and_fails_until_the_merge(simulation, playbook):
    world = simulation.world
    host = world.add_host("old-files")
    key = host.items["old-files"]["key"]
    succeed(world, "apply")
    backup = shutil.copy(world.vault_path, world.directory / "backup.db")
    host.add_item("mail")
    succeed(world, "apply")
    restore(world, backup)

    def accept(_problem):
        with open_vault({"path": str(world.vault_path)}) as vault:
            assert len({path.split("/")[1] for path in vault.list("records/")}) == 2
        moved = shutil.move(key, world.directory)
        assert "rolled back" in succeed(world, "request", keyops_host=host.name, keyops_reason="lost").screen
        shutil.move(moved, key)
        succeed(world, "merge", keyops_accept_rollback="disk failure")

    problem_ends.check("vault-rolled-back", lambda added: play(world, playbook, **added), "accept_rollback", accept)
