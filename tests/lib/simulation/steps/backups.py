# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Backups are made and restored, and the vault's newer file is merged."""

from __future__ import annotations

import copy
import shutil
from dataclasses import dataclass
from pathlib import Path

from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.faults import Fault
from simulation.ledger import Rollback, Told
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step
from simulation.vault_reader import VaultContents, copy_vault

ACCEPTANCE = {"keyops_accept_rollback": "disk failure"}
_WITHOUT_STATE = "with XDG_STATE_HOME set to an empty directory"
#: The playbooks that a scheduled job may run on a restored vault before the operator merges.
_SCHEDULED = ("provision", "rotate", "archive", "audit", "agents")


@dataclass(frozen=True)
class VaultCopy:
    """A copy of the vault, and what the product had been told by then."""

    path: Path
    told: Told


@step("backups", weight=2)
def back_up(simulation: Simulation, _choices: Choices) -> None:
    """Back up the vault and every host."""
    backups = simulation.notes.setdefault("backups", [])
    directory = simulation.world.directory / "backups" / str(len(backups))
    directory.mkdir(parents=True, mode=0o700)
    for host in simulation.world.hosts:
        shutil.copytree(host.disk, directory / host.directory.name)
    copy_vault(simulation.world.vault_path, directory / "vault.db")
    backups.append(VaultCopy(directory / "vault.db", copy.deepcopy(simulation.ledger.told)))


def _choose_backup(simulation: Simulation, choices: Choices) -> VaultCopy:
    return choices.one("age", dict(enumerate(simulation.notes.get("backups", [])[::-1])))


@step("backups", weight=1.5)
def restore_host_backup(simulation: Simulation, choices: Choices) -> None:
    """Restore a host's whole disk or copy its old key files back, and reboot it."""
    directory = _choose_backup(simulation, choices).path.parent
    host = choices.one("host", [host for host in simulation.world.hosts if (directory / host.directory.name).exists()])
    backup = directory / host.directory.name
    if choices.flag("only_keys", 0.4):
        shutil.copytree(backup / "keys", host.keys_dir, dirs_exist_ok=True)
    else:
        shutil.rmtree(host.disk)
        shutil.copytree(backup, host.disk)
    host.reboot()


@step("backups", weight=1.5)
def restore_vault_backup(simulation: Simulation, choices: Choices) -> None:
    """Put an old backup in the vault's place, and keep the newer file."""
    restore_vault(simulation, _choose_backup(simulation, choices))


def restore_vault(simulation: Simulation, backup: VaultCopy) -> None:
    """Put this backup in the vault's place. Until a merge, the checks forget what the product was told since."""
    ledger = simulation.ledger
    path = backup.path.with_name(f"newer-{len(ledger.rollbacks)}.db")
    copy_vault(simulation.world.vault_path, path)
    ledger.rollbacks.append(Rollback(path, VaultContents(path), ledger.told, backup.told, dict(ledger.revoked)))

    copy_vault(backup.path, simulation.world.vault_path)
    ledger.forgotten_holds.update(ledger.told.holds)
    ledger.told = copy.deepcopy(backup.told)
    ledger.forget_lost_revocations()


@step("routine", weight=3)
def restore_and_merge(simulation: Simulation, choices: Choices) -> None:
    """Restore a backup and merge the newer file as the manual describes."""
    backup = _choose_backup(simulation, choices)
    is_stateless = choices.flag("stateless", 0.3)
    is_accepted = choices.flag("accepted", 0.4)  # without that, many runs refuse the vault
    scheduled = choices.maybe("between", _SCHEDULED, 0.9 if is_accepted else 0.4)
    kill = choices.maybe_number("merge_kill", 30, 0.3)  # a merge has fewer writes than ``kill`` assumes
    manner = Manner(Fault("kill", kill)) if kill else Manner.choose(choices)

    restore_vault(simulation, backup)
    if is_stateless:
        lose_controller_state(simulation, choices)
    if is_accepted:
        simulation.run(Run("merge", ACCEPTANCE))
    if scheduled:
        simulation.run(Run(scheduled))
    _vouch_for_newer_vault(simulation, manner)


def _vouch_for_newer_vault(simulation: Simulation, manner: Manner) -> None:
    """Merge with the acceptance. Repeat that after a fault, and without state if the controller doubts the rollback."""
    merge = Run("merge", {"keyops_vault_copy": str(simulation.ledger.rollbacks[-1].path), **ACCEPTANCE})
    outcome = simulation.run(merge, manner)
    if manner.fault:
        outcome = simulation.run(merge)
    if _WITHOUT_STATE in outcome.screen:
        controller = simulation.world.controller
        lose_controller_state(simulation, Choices())
        outcome = simulation.run(merge)
        simulation.world.controller = controller
    is_trusted = '"reason": "untrusted"' not in outcome.output
    require(not outcome.has_failed_task and is_trusted, "merge: the newer file is refused", outcome.screen)


@step("backups", weight=0.5)
def lose_controller_state(simulation: Simulation, _choices: Choices) -> None:
    """Work from a new controller that remembers nothing, such as a CI job."""
    jobs = simulation.notes.setdefault("jobs", [])
    jobs.append(f"job{len(jobs) + 1}")
    simulation.world.controller = jobs[-1]


@step("backups", weight=5)
def accept_rollback(simulation: Simulation, choices: Choices) -> None:
    """Accept a restored backup, after merging the newer file if the operator thinks of it."""
    if all(rollback.is_accepted for rollback in simulation.ledger.rollbacks):
        raise NotApplicable
    merges = choices.flag("merge", 0.6)
    manner = Manner.choose(choices)
    if merges:
        merge_newer_vault(simulation)
    simulation.run(Run("merge", ACCEPTANCE), manner)


@step("backups", weight=2)
def merge_late(simulation: Simulation, choices: Choices) -> None:
    """Merge the newer file of a rollback that was accepted without it."""
    rollbacks = simulation.ledger.rollbacks
    if not rollbacks or rollbacks[-1].is_merged or not rollbacks[-1].is_accepted:
        raise NotApplicable
    _vouch_for_newer_vault(simulation, Manner.choose(choices))


def merge_newer_vault(simulation: Simulation) -> None:
    """Merge the file that a backup has last replaced, if there is one, and vouch for it if the run asks for that."""
    if not simulation.ledger.rollbacks:
        return
    outcome = simulation.run(Run("merge", {"keyops_vault_copy": str(simulation.ledger.rollbacks[-1].path)}))
    if "repeat this command with -e keyops_accept_rollback" in outcome.screen:
        _vouch_for_newer_vault(simulation, Manner())
