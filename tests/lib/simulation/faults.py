# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What can go wrong during one run: a kill, a full disk, a second run, an outage or a typing error."""

from __future__ import annotations

import contextlib
import copy
import errno
import itertools
import os
import pickle
import sqlite3
import tempfile
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._disks import cryptsetup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.sqlite import SqliteVault
from simulation import services
from simulation.player.runs import Outcome, Run, Site
from simulation.world import World

Play = Callable[[Site, Run], Outcome]

#: The functions after which something has changed for good.
_DURABLE_WRITES = (
    *((os, name) for name in ("link", "rename", "replace", "unlink", "mkdir", "rmdir")),
    (SqliteVault, "_create"),
    (SqliteVault, "_destroy"),
    (services.Manager, "load"),
    (cryptsetup, "change_header"),
)
_KILLED = 9
TYPOS = ("vault", "key", "name", "service", "host")
OUTAGES = ("services", "ca")


@dataclass
class Fault:
    """One fault of one run.

    Attributes:
        kind: ``kill``, ``full_disk``, ``second_run``, ``outage`` or ``typo``.
        detail: The number of the write or host call at which it happens, or one of ``OUTAGES`` or ``TYPOS``.
        has_struck: Whether the run has got that far.
    """

    kind: str
    detail: int | str
    has_struck: bool = False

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
        if self.kind == "kill":
            return self._play_with_kill(play, site, run)
        if self.kind == "full_disk":
            return self._play_with_full_disk(play, site, run)
        return self._play_with_second_run(play, site, run)

    def _play_with_kill(self, play: Play, site: Site, run: Run) -> Outcome:
        """Run in a forked process, which exits right after a durable write without cleaning up."""
        with tempfile.TemporaryFile() as file:
            pid = os.fork()
            if pid == 0:
                status = 1
                try:
                    self._exit_after_write()
                    os.write(file.fileno(), pickle.dumps(play(site, run)))
                    status = 0
                except BaseException:  # noqa: BLE001 - the parent reports it
                    os.write(file.fileno(), traceback.format_exc().encode())
                finally:
                    os._exit(status)

            status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
            file.seek(0)
            assert status in (0, _KILLED), file.read().decode()
            self.has_struck = status == _KILLED
            return Outcome(succeeded=False, was_killed=True) if self.has_struck else pickle.load(file)

    def _exit_after_write(self) -> None:
        writes = itertools.count(1)

        def count(write: Callable) -> Callable:
            def wrapper(*arguments: object, **options: object) -> object:
                result = write(*arguments, **options)
                if next(writes) == self.detail:
                    os._exit(_KILLED)
                return result

            return wrapper

        for owner, name in _DURABLE_WRITES:
            setattr(owner, name, count(getattr(owner, name)))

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
            outcome.output += other.output
            outcome.screen += other.screen
        return outcome


@contextlib.contextmanager
def _fail_services(world: World) -> Iterator[None]:
    """Make every reload and restart fail for a while."""
    faults = {}
    for host in world.hosts:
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


def _mistype(typo: str, world: World, site: Site, run: Run) -> tuple[Site, Run]:
    """Return the inventory and the command with one typing error, which the operator corrects after the run."""
    site = replace(site, shared=copy.deepcopy(site.shared), hosts=copy.deepcopy(site.hosts))
    if typo == "vault":
        site.shared["keyops_vault"]["path"] = str(world.mistyped_vault_path)
    elif typo == "host":
        names = [name for name in ("keyops_host", "keyops_compromised_host") if name in run.variables]
        mistyped = {name: f"{run.variables[name]}x" for name in names} or {"keyops_hosts": "hots1"}
        run = replace(run, variables={**run.variables, **mistyped})

    for variables in site.hosts.values():
        for item in variables.get("keyops_keys", [])[:1]:
            if typo == "key":
                item["key"] = item["key"].replace(".key", ".kye")
            elif typo == "name" and "request" in item:
                item["request"]["subject_alt_name"] = ["DNS:www.exmaple.com"]
            elif typo == "service":
                item["restart"] = ["ngnix"]
    return site, run
