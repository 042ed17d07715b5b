# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies for the staff list and the station."""

from __future__ import annotations

import datetime
import shutil

from simulation.player.runs import Run
from simulation.remedies import incidents
from simulation.remedies.registry import action
from simulation.runner import Simulation
from simulation.staff import RESEND
from simulation.steps import devices

_ACCEPTED_FOR = datetime.timedelta(days=300)


@action
def restore_row(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Put a vanished row back."""
    simulation.world.staff.employees[remedy["person"]].is_listed = True


@action
def add_former_owner(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Accept the problem. The rows have all their former owners, so the keys are those of a namesake."""
    expires = (simulation.world.clock.now() + _ACCEPTED_FOR).date().isoformat()
    for problem_id in ("departure-needs-manual-step", "order-omits-other-owners"):
        item = {"id": problem_id, "place": remedy["person"], "reason": "a namesake", "expires": expires}
        simulation.world.variables.setdefault("keyops_audit_accepted", []).append(item)


@action
def resend(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Order new keys for a person."""
    employee = simulation.world.staff.employees[remedy["person"]]
    simulation.run(devices.place_order(simulation, employee, RESEND))


@action
def remove_work(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Delete a working directory, unless a merge can still bring back its delivery."""
    if not simulation.ledger.has_unmerged_rollback or incidents.has_seen(simulation, remedy["path"]):
        shutil.rmtree(remedy["path"], ignore_errors=True)
