# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An OpenBao cluster with fault injection.

Traffic between the nodes, and from clients to the load balancer's address, goes through proxies (cutting_proxy.py).
The nodes write an audit log. When run as root, each node has a small file system of its own.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from faults.cutting_proxy import Proxy
from harness import prerequisites

from vaults.openbao_cluster import Cluster, Node, free_ports, wait

#: The size of each node's file system in MiB.
DISK_MIB = 192


class FaultyCluster(Cluster):
    """A cluster of three nodes with a load balancer. Each context manager injects one fault for its duration.

    Attributes:
        cuts: The number of responses that ``lost_answers`` has dropped so far.
    """

    def __init__(self, folder: Path) -> None:
        """Describe a three-node OpenBao cluster for fault injection in ``folder``, without starting it."""
        super().__init__(folder, 3, audit=folder.resolve() / "audit")
        self._relays: dict[str, int] = {}
        self._balancer = free_ports(1)[0]
        self.proxy: Proxy | None = None
        self.cuts = 0
        # Only full_disks needs a small file system for each node, which only root can mount.
        self._has_small_disks = prerequisites.is_available("root")

    @property
    def url(self) -> str:
        """The URL of the load balancer, which forwards each connection to any node."""
        return f"https://127.0.0.1:{self._balancer}"

    @property
    def network(self) -> Proxy:
        """The handle of the TCP proxies that carry the cluster's traffic and can delay or drop it."""
        assert self.proxy
        return self.proxy

    def up(self, count: int = 3) -> None:
        """Start ``count`` OpenBao servers as a cluster, and wait until each may vote in the election of a leader.

        A node that has just joined has no vote, and a failed leader cannot be replaced without the other nodes' votes.
        """
        super().up(count)
        self.root("POST", "sys/storage/raft/autopilot/configuration", {"server_stabilization_time": "1s"})
        wait(lambda: self._votes() == count, "not every node has a vote")

    def wait_ready(self) -> None:
        """Wait until the leader also accepts writes. After a fault, it may serve only reads until it is restarted."""
        super().wait_ready()
        try:
            wait(self._takes, "", patience=20)
        except TimeoutError:
            self._restart_leaders()
            super().wait_ready()
            wait(self._takes, "the leader takes nothing")

    def _takes(self) -> bool:
        """Return whether the leader accepts a write."""
        policy = {"policy": 'path "nothing" { capabilities = ["deny"] }'}
        status, _answer = self.ask(self.active(), "PUT", "sys/policies/acl/ready", policy, self.root_token)
        return 200 <= status < 300

    def _votes(self) -> int:
        """Return how many OpenBao servers may vote in a leader election, or 0 if the leader does not respond."""
        answer = self.root("GET", "sys/storage/raft/configuration")
        if not answer:
            return 0
        return sum(server["voter"] for server in answer["data"]["config"]["servers"])

    def down(self) -> None:
        """Kill all nodes, unmount their file systems, stop the proxies, and remove the cluster's directory."""
        for node in self.nodes:
            self.kill(node)
            if self._has_small_disks:
                subprocess.run(["umount", _get_mount_point(node)], check=True)
        if self.proxy:
            self.proxy.__exit__()
        super().down()

    def _make(self, count: int) -> None:
        """Create the cluster's files, and start the proxies for the nodes and the load balancer."""
        super()._make(count)
        links = {self._relays[node.name]: [node.cluster_port] for node in self.nodes}
        links[self._balancer] = [node.port for node in self.nodes]
        self.proxy = Proxy(links)

    def _configure(self, node: dict, nodes: list[dict]) -> None:
        """Configure one OpenBao test server so that the other servers reach it through a fault-injecting proxy.

        As root, also mount a small file system for its storage. ``node`` has the server's name and ports, and ``nodes``
        has those of all servers.
        """
        super()._configure(node, nodes)
        directory = self.folder / node["name"]
        if self._has_small_disks:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", directory / "raft"], check=True)
        relay_port = free_ports(1)[0]
        self._relays[node["name"]] = relay_port

        config = json.loads((directory / "config.json").read_text())
        config["cluster_addr"] = f"https://127.0.0.1:{relay_port}"
        config["storage"]["raft"]["performance_multiplier"] = 1  # the server's manual recommends this for production
        (directory / "config.json").write_text(json.dumps(config, indent=2))

    @contextlib.contextmanager
    def lost_answers(self, every: int) -> Iterator[None]:
        """Deliver all client requests, but drop the response to one in ``every``."""
        self.network.cut(self._balancer, every)
        yield
        self.cuts += self.network.cut(self._balancer, 0)

    @contextlib.contextmanager
    def cut_between_nodes(self) -> Iterator[None]:
        """Close the other nodes' connections to the leader once, which aborts the client requests that they forward."""
        node = self.active()
        self.network.drop(node.cluster_port)
        self.network.free()
        yield

    @contextlib.contextmanager
    def killed_leader(self) -> Iterator[None]:
        """Kill the OpenBao cluster's leader with SIGKILL; after the block, restart it and unlock its storage."""
        node = self.active()
        self.kill(node)
        yield
        self.start(node)
        self.unseal(node)

    @contextlib.contextmanager
    def all_killed(self) -> Iterator[None]:
        """Kill all OpenBao servers with SIGKILL; after the block, restart them and unlock their storage."""
        for node in self.nodes:
            self.kill(node)
        yield
        for node in self.nodes:
            self.start(node)
        for node in self.nodes:
            self.unseal(node)

    @contextlib.contextmanager
    def sealed_leader(self) -> Iterator[None]:
        """Lock the storage of the OpenBao cluster's leader during the block, so that it serves no secrets."""
        node = self.active()
        self.seal(node)
        yield
        self.unseal(node)

    @contextlib.contextmanager
    def paused_leader(self) -> Iterator[None]:
        """Stop the leader with SIGSTOP, which the load balancer notices after 0.5 s; on exit, resume and restart it."""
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
        """Block traffic between the leader and the other nodes, but not from clients; on exit, restart the leader."""
        node = self.active()
        assert node.pid
        self.network.isolate(node.cluster_port, node.pid)
        yield
        self.network.free()
        self._restart(node)

    def _restart(self, node: Node) -> None:
        """Kill, restart and unlock an OpenBao server that led the cluster before a simulated fault.

        Without a restart, OpenBao 2.7.2 may remain a second leader or refuse writes (see openbao.md).
        """
        time.sleep(0.5)  # expose the clients to the node's behaviour before the restart
        self.kill(node)
        self.start(node)
        self.unseal(node)

    @contextlib.contextmanager
    def full_disks(self) -> Iterator[None]:
        """Shrink each node's file system until it is full; on exit, restore the size and restart the crashed nodes."""
        for node in self.nodes:
            wait(
                lambda node=node: _resize_disk(node, _count_used_bytes(node)), f"the disk of {node.name} is never full"
            )  # type: ignore[misc]
        try:
            yield
        finally:
            for node in self.nodes:
                assert _resize_disk(node, DISK_MIB << 20)
                self.start(node)
            for node in self.nodes:
                self.unseal(node)

    def logins(self) -> int:
        """Return the number of login responses in the audit log."""
        count = 0
        for line in (self.folder / "audit").read_text().splitlines():
            entry = json.loads(line)
            if entry["type"] != "response":
                continue
            path = entry["request"]["path"]
            if path.startswith("auth/") and path.endswith("/login"):
                count += 1
        return count


def _get_mount_point(node: Node) -> Path:
    """Return an OpenBao test server's storage directory, on which its own small file system is mounted."""
    return node.folder / "raft"


def _count_used_bytes(node: Node) -> int:
    """Return the number of bytes in use on a node's file system."""
    disk = os.statvfs(_get_mount_point(node))
    return (disk.f_blocks - disk.f_bfree) * disk.f_bsize


def _resize_disk(node: Node, size: int) -> bool:
    """Resize a node's file system to ``size`` bytes, and return whether that worked. It fails if more is in use."""
    command = ["mount", "-o", f"remount,size={size}", _get_mount_point(node)]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0
