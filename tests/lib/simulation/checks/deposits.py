# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A deposit has what the escrow agency needs and nothing else, and no run overwrites a key's last archive."""

from __future__ import annotations

from collections.abc import Iterator

from simulation.checks.transition import Transition, require


def check_deposit_is_complete(step: Transition) -> Iterator[str]:
    """Require that the escrow agents, and only they, can decrypt from a new deposit what they can from the vault."""
    if not step.is_success_of("deposit") or "keyops_deposit_file" not in step.run.variables:
        return
    office = step.world.office
    escrow_agents = [office.agents[name] for name in office.escrow_members]
    others = [agent for agent in office.agents.values() if agent not in escrow_agents]
    deposit = step.after.deposits[str(step.world.deposit_path)]
    for key in step.ledger.keys.values():
        require(
            not deposit.can_open(key.key_id, others), "escrow: shares", f"the owner's agents can decrypt {key.name}"
        )
        if step.after.vault.can_open(key.key_id, escrow_agents) and not key.is_loss_accepted:
            require(deposit.can_open(key.key_id, escrow_agents), "escrow: incomplete", f"the deposit lacks {key.name}")
            yield "escrow: the agency can decrypt a key from its deposit"


def check_deposits_are_kept(step: Transition) -> Iterator[str]:
    """Require that a key stays in some deposit if the vault lacks it, unless a person has accepted its loss."""
    if step.run.playbook != "deposit":
        return
    everyone = step.world.office.agents.values()
    for key in step.ledger.keys.values():
        if key.is_loss_accepted or step.after.vault.can_open(key.key_id, everyone):
            continue
        if any(deposit.can_open(key.key_id, everyone) for deposit in step.before.deposits.values()):
            is_kept = any(deposit.can_open(key.key_id, everyone) for deposit in step.after.deposits.values())
            require(is_kept, "1: overwritten deposit", f"it had the only archive of {key.name}")
            yield "escrow: a deposit with a key that the vault lacks is kept"
