# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The transport quotes its requests, and reports a broken response as an outage."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
import urllib3

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_tls import SharedContext
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_transports import (
    Request,
    Transport,
)

RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
REQUEST = Request("get", "my mount//metadata/", 60, params={"after": "a&b", "limit": 5})


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as listening:
        listening.settimeout(60)
        yield listening


@pytest.fixture
def transport(listener):
    url = f"http://127.0.0.1:{listener.getsockname()[1]}/base"
    created = Transport(url, SharedContext(True, None))
    yield created
    created.close()


def exchange(transport, listener, response):
    """Answer one request and disconnect. Return the lines of the request, and the body that the client has read."""

    def answer():
        with listener.accept()[0] as connection:
            received = connection.recv(65536)
            connection.sendall(response)
        return received.decode().splitlines()

    with ThreadPoolExecutor(1) as pool:
        lines = pool.submit(answer)
        body = b"".join(transport.send(REQUEST).chunks)
        return lines.result(), body


def test_the_path_and_query_are_quoted(transport, listener):
    lines, _body = exchange(transport, listener, RESPONSE)
    assert lines[0] == "GET /base/v1/my%20mount/metadata?after=a%26b&limit=5 HTTP/1.1"
    assert {"X-Vault-Request: true", f"Host: 127.0.0.1:{listener.getsockname()[1]}"} <= set(lines)


def test_a_connection_that_the_server_has_closed_is_replaced(transport, listener):
    assert [exchange(transport, listener, RESPONSE)[1] for _request in range(2)] == [b"{}", b"{}"]


@pytest.mark.parametrize(
    "response",
    [b"", RESPONSE[:-1], b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n", b"SSH-2.0\r\n"],
)
def test_an_incomplete_response_is_an_outage(transport, listener, response):
    with pytest.raises(urllib3.exceptions.ProtocolError):
        exchange(transport, listener, response)
