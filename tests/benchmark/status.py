# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook ``status`` over 10,000 archived keys in SQLite, compared with a play that pings localhost.

    tests/tools/with-env python tests/benchmark/status.py [--keys 10000] [--runs 5]

Both are whole runs of ansible-playbook, in turns. Three agents have RSA keys, the default of keyops-agent.
"""

from __future__ import annotations

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import filled_vault
import goals
from plays import story

GOAL = 5


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as made:
        directory = Path(made)
        prepare(directory, options.keys)
        plays = {"ping.yml": "ok=1", "keyops.lifecycle.status": f"{options.keys} recoverable"}
        runs = [[_time(directory, *play) for play in plays.items()] for dummy in range(options.runs + 1)][1:]
    ping, status = map(statistics.median, zip(*runs))
    print(f"ping: {ping:.2f} s; status over {options.keys} keys: {status:.2f} s (medians of {options.runs})")
    goals.tell_most("status, in pings", status / ping, GOAL)


def prepare(directory: Path, keys: int) -> None:
    scene = story.Scene(directory, [story.make_agent(directory / "agents", name) for name in ("anna", "ben", "cleo")])
    scene.vault_path.parent.mkdir(mode=0o700)
    filled_vault.fill(scene, keys)
    variables = {
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
    }
    hosts = {f"host{number}": {} for number in range(filled_vault.HOSTS)}
    (directory / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))
    ping = {"hosts": "localhost", "gather_facts": False, "tasks": [{"ansible.builtin.ping": {}}]}
    (directory / "ping.yml").write_text(json.dumps([ping]))


def _time(directory: Path, play: str, expected: str) -> float:
    command = ["ansible-playbook", "-i", "inventory.json", play]
    environment = {name: value for name, value in os.environ.items() if name != "ANSIBLE_CALLBACK_PLUGINS"}
    start = time.perf_counter()
    done = subprocess.run(
        command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0 and expected in done.stdout, done.stdout + done.stderr
    return time.perf_counter() - start


if __name__ == "__main__":
    main()
