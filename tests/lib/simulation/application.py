# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An application that generates its own keys, in a directory that an item with ``match`` declares."""

from __future__ import annotations

from pathlib import Path

from simulation.hosts import Host

APPLICATION_HOST = "app1"
PATTERN = "enc-*.pem"


class Application:
    """The application and its host, which has no other keys.

    Attributes:
        written: The path of each key that it has written, oldest first.
    """

    def __init__(self, directory: Path) -> None:
        """Install the host in the world's directory, and declare the pattern."""
        self.host = Host(APPLICATION_HOST, directory / APPLICATION_HOST)
        self.written: list[Path] = []
        item = {
            "key": str(self.host.keys_dir),
            "match": PATTERN,
            "usage": "key_agreement",
            "accept_declared_usage": True,
        }
        self.host.declare("data", item)

    def take_next_path(self) -> Path:
        """Return the path for a new key."""
        self.written.append(self.host.keys_dir / f"enc-{len(self.written) + 1}.pem")
        return self.written[-1]

    def is_match(self, path: str) -> bool:
        """Return whether the item stands for the file at this path."""
        return Path(path).parent == self.host.keys_dir and Path(path).match(PATTERN)
