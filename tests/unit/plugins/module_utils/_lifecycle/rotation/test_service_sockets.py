# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only the sockets that a service has to itself are listed."""

import os
import socket
import subprocess
import sys

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import service_sockets

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /proc/net/tcp")


def test_a_foreign_or_shared_socket_is_left_out() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as own,
        socket.create_server(("127.0.0.1", 0), reuse_port=True) as shared,
        socket.create_server(shared.getsockname(), reuse_port=True),
        socket.create_server(("127.0.0.1", 0)),
        subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[own.fileno(), shared.fileno()]) as service,
    ):
        endpoints = service_sockets.list_endpoints([{"main_pid": service.pid, "control_group": ""}])

        assert [(endpoint.address, endpoint.port) for endpoint in endpoints] == [own.getsockname()]


@pytest.mark.parametrize("control_group", ["", "/", "/system.slice/absent.service"])
def test_a_unit_without_processes_has_no_socket(control_group: str) -> None:
    with socket.create_server(("127.0.0.1", 0)):
        assert service_sockets.list_endpoints([{"main_pid": 0, "control_group": control_group}]) == []


@pytest.mark.parametrize(
    ("interfaces", "other", "expected"),
    [("1".zfill(32) + " 01 80 10 80 lo", "0.0.0.0", ["::1"]), ("", "192.0.2.1", ["127.0.0.1"]), ("", "0.0.0.0", [])],
    ids=["IPv6 on", "IPv6 off", "another service has IPv4"],
)
def test_a_socket_on_all_addresses_is_reached_without_ipv6(monkeypatch, interfaces, other, expected) -> None:
    monkeypatch.setattr(service_sockets, "_list_processes", lambda _units: {os.getpid()})
    monkeypatch.setattr(service_sockets, "_list_socket_inodes", lambda _pid: ["1"])
    monkeypatch.setattr(service_sockets, "_read_listeners", lambda: [("1", "::", 443), ("2", other, 443)])
    monkeypatch.setattr(service_sockets, "_read", lambda _path: interfaces)

    assert [endpoint.address for endpoint in service_sockets.list_endpoints([])] == expected
