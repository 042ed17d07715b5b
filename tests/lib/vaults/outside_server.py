# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect a vault server over HTTPS with the root token, without any code of the collection (see outside.py)."""

from __future__ import annotations

import base64
import http.client
import json
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from faults.outside import VaultFile, check_vault

from vaults.openbao_cluster import Cluster, wait

_THREADS = 4


class OutsideServer:
    """An independent reader of one key-value engine. Objects never change, so each is read once and then cached."""

    def __init__(self, cluster: Cluster, mount: str) -> None:
        """Prepare to read the key-value engine ``mount`` of an OpenBao cluster, with an empty cache."""
        self._cluster = cluster
        self.mount = mount
        self._known: dict[str, bytes] = {}

    def forget(self) -> dict[str, bytes]:
        """Clear the cache, so that the next inspection reads every object again, and return the cached objects."""
        known = self._known
        self._known = {}
        return known

    def look(self) -> VaultFile:
        """Return all objects of the vault server; assert that they are consistent and that none seen before is gone."""
        self._cluster.wait_ready()
        leader = self._cluster.leader()
        assert leader, "there is no leader"
        reader = _Reader(leader.url, self._cluster, self.mount)
        with ThreadPoolExecutor(_THREADS) as pool:
            paths: set[str] = set()
            prefixes = [""]
            while prefixes:
                children = []
                for listing in pool.map(reader.names, prefixes):
                    children.extend(listing)
                prefixes = [name for name in children if name.endswith("/")]
                paths.update(name for name in children if not name.endswith("/"))

            missing = self._known.keys() - paths
            assert not missing, f"objects are gone: {sorted(missing)[:5]}"
            new = sorted(paths - self._known.keys())
            self._known.update(zip(new, pool.map(reader.content, new)))
        return check_vault(VaultFile(dict(self._known)))


class _Reader:
    """An HTTPS client for a key-value engine, with one connection per thread."""

    def __init__(self, url: str, cluster: Cluster, mount: str) -> None:
        """Prepare to read the key-value engine ``mount`` at ``url``, with the cluster's root token and CA."""
        self._netloc = urlsplit(url).netloc
        self._mount = mount
        self._token = cluster.root_token
        self._context = ssl.create_default_context(cafile=str(cluster.ca_cert))
        self._own = threading.local()

    def names(self, prefix: str) -> list[str]:
        """Return the full paths of the objects and prefixes directly under a prefix."""
        answer = self._get("LIST", f"metadata/{prefix}")
        if not answer:
            return []
        return [prefix + name for name in answer["data"]["keys"]]

    def content(self, path: str) -> bytes:
        """Return the content of an object, and assert that it has exactly one version."""
        data = self._get("GET", f"data/{path}")["data"]
        assert data["metadata"]["version"] == 1, f"{path} was written twice"
        return base64.b64decode(data["data"]["content"], validate=True)

    def _get(self, method: str, path: str) -> dict:
        """Send an HTTP request and return the JSON response, or an empty dict for 404. Retry on 500 and 503."""
        if not hasattr(self._own, "connection"):
            self._own.connection = http.client.HTTPSConnection(self._netloc, timeout=20, context=self._context)
        answers: list[tuple[int, dict]] = []

        def ask() -> bool:
            """Send the HTTP request once, record the response, and return whether it is final (status 200 or 404)."""
            self._own.connection.request(method, f"/v1/{self._mount}/{path}", headers={"X-Vault-Token": self._token})
            response = self._own.connection.getresponse()
            answers.append((response.status, json.loads(response.read())))
            assert response.status in (200, 404, 500, 503), answers[-1]
            return response.status in (200, 404)

        # On a busy machine the servers may elect another leader, and briefly have none.
        wait(ask, f"the server does not answer for {path}")
        status, answer = answers[-1]
        return answer if status == 200 else {}
