# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The web site from which clients fetch CRLs. The product's requests reach it in place of the network."""

from __future__ import annotations

from pathlib import Path

ADDRESS = "http://pki.example.com/"


class WebSite:
    """A web server for one directory.

    Attributes:
        directory: What it serves. The product creates it.
        is_down: Whether it gives no answer.
        requests: The URLs that the product has requested.
    """

    def __init__(self, directory: Path) -> None:
        """Start a site that has no file yet."""
        self.directory = directory
        self.is_down = False
        self.requests: list[str] = []
        self._snapshot: dict[str, bytes] | None = None

    @property
    def is_healthy(self) -> bool:
        """Whether it serves the present content of its directory."""
        return not self.is_down and self._snapshot is None

    def build_settings(self, host: str | None = None) -> dict:
        """Return the settings with which an issuer ``authority`` publishes here, through a host or the controller."""
        directory = {"path": str(self.directory), **({"host": host} if host else {})}
        return {"crl_url": ADDRESS + "{key_id}.crl", "crl_directory": directory}

    def fetch(self, url: str) -> bytes | None:
        """Return what a client gets at a URL, or None if it gets nothing."""
        if self.is_down or not url.startswith(ADDRESS):
            return None
        files = self._read_files() if self._snapshot is None else self._snapshot
        return files.get(url.removeprefix(ADDRESS))

    def answer_product(self, url: str) -> bytes | None:
        """Return what ``fetch`` does, and count the request."""
        self.requests.append(url)
        return self.fetch(url)

    def freeze(self) -> None:
        """Keep serving the present files, as a mirror does whose job has stopped."""
        self._snapshot = self._read_files()

    def repair(self) -> None:
        """Serve the directory again."""
        self.is_down = False
        self._snapshot = None

    def _read_files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.directory.glob("*") if path.is_file()}
