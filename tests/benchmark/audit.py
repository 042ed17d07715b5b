# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How long an audit of a large fleet takes, by its parts, and how much memory: what fleet_audit and fleet_report do.

    tests/tools/with-env python tests/benchmark/audit.py [keys]

Each of both is a process of its own, as in a play. The facts of the hosts are made up (report_data.py), as is
the vault, which is empty. Weak keys are looked for by size. The last figure is the library badkeys over a sample of RSA
keys.
"""

from __future__ import annotations

import multiprocessing
import os
import resource
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import goals
from auditing import gathered_facts as made
from auditing import report_data
from cryptography.hazmat.primitives.asymmetric import rsa

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.collector import (
    pause_garbage_collector,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import (
    all_findings,
    audit_outcome,
    gathered_facts,
    weak_keys,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit.fleet_facts import (
    AuditTime,
    ObservedVault,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import audit_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_cbom import build_cbom
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_metrics import render_metrics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.audit_sarif import build_sarif
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.report_page import render_page
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading

_HOSTS, _SAMPLE = 500, 500
#: CPU seconds of all parts together, and MB of the judging process.
_SECONDS, _MEMORY = 15, 400


def _measure_memory() -> float:
    """MB at most so far."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


class _Clock:
    """CPU seconds of each part: what else the machine does changes them least."""

    def __init__(self) -> None:
        self._last = self._start = time.process_time()

    def tell(self, what: str) -> None:
        now = time.process_time()
        print(f"  {what:44} {now - self._last:7.2f} s   {_measure_memory():6.0f} MB at most so far", flush=True)
        self._last = time.process_time()

    def finish(self) -> tuple[float, float]:
        """All seconds, and MB."""
        return self._last - self._start, _measure_memory()


@pause_garbage_collector()
def _judge(folder: str, keys: int) -> tuple[float, float]:
    """What fleet_audit does."""
    fleet = report_data.build_fleet_facts(_HOSTS, keys)
    print(f"judging {keys} keys on {_HOSTS} hosts (the facts themselves take {_measure_memory():.0f} MB)")
    clock = _Clock()
    hosts = gathered_facts.read_hosts(fleet, {})
    clock.tell("reading what the hosts sent")
    wanted = all_findings.AuditSettings(
        policy_loading.load_policy("nist-sp800-57"),
        AuditTime(made.NOW, made.datetime.timedelta(days=30)),
        weak_keys="off",
    )
    judgement = all_findings.evaluate_fleet(hosts, ObservedVault(), wanted)
    clock.tell(f"judging: {len(judgement.findings)} findings")
    built = audit_outcome.build_outcome(hosts, ObservedVault(), wanted, judgement, [])
    clock.tell("the outcome")
    del hosts, judgement  # as when fleet_audit.py has returned
    audit_files.write_files(audit_files.build_outcome_files(folder, built, None))
    clock.tell("its files")
    return clock.finish()


@pause_garbage_collector()
def _report(folder: str) -> tuple[float, float]:
    """What fleet_report does."""
    print("reporting")
    clock = _Clock()
    built = audit_files.read_outcome(folder)
    clock.tell("reading the outcome")
    size = len(render_page(built, [], "benchmark"))
    clock.tell(f"the page ({size / 1e6:.1f} MB, with the first rows)")
    audit_files.write_files(
        [audit_files.build_streamed_json_file(f"{folder}/audit.sarif", lambda: build_sarif(built, iter))]
    )
    render_metrics(built)
    clock.tell("SARIF and metrics")
    audit_files.write_files(
        [audit_files.build_streamed_json_file(f"{folder}/cbom.json", lambda: build_cbom(built, iter))]
    )
    clock.tell("the CBOM")
    return clock.finish()


def main(keys: int) -> None:
    spawn = multiprocessing.get_context("spawn")
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(f"{folder}/{audit_files.HISTORY}", 0o700)
        spent = []
        for work in (partial(_judge, folder, keys), partial(_report, folder)):
            with spawn.Pool(1) as pool:
                spent.append(pool.apply(work))
    goals.tell_most("judging and reporting, CPU", sum(seconds for seconds, _memory in spent), _SECONDS, " s")
    goals.tell_most("memory of judging", spent[0][1], _MEMORY, " MB")
    _weak(keys)


def _weak(keys: int) -> None:
    """badkeys over a sample; RSA moduli that are merely odd numbers take as long as real ones."""
    sample: dict = {}
    for number in range(_SAMPLE):
        modulus = (1 << 2047) + 2 * number + 1
        numbers = rsa.RSAPublicNumbers(65537, modulus).public_key()
        sample[f"r{number}"] = (
            "rsa-2048",
            made.pem(type("Key", (), {"public_key": staticmethod(lambda n=numbers: n)})),
        )
    start = time.perf_counter()
    weak_keys.find_weak_keys(sample, "auto")
    each = (time.perf_counter() - start) / _SAMPLE
    print(f"  badkeys: {each * 1000:.2f} ms for an RSA-2048 key, so {each * keys:.0f} s for {keys}")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 100_000)
