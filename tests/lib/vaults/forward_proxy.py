# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run Tinyproxy on the loopback interface, as the proxy that ``https_proxy`` names."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from vaults.openbao_cluster import free_ports, wait


@dataclass(frozen=True)
class ForwardProxy:
    """A running proxy. Its URL has the login that it demands."""

    url: str
    log: Path

    def count_tunnels(self) -> int:
        """Return how many tunnels it has been asked for."""
        return self.log.read_text().count("): CONNECT ")


@contextlib.contextmanager
def run_forward_proxy(directory: Path) -> Iterator[ForwardProxy]:
    """Run the proxy for the length of a block."""
    (port,) = free_ports(1)
    configuration = directory / "tinyproxy.conf"
    configuration.write_text(f"Listen 127.0.0.1\nPort {port}\nBasicAuth keyops test-only\nLogLevel Info\n")
    log = directory / "tinyproxy.log"
    with log.open("w") as output, subprocess.Popen(["tinyproxy", "-d", "-c", configuration], stdout=output) as process:
        try:
            wait(lambda: "Accepting connections" in log.read_text(), "Tinyproxy has not started")
            yield ForwardProxy(f"http://keyops:test-only@127.0.0.1:{port}", log)
        finally:
            process.kill()
