# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a check sees, and how it fails."""

from __future__ import annotations

from dataclasses import dataclass

from simulation.faults import Fault
from simulation.hosts import Host
from simulation.ledger import Ledger, State
from simulation.player.runs import Outcome, Run
from simulation.world import World


class Broken(AssertionError):
    """A promise is broken. Shrinking keeps ``promise`` the same."""

    def __init__(self, promise: str, detail: str) -> None:
        """Name the promise, and say how it was broken."""
        super().__init__(f"{promise}: {detail}")
        self.promise = promise


def require(condition: object, promise: str, detail: str) -> None:
    """Raise Broken unless the condition holds."""
    if not condition:
        raise Broken(promise, detail)


@dataclass(frozen=True)
class Transition:
    """One run of a playbook, with the state of the world before and after it."""

    world: World
    ledger: Ledger
    run: Run
    fault: Fault | None
    outcome: Outcome
    before: State
    after: State

    @property
    def is_mistyped(self) -> bool:
        """Whether the run has seen another inventory or command than the one that was meant."""
        return self.fault is not None and self.fault.kind == "typo"

    def is_success_of(self, *playbooks: str) -> bool:
        """Return whether this is a real, correctly typed and successful run of one of these playbooks."""
        is_real = not self.run.check_mode and not self.is_mistyped
        return is_real and self.outcome.succeeded and self.run.playbook in playbooks

    def is_current(self, state: State) -> bool:
        """Return whether no file and no vault object has changed since the run."""
        return state.files == self.after.files and state.vault.objects == self.after.vault.objects

    def list_hosts(self) -> list[Host]:
        """Return the hosts within the run's limit."""
        return [host for host in self.world.hosts if self.run.limit in (None, host.name)]
