# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An OpenBao server behind a relay that delays its traffic and counts its HTTP requests.

The relay has two stages. The first delays TCP data, so a TLS handshake costs its round trips too. The second terminates
TLS and counts every request, including those that an audit log omits. The server advertises the relay's address, so a
client that asks for the leader cannot bypass it.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import multiprocessing
import re
import socket
import ssl
import time
from asyncio import StreamReader, StreamWriter
from dataclasses import dataclass
from pathlib import Path

from vaults.openbao_cluster import Cluster, Node

ROUND_TRIP = 0.020
_LOOPBACK = "127.0.0.1"
_BACKLOG = 1024
_CHUNK = 1 << 16
_BAN = re.compile(rb"(POST|PUT) \S+/data/freezes/ban/")
#: How a connection ends when a worker exits, or ignores that the server has closed an idle connection.
_DISCONNECTED = (ConnectionError, TimeoutError, asyncio.IncompleteReadError)


@dataclass
class _Reply:
    """The bytes that the server has sent on a connection since the last request."""

    size: int = 0


class DistantServer(Cluster):
    """One node with Raft and TLS. Only requests to ``url`` are delayed and counted."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 1)
        self._delaying = socket.create_server((_LOOPBACK, 0))
        self._counting = socket.create_server((_LOOPBACK, 0))
        self.url = f"https://{_LOOPBACK}:{self._delaying.getsockname()[1]}"
        context = multiprocessing.get_context("fork")
        self._requests = context.RawValue("Q", 0)
        #: The number of the first request that has written a ban since this value was 0.
        self.first_ban = context.RawValue("Q", 0)
        #: The bytes of the largest reply since this value was 0.
        self.largest_reply = context.RawValue("Q", 0)
        #: The method and path of each request, one in each line.
        self.request_log = self.folder / "requests.log"
        self._relay = context.Process(target=lambda: asyncio.run(self._serve()), daemon=True)

    @property
    def requests(self) -> int:
        """The number of HTTP requests so far."""
        return int(self._requests.value)

    def __enter__(self) -> DistantServer:
        super().__enter__()
        self._relay.start()
        return self

    def __exit__(self, *_exception: object) -> None:
        self._relay.kill()
        self._relay.join()
        self.down()

    def start(self, node: Node) -> None:
        file = node.folder / "config.json"
        file.write_text(json.dumps({**json.loads(file.read_text()), "api_addr": self.url}))
        super().start(node)

    async def _serve(self) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.folder / "server.pem", self.folder / "server.key")
        for listener in (self._delaying, self._counting):
            listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # Nagle's algorithm would add 40 ms
        delaying = await asyncio.start_server(self._delay_connection, sock=self._delaying, backlog=_BACKLOG)
        counting = await asyncio.start_server(self._count_connection, sock=self._counting, backlog=_BACKLOG, ssl=tls)
        with self.request_log.open("ab", buffering=0) as self._log:
            await asyncio.gather(delaying.serve_forever(), counting.serve_forever())

    async def _delay_connection(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        await asyncio.sleep(ROUND_TRIP)  # the TCP handshake
        from_server, to_server = await asyncio.open_connection(*self._counting.getsockname())
        await asyncio.gather(
            _forward(from_client, to_server, ROUND_TRIP / 2), _forward(from_server, to_client, ROUND_TRIP / 2)
        )

    async def _count_connection(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection(_LOOPBACK, self.nodes[0].port, ssl=self._context)
        reply = _Reply()
        await asyncio.gather(
            self._forward_requests(from_client, to_server, reply), self._forward_replies(from_server, to_client, reply)
        )

    async def _forward_replies(self, reader: StreamReader, writer: StreamWriter, reply: _Reply) -> None:
        with contextlib.closing(writer), contextlib.suppress(*_DISCONNECTED):
            while (chunk := await reader.read(_CHUNK)) and not writer.is_closing():
                reply.size += len(chunk)
                self.largest_reply.value = max(self.largest_reply.value, reply.size)
                writer.write(chunk)

    async def _forward_requests(self, reader: StreamReader, writer: StreamWriter, reply: _Reply) -> None:
        with contextlib.closing(writer), contextlib.suppress(*_DISCONNECTED):
            while True:
                header = await reader.readuntil(b"\r\n\r\n")
                length = re.search(rb"(?im)^content-length: *(\d+)", header)
                body = await reader.readexactly(int(length[1]) if length else 0)
                self._requests.value += 1
                self._log.write(header.partition(b" HTTP/")[0] + b"\n")
                reply.size = 0
                if not self.first_ban.value and _BAN.match(header):
                    self.first_ban.value = self._requests.value
                writer.write(header + body)


async def _forward(reader: StreamReader, writer: StreamWriter, delay: float) -> None:
    """Send each chunk ``delay`` seconds after it arrived, so that the delays of consecutive chunks do not add up."""
    chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def receive() -> None:
        with contextlib.suppress(*_DISCONNECTED):
            while chunk := await reader.read(_CHUNK):
                chunks.put_nowait((time.monotonic() + delay, chunk))
        chunks.put_nowait((0, b""))

    async def send() -> None:
        while True:
            due, chunk = await chunks.get()
            await asyncio.sleep(due - time.monotonic())
            if not chunk or writer.is_closing():
                break
            writer.write(chunk)
        writer.close()

    await asyncio.gather(receive(), send())
