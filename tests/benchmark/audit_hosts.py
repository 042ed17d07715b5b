# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's CPU time for one more host in the playbook ``audit``, beside an earlier version.

    KEYOPS_FLEET=bench tests/fleet/up 1
    tests/tools/with-env python tests/benchmark/audit_hosts.py [--baseline COMMIT] [--sizes 2 12] [--rounds 3]

Each host has two certified keys in its own directory, and one is archived in a SQLite vault. All hosts are names
of one SSH host, so their modules do not count. Neither does the SSH master connection. One more host is the difference
between two fleets, divided by their difference in size. The versions take turns, after one run each that fills caches.
"""

from __future__ import annotations

import argparse
import json
import statistics
import sys
from dataclasses import replace

import yaml
from goals import tell_most
from large_inventory import Site
from measure import FLEET, FOLDER, OURS, Side, export_commit, fresh_folder, install_library, on_host, play
from plays import story

_SSH_HOST = "host1"
_RELEASE_1_6 = "d16da9fc"
#: The goal for one more host, as a share of what it costs with release 1.6.0.
_GOAL = 0.7


class Fleet:
    """A site whose hosts are reached through SSH."""

    def __init__(self, size: int, agents: list[dict]) -> None:
        self.site = Site(size, agents)
        group = yaml.safe_load((FLEET / "inventory.yml").read_text())["fleet"]
        connection = {**group["vars"], **group["hosts"][_SSH_HOST], "ansible_connection": "ssh"}
        connections = self.site.folder / "connections.json"
        connections.write_text(json.dumps({"fleet": {"hosts": dict.fromkeys(self.site.hosts, connection)}}))
        self._inventory = [self.site.folder / "inventory", connections]
        directories = " ".join(f"{self.site.folder}/hosts/{host}" for host in self.site.hosts)
        on_host(_SSH_HOST, f"sudo install -d -o ops -m 700 {directories}")

    def provision(self, side: Side) -> None:
        play(side, "keyops.lifecycle.provision", changed=True, inventory=self._inventory)

    def audit(self, side: Side) -> float:
        """Return the CPU time of an audit, which must find every key."""
        played = play(side, "keyops.lifecycle.audit", {"keyops_audit_fail_at": "never"}, inventory=self._inventory)
        summary = json.loads((self.site.folder / "keyops-audit" / "audit.json").read_text())["summary"]
        size = len(self.site.hosts)
        if (summary["hosts_audited"], summary["keys"]) != (size, 2 * size):
            sys.exit(f"The audit of {size} hosts is incomplete: {summary}")
        return played.cpu


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", metavar="COMMIT", default=_RELEASE_1_6, help="default: release 1.6.0")
    parser.add_argument("--sizes", nargs=2, type=int, default=[2, 12], help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    options = parser.parse_args()
    added_hosts = options.sizes[1] - options.sizes[0]
    if added_hosts < 1:
        parser.error("--sizes must be ascending")

    fresh_folder()
    install_library([_SSH_HOST])
    environment = {**OURS.environment, "ANSIBLE_COLLECTIONS_PATH": str(export_commit(options.baseline))}
    baseline = replace(OURS, name=options.baseline, environment=environment)
    agents = [agent.option() for agent in story.create_scene(FOLDER).agents]
    small, large = (Fleet(size, agents) for size in options.sizes)
    for fleet in (small, large):
        fleet.provision(baseline)
    for side in (baseline, OURS):
        small.audit(side)

    costs: dict[str, list[float]] = {baseline.name: [], OURS.name: []}
    for _round in range(options.rounds):
        for side in (baseline, OURS):
            less = small.audit(side)
            more = large.audit(side)
            costs[side.name].append((more - less) / added_hosts)
            print(f"{side.name}, CPU s: {less:.2f} and {more:.2f}; each host {costs[side.name][-1]:.3f}", flush=True)
    ours = statistics.median(costs[OURS.name])
    earlier = statistics.median(costs[baseline.name])
    tell_most(f"audit, one more host ({ours:.3f} s), against {baseline.name} ({earlier:.3f} s)", ours / earlier, _GOAL)


if __name__ == "__main__":
    main()
