# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The SQLite vault beside the bare alternative: ``sqlite3`` with ``executemany``, same durability, same disk, same run.

First events per second with one writer and with 20 processes, beside processes that append rows with ``SELECT count()``
to a bare table. Then what one more record costs in a large vault, in a small one and in a large bare table.

    python tests/benchmark/vault_sqlite.py [--largest 1000000]
"""

from __future__ import annotations

import argparse
import hashlib
import multiprocessing
import os
import sqlite3
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import goals

COLLECTIONS = Path(__file__).resolve().parents[2] / ".build" / "collections"
sys.path.insert(0, str(COLLECTIONS))

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

WRITERS, EVENTS = 20, 25
#: Records of the small vault; how many are added in a round, and at once.
SMALL, SAMPLE, BATCH, ROUNDS = 1000, 5000, 500, 14
#: Times that one more record may cost in the large vault.
GOAL = 2.0
CONTENT = os.urandom(1200)  # a record without certificates, or a sealed EC key


def name(number: int) -> str:
    return hashlib.sha256(b"%d" % number).hexdigest()


class Bare:
    """The alternative: a table, a transaction per batch, executemany."""

    def __init__(self, path: str) -> None:
        self.connection = sqlite3.connect(path, isolation_level=None, timeout=120)
        self.connection.execute("PRAGMA journal_mode = WAL")
        self.connection.execute("PRAGMA synchronous = FULL")
        self.connection.execute("CREATE TABLE IF NOT EXISTS object (path TEXT PRIMARY KEY, content BLOB NOT NULL)")

    def create(self, objects: dict) -> None:
        self.connection.execute("BEGIN IMMEDIATE")
        self.connection.executemany("INSERT OR IGNORE INTO object VALUES (?, ?)", objects.items())
        self.connection.execute("COMMIT")


def records(first: int, last: int) -> dict[str, bytes]:
    """The records ``first`` to ``last - 1``."""
    return {f"records/{name(number)}/1": CONTENT for number in range(first, last)}


def fill(store: Vault | Bare, last: int) -> None:
    """Create the first records."""
    for start in range(0, last, 5000):
        store.create(records(start, min(start + 5000, last)))


def lookup(vault: Vault, size: int) -> float:
    """Microseconds for a name, asking for 500 that exist and 500 that do not; the best of three."""
    paths = [f"records/{name(number)}/{end}" for number in range(0, size, max(1, size // 500)) for end in (1, 2)]
    seconds = []
    for _attempt in range(3):
        start = time.perf_counter()
        vault.exists(paths)
        seconds.append(time.perf_counter() - start)
    return min(seconds) / len(paths) * 1e6


class Side:
    """What one side takes for one more record, in microseconds."""

    def __init__(self, name: str) -> None:
        self.name, self._seconds, self._cpu = name, 0.0, 0.0

    def run(self, work: Callable[[], object]) -> None:
        """Add what this takes to the records' costs."""
        start, cpu = time.perf_counter(), time.process_time()
        work()
        self._seconds += time.perf_counter() - start
        self._cpu += time.process_time() - cpu

    @property
    def each(self) -> tuple[float, float]:
        """Wall time and CPU."""
        return self._seconds / (ROUNDS * SAMPLE) * 1e6, self._cpu / (ROUNDS * SAMPLE) * 1e6


def sizes(folder: str, largest: int) -> None:
    """One more record in a large vault, a small one and a large bare table, in turns: what the disk does hits all."""
    vault, bare = open_vault({"path": f"{folder}/vault.db"}), Bare(f"{folder}/bare.db")
    for store in (vault, bare):
        fill(store, largest)
    os.sync()  # what filling left for the disk to do is not measured
    large, small, other = Side(f"{largest:,} records"), Side(f"{SMALL:,} records"), Side(f"{largest:,} bare rows")
    for turn in range(ROUNDS):
        few = open_vault({"path": f"{folder}/few{turn}.db"})
        fill(few, SMALL)
        asked = lookup(few, SMALL)
        for start in range(largest + turn * SAMPLE, largest + (turn + 1) * SAMPLE, BATCH):
            batch = records(start, start + BATCH)
            for side, store in ((large, vault), (small, few), (other, bare)):
                side.run(partial(store.create, batch))
        small.run(few.close)  # as at the other sides' end: each pays for writing its log back
    print(f"looking up a name: {lookup(vault, largest):.1f} us among {largest:,}, {asked:.1f} us among {SMALL:,}")
    large.run(vault.close)
    other.run(bare.connection.close)
    for side in (small, large, other):
        print("one more beside {}: {:.0f} us, {:.0f} us of CPU".format(side.name, *side.each))
    ratios = [ours / theirs for ours, theirs in zip(large.each, small.each)]
    goals.tell_most("the large vault beside the small one, wall time", ratios[0], GOAL, " times")
    goals.tell_most("the same, CPU", ratios[1], GOAL, " times")


def write_events(path: str, count: int) -> None:
    with open_vault({"path": path}) as vault:
        for _turn in range(count):
            event_log.append(vault, action="benchmark", outcome="success", actor="bench", host="bench")


def write_rows(path: str, count: int) -> None:
    bare = Bare(path)
    for _turn in range(count):
        bare.connection.execute("BEGIN IMMEDIATE")
        number = bare.connection.execute("SELECT count(*) FROM object").fetchone()[0] + 1
        bare.connection.execute("INSERT INTO object VALUES (?, ?)", (f"events/{number:012d}", CONTENT[:300]))
        bare.connection.execute("COMMIT")


def rate(work: object, path: str, writers: int, count: int) -> float:
    """Events per second of ``writers`` processes that write ``count`` each."""
    work(path, 1)
    children = [multiprocessing.Process(target=work, args=(path, count)) for _writer in range(writers)]
    start = time.perf_counter()
    for child in children:
        child.start()
    for child in children:
        child.join()
    assert all(child.exitcode == 0 for child in children)
    return writers * count / (time.perf_counter() - start)


def events(folder: str) -> None:
    for writers, count in ((1, 200), (WRITERS, EVENTS)):
        ours = rate(write_events, f"{folder}/events{writers}.db", writers, count)
        theirs = rate(write_rows, f"{folder}/rows{writers}.db", writers, count)
        with open_vault({"path": f"{folder}/events{writers}.db"}) as vault:
            report = event_log.verify(vault)
            assert report.problems == () and report.head.number == writers * count + 1
        print(f"{writers:>2} writers: {ours:>6.0f} events/s, bare rows {theirs:>6.0f}/s, ratio {ours / theirs:.2f}")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--largest", type=int, default=100_000, help="largest size of the vault")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=COLLECTIONS.parent) as folder:
        events(folder)
        sizes(folder, arguments.largest)


if __name__ == "__main__":
    main()
