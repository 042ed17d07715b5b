# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 1: every message can still be decrypted, and the status tells the truth about that."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from simulation import drill, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import is_for_decryption
from simulation.ledger import Key, Ledger, State
from simulation.people import Agent
from simulation.world import World


def check_nothing_is_lost(step: Transition) -> Iterator[str]:
    """Require that whoever could decrypt a message before the run still can, unless a person has accepted the loss.

    That holds for today's agents, and also for all agents who were not reported as lost, who could still hand over.
    """
    office = step.world.office
    not_lost = [agent for agent in office.agents.values() if agent.name not in office.lost]
    for key in step.ledger.keys.values():
        if not key.has_messages or key.is_loss_accepted or step.after.is_on_a_host(key):
            continue
        for agents in (office.list_current(), not_lost):
            if _is_available(key, step.before, agents):
                is_kept = _is_available(key, step.after, agents)
                require(is_kept, "1: no loss", f"nobody can decrypt the messages to {key.name} any more")
        if step.before.is_on_a_host(key):
            yield "1: a removed key is recoverable"
        elif step.before.vault.objects.keys() - step.after.vault.objects.keys():
            yield "1: a key on no host survives a destruction"


def check_archived_before_certified(step: Transition) -> Iterator[str]:
    """Require that a key is in the vault before anybody can encrypt to it, even if the run is killed."""
    everyone = step.world.office.agents.values()
    for key, certificate in step.list_new_certificates():
        if not pki.allows_signing(certificate) and not key.is_loss_accepted:
            is_archived = step.after.vault.can_open(key.key_id, everyone)
            require(is_archived, "1: certified first", f"{key.name} has a new certificate, and is not archived")
            yield "1: a key is archived before it is certified"


def check_success_means_recoverable(step: Transition) -> Iterator[str]:
    """Require that today's agents can recover every key for which a successful run vouches."""
    vault = step.after.vault
    if step.is_success_of("provision", "archive"):
        keys = _list_declared_decryption_keys(step)
    elif step.is_success_of("status", "agents"):
        keys = [key for key in step.ledger.keys.values() if vault.is_archived(key.key_id) and not key.is_written_off]
    else:
        return
    for key in keys:
        can_open = vault.can_open(key.key_id, step.world.office.list_current())
        require(can_open or key.is_loss_accepted, "1: false success", f"today's agents cannot recover {key.name}")
        yield f"1: a key is recoverable after {step.run.playbook} has succeeded"


def _list_declared_decryption_keys(step: Transition) -> Iterator[Key]:
    for host in step.list_hosts():
        for item in host.list_present_items().values():
            key = step.after.find_key(item["key"])
            if key and is_for_decryption(item) and step.sees(item) and not step.is_skipped(item):
                yield key


def check_mistyped_vault(step: Transition) -> Iterator[str]:
    """Require that a run with a wrong path of the vault starts no second vault, and changes no key or receipt."""
    if not step.is_mistyped or step.fault.detail != "vault":
        return
    require(not step.world.mistyped_vault_path.exists(), "1: wrong vault", "the run has created a second vault")
    if step.run.playbook in ("recover", "restore_host"):
        return
    changed = step.list_changed_files()
    for host in step.world.hosts:
        changes = [path for path in changed if path.startswith((f"{host.disk}/state/receipts/", str(host.keys_dir)))]
        require(not changes, "1: wrong vault", f"the run has changed {changes}")
    yield "1: a mistyped vault changes no key"


def _is_available(key: Key, state: State, agents: Collection[Agent]) -> bool:
    return state.is_on_a_host(key) or state.vault.can_open(key.key_id, agents)


class StatusCheck:
    """Require that the status says "recoverable" exactly when recovery succeeds.

    Every key is decrypted with independent code. The product's own recovery is slow, so it is tried only for a key
    whose archive or agents have changed.
    """

    def __init__(self, world: World, ledger: Ledger) -> None:
        """Prepare the check for one history."""
        self._world = world
        self._ledger = ledger
        self._last_inputs: object = None
        self._tried: set[tuple] = set()

    def run(self, state: State) -> Iterator[str]:
        """Compare the status with the truth, unless nothing has changed that it depends on."""
        agents = self._world.office.list_current()
        names = {name for name in state.vault.objects if not name.startswith(("events/", "signing/", "places/"))}
        if not state.vault.records or self._last_inputs == (names, agents):
            return
        self._last_inputs = (names, agents)

        rows = drill.read_status(self._world)
        for key_id, revisions in state.vault.records.items():
            name = self._ledger.keys[key_id].name if key_id in self._ledger.keys else key_id
            claim = rows[key_id]["recoverable"]
            detail = f"the status of {name} is {rows[key_id]}"
            can_open = state.vault.can_open(key_id, agents)
            require(can_open or not claim, "1: status", detail)
            yield f"1: the status says {'recoverable' if claim else rows[key_id]['obstacle']}"

            holders = state.vault.list_holders(key_id, agents)
            situation = (key_id, claim, rows[key_id]["obstacle"], rows[key_id]["freeze_id"], can_open, holders)
            if situation not in self._tried:
                self._tried.add(situation)
                owners = {revision["key_owner"] for revision in revisions}
                disk_key = self._ledger.keys[key_id].disk_key if key_id in self._ledger.keys else None
                is_recovered = any(drill.can_recover(self._world, key_id, owner, disk_key) for owner in owners)
                require(claim == is_recovered, "1: status", detail)
                yield f"1: a real recovery {'succeeds' if is_recovered else 'fails'}"
