# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The central vault of a fleet: a KV version 2 secrets engine of OpenBao or HashiCorp Vault.

- An object is one secret with one version, ``{"content": base64, "writer": ...}``, created with check-and-set 0. What a
  credential may do is for the server's policies to say (roles/vault), which grant nobody an update or a delete.
- Under such a policy the server answers a second ``create`` with 403, as it answers what is forbidden; what is there
  tells the two apart.
- ``writer`` is a random number of one call of ``create``. It shows whether an object that exists already is ours, so
  that one happening is never written as two: the first answer may have been lost on its way to us, or to a standby or a
  load balancer that sent the request again by itself. A writer that may not read what it creates (the archiver of
  sealed keys, whose names are their digests) is told that the object exists.
- A destroyed object keeps its metadata, and with it its name.
- An engine that deletes by itself (``delete_version_after``) is no archive: nothing is written to it.
"""

from __future__ import annotations

import base64
import binascii
import json
import re
import secrets
import time
from collections.abc import Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    ArchiveExpires,
    NotAVault,
    VaultError,
    VaultForbidden,
    VaultReadOnly,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths, Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers import ends, token_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_connection import Answer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_listing import Listing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import ServerOptions

#: Seconds before each new look for an object that the server says exists.
_STALE_PAUSES = (0.0, 0.3, 1.0)


class OpenBaoVault(Vault):
    """The KV engine that the options name, as the user that they name."""

    def __init__(self, options: ServerOptions, writable: bool = True) -> None:
        """Nothing is connected before the first operation.

        Raises:
            OptionError: when the library hvac is missing.
        """
        self._server = Server(options)
        self._listing = Listing(self._server, self._fetch_names)
        self._mount = options.mount
        self._writable = writable
        self._is_known = False

    @property
    def server(self) -> Server:
        """The logged-in client, which an issuer without a credential of its own shares."""
        return self._server

    def close(self) -> None:
        self._server.close()

    def require_writable(self) -> None:
        """As in the contract. It costs nothing more: the first operation then spares itself these requests."""
        self._refuse_unless_writable("created")
        self._know_engine()

    def share_end(self, prefix: str, number: int) -> None:
        """As in the contract."""
        if number > self.recall_end(prefix):
            token_cache.keep(self._name_end(prefix), number)

    def recall_end(self, prefix: str) -> int:
        """As in the contract."""
        return token_cache.recall(self._name_end(prefix)) or 0

    def _name_end(self, prefix: str) -> str:
        return f"{self._server.options.digest} {self._mount}/{prefix} end"

    def warnings(self) -> Paths:
        """As in the contract."""
        return self._server.warnings()

    def remarks(self) -> Paths:
        """That the secret ID ends soon, when less than a quarter of its time is left."""
        options = self._server.options
        if options.auth_method != "approle":
            return []

        token_info = _read_data(self._server.request("get", "auth/token/lookup-self"))
        token_metadata = token_info.get("meta") or {}
        approle = f"auth/{options.auth_mount}/role/{token_metadata.get('role_name')}"

        body = {"secret_id": options.login["secret_id"]}
        response = self._server.request("post", f"{approle}/secret-id/lookup", body)
        return ends.list_remarks(_read_data(response), approle)

    def _know_engine(self) -> None:
        """Find out, once for all hosts, that the engine is of the right kind: what is no vault must not look empty.

        The server answers this to everybody who may do anything with the engine, without a policy of its own.
        """
        mode = "writable" if self._writable else ""
        cache_key = f"{self._server.options.digest} {self._mount} {mode}"
        if self._is_known or token_cache.recall(cache_key):
            self._is_known = True
            return

        response = self._server.request("get", f"sys/internal/ui/mounts/{self._mount}")
        if response.status == 403:
            raise VaultForbidden(
                f"vault.mount: this credential has no access to an engine at {self._mount!r}, or there is none; use "
                "the credential of this duty, and check the mount and the namespace (role vault)"
            )
        if response.status != 200 or not _is_kv_version_2(_read_data(response)):
            raise self._explain_refusal(Answer(404, response.body), "use", "")
        if self._writable:
            self._refuse_a_deleting_engine()

        self._is_known = True
        token_cache.keep(cache_key, True)

    def _refuse_a_deleting_engine(self) -> None:
        """Raise ArchiveExpires when the engine gives every object an end.

        A credential that may not ask (403: its policy is of an earlier release) finds out with its first object.
        """
        config = _read_data(self._server.request("get", f"{self._mount}/config"))
        lifetime = str(config.get("delete_version_after", "0s"))
        if re.search("[1-9]", lifetime):
            raise self._explain_expiry(f"{lifetime} after it is written")

    def _explain_expiry(self, when: str) -> ArchiveExpires:
        return ArchiveExpires(
            f"vault.mount: the engine {self._mount!r} deletes objects automatically ({when}), so it cannot be an "
            "archive; set delete_version_after in its configuration to 0s (role vault), and see "
            "docs/reference/vault.md for existing objects"
        )

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        self.require_writable()
        self._listing.invalidate(objects)
        writer_id = secrets.token_hex(16)

        def create_object(path: str) -> str | None:
            created = self._create_new(path, objects[path], writer_id)
            return path if created else None

        outcomes = self._server.each(create_object, objects)
        return frozenset(path for path in outcomes if path)

    def _create_new(self, path: str, content: bytes, writer_id: str) -> bool:
        secret = {"content": base64.b64encode(content).decode(), "writer": writer_id}
        response = self._server.request("post", f"{self._mount}/data/{path}", {"options": {"cas": 0}, "data": secret})

        metadata = _read_data(response)
        if response.status == 200 and "version" in metadata:
            if metadata.get("deletion_time"):
                raise self._explain_expiry(f"{path[:60]} on {metadata['deletion_time']}")
            return True
        if response.status == 403 or (response.status == 400 and "check-and-set" in response.errors):
            return self._was_written_by(writer_id, path, response)
        raise self._explain_refusal(response, "create", path)

    def _was_written_by(self, writer_id: str, path: str, refusal: Answer) -> bool:
        """Whether the object that exists already is this writer's.

        Raises:
            VaultForbidden: when there is none.
        """
        # A leader that has just been replaced, and does not know it yet, may serve stale reads.
        for pause in _STALE_PAUSES:
            time.sleep(pause)
            response = self._server.request("get", f"{self._mount}/data/{path}")
            if response.status == 200:
                secret = _read_data(response).get("data")
                return isinstance(secret, Mapping) and secret.get("writer") == writer_id
            if self._read_metadata(path).status == 200:
                return False  # The object is destroyed, or this credential may not read it.
        raise self._explain_refusal(refusal, "create", path)

    def _exists(self, paths: Paths) -> frozenset[str]:

        def confirm_path(path: str) -> str | None:
            """Return the path if its object exists, or else None."""
            response = self._read_metadata(path)
            if _means_absent(response):
                return None

            versions = _read_data(response).get("versions")
            if response.status != 200 or not isinstance(versions, Mapping):
                raise self._explain_refusal(response, "look up", path)

            version = versions.get("1")
            if not version or version.get("destroyed") or ends.is_past(version.get("deletion_time")):
                return None
            return path

        self._know_engine()
        outcomes = self._server.each(confirm_path, paths)
        return frozenset(path for path in outcomes if path)

    def _read_metadata(self, path: str) -> Answer:
        return self._server.request("get", f"{self._mount}/metadata/{path}")

    def _read(self, paths: Paths) -> dict[str, bytes]:

        def read_object(path: str) -> tuple[str, bytes | None]:
            """Return the path and the object's content, which is None if the object does not exist."""
            response = self._server.request("get", f"{self._mount}/data/{path}")
            if _means_absent(response):
                return path, None

            secret = _read_data(response).get("data")
            if response.status != 200 or not isinstance(secret, Mapping):
                raise self._explain_refusal(response, "read", path)
            return path, _read_content(secret)

        self._know_engine()
        outcomes = self._server.each(read_object, paths)
        return {path: content for path, content in outcomes if content is not None}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        self._know_engine()
        return self._listing.read_page(prefix, after, limit)

    def _fetch_names(self, prefix: str, query: Mapping[str, object]) -> Paths:
        response = self._server.request("list", f"{self._mount}/metadata/{prefix}", query=query)
        if _means_absent(response):
            return []

        names = _read_data(response).get("keys")
        if response.status != 200 or not isinstance(names, list):
            raise self._explain_refusal(response, "list", prefix)
        return [str(name) for name in names]

    def _destroy(self, paths: Paths) -> None:

        def destroy(path: str) -> None:
            response = self._server.request("put", f"{self._mount}/destroy/{path}", {"versions": [1]})
            if response.status not in (200, 204):
                raise self._explain_refusal(response, "destroy", path)

        self._refuse_unless_writable("destroyed")
        existing_paths = sorted(self._exists(paths))
        self._server.each(destroy, existing_paths)

    def _refuse_unless_writable(self, action: str) -> None:
        if not self._writable:
            raise VaultReadOnly(f"nothing is {action} in check mode")

    def _explain_refusal(self, response: Answer, action: str, path: str) -> VaultError:
        display_path = f"{self._mount}/{path[:60]}"
        if response.status == 403:
            return VaultForbidden(
                f"the vault's policy does not let this credential {action} {display_path}; use the one of this duty, "
                "and check the mount, the namespace and the policies (role vault)"
            )
        if response.status in (200, 204, 404, 405):
            return NotAVault(
                f"vault.mount: there is no key-value engine of version 2 at {self._mount!r} "
                f"({response.errors or response.status}); the role vault creates one. A standby that was disconnected "
                "from its leader may need a restart to see it"
            )
        return VaultError(f"the vault cannot {action} {display_path}: {response.status} {response.errors}")


def _is_kv_version_2(engine: Mapping[str, Any]) -> bool:
    """Return whether the server's description of a mount is that of a KV version 2 secrets engine."""
    options = engine.get("options")
    return engine.get("type") == "kv" and isinstance(options, Mapping) and options.get("version") == "2"


def _read_data(response: Answer) -> Mapping[str, Any]:
    """The member ``data`` of the answer; empty where the answer is not of that shape."""
    data = response.body.get("data")
    return data if isinstance(data, Mapping) else {}


def _means_absent(response: Answer) -> bool:
    """The server's own word that nothing is there: an empty list of errors, or what is left of a destroyed object.

    The 404 of another program, such as a proxy, says nothing about the vault.
    """
    return response.status == 404 and (response.body.get("errors") == [] or "data" in response.body)


def _read_content(secret: Mapping[str, Any]) -> bytes:
    """What was created; of what another program has put there, its JSON, so that it stops no reader."""
    content = secret.get("content")
    try:
        if isinstance(content, str):
            return base64.b64decode(content, validate=True)
    except (ValueError, binascii.Error):
        pass  # It is not Base64, so this collection has not written it.
    return json.dumps(secret, sort_keys=True).encode()
