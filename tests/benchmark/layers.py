# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archiving 1,000 keys to three agents with a post-quantum key each, beside three agents without, in turns.

tests/tools/with-env python tests/benchmark/layers.py
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import goals
from plays import story

KEYS, ROUNDS, GOAL = 1000, 5, 1.1


def main() -> None:
    spent = [(_archive(False), _archive(True)) for _round in range(ROUNDS)]
    for name, seconds in zip(("without the layer", "with it"), zip(*spent)):
        print(f"{KEYS} keys {name}: {statistics.median(seconds):.2f} s of CPU")
    ratio = statistics.median(layered / bare for bare, layered in spent)
    goals.tell_most("archiving with the post-quantum layer, beside without, CPU", ratio, GOAL, " times")


def _archive(layered: bool) -> float:
    """CPU seconds of host and controller."""
    with tempfile.TemporaryDirectory() as folder:
        scene = story.create_scene(Path(folder))
        for agent in scene.agents if layered else ():
            agent.make_post_quantum_key()
        host = scene.machine("mail1")
        keys = [{"key": str(host.folder / f"{number}.key")} for number in range(KEYS)]
        host.run("private_key", keys=[{**key, "usage": "key_agreement", "algorithm": "ec-p256"} for key in keys])
        begin = time.process_time()
        host.run("key_archive", keys=keys, key_owner="mail1", recovery_groups=scene.groups())
        return time.process_time() - begin


if __name__ == "__main__":
    main()
