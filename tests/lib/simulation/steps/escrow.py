# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An escrow agency becomes a second recovery group, and gets deposits."""

from __future__ import annotations

from simulation.choices import Choices, NotApplicable
from simulation.people import ESCROW_GROUP
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import backups
from simulation.steps.registry import step


@step("escrow", weight=2)
def add_escrow_group(simulation: Simulation, choices: Choices) -> None:
    """Add the agency's group to the inventory, and archive the existing keys for it."""
    world = simulation.world
    if world.office.escrow_members:
        raise NotApplicable
    manner = Manner.choose(choices)
    world.office.enrol_escrow_agents(world.is_post_quantum)
    simulation.run(Run("archive"), manner)


@step("escrow", weight=4)
def deposit(simulation: Simulation, choices: Choices) -> None:
    """Write a deposit. The agency may verify it, and return a receipt."""
    _require_escrow_group(simulation)
    has_receipt = choices.flag("receipt", 0.4)
    if write_deposit(simulation, Manner.choose(choices)) and has_receipt:
        exchange_receipt(simulation)


@step("escrow", weight=1.5)
def deposit_from_restored_vault(simulation: Simulation, choices: Choices) -> None:
    """Deposit new keys, restore a backup that lacks them, and deposit before and after the rollback is accepted."""
    _require_escrow_group(simulation)
    manner = Manner.choose(choices)
    backups.back_up(simulation, choices)
    simulation.run(Run("rotate", {"keyops_rotate_before": f"{simulation.world.clock.now():%Y-%m-%dT%H:%M:%SZ}"}))
    write_deposit(simulation, Manner())

    backups.restore_vault(simulation, simulation.notes["backups"][-1])
    write_deposit(simulation, Manner())
    simulation.run(Run("merge", backups.ACCEPTANCE))
    write_deposit(simulation, manner)


def _require_escrow_group(simulation: Simulation) -> None:
    if not simulation.world.office.escrow_members:
        raise NotApplicable("there is no escrow group")


def write_deposit(simulation: Simulation, manner: Manner) -> bool:
    """Run ``deposit``, and return whether it has written or confirmed the right vault's deposit."""
    world = simulation.world
    world.deposit_path.parent.mkdir(mode=0o700, exist_ok=True)
    variables = {
        "keyops_deposit_group": ESCROW_GROUP,
        "keyops_deposit_file": str(world.deposit_path),
        "keyops_deposit_key": str(world.officer_key),
    }
    simulation.run(Run("deposit", variables), manner)
    return simulation.last.is_success_of("deposit")


def exchange_receipt(simulation: Simulation) -> None:
    """Have the agency verify the deposit and sign a receipt, and store that."""
    world = simulation.world
    agency = world.office.agents[world.office.escrow_members[0]].files.folder
    path = world.desk / "deposit.receipt"
    path.unlink(missing_ok=True)  # the previous one has been sent
    receipt = {"keyops_deposit_receipt": str(path)}
    verification = {
        "keyops_deposit_file": str(world.deposit_path),
        "keyops_depositor_certificate": str(world.officer_certificate),
        "keyops_deposit_key": str(agency / "signing.key"),
    }
    if simulation.run(Run("verify_deposit", {**receipt, **verification})).succeeded:
        simulation.run(Run("deposit", {**receipt, "keyops_deposit_receipt_certificate": str(agency / "signing.pem")}))
