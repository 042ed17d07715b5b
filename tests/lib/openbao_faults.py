# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An OpenBao cluster that things happen to: what its nodes say to one another, and what clients say to them through the
load balancer's address, goes through proxies (cutting_proxy.py); each node stores on a small disk of its own (needs
root), and writes an audit log."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import prerequisites
from cutting_proxy import Proxy
from openbao_cluster import Cluster, Node, free_ports, wait

#: MiB of each node's disk.
DISK = 192


class FaultyCluster(Cluster):
    """Three nodes; ``url`` is the load balancer's address."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 3, audit=folder.resolve() / "audit")
        self._relays: dict[str, int] = {}
        self._balancer = free_ports(1)[0]
        self.proxy: Proxy | None = None
        self.cuts = 0
        # Only full_disks needs a small file system for each node, which only root can mount.
        self._has_small_disks = prerequisites.is_available("root")

    @property
    def url(self) -> str:
        """Whatever node takes the connection."""
        return f"https://127.0.0.1:{self._balancer}"

    @property
    def network(self) -> Proxy:
        """The proxies."""
        assert self.proxy
        return self.proxy

    def up(self, count: int = 3) -> None:
        """A server that has just joined has no vote, and without the others' votes nobody takes over from a leader."""
        super().up(count)
        self.root("POST", "sys/storage/raft/autopilot/configuration", {"server_stabilization_time": "1s"})
        wait(lambda: self._votes() == count, "not every node has a vote")

    def wait_ready(self) -> None:
        """Also until the leader takes what it is given: after a fault it may answer reads alone, until a restart."""
        super().wait_ready()
        try:
            wait(self._takes, "", patience=20)
        except TimeoutError:
            self._restart_leaders()
            super().wait_ready()
            wait(self._takes, "the leader takes nothing")

    def _takes(self) -> bool:
        policy = {"policy": 'path "nothing" { capabilities = ["deny"] }'}
        status, _answer = self.ask(self.active(), "PUT", "sys/policies/acl/ready", policy, self.root_token)
        return 200 <= status < 300

    def _votes(self) -> int:
        answer = self.root("GET", "sys/storage/raft/configuration")
        if not answer:
            return 0
        return sum(server["voter"] for server in answer["data"]["config"]["servers"])

    def down(self) -> None:
        for node in self.nodes:
            self.kill(node)
            if self._has_small_disks:
                subprocess.run(["umount", _disk(node)], check=True)
        if self.proxy:
            self.proxy.__exit__()
        super().down()

    def _make(self, count: int) -> None:
        super()._make(count)
        links = {self._relays[node.name]: [node.cluster_port] for node in self.nodes}
        links[self._balancer] = [node.port for node in self.nodes]
        self.proxy = Proxy(links)

    def _configure(self, node: dict, nodes: list[dict]) -> None:
        super()._configure(node, nodes)
        directory = self.folder / node["name"]
        if self._has_small_disks:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}m", "tmpfs", directory / "raft"], check=True)
        relay_port = free_ports(1)[0]
        self._relays[node["name"]] = relay_port

        config = json.loads((directory / "config.json").read_text())
        config["cluster_addr"] = f"https://127.0.0.1:{relay_port}"
        config["storage"]["raft"]["performance_multiplier"] = 1  # the server's manual recommends this for production
        (directory / "config.json").write_text(json.dumps(config, indent=2))

    @contextlib.contextmanager
    def lost_answers(self, every: int) -> Iterator[None]:
        """Every so many-th request of the clients is sent and its answer is lost."""
        self.network.cut(self._balancer, every)
        yield
        self.cuts += self.network.cut(self._balancer, 0)

    @contextlib.contextmanager
    def cut_between_nodes(self) -> Iterator[None]:
        """The connections of the other nodes to the leader end, with the requests of clients that they carry."""
        node = self.active()
        self.network.drop(node.cluster_port)
        self.network.free()
        yield

    @contextlib.contextmanager
    def killed_leader(self) -> Iterator[None]:
        """kill -9; it comes back, and is unsealed."""
        node = self.active()
        self.kill(node)
        yield
        self.start(node)
        self.unseal(node)

    @contextlib.contextmanager
    def all_killed(self) -> Iterator[None]:
        """kill -9 of all nodes; they come back, and are unsealed."""
        for node in self.nodes:
            self.kill(node)
        yield
        for node in self.nodes:
            self.start(node)
        for node in self.nodes:
            self.unseal(node)

    @contextlib.contextmanager
    def sealed_leader(self) -> Iterator[None]:
        """Sealed by order; it is unsealed."""
        node = self.active()
        self.seal(node)
        yield
        self.unseal(node)

    @contextlib.contextmanager
    def paused_leader(self) -> Iterator[None]:
        """Stopped (SIGSTOP), which the load balancer notices after half a second; it goes on, and is restarted."""
        node = self.active()
        assert node.pid
        os.kill(node.pid, signal.SIGSTOP)
        try:
            time.sleep(0.5)
            self.network.drop(node.port)
            yield
        finally:
            os.kill(node.pid, signal.SIGCONT)
        self.network.free()
        self._restart(node)

    @contextlib.contextmanager
    def isolated_leader(self) -> Iterator[None]:
        """Nothing passes between it and the other nodes, but clients reach all three; then it is restarted."""
        node = self.active()
        assert node.pid
        self.network.isolate(node.cluster_port, node.pid)
        yield
        self.network.free()
        self._restart(node)

    def _restart(self, node: Node) -> None:
        """As production.md says: OpenBao 2.7.2 may go on as a second leader, or as one that takes nothing."""
        time.sleep(0.5)  # expose the clients to the node's behaviour before the restart
        self.kill(node)
        self.start(node)
        self.unseal(node)

    @contextlib.contextmanager
    def full_disks(self) -> Iterator[None]:
        """No node has a block left; then there is space again, and those that have died of it come back."""
        for node in self.nodes:
            wait(lambda node=node: _resize(node, _used(node)), f"the disk of {node.name} is never full")  # type: ignore[misc]
        try:
            yield
        finally:
            for node in self.nodes:
                assert _resize(node, DISK << 20)
                self.start(node)
            for node in self.nodes:
                self.unseal(node)

    def logins(self) -> int:
        """How many logins the nodes have answered, by their audit logs."""
        count = 0
        for line in (self.folder / "audit").read_text().splitlines():
            entry = json.loads(line)
            if entry["type"] != "response":
                continue
            path = entry["request"]["path"]
            if path.startswith("auth/") and path.endswith("/login"):
                count += 1
        return count


def _disk(node: Node) -> Path:
    return node.folder / "raft"


def _used(node: Node) -> int:
    """Bytes of the blocks that are taken on its disk."""
    disk = os.statvfs(_disk(node))
    return (disk.f_blocks - disk.f_bfree) * disk.f_bsize


def _resize(node: Node, size: int) -> bool:
    """Whether the disk could get this size: never a smaller one than is taken."""
    command = ["mount", "-o", f"remount,size={size}", _disk(node)]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0
