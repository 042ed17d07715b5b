# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a check sees, and how it fails."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from cryptography import x509

from simulation.faults import Fault
from simulation.hosts import TOKEN_KEYS, Host
from simulation.ledger import Key, Ledger, Rollback, State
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
    """One run of a playbook, with the state of the world before and after it.

    Attributes:
        orders: The certificates that were signed during the run, whether or not they have reached a host.
    """

    world: World
    ledger: Ledger
    run: Run
    fault: Fault | None
    outcome: Outcome
    before: State
    after: State
    orders: tuple[x509.Certificate, ...] = ()

    @property
    def is_mistyped(self) -> bool:
        """Whether the run has seen another inventory or command than the one that was meant."""
        return self.fault is not None and self.fault.kind == "typo"

    def is_success_of(self, *playbooks: str) -> bool:
        """Return whether this is a real, correctly typed and successful run that includes one of these playbooks."""
        is_real = not self.run.check_mode and not self.is_mistyped
        return is_real and self.outcome.succeeded and self.run.includes(*playbooks)

    def is_skipped(self, item: dict) -> bool:
        """Return whether the run has told the operator that it skips an item, because its owner has left."""
        return f"{item['key']} is skipped, because {item.get('key_owner')} has left" in self.outcome.screen

    def sees(self, item: dict) -> bool:
        """Return whether the run has an item. The collection's playbooks lack those of the team's play."""
        return self.run.calls_roles or not self.world.belongs_to_play(item)

    def is_current(self, state: State) -> bool:
        """Return whether no file and no vault object has changed since the run."""
        return state.files == self.after.files and state.vault.objects == self.after.vault.objects

    def find_merged_rollback(self) -> Rollback | None:
        """Return the rollback whose newer file this run has tried to merge into the fleet's vault."""
        if self.run.check_mode or self.is_mistyped:
            return None
        path = self.run.variables.get("keyops_vault_copy")
        return next((rollback for rollback in self.ledger.rollbacks if str(rollback.path) == path), None)

    def list_changed_files(self) -> list[str]:
        """Return the paths of the files that the run has created, changed or removed."""
        paths = self.before.files.keys() | self.after.files.keys()
        return sorted(path for path in paths if self.before.files.get(path) != self.after.files.get(path))

    def list_new_certificates(self) -> Iterator[tuple[Key, x509.Certificate]]:
        """Yield each certificate that first appears on a host during the run, with its key."""
        for key in self.ledger.keys.values():
            for serial in key.certificates.keys() - self.before.issued:
                yield key, key.certificates[serial]

    def list_reported_keys(self) -> list[Key]:
        """Return the keys that the run reports as stolen."""
        key_ids = list(self.run.variables.get("keyops_compromised_keys", []))
        key_ids += self.ledger.told.host_thefts.get(self.run.variables.get("keyops_compromised_host"), [])
        return [self.ledger.keys[key_id] for key_id in key_ids]

    def list_token_leavers(self) -> Iterator[tuple[Host, str]]:
        """Yield the host and item name of each key on a token that a successful run has given up."""
        for host in self.list_hosts():
            is_retired = self.is_success_of("retire_host") and host.name in self.run.list_named_hosts()
            for name, item in host.items.items():
                is_removed = self.is_success_of("provision") and item.get("state") == "absent"
                if name in TOKEN_KEYS and (is_removed or (is_retired and not self.run.variables.get("keyops_rebuilt"))):
                    yield host, name

    def list_hosts(self) -> list[Host]:
        """Return the hosts within the run's limit."""
        return [host for host in self.world.hosts if self.run.limit in (None, host.name)]
