# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archive keys while a fault occurs. Several hosts run at once, each as a process that archives batch after batch.

The reported outcome of each batch is compared with the vault's content, which outside_server.py reads independently.
"""

from __future__ import annotations

import json
import math
import os
import random
import time
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from functools import partial

from plays import host_side, story
from vaults.outside_server import OutsideServer

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from faults.killing import fork
from faults.outside import VaultFile, check_nothing_lost, inspect_host

WRITERS = 2
BATCHES = 2
KEYS = 2
_KEY_FILE_NAMES = [f"{number}.key" for number in range(BATCHES * KEYS)]
_USAGE = {"usage": "key_agreement", "accept_declared_usage": True}

#: A function that returns the option ``vault``. It is called for each batch.
Options = Callable[[], dict]
Fault = Callable[[], AbstractContextManager]


@dataclass(frozen=True)
class Batch:
    """The reported outcome of one call of key_archive.

    Attributes:
        host: The host's name.
        error: The error's class and message, or an empty string on success.
    """

    host: str
    key_ids: frozenset[str]
    error: str


@dataclass
class Runs:
    """A series of archiving runs against one vault.

    Attributes:
        options: A function that returns the archiver's option ``vault``.
        batches: The outcomes of the batches of all runs.
        usual: The duration in seconds of the shortest run without an error. On a busy machine, some take much longer.
    """

    scene: story.Scene
    options: Options
    server: OutsideServer
    batches: list[Batch] = field(default_factory=list)
    usual: float = math.inf

    def measure(self) -> None:
        """Archive without a fault, to measure the usual duration of a run."""
        batches, hosts = self._archive(lambda: None)
        errors = {batch.error for batch in batches}
        assert errors == {""}, f"without any fault: {errors}"
        self.check(batches, hosts)

    def run(self, fault: Fault, lasts: tuple[float, float]) -> list[Batch]:
        """Archive keys while a server or network fault occurs at a random time, and return each batch's outcome.

        Afterwards, compare the outcomes with the vault, and retry the failed batches.

        Args:
            fault: Returns a context manager during which the fault lasts.
            lasts: The minimum and maximum duration of the fault in seconds.
        """

        def inject_fault() -> None:
            """Wait for a random part of an archiving run, then cause the fault for a random duration."""
            time.sleep(random.uniform(0, self.usual * 0.8))
            with fault():
                time.sleep(random.uniform(*lasts))

        batches, hosts = self._archive(inject_fault)
        self.check(batches, hosts)
        return batches

    def check(self, batches: list[Batch], hosts: list[story.Machine]) -> None:
        """Assert that the vault matches the reported outcome of each batch of archived keys.

        Also assert that a retry archives the keys that failed, and that one more call changes nothing.
        """
        self.batches += batches
        before = self.server.look()
        self._check_told(before)
        for host in hosts:
            check_nothing_lost(inspect_host(host.folder), before)

        failed_hosts = {batch.host for batch in batches if batch.error}
        children = []
        for host in hosts:
            times = 2 if host.name in failed_hosts else 1
            children.append(Child(partial(self._archive_again, host, times)))
        retries = [child.result() for child in children]
        for again in retries:
            assert not any(row["error"] for row in again), again
            assert not again[-1]["changed"], "what was archived is archived again"

        after = self.server.look()
        self._check_told(after)
        for host in hosts:
            inspection = inspect_host(host.folder)
            check_nothing_lost(inspection, after)
            assert set(inspection.receipts) == set(inspection.keys.values())

        new = {item["key_id"] for item in after.records()} - {item["key_id"] for item in before.records()}
        failed_key_ids = set()
        for batch in batches:
            if batch.error:
                failed_key_ids |= batch.key_ids
        assert new <= failed_key_ids

    def _check_told(self, vault: VaultFile) -> None:
        """Assert that the key archive's content agrees with the success or failure that each archiving call reported.

        A success has exactly one archive record per key and one log event. A failure may leave up to two of each,
        because a write can succeed without the host learning of it, and then be repeated.
        """
        records = Counter(item["key_id"] for item in vault.records())
        events = Counter()
        for event in vault.events():
            if (event["action"], event["outcome"]) == ("archive", "success"):
                key_ids = frozenset(key["key_id"] for key in event["keys"])
                events[key_ids] += 1

        for batch in self.batches:
            if not batch.error:
                assert [records[key] for key in batch.key_ids] == [1] * KEYS, f"archived, and not there once: {batch}"
                assert events[batch.key_ids] == 1, f"not one event, but {events[batch.key_ids]}: {batch}"
            else:
                assert max(records[key] for key in batch.key_ids) <= 2
                assert events[batch.key_ids] <= 2

    def _archive(self, meanwhile: Callable[[], None]) -> tuple[list[Batch], list[story.Machine]]:
        """Archive keys on several new test hosts in parallel, while this process calls ``meanwhile``.

        Return the outcome of each archiving call (host, key IDs and error), and the hosts.
        """
        hosts = [self.scene.machine(f"host{len(self.batches)}x{number}") for number in range(WRITERS)]
        for host in hosts:
            _generate_keys(host)

        children = [Child(partial(self._archive_batches, host)) for host in hosts]
        meanwhile()
        results = [child.result() for child in children]

        durations = []
        batches = []
        for host, (seconds, outcomes) in zip(hosts, results):
            durations.append(seconds)
            keys = inspect_host(host.folder).keys
            for names, error in outcomes:
                batches.append(Batch(host.name, frozenset(keys[name] for name in names), error))

        if not any(batch.error for batch in batches):
            self.usual = min(self.usual, max(durations))
        return batches, hosts

    def _archive_batches(self, host: story.Machine) -> tuple[float, list[tuple[list[str], str]]]:
        """Archive a host's keys in batches. Return the duration in seconds, and each batch's file names and error."""
        begin = time.monotonic()
        outcomes = []
        for number in range(BATCHES):
            answer = self._archive_keys(host, _KEY_FILE_NAMES[number * KEYS : (number + 1) * KEYS])
            outcomes.append((answer["names"], answer["error"]))
        return time.monotonic() - begin, outcomes

    def _archive_again(self, host: story.Machine, times: int) -> list[dict]:
        """Archive all keys of a host this many times, and return the outcome of each call."""
        return [self._archive_keys(host, _KEY_FILE_NAMES) for _attempt in range(times)]

    def _archive_keys(self, host: story.Machine, names: list[str]) -> dict:
        """Run key_archive for the named key files, and return the outcome as ``names``, ``changed`` and ``error``."""
        keys = [{"key": str(host.folder / name), **_USAGE} for name in names]
        options = {"key_owner": host.name, "recovery_groups": self.scene.groups(), "vault": self.options()}
        answer = {"names": names, "changed": None, "error": ""}
        try:
            return {**answer, "changed": host.run("key_archive", keys=keys, **options)["changed"]}
        except KeyopsError as error:
            return {**answer, "error": f"{type(error).__name__}: {error}"}


class Child:
    """A function that runs in a forked process and passes its return value back as JSON."""

    def __init__(self, work: Callable[[], object]) -> None:
        """Start ``work`` in a forked process, which sends its return value back as JSON through a pipe."""
        self._reading, writing = os.pipe()
        self._pid = fork(lambda: os.write(writing, json.dumps(work()).encode()))
        os.close(writing)

    def result(self) -> object:
        """Wait for the process to exit, and return the function's return value."""
        with os.fdopen(self._reading, "rb") as pipe:
            answer = pipe.read()
        assert os.waitpid(self._pid, 0)[1] == 0, "a process ended with something else than a KeyopsError"
        return json.loads(answer)


def _generate_keys(host: story.Machine) -> None:
    """Generate the host's P-256 keys with openssl."""
    for name in _KEY_FILE_NAMES:
        host_side.openssl(
            "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", host.folder / name
        )
        (host.folder / name).chmod(0o600)
