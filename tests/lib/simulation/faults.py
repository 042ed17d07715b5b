# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The faults of one run: a kill, a full disk, a second run, an outage, an obstacle, a typo or an unusable token."""

from __future__ import annotations

import contextlib
import copy
import errno
import itertools
import os
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from unittest import mock

from faults import durable_steps
from hsm import in_process
from hsm.tokens import SOFTHSM

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import cryptsetup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from simulation import obstacles, services, token_reader
from simulation.player.runs import Outcome, Run, Site
from simulation.world import World

Play = Callable[[Site, Run], Outcome]

#: The functions after which something has changed for good.
_DURABLE_WRITES = (*durable_steps.DURABLE_WRITES, (services.Manager, "load"), (cryptsetup, "change_header"))
TYPOS = ("vault", "key", "name", "service", "host")
OUTAGES = ("services", "ca")
VAULT_DOWN = "the vault does not answer"
TOKEN_FAULTS = ("absent", "wrong_pin")
_WRONG_PIN = "last-year's-pin"


@dataclass
class Fault:
    """One fault of one run.

    Attributes:
        kind: ``kill``, ``full_disk``, ``vault_down``, ``second_run``, ``outage``, ``obstacle``, ``typo``, ``token``,
            or ``token_kill`` for a kill that counts only the steps on tokens.
        detail: The number of the write, vault request or host call at which it happens, or one of ``OUTAGES``,
            ``obstacles.ALL``, ``TYPOS`` or ``TOKEN_FAULTS``.
        has_struck: Whether the run has got that far.
        rejected_pins: By the label of each token, how often it has rejected a PIN.
    """

    kind: str
    detail: int | str
    has_struck: bool = False
    rejected_pins: Counter[str] = field(default_factory=Counter, repr=False)

    def play(self, play: Play, world: World, run: Run) -> Outcome:
        """Run a playbook with this fault."""
        site = world.build_site()
        if self.kind == "typo":
            self.has_struck = True
            return play(*_mistype(self.detail, world, site, run))
        if self.kind == "outage":
            self.has_struck = True
            with _fail_services(world) if self.detail == "services" else _stop_ca(world):
                return play(world.build_site(), run)
        if self.kind == "obstacle":
            self.has_struck = True
            with obstacles.place(self.detail, world, site) as obstructed:
                return play(obstructed, run)
        if self.kind == "vault_down":
            return self._play_with_vault_down(play, site, run)
        if self.kind == "token":
            self.has_struck = True
            if self.detail == "wrong_pin":
                return self._play_with_wrong_pins(play, world, run)
            with _detach_tokens(world):
                return play(_omit_token_entries(site), run)
        if self.kind in ("kill", "token_kill"):
            return self._play_with_kill(play, site, run)
        if self.kind == "full_disk":
            return self._play_with_full_disk(play, site, run)
        return self._play_with_second_run(play, site, run)

    def _play_with_wrong_pins(self, play: Play, world: World, run: Run) -> Outcome:
        """Run with a wrong PIN for every key on a token, and count the logins that the library rejects."""
        labels = {token.environment["SOFTHSM2_CONF"]: token.label for token in world.list_tokens()}

        def count(_status: int) -> None:
            self.rejected_pins[labels[os.environ["SOFTHSM2_CONF"]]] += 1

        with _outdate_pin_files(world), in_process.watch_rejected_pins(SOFTHSM, count):
            return play(_mistype_pins(world.build_site()), run)

    def _play_with_kill(self, play: Play, site: Site, run: Run) -> Outcome:
        """Run in a forked process, which exits right after a durable write without cleaning up."""
        writes = _DURABLE_WRITES if self.kind == "kill" else ()
        libraries = [SOFTHSM] if site.token_environments else []
        ending = durable_steps.run_until_step(lambda: play(site, run), self.detail, writes, libraries)
        self.has_struck = ending.was_killed
        return Outcome(succeeded=False, was_killed=True) if ending.was_killed else ending.value

    def _play_with_full_disk(self, play: Play, site: Site, run: Run) -> Outcome:
        """Run while all disks fill up. From then on, writes to files and to the vault fail."""
        writes = itertools.count(1)
        write_file = os.write
        write_objects = SqliteVault._create

        def is_full() -> bool:
            self.has_struck |= next(writes) == self.detail
            return self.has_struck

        def write(descriptor: int, content: bytes) -> int:
            if is_full():
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            return write_file(descriptor, content)

        def create(vault: SqliteVault, objects: dict) -> frozenset[str]:
            if is_full():
                raise vault._translate_error(sqlite3.OperationalError("database or disk is full"))
            return write_objects(vault, objects)

        with contextlib.ExitStack() as patches:
            patches.enter_context(mock.patch.object(os, "write", write))
            patches.enter_context(mock.patch.object(SqliteVault, "_create", create))
            return play(site, run)

    def _play_with_vault_down(self, play: Play, site: Site, run: Run) -> Outcome:
        """Run while the vault stops answering. From then on, every request fails."""
        requests = itertools.count(1)

        def fail_from_then_on(answer: Callable) -> Callable:
            def request(*arguments: object, **options: object) -> object:
                self.has_struck |= next(requests) == self.detail
                if self.has_struck:
                    raise VaultUnavailable(VAULT_DOWN)
                return answer(*arguments, **options)

            return request

        names = ("_create", "_exists", "_list", "_read")
        with mock.patch.multiple(
            SqliteVault, **{name: fail_from_then_on(getattr(SqliteVault, name)) for name in names}
        ):
            return play(site, run)

    def _play_with_second_run(self, play: Play, site: Site, run: Run) -> Outcome:
        """Run the same command completely between two host calls of the first. Succeed only if both runs do."""
        calls = itertools.count(1)
        others = []

        def interrupt() -> None:
            if next(calls) == self.detail:
                self.has_struck = True
                others.append(play(site, run))

        outcome = play(replace(site, before_call=interrupt), run)
        for other in others:
            outcome.succeeded &= other.succeeded
            outcome.failures += other.failures
            outcome.remedies += other.remedies
            outcome.output += f"\n{other.output}"
            outcome.screen += other.screen
            outcome.warnings += other.warnings
        return outcome


@contextlib.contextmanager
def _fail_services(world: World) -> Iterator[None]:
    """Make every reload and restart fail for a while."""
    faults = {}
    for host in world.list_all_hosts():
        for name in host.manager.list_names():
            faults[host, name] = host.manager.read(name).fault
            host.set_service_fault(name, "fails")
    yield
    for (host, name), fault in faults.items():
        host.set_service_fault(name, fault)


@contextlib.contextmanager
def _stop_ca(world: World) -> Iterator[None]:
    """Take the CA out of service for a while."""
    was_down = world.authority.is_down
    world.authority.set_down(True, world.is_ca_on_controller)
    yield
    world.authority.set_down(was_down, world.is_ca_on_controller)


@contextlib.contextmanager
def _detach_tokens(world: World) -> Iterator[None]:
    """Hide every token from its library for a while."""
    for token in world.list_tokens():
        token.detach()
    yield
    for token in world.list_tokens():
        token.attach()


def _omit_token_entries(site: Site) -> Site:
    """Return the inventory without ``keyops_tokens``. The step ``unmount_token`` lets that meet an absent token."""
    site = replace(site, hosts=copy.deepcopy(site.hosts))
    for variables in site.hosts.values():
        variables.pop("keyops_tokens", None)
    return site


@contextlib.contextmanager
def _outdate_pin_files(world: World) -> Iterator[None]:
    """Put a wrong PIN into every token's PIN file for a while."""
    for token in world.list_tokens():
        token.pin_file.write_text(_WRONG_PIN)
    yield
    for token in world.list_tokens():
        token.pin_file.write_text(token_reader.PIN)


def _mistype_pins(site: Site) -> Site:
    """Return the inventory with a wrong PIN for every key on a token."""
    site = replace(site, shared=copy.deepcopy(site.shared), hosts=copy.deepcopy(site.hosts))
    authority = site.shared["keyops_issuer"].get("authority", {})
    if "key_pin" in authority:
        authority["key_pin"] = _WRONG_PIN
    for variables in site.hosts.values():
        for item in variables.get("keyops_keys", []):
            if "pin" in item:
                item["pin"] = _WRONG_PIN
    return site


def _mistype(typo: str, world: World, site: Site, run: Run) -> tuple[Site, Run]:
    """Return the inventory and the command with one typing error, which the operator corrects after the run."""
    site = replace(site, shared=copy.deepcopy(site.shared), hosts=copy.deepcopy(site.hosts))
    if typo == "vault":
        site.shared["keyops_vault"] = {"path": str(world.mistyped_vault_path)}  # without the tests' ``create``
    elif typo == "host":
        names = [name for name in ("keyops_host", "keyops_compromised_host") if name in run.variables]
        mistyped = {name: f"{run.variables[name]}x" for name in names} or {"keyops_hosts": "hots1"}
        run = replace(run, variables={**run.variables, **mistyped})

    for variables in site.hosts.values():
        for item in variables.get("keyops_keys", [])[:1]:
            if typo == "key":
                item["key"] = item["key"].replace(".key", ".kye")
            elif typo == "name" and "names" in item:
                item["names"] = ["www.exmaple.com"]
            elif typo == "name" and "request" in item:
                item["request"]["subject_alt_name"] = ["DNS:www.exmaple.com"]
            elif typo == "service":
                item["restart"] = ["ngnix"]
    return site, run
