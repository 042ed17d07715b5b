# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Large inventories: what a host costs outside ``--limit``, and what it costs when it runs.

    tests/tools/with-env python tests/benchmark/large_inventory.py [--running]

By default, each playbook runs on two hosts, in an inventory of 20 and in one of 2,000. Ansible's own start is a play
with one task that does nothing, in the same inventory; it is subtracted. With ``--running``, ``provision`` and
``rotate`` run on 2, 20 and 200 hosts in batches of ten, which takes about half an hour.

All hosts are local. The inventory is a directory, and refers to the vault and the agents through ``inventory_dir``.
Each play is measured once, in CPU time of ansible-playbook and its children.
"""

from __future__ import annotations

import argparse
import json
import resource
import sys
import tempfile
import time
from itertools import pairwise
from pathlib import Path

import yaml
from goals import tell_most
from measure import BUILD, CHECKOUT, FOLDER, OURS, PLAYS, fresh_folder, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

from issuers import authorities
from plays import story

_LIMITED = ("host1", "host2")
_BATCH = 10


class Site:
    """An inventory of local hosts with two keys each, of which one is archived, and its own vault and CA."""

    def __init__(self, size: int, agents: list[dict]) -> None:
        self.folder = Path(tempfile.mkdtemp(dir=FOLDER, prefix=f"site-{size}-"))
        self.hosts = [f"host{number + 1}" for number in range(size)]
        for host in self.hosts:
            (self.folder / "hosts" / host).mkdir(mode=0o700, parents=True)
        (self.folder / "agents").mkdir()
        for agent in agents:
            (self.folder / "agents" / f"{agent['name']}.yml").write_text(yaml.safe_dump(agent))

        self._inventory = self.folder / "inventory"
        (self._inventory / "group_vars").mkdir(parents=True)
        (self._inventory / "hosts.yml").write_text(yaml.safe_dump({"fleet": {"hosts": dict.fromkeys(self.hosts)}}))
        (self._inventory / "group_vars" / "all.json").write_text(json.dumps(self._build_variables()))

    def _build_variables(self) -> dict:
        directory = f"{self.folder}/hosts/{{{{ inventory_hostname }}}}"
        ca = authorities.authority(self.folder / "ca", days=900).folder
        keys = [
            {
                "key": f"{directory}/{name}.key",
                "usage": usage,
                "algorithm": "ec-p256",
                "request": {"path": f"{directory}/{name}.csr", "subject": f"CN={name}.{{{{ inventory_hostname }}}}"},
            }
            for name, usage in (("key1", "key_agreement"), ("key2", "authentication"))
        ]
        agents = "{{ lookup('keyops.lifecycle.agents', inventory_dir ~ '/../agents') }}"
        return {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_keys": keys,
            "keyops_issuer": {"authority": {"key": f"{ca}/ca.key", "certificate": f"{ca}/ca.pem", "days": 90}},
            "keyops_vault": {"backend": "sqlite", "path": "{{ inventory_dir }}/../vault.db", "create": True},
            "keyops_recovery_groups": [{"name": "office", "threshold": 2, "agents": agents}],
            "keyops_state_dir": f"{directory}/state",
            "keyops_audit_paths": [directory],
            "keyops_audit_crypttab": "",
        }

    def measure(self, playbook: str, *arguments: str, changed: bool | None = None, **variables: object) -> float:
        """Run a playbook with these arguments and extra variables, and return its CPU time."""
        return play(OURS, playbook, variables, changed, [self._inventory], arguments).cpu

    def measure_changes(self, *arguments: str, **variables: object) -> dict[str, float]:
        """Generate and then replace all keys of the selected hosts. Return the CPU time by playbook."""
        provision = self.measure("keyops.lifecycle.provision", *arguments, changed=True, **variables)
        time.sleep(1)  # a key's age is recorded in seconds
        variables["keyops_rotate_before"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        rotate = self.measure("keyops.lifecycle.rotate", *arguments, changed=True, **variables)
        return {"provision": provision, "rotate": rotate}


def measure_limited(site: Site) -> dict[str, float]:
    """Return each playbook's CPU time with a limit of two hosts, less Ansible's own start."""
    limit = f"--limit={','.join(_LIMITED)}"
    with_controller = f"{limit},localhost"
    start = site.measure(str(PLAYS / "start.yml"), limit)
    seconds = site.measure_changes(limit)
    seconds["status"] = site.measure("keyops.lifecycle.status", with_controller)
    seconds["audit"] = site.measure("keyops.lifecycle.audit", limit, keyops_audit_fail_at="never")
    seconds["compromise --check"] = site.measure(
        "keyops.lifecycle.compromise",
        with_controller,
        "--check",
        keyops_compromised_certificate=f"{site.folder}/hosts/{_LIMITED[0]}/key2.pem",
        keyops_reason="benchmark",
    )
    touched = {path.parent.name for path in site.folder.glob("hosts/*/*")}
    if touched != set(_LIMITED):
        sys.exit(f"These hosts have files, instead of those within the limit: {sorted(touched)}")

    figures = ", ".join(f"{name} {value:.2f}" for name, value in seconds.items())
    print(f"{len(site.hosts)} hosts, CPU s: Ansible's start {start:.2f}, {figures}", flush=True)
    return {name: value - start for name, value in seconds.items()}


def compare_limited(agents: list[dict], small: int, large: int) -> None:
    """Print what the hosts outside the limit add to each playbook."""
    less, more = (measure_limited(Site(size, agents)) for size in (small, large))
    for name in ("provision", "rotate"):
        tell_most(f"{name} on two of {large} hosts, against two of {small}", more[name] / less[name], 2, " times")
    each = {name: 1000 * (more[name] - less[name]) / (large - small) for name in less}
    for name in ("status", "audit"):
        tell_most(f"{name}, one more host in the inventory", each[name], 5, " ms")
    print(f"compromise --check, one more host in the inventory: {each['compromise --check']:.2f} ms")


def compare_running(agents: list[dict], small: int, large: int) -> None:
    """Print the cost of one more running host up to each size. Two hosts show what a run costs in any case."""
    seconds = {}
    for size in (len(_LIMITED), small, large):
        seconds[size] = Site(size, agents).measure_changes(keyops_serial=_BATCH)
        # The maximum of all plays so far, which is why the sizes ascend.
        megabytes = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024
        figures = ", ".join(f"{name} {value:.2f}" for name, value in seconds[size].items())
        print(f"{size} hosts, CPU s: {figures}; memory of the largest process: {megabytes:.0f} MiB", flush=True)

    for name in ("provision", "rotate"):
        before, after = (
            (seconds[more][name] - seconds[less][name]) / (more - less) for less, more in pairwise(seconds)
        )
        what = f"{name}, one more host up to {large} ({after:.2f} s), against up to {small} ({before:.2f} s)"
        tell_most(what, after / before, 1.25, " times")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--running", action="store_true", help="run on all hosts instead of two")
    parser.add_argument("--sizes", nargs=2, type=int, help="default: 20 2000, and 20 200 with --running")
    options = parser.parse_args()
    small, large = options.sizes or (20, 200 if options.running else 2000)
    if not len(_LIMITED) < small < large:
        parser.error(f"--sizes must be ascending, and greater than {len(_LIMITED)}")

    fresh_folder()
    agents = [agent.option() for agent in story.create_scene(FOLDER).agents]
    compare = compare_running if options.running else compare_limited
    compare(agents, small, large)


if __name__ == "__main__":
    main()
