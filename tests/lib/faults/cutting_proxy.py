# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulate an unreliable network on loopback with TCP proxies that run in a separate process.

A link listens on one port and, like a load balancer, forwards each connection to a random target that is listening and
not dropped. It does not decrypt TLS: any message longer than those of a handshake counts as a request.

- ``cut``: Every n-th request is forwarded, but its response is lost. The connection is closed when the response
  arrives, or a few milliseconds after the request.
- ``drop``: The connections to a target are closed, and it gets no new ones.
- ``hold``: The traffic to and from a target is delayed until ``free`` is called.
- ``isolate``: Like ``hold``, but also for all connections of one process through a link, as if a node had no network.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import random
import socket
import subprocess
import sys
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path

#: A size in bytes. A client's TLS handshake messages after the first are shorter; the collection's requests are longer.
_MAX_HANDSHAKE_MESSAGE_SIZE = 150


class Proxy:
    """The controller of the proxy process, which it kills at the end of the ``with`` block."""

    def __init__(self, links: Mapping[int, Sequence[int]]) -> None:
        """Start the proxies. ``links`` maps each listening port to its target ports, all on 127.0.0.1."""
        configuration = {str(port): list(targets) for port, targets in links.items()}
        self._process = subprocess.Popen(
            [sys.executable, __file__, json.dumps(configuration)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._wait()

    def __enter__(self) -> Proxy:
        return self

    def __exit__(self, *_exception: object) -> None:
        """Kill the proxy process."""
        self._process.kill()
        self._process.communicate()

    def cut(self, link: int, every: int) -> int:
        """Make the proxy drop every n-th response on the listening port ``link`` only; ``every=0`` turns this off.

        Returns:
            The number of responses that were dropped since the last call.
        """
        return self._tell("cut", link, every)

    def drop(self, target: int) -> None:
        """Close the connections to this target port, and forward no new ones to it."""
        self._tell("drop", target)

    def hold(self, target: int) -> None:
        """Delay all traffic to and from this target port."""
        self._tell("hold", target)

    def isolate(self, target: int, pid: int) -> None:
        """Make the proxy delay all traffic of the port ``target`` and of the client process ``pid``, until ``free``."""
        self._tell("isolate", target, pid)

    def free(self) -> None:
        """Let the proxy forward traffic normally again to all blocked or delayed target ports and processes."""
        self._tell("free")

    def _tell(self, *command: object) -> int:
        """Send a command to the proxy process and return its numeric reply."""
        assert self._process.stdin
        self._process.stdin.write(" ".join(map(str, command)) + "\n")
        self._process.stdin.flush()
        return self._wait()

    def _wait(self) -> int:
        """Read the next numeric reply of the proxy process."""
        assert self._process.stdout
        return int(self._process.stdout.readline())


class Network:
    """The current faults of the network, as the proxy process keeps them.

    Attributes:
        link: The listening port on which responses are lost.
        every: The interval, in requests, at which a response is lost; 0 means never.
        requests: The number of requests counted for that interval.
        cuts: The number of responses lost since the last command ``cut``.
        dropped: The target ports that get no connections.
        held: The target ports whose traffic is delayed.
        isolated: The IDs of the processes whose traffic is delayed.
        changed: Notified after each command.
    """

    def __init__(self) -> None:
        """Start with a simulated network that has no faults and no connections."""
        self.link = 0
        self.every = 0
        self.requests = 0
        self.cuts = 0
        self.dropped: set[int] = set()
        self.held: set[int] = set()
        self.isolated: set[int] = set()
        self.connections: set[Connection] = set()
        self.changed = asyncio.Condition()

    async def obey(self, command: str, *numbers: int) -> int:
        """Apply a command for simulated network faults: ``cut``, ``drop``, ``hold``, ``isolate`` or ``free``.

        They respectively lose responses, block a port, delay a port, delay a port and a process, and end all blocks
        and delays.

        Args:
            numbers: The command's arguments: a port, then the interval for ``cut`` or a process ID for ``isolate``.

        Returns:
            For ``cut``, the number of responses that were lost since the last ``cut``; otherwise 0.
        """
        answer = 0
        if command == "cut":
            answer = self.cuts
            self.cuts = 0
            self.link, self.every = numbers
        elif command == "drop":
            target = numbers[0]
            self.dropped.add(target)
            for connection in list(self.connections):
                if connection.target == target:
                    connection.end()
        elif command == "free":
            self.dropped = set()
            self.held = set()
            self.isolated = set()
        else:  # hold or isolate
            self.held.add(numbers[0])
            self.isolated |= set(numbers[1:])
            for connection in self.connections:
                connection.owner = None

        async with self.changed:
            self.changed.notify_all()
        return answer

    def next_is_cut(self, link: int) -> bool:
        """Count a request on the listening port ``link``, and return whether the proxy must drop its response."""
        if link != self.link or not self.every:
            return False
        self.requests += 1
        if self.requests % self.every:
            return False
        self.cuts += 1
        return True


class Connection:
    """A client's connection through a link.

    Attributes:
        target: The port to which the connection is forwarded.
        owner: The isolated processes that have the client's socket open, or None until they are looked up.
    """

    def __init__(self, network: Network, link: int, target: int, port: int) -> None:
        """Track a connection from the client's ``port`` through the proxy's port ``link`` to the port ``target``."""
        self._network = network
        self._link = link
        self.target = target
        self._port = port
        self._writers: list[asyncio.StreamWriter] = []
        self._doomed = False
        self.owner: set[int] | None = None

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Forward data in both directions until one side closes the connection."""
        self._writers = [writer]
        self._network.connections.add(self)
        try:
            await self._passable()
            target_reader, target_writer = await asyncio.open_connection("127.0.0.1", self.target)
            self._writers.append(target_writer)
            await asyncio.gather(self._requests(reader, target_writer), self._answers(target_reader, writer))
        except OSError:
            return
        finally:
            self.end()
            self._network.connections.discard(self)

    def end(self) -> None:
        """Close the connections to the client and the target."""
        for writer in self._writers:
            writer.close()

    async def _requests(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Forward the client's data, and mark the connection for closing if a response must be lost."""
        first = True
        while data := await reader.read(1 << 16):
            await self._passable()
            writer.write(data)
            await writer.drain()
            if not first and len(data) > _MAX_HANDSHAKE_MESSAGE_SIZE and self._network.next_is_cut(self._link):
                self._doomed = True
                if random.random() < 0.5:
                    asyncio.get_running_loop().call_later(random.uniform(0, 0.01), self.end)
            first = False
        self.end()

    async def _answers(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Forward the target's data, or close the connection if the response must be lost."""
        while data := await reader.read(1 << 16):
            await self._passable()
            if self._doomed:
                break
            writer.write(data)
            await writer.drain()
        self.end()

    async def _passable(self) -> None:
        """Wait until the traffic of this connection is no longer delayed."""
        async with self._network.changed:
            await self._network.changed.wait_for(lambda: not self._is_held())

    def _is_held(self) -> bool:
        """Return whether the test has told the proxy to delay this connection's target port or client process."""
        if self.target in self._network.held:
            return True
        if not self._network.isolated:
            return False
        if self.owner is None:
            inode = _find_socket(self._port)
            self.owner = {pid for pid in self._network.isolated if inode and _has_socket(pid, inode)}
        return bool(self.owner)


def _find_socket(port: int) -> str:
    """Return the ``/proc/PID/fd`` link text of the connected socket with this local port, or "" if there is none."""
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        fields = line.split()
        if int(fields[1].split(":")[1], 16) == port and fields[3] == "01":
            return f"socket:[{fields[9]}]"
    return ""


def _has_socket(pid: int, inode: str) -> bool:
    """Return whether a process has this socket open."""
    for path in Path(f"/proc/{pid}/fd").glob("*"):
        with contextlib.suppress(OSError):
            if os.readlink(path) == inode:
                return True
    return False


async def _serve(links: Mapping[str, Sequence[int]]) -> None:
    """Run TCP proxies, and execute fault injection commands from standard input until it is closed.

    ``links`` maps each listening port to its target ports.
    """
    network = Network()

    def acceptor(link: int, targets: Sequence[int]) -> Callable[..., Awaitable[None]]:
        """Return the connection handler for the listening port ``link``, which forwards to one of the ``targets``."""

        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            """Forward a new client connection to a random target port that is up and not blocked, or else close it."""
            usable = [port for port in targets if port not in network.dropped and _has_listener(port)]
            if usable:
                port = writer.get_extra_info("peername")[1]
                await Connection(network, link, random.choice(usable), port).carry(reader, writer)
            writer.close()

        return accept

    for port, targets in links.items():
        await asyncio.start_server(acceptor(int(port), targets), "127.0.0.1", int(port))
    print(len(links), flush=True)
    commands = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    while line := await commands.readline():
        command, *numbers = line.decode().split()
        answer = await network.obey(command, *map(int, numbers))
        print(answer, flush=True)


def _has_listener(port: int) -> bool:
    """Return whether a server listens on a local port. Only a listener, not a connection, prevents binding to it."""
    with socket.socket() as test:
        test.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            test.bind(("127.0.0.1", port))
        except OSError:
            return True
    return False


if __name__ == "__main__":
    asyncio.run(_serve(json.loads(sys.argv[1])))
