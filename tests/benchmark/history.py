# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook ``rotate`` for one host of a fleet, with a short history and with ten times as much.

    tests/tools/with-env python tests/benchmark/history.py [--rotations 6] [--rounds 5] [--keep 0d]

Three local hosts have a signing key and an archived key each, and share a SQLite vault and a file CA. The history is
made by real rotations of all keys, in this process. Without ``--keep``, every old decryption key stays on its host.
"""

from __future__ import annotations

import argparse
import json
import statistics
import sys
from dataclasses import dataclass, field
from pathlib import Path

from measure import BUILD, CHECKOUT, FOLDER, OURS, fresh_folder, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from faults.outside import key_id
from issuers.authorities import authority
from plays import story

GOAL = 1.2
_HOSTS = ("host1", "host2", "host3")


@dataclass
class History:
    """A fleet whose keys have been rotated, and the seconds that each measured rotation has taken."""

    inventory: Path
    keys: list[dict]
    seconds: list[float] = field(default_factory=list)

    def measure(self) -> None:
        variables = {"keyops_hosts": _HOSTS[0], "keyops_rotate_key_ids": _list_key_ids(self.keys)}
        self.seconds.append(play(OURS, "keyops.lifecycle.rotate", variables, True, [self.inventory]).seconds)
        if set(_list_key_ids(self.keys)).intersection(variables["keyops_rotate_key_ids"]):
            sys.exit("A key was not rotated.")


def _list_key_ids(keys: list[dict]) -> list[str]:
    return [key_id(Path(item["key"])) for item in keys]


def _declare_keys(folder: Path) -> list[dict]:
    keys = []
    for name, usage in (("mail", "key_agreement"), ("www", "authentication")):
        request = {"path": f"{folder}/{name}.csr", "subject": f"CN={name}"}
        keys.append({"key": f"{folder}/{name}.key", "usage": usage, "algorithm": "ec-p256", "request": request})
    return keys


def build_history(rotations: int, keep: str | None) -> History:
    """Provision a new fleet, and rotate all its keys this many times."""
    folder = FOLDER / f"history-{rotations}"
    scene = story.create_scene(folder)
    ca = authority(folder / "ca", days=900)
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}

    hosts = {}
    for name in _HOSTS:
        host = scene.machine(name)
        keys = _declare_keys(host.folder)
        options = {"keys": keys, "issuer": issuer, "key_owner": name, "recovery_groups": scene.groups()}
        host.run("provision", **options)
        for _rotation in range(rotations):
            host.run("rotate", key_ids=_list_key_ids(keys), keep=keep, **options)
        hosts[name] = {"keyops_keys": keys, "keyops_state_dir": str(host.folder / "state")}

    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_issuer": issuer,
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
    }
    if keep:
        variables["keyops_rotate_keep"] = keep
    inventory = folder / "inventory.json"
    inventory.write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))
    return History(inventory, hosts[_HOSTS[0]]["keyops_keys"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rotations", type=int, default=6, help="of the short history; default: %(default)s")
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--keep", help="the value of keyops_rotate_keep")
    options = parser.parse_args()

    fresh_folder()
    histories = [build_history(options.rotations * factor, options.keep) for factor in (1, 10)]
    for _round in range(options.rounds):
        for history in histories:
            history.measure()

    short, long = (statistics.median(history.seconds) for history in histories)
    print(f"After {options.rotations} rotations {short:.2f} s, after ten times as many {long:.2f} s")
    goals.tell_most("ten times the history, in rotations with the short one", long / short, GOAL)


if __name__ == "__main__":
    main()
