# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A re-run of ``provision`` with one LUKS volume on each host, compared with a re-run without.

    tests/tools/with-env python tests/benchmark/disks.py [--hosts 10] [--rounds 5]

Both fleets consist of local hosts with the two keys and certificates of the whole job, and each has a SQLite vault. The
volumes are image files. Each round runs both fleets, in alternating order; the medians count.
"""

from __future__ import annotations

import argparse
import json
import secrets
import statistics
import sys
from dataclasses import dataclass, field
from pathlib import Path

from job_fleet import Fleet, Job
from measure import BUILD, CHECKOUT, FOLDER, OURS, Played, fresh_folder, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from issuers.authorities import authority
from luks import luks_images
from plays import story

GOAL = 1.2
_PLAYBOOK = "keyops.lifecycle.provision"


@dataclass
class Trial:
    """An inventory, and its measured re-runs."""

    name: str
    inventory: list[Path]
    runs: list[Played] = field(default_factory=list)

    @property
    def seconds(self) -> float:
        return statistics.median(run.seconds for run in self.runs)

    @property
    def cpu(self) -> float:
        return statistics.median(run.cpu for run in self.runs)


def _declare_keys(fleet: Fleet, ca: Path, scene: story.Scene) -> list[Path]:
    """Write an inventory with two keys for each host and a new vault, and return its sources."""
    job = Job(fleet, 2, ca)
    vault = {"backend": "sqlite", "path": str(job.folder / "vault.db"), "create": True}
    return job.write_our_inventory(vault, scene.groups())


def _declare_volumes(images: dict[str, Path]) -> Path:
    """Create each host's image, and return an inventory source that declares them."""
    hosts = {}
    for host, image in images.items():
        passphrase = secrets.token_hex(16)
        luks_images.create(image, passphrase)
        hosts[host] = {"keyops_disks": [{"device": str(image), "passphrase": passphrase}]}
    source = FOLDER / "volumes.json"
    source.write_text(json.dumps({"fleet": {"hosts": hosts}}))
    return source


def _require_one_disk_key(image: Path) -> None:
    if luks_images.list_slots(image) != [0, 1]:
        sys.exit(f"{image} does not have exactly one keyslot in addition to that of its passphrase.")


def measure(fleet: Fleet, rounds: int) -> None:
    """Provision both fleets, time their re-runs, and print the figures."""
    ca = authority(FOLDER / "ca", days=900).folder
    scene = story.create_scene(FOLDER)
    images = {host: FOLDER / f"{host}.img" for host in fleet.hosts}
    without_volume = Trial("without a volume", _declare_keys(fleet, ca, scene))
    with_volume = Trial("with one volume", [*_declare_keys(fleet, ca, scene), _declare_volumes(images)])
    trials = [without_volume, with_volume]
    for trial in trials:
        play(OURS, _PLAYBOOK, changed=True, inventory=trial.inventory)

    for _round in range(rounds):
        for trial in trials:
            trial.runs.append(play(OURS, _PLAYBOOK, changed=False, inventory=trial.inventory))
        trials.reverse()
    for image in images.values():
        _require_one_disk_key(image)

    for trial in (without_volume, with_volume):
        print(f"re-run on {fleet} hosts {trial.name}: {trial.seconds:.2f} s, {trial.cpu:.2f} s of CPU")
    goals.tell_most("re-run with one volume / without", with_volume.seconds / without_volume.seconds, GOAL, " times")


def _parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=_parse_count, default=10, help="default: %(default)s")
    parser.add_argument("--rounds", type=_parse_count, default=5, help="default: %(default)s")
    options = parser.parse_args()
    fresh_folder()
    measure(Fleet(str(options.hosts)), options.rounds)


if __name__ == "__main__":
    main()
