# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 5: former agents can recover nothing, and a held key is never destroyed."""

from __future__ import annotations

from collections.abc import Iterator

from simulation.checks.transition import Transition, require


def check_former_agents(step: Transition) -> Iterator[str]:
    """Require that a successful ``agents`` has left the former agents nothing to decrypt, or has named them."""
    office = step.world.office
    former = [agent for agent in office.agents.values() if agent.name not in office.members + office.escrow_members]
    if not step.is_success_of("agents") or not former:
        return
    vault = step.after.vault
    for key_id in vault.records:
        holders = vault.list_holders(key_id, former)
        if vault.can_open(key_id, former):
            is_named = any(name in step.outcome.screen for name in holders)
            require(is_named, "5: former agents", f"{sorted(holders)} can recover a key, and the run is silent")
            yield "5: former agents with a quorum are named"
        elif len(holders) >= 2:
            yield "5: former agents have lost their quorum"


def check_holds(step: Transition) -> Iterator[str]:
    """Require that no run destroys a held key's archive.

    A hold that a restored backup lacks counts on the controller that has placed it, until the rollback is accepted.
    """
    held = set(step.ledger.told.holds)
    held.update(
        key_id for key_id, controller in step.ledger.forgotten_holds.items() if controller == step.world.controller
    )
    everyone = step.world.office.agents.values()
    for key_id in held:
        if step.before.vault.can_open(key_id, everyone):
            require(step.after.vault.can_open(key_id, everyone), "5: hold", f"{step.ledger.keys[key_id].name} is gone")
            if step.run.variables.get("keyops_purpose") == "destroy" and "keyops_decision_id" in step.run.variables:
                yield "5: a held key survives a decision"
