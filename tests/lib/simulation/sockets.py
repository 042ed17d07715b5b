# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulated sockets, on which the search for an old certificate sees what a service presents."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from unittest import mock

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import tls_probe
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import service_sockets
from simulation.hosts import Host


@contextlib.contextmanager
def listen(host: Host, name: str) -> Iterator[None]:
    """Give a service one port for each of its keys, and let their items be searched. Limit all runs to its host."""
    manager = host.manager
    key_names = sorted(manager.read(name).files)

    def list_endpoints(units: Sequence[dict]) -> list[service_sockets.Endpoint]:
        ports = range(len(key_names)) if any(unit["name"] == name for unit in units) else ()
        return [service_sockets.Endpoint("127.0.0.1", port, name) for port in ports]

    def list_served(_address: str, port: int, *_options: object) -> list[bytes]:
        path = manager.get_served_path(key_names[port])
        return [x509.load_pem_x509_certificate(path.read_bytes()).public_bytes(Encoding.DER)] if path.exists() else []

    unsearched = [host.items[key] for key in key_names if host.items[key].get("verify") is False]
    for item in unsearched:
        del item["verify"]
    manager.write(name, replace(manager.read(name), has_sockets=True))
    try:
        with (
            mock.patch.object(service_sockets, "list_endpoints", list_endpoints),
            mock.patch.object(tls_probe, "list_served", list_served),
        ):
            yield
    finally:
        manager.write(name, replace(manager.read(name), has_sockets=False))
        for item in unsearched:
            item["verify"] = False
