# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Time and memory of the playbook ``audit`` over real key files, from the search to the report.

    tests/tools/with-env python tests/benchmark/audit_play.py [keys] [hosts]

The hosts are this machine (connection ``local``, 5 forks). Each has its own directory of unencrypted P-256 keys with
mode 0644, so every key has findings and a repair. There are two figures for memory: the peak resident set of the
largest process, and the peak of the sum of PSS (which counts shared pages once) over ansible-playbook and all its
descendants, including the hosts' modules. The sum is sampled from /proc, so this requires Linux.
"""

from __future__ import annotations

import json
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import goals
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

_FORM = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
#: The goal in MB, for 100,000 keys.
_MEMORY = 700
#: Seconds between samples.
_INTERVAL = 0.1


def main(keys: int, hosts: int) -> None:
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        for number in range(hosts):
            _make_keys(folder / f"host{number}", keys // hosts)
        (folder / "inventory.json").write_text(json.dumps(_inventory(folder, hosts)))
        start = time.perf_counter()
        peaks = _run_playbook(folder)
        seconds, used = time.perf_counter() - start, resource.getrusage(resource.RUSAGE_CHILDREN)
        rows = len(json.loads((folder / "keyops-audit" / "audit.json").read_text())["keys"])
    assert rows == keys // hosts * hosts, rows
    print(f"{rows} keys on {hosts} hosts: {seconds:.1f} s, {used.ru_utime + used.ru_stime:.1f} s of CPU")
    for task in sorted(peaks, key=peaks.__getitem__, reverse=True)[:4]:
        print(f"  {peaks[task]:6.0f} MB  {task}")
    goals.tell_most("memory of the playbook audit, largest process", used.ru_maxrss / 1024, _MEMORY, " MB")
    goals.tell_most("memory of the playbook audit, PSS of all processes", max(peaks.values()), _MEMORY, " MB")


def _run_playbook(folder: Path) -> dict[str, float]:
    """By task, the peak of the sum of PSS in MB."""
    command = ["ansible-playbook", "-i", "inventory.json", "keyops.lifecycle.audit", "-e", "keyops_audit_fail_at=never"]
    environment = {**os.environ, "ANSIBLE_NOCOLOR": "1", "ANSIBLE_FORKS": "5"}
    log, peaks = folder / "output", {}
    with log.open("w") as output:
        play = subprocess.Popen(
            command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment
        )
        while play.poll() is None:
            task = ["start", *re.findall(r"^TASK \[(.*)\]", log.read_text(), re.MULTILINE)][-1]
            peaks[task] = max(peaks.get(task, 0), sum(_read_pss(play.pid)) / 1024)
            time.sleep(_INTERVAL)
    assert play.returncode == 0, log.read_text()[-5000:]
    return peaks


def _read_pss(pid: int) -> Iterator[int]:
    """PSS in kB of a process and of each descendant."""
    try:
        memory = Path(f"/proc/{pid}/smaps_rollup").read_text()
        children = " ".join(path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children"))
    except FileNotFoundError, ProcessLookupError:  # it has just exited
        return
    yield from map(int, re.findall(r"^Pss: +(\d+)", memory, re.MULTILINE))
    for child in children.split():
        yield from _read_pss(int(child))


def _make_keys(folder: Path, number: int) -> None:
    folder.mkdir()
    for index in range(number):
        path = folder / f"{index}.key"
        path.write_bytes(ec.generate_private_key(ec.SECP256R1()).private_bytes(*_FORM))
        path.chmod(0o644)


def _inventory(folder: Path, hosts: int) -> dict:
    local = {"ansible_connection": "local", "ansible_python_interpreter": "/usr/bin/python3"}
    hostvars = {f"host{number}": {"keyops_audit_paths": [str(folder / f"host{number}")]} for number in range(hosts)}
    local["keyops_state_dir"] = str(folder / "state")
    limits = {"max_results": 1_000_000, "max_files": 2_000_000, "max_seconds": 3600}
    return {"all": {"hosts": hostvars, "vars": {**local, "keyops_audit_search": limits}}}


if __name__ == "__main__":
    main(*(int(word) for word in [*sys.argv[1:], *("100000", "20")[len(sys.argv) - 1 :]][:2]))
