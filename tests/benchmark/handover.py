# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent with 10,000 archived keys leaves, one is lost, and then 2 of 3 agents become 4 of 7: CPU and memory of each
step, beside 1,000 keys.

    tests/tools/with-env python tests/benchmark/handover.py [--keys 10000]

Each step runs in a process of its own: the modules' work without Ansible. The agents have RSA keys, the default of
keyops-agent. SQLite keeps up to 64 MB of a vault in memory, which a small one does not fill.
"""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import filled_vault
import goals
from faults.killing import fork
from plays import story

SMALL, SECONDS, GROWTH = 1000, 300, 100


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--keys", type=int, default=10_000)
    keys = parser.parse_args().keys
    few, many = _measure(SMALL), _measure(keys)
    for step, (cpu, memory) in many.items():
        before = f"{few[step][0]:.1f} s of CPU and {few[step][1]:.0f} MB"
        print(f"{step}: {SMALL} keys {before}, {keys} keys {cpu:.1f} s and {memory:.0f} MB")
        goals.tell_most(f"{step}, {keys} keys, CPU", cpu, SECONDS, " s")
        goals.tell_most(f"{step}, memory more than with {SMALL} keys", memory - few[step][1], GROWTH, " MB")


def _measure(keys: int) -> dict[str, tuple[float, float]]:
    """By step, seconds of CPU and megabytes."""
    with tempfile.TemporaryDirectory() as made:
        scene = story.Scene(Path(made))
        scene.agents = [story.make_agent(scene.folder / "agents", f"agent-{number}") for number in (1, 2, 3)]
        first, second, third = scene.agents
        fourth, fifth = (story.make_agent(scene.folder / "agents", f"agent-{number}") for number in (4, 5))
        scene.vault_path.parent.mkdir(mode=0o700)
        _run(lambda: filled_vault.fill(scene, keys))
        controller = scene.machine("controller")

        def complete(leaving: story.Agent) -> dict:
            return controller.run("handover_completion", agent=leaving.name, recovery_groups=scene.groups())

        spent = {
            "hand over": _run(lambda: first.hand_over(scene.vault_path, fourth)),
            "take over": _run(lambda: fourth.take_over(scene.vault_path, first)),
        }
        scene.agents = [fourth, second, third]
        spent["complete"] = _run(lambda: complete(first))
        spent["release for a lost agent"] = _run(lambda: third.repair(scene.vault_path, second, fourth, fifth))
        spent["work out the lost shares"] = _run(lambda: fourth.repair(scene.vault_path, second, fourth, fifth))
        spent["take these over"] = _run(lambda: fifth.take_over(scene.vault_path, second))
        scene.agents = [fourth, fifth, third]
        spent["complete the replacement"] = _run(lambda: complete(second))
        return {**spent, **_reshare(scene)}


def _reshare(scene: story.Scene) -> dict[str, tuple[float, float]]:
    """The last agent of the old group makes the shares of the new one, and the first of that proves them."""
    old, path = scene.agents, scene.vault_path
    new = [story.make_agent(scene.folder / "agents", f"new-{number}") for number in range(1, 8)]
    group = {"name": "office", "threshold": 4, "agents": [agent.option() for agent in new]}
    spent = {
        "release for a new group": _run(lambda: old[0].reshare(path, group, old[2], new[0])),
        "make the new shares": _run(lambda: old[2].reshare(path, group, old[2], new[0])),
    }
    for agent in new[1:]:
        spent["take a new share"] = _run(lambda agent=agent: agent.take_new_share(path))
    spent["prove the new shares"] = _run(lambda: new[0].take_new_share(path))
    controller = scene.machine("controller")
    spent["complete the new group"] = _run(
        lambda: controller.run("handover_completion", group="office", recovery_groups=[group])
    )
    return spent


def _run(work: Callable[[], object]) -> tuple[float, float]:
    start = time.monotonic()
    status, usage = os.wait4(fork(work), 0)[1:]
    assert status == 0, "the step failed"
    cpu, memory = usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024
    took = time.monotonic() - start
    print(f"  {took:.0f} s, {cpu:.1f} s of CPU, {memory:.0f} MB", file=sys.stderr, flush=True)
    return cpu, memory


if __name__ == "__main__":
    main()
