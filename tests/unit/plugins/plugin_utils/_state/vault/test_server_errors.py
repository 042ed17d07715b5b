# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A server that dies during the TLS handshake is an outage to retry, and not a mistake in the TLS options."""

from __future__ import annotations

import socket
import ssl
import threading
from types import SimpleNamespace

import pytest
import urllib3

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server_errors import (
    translate_errors,
)

OPTIONS = SimpleNamespace(url="https://vault.example.com", verify=True)


def test_a_connection_that_is_closed_during_the_handshake_is_retried():
    with socket.create_server(("127.0.0.1", 0)) as listener, urllib3.PoolManager(retries=False) as pools:

        def close_after_client_hello():
            connection, _address = listener.accept()
            with connection:
                connection.recv(65536)

        server = threading.Thread(target=close_after_client_hello)
        server.start()
        with pytest.raises(urllib3.exceptions.ProtocolError), translate_errors(OPTIONS):
            pools.request("GET", f"https://127.0.0.1:{listener.getsockname()[1]}", timeout=60)
        server.join()


def test_the_report_of_debian_12s_python_is_recognized():
    error = ssl.SSLZeroReturnError(6, "TLS/SSL connection has been closed (EOF) (_ssl.c:992)")
    with pytest.raises(urllib3.exceptions.ProtocolError, match="the connection was closed"), translate_errors(OPTIONS):
        raise urllib3.exceptions.SSLError(error)


def test_a_proxy_without_tls_is_named():
    cause = urllib3.exceptions.SSLError(ssl.SSLError("[SSL: WRONG_VERSION_NUMBER] wrong version number"))
    with pytest.raises(VaultUnavailable, match="begin with http://"), translate_errors(OPTIONS):
        raise urllib3.exceptions.ProxyError("Unable to connect to proxy", cause)
