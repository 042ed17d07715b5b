# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only the sockets that a service has to itself are listed."""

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
