# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe the requests to a real server, and the contents that the controller has cached."""

from __future__ import annotations

import contextlib
import re
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import server_connection
from vaults.openbao_cluster import Cluster


@contextlib.contextmanager
def record_requests() -> Iterator[list[str]]:
    """Provide a list that gets the path of each request that this process sends to the engine ``keyops``."""
    requests = []
    send = server_connection.Connection.send

    def record(connection: object, method: str, path: str, *more: object, **arguments: object) -> object:
        if path.startswith("keyops/"):
            requests.append(path.removeprefix("keyops/"))
        return send(connection, method, path, *more, **arguments)

    with mock.patch.object(server_connection.Connection, "send", record):
        yield requests


def list_scans(requests: list[str]) -> list[str]:
    """Return the requests that belong to a scan."""
    return [path for path in requests if path.startswith("detailed-metadata/")]


@contextlib.contextmanager
def forbid_scans(cluster: Cluster, duty: str) -> Iterator[None]:
    """Remove the stanzas for scans from a duty's policy, as on a server without scans."""
    path = f"sys/policies/acl/keyops-{duty}"
    policy = cluster.root("GET", path)["data"]["policy"]
    cluster.root("PUT", path, {"policy": re.sub(r'path "\S+/detailed-metadata/\S+" {[^}]+}', "", policy)})
    try:
        yield
    finally:
        cluster.root("PUT", path, {"policy": policy})


def list_cache_files(state_home: Path) -> list[Path]:
    """Return the files of the content cache below a value of XDG_STATE_HOME."""
    return sorted(state_home.glob("keyops-controller/contents/*"))


def read_cache(state_home: Path) -> dict[str, bytes]:
    """Return the cached contents of the only vault, by path."""
    (path,) = list_cache_files(state_home)
    with contextlib.closing(sqlite3.connect(path)) as database:
        return dict(database.execute("SELECT path, content FROM contents"))
