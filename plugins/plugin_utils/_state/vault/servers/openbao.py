# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the central vault of a fleet in a KV version 2 secrets engine of OpenBao or HashiCorp Vault.

- An object is one secret with one version, ``{"content": base64, "writer": ...}``, created with check-and-set 0. The
  server's policies (roles/vault) decide what a credential may do. None of them grants an update or a delete.
- Under such a policy, the server answers a second ``create`` with 403, the same status as for a forbidden path. Only
  the existence of the object distinguishes the two cases.
- ``writer`` is a random ID of one call of ``create``. It shows whether an existing object was created by this call, so
  that one event is never recorded twice: the first response may have been lost on its way to this client, or to a
  standby or load balancer that then repeated the HTTP request. For a credential that may not read what it creates (the
  archiver of sealed keys, which are named by their digests), the object is reported as already existing.
- A destroyed object keeps its metadata, and therefore its name.
- An engine that deletes automatically (``delete_version_after``) cannot be an archive, so nothing is written to it.
"""

from __future__ import annotations

import base64
import binascii
import json
import re
import secrets
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from .....module_utils._base.errors import ArchiveExpires, NotAVault, VaultError, VaultForbidden, VaultReadOnly
from .....module_utils._base.messages import Message
from ..contract import Paths, Vault
from . import duty_rights, outages, scan, server_expiry, token_cache, turns
from .content_cache import Entry
from .login_errors import build_policy_error
from .rare_objects import RareObjects
from .scanned_reads import ScannedReads
from .server import Server
from .server_connection import ServerResponse
from .server_listing import UNREACHABLE_LIMIT, Listing
from .server_options import ServerOptions

#: The seconds to wait before each attempt to read an object that may have caused a refused ``create``.
_STALE_READ_PAUSES = (0.0, 0.3, 1.0)
#: The seconds after which a worker loses its turn. A turn takes a few HTTP requests.
_STALL_TIMEOUT = 3.0


class OpenBaoVault(Vault):
    """A vault in the KV engine that the options name, accessed with the credential in the options."""

    is_remote = True

    def __init__(self, options: ServerOptions, writable: bool = True, shared_server: Server | None = None) -> None:
        """Prepare a client for a vault on an OpenBao or HashiCorp Vault server. It connects at the first operation.

        Args:
            shared_server: A client with these options to use instead. Its owner closes it.

        Raises:
            OptionError: A library is missing, or ``ca_cert`` is malformed.
        """
        outages.note_vault(options.url)
        self._server = shared_server or Server(options)
        self._owns_server = shared_server is None
        self._listing = Listing(self._server, self._fetch_names)
        self._rare = RareObjects(self._listing.read_level)
        self._scanned = ScannedReads(self._server, self._qualify(""))
        #: The paths for which ``_exists`` has seen a second version.
        self._overwritten: set[str] = set()
        self._mount = options.mount
        self._writable = writable
        self._engine_is_checked = False

    @property
    def server(self) -> Server:
        """The HTTP client of the vault server. Tasks that request certificates there can reuse its login."""
        return self._server

    def close(self) -> None:
        """Close all connections to the vault server, unless the client is shared."""
        if self._owns_server:
            self._server.close()

    @contextmanager
    def scanning(self, stores_contents: bool) -> Iterator[None]:
        """Answer from a scan within a ``with`` block, as far as the server and the credential allow one."""
        with self._scanned.activate(stores_contents):
            try:
                yield
            finally:
                # No answer of the scan may reach a question outside the block.
                self._listing.invalidate_all()
                self.release_memory()

    def _prepare_reading(self) -> None:
        """Check the engine, and take the scan if one is due."""
        self._check_engine()
        self._scanned.refresh()

    def require_writable(self) -> None:
        """Raise VaultError if the vault is read-only, or its secrets engine is not KV version 2 or deletes old data.

        The engine is checked only once, so calling this before a write costs no additional HTTP request.
        """
        self._refuse_unless_writable("created")
        self._check_engine()

    def _take_turn(self, name: str) -> AbstractContextManager[None]:
        """Return the context in which the run's other workers do not have this turn at this vault."""
        return turns.take(self._qualify(name), _STALL_TIMEOUT)

    def share_end(self, prefix: str, number: int) -> None:
        """Tell the play's other Ansible workers that the objects numbered 1, 2, ... below a prefix reach ``number``."""
        turns.set_number(self._qualify(prefix), number)

    def recall_end(self, prefix: str) -> int:
        """Return how far the objects numbered 1, 2, ... below a prefix reach, as an Ansible worker has cached, or 0."""
        return turns.get_number(self._qualify(prefix))

    def _qualify(self, name: str) -> str:
        """Return a name that differs between vaults, and is the same for all credentials of one."""
        options = self._server.options
        return json.dumps([options.url, options.namespace, options.mount, name])

    def list_messages(self) -> Sequence[Message]:
        """Return the messages about the server's version and a shortened log, without sending an HTTP request."""
        found = self._server.list_messages()
        if self.evidence.vanished_event:
            cause = (
                f"the vault was restored or replaced during this run: its log lacks event "
                f"{self.evidence.vanished_event}, so archives may be missing too"
            )
            found.append(Message("vault-rolled-back", cause, place=self.address))
        return found

    def report_expiring_credential(self) -> None:
        """Warn if less than a quarter of the AppRole secret ID's lifetime is left."""
        options = self._server.options
        if "secret_id" not in options.login:
            return

        token_info = _get_response_data(self._server.request("get", "auth/token/lookup-self"))
        token_metadata = token_info.get("meta") or {}
        approle = f"auth/{options.auth_mount}/role/{token_metadata.get('role_name')}"

        body = {"secret_id": options.login["secret_id"]}
        response = self._server.request("post", f"{approle}/secret-id/lookup", body)
        server_expiry.report_expiring_secret_id(_get_response_data(response), approle)

    def require_duty(self, duty: str) -> None:
        """Raise VaultForbidden if the credential lacks a right that the role vault gives this duty in the engine."""
        duty_rights.require(self._server, duty)

    def _check_engine(self) -> None:
        """Raise VaultError unless the configured path on the server is a KV version 2 (key-value) secrets engine.

        For writing, it must not delete data automatically. Success is cached for all hosts. Without this check, a wrong
        path would appear to be an empty vault. The check needs no ACL policy of its own: the server describes an engine
        to every credential that has any access to the engine.
        """
        mode = "writable" if self._writable else ""
        cache_key = f"{self._server.options.digest} {self._mount} {mode}"
        if self._engine_is_checked or token_cache.get_value(cache_key):
            self._engine_is_checked = True
            return

        response = self._server.request("get", f"sys/internal/ui/mounts/{self._mount}")
        if response.status == 403:
            raise VaultForbidden(
                f"vault.mount: this credential has no access to an engine at {self._mount!r}, or there is none; use "
                "the credential of this duty, and check the mount and the namespace (role vault)"
            )
        if response.status != 200 or not _is_kv_version_2(_get_response_data(response)):
            raise self._build_response_error(ServerResponse(404, response.body), "use", "")
        if self._writable:
            self._refuse_automatic_deletion()

        self._engine_is_checked = True
        token_cache.set_value(cache_key, True)

    def _refuse_automatic_deletion(self) -> None:
        """Raise ArchiveExpires if the secrets engine is configured to delete objects after some time."""
        response = self._server.request("get", f"{self._mount}/config")
        if response.status == 403:
            raise self._build_response_error(response, "read", "config")
        lifetime = str(_get_response_data(response).get("delete_version_after", "0s"))
        if re.search("[1-9]", lifetime):
            raise self._build_expiry_error(f"{lifetime} after it is written")

    def _build_expiry_error(self, when: str) -> ArchiveExpires:
        """Return the error for a secrets engine that deletes objects automatically; ``when`` tells the user when."""
        return ArchiveExpires(
            f"vault.mount: the engine {self._mount!r} deletes objects automatically ({when}), so it cannot be an "
            "archive; set delete_version_after in its configuration to 0s (role vault), and see "
            "docs/reference/vault.md for existing objects"
        )

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Create the objects concurrently, and return the paths of the objects that this call has created."""
        self.require_writable()
        self._listing.invalidate(objects)
        writer_id = secrets.token_hex(16)

        def create_object(path: str) -> str | None:
            """Create one object and return its path, or None if the path was already taken."""
            created = self._create_if_absent(path, objects[path], writer_id)
            return path if created else None

        outcomes = self._server.map_concurrently(create_object, objects)
        return frozenset(path for path in outcomes if path)

    def _create_if_absent(self, path: str, content: bytes, writer_id: str) -> bool:
        """Create an object unless its path is taken, and return whether this call has created it.

        ``writer_id`` is a random ID that is stored with the object, so that a repeated HTTP request recognizes its own
        earlier write.
        """
        secret = {"content": base64.b64encode(content).decode(), "writer": writer_id}
        response = self._server.request("post", f"{self._mount}/data/{path}", {"options": {"cas": 0}, "data": secret})

        metadata = _get_response_data(response)
        if response.status == 200 and "version" in metadata:
            if metadata.get("deletion_time"):
                raise self._build_expiry_error(f"{path[:60]} on {metadata['deletion_time']}")
            return True
        if response.status == 403 or (response.status == 400 and response.reports("check-and-set parameter")):
            return self._was_written_by(writer_id, path, response)
        raise self._build_response_error(response, "create", path)

    def _was_written_by(self, writer_id: str, path: str, refusal: ServerResponse) -> bool:
        """Return whether an object that the server refused to create was stored by an earlier try of the same write.

        In that case, the existing object has the same random ``writer_id``.

        Raises:
            VaultError: No object exists, so the refusal has another cause. For a 403, this is VaultForbidden.
        """
        # A leader that has just been replaced, and does not know it yet, may serve stale reads.
        for pause in _STALE_READ_PAUSES:
            time.sleep(pause)
            response = self._server.request("get", f"{self._mount}/data/{path}")
            if response.status == 200:
                secret = _get_response_data(response).get("data")
                return isinstance(secret, Mapping) and secret.get("writer") == writer_id
            if self._read_metadata(path).status == 200:
                return False  # The object is destroyed, or this credential may not read it.
        raise self._build_response_error(refusal, "create", path)

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the paths whose objects exist and are neither destroyed nor deleted."""

        def confirm_path(path: str) -> str | None:
            """Return the path if its object exists, or else None."""
            response = self._read_metadata(path)
            if _is_not_found(response):
                return None

            versions = _get_response_data(response).get("versions")
            if response.status != 200 or not isinstance(versions, Mapping):
                raise self._build_response_error(response, "look up", path)

            if scan.is_overwritten(versions):
                self._overwritten.add(path)
            return path if scan.is_readable(versions.get("1")) else None

        self._prepare_reading()
        existing, unanswered = self._scanned.exists(paths)
        self._overwritten.update(self._scanned.select_overwritten(existing))
        outcomes = self._server.map_concurrently(confirm_path, self._rare.drop_missing(unanswered))
        return existing.union(path for path in outcomes if path)

    def find_intact(self, paths: Iterable[str]) -> frozenset[str]:
        """Return the paths whose objects exist, and have no later version that a read would return instead."""
        return self.exists(paths) - self._overwritten

    def _read_metadata(self, path: str) -> ServerResponse:
        """Request the KV version 2 metadata of the object at this path, and return the server's response."""
        return self._server.request("get", f"{self._mount}/metadata/{path}")

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the content of each existing object, by path."""
        self._prepare_reading()
        contents, unanswered = self._scanned.read(paths)

        asked = self._rare.drop_missing(unanswered)
        outcomes = self._server.map_concurrently(self._read_object, asked)
        entries = {path: entry for path, entry in zip(asked, outcomes) if entry}
        self._scanned.remember(entries)

        for path, (_version, content) in entries.items():
            contents[path] = content
        return {path: contents[path] for path in paths if path in contents}

    def _read_object(self, path: str) -> Entry | None:
        """Request one object, and return its version and its content, or None if the object does not exist."""
        response = self._server.request("get", f"{self._mount}/data/{path}")
        if _is_not_found(response):
            return None

        data = _get_response_data(response)
        secret = data.get("data")
        if response.status != 200 or not isinstance(secret, Mapping):
            raise self._build_response_error(response, "read", path)

        metadata = data.get("metadata")
        version = scan.identify_version(metadata.get("version"), metadata) if isinstance(metadata, Mapping) else None
        return version or "", _decode_content(secret)

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths below a prefix that are greater than ``after``."""
        self._prepare_reading()
        return self._listing.read_page(prefix, after, limit)

    def _list_level(self, prefix: str) -> Iterator[str]:
        """Yield the sorted names directly below a prefix."""
        self._prepare_reading()
        return self._listing.read_level(prefix)

    def _fetch_names(self, prefix: str) -> Paths:
        """Return the names directly below the prefix, from the scan or usually with one HTTP request.

        Under a policy with ``pagination_limit``, OpenBao silently cuts a listing that has no limit, but refuses one
        that asks for more. So a listing that is accepted with an unreachable limit is complete.
        """
        scanned_names = self._scanned.list_names(prefix)
        if scanned_names is not None:
            return scanned_names
        if not self._server.get_product().has_pages:
            return self._request_names(prefix, {})

        try:
            return self._request_names(prefix, {"limit": UNREACHABLE_LIMIT})
        except VaultForbidden:
            return self._fetch_names_in_pages(prefix)

    def _fetch_names_in_pages(self, prefix: str) -> Paths:
        """Return the names directly below the prefix, in pages of the server's size. Only an empty page is the end."""
        names: Paths = []
        after = ""
        while page := self._request_names(prefix, {"after": after}):
            if max(page) <= after:
                raise VaultError(
                    f"the vault cannot list {self._mount}/{prefix[:60]} to its end, because it repeats a page; remove "
                    "pagination_limit from the credential's policies, or let the proxy pass the parameter after"
                )
            names += [name for name in page if name > after]
            after = max(page)
        return names

    def _request_names(self, prefix: str, query: Mapping[str, object]) -> Paths:
        """Send one HTTP request for names directly below the prefix."""
        response = self._server.request_names(f"{self._mount}/metadata/{prefix}", query)
        if _is_not_found(response):
            return []

        names = _get_response_data(response).get("keys")
        if response.status != 200 or not isinstance(names, list):
            raise self._build_response_error(response, "list", prefix)
        return [str(name) for name in names]

    def _destroy(self, paths: Paths) -> None:
        """Permanently destroy the content of the existing objects at these paths."""

        def destroy(path: str) -> None:
            """Destroy the only version of one object."""
            response = self._server.request("put", f"{self._mount}/destroy/{path}", {"versions": [1]})
            if response.status not in (200, 204):
                raise self._build_response_error(response, "destroy", path)

        self._refuse_unless_writable("destroyed")
        existing_paths = sorted(self._exists(paths))
        self._server.map_concurrently(destroy, existing_paths)

    def _refuse_unless_writable(self, action: str) -> None:
        """Raise VaultReadOnly in check mode. ``action`` is a participle for the message, such as "created"."""
        if not self._writable:
            raise VaultReadOnly(f"nothing is {action} in check mode")

    def _build_response_error(self, response: ServerResponse, action: str, path: str) -> VaultError:
        """Return the error for an unexpected HTTP response. ``action`` is a verb for the message, such as "read"."""
        display_path = f"{self._mount}/{path[:60]}"
        if response.status == 403:
            return build_policy_error(action, display_path)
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


def _get_response_data(response: ServerResponse) -> Mapping[str, Any]:
    """Return the JSON object ``data`` from a response body, or an empty mapping if there is no such object."""
    data = response.body.get("data")
    return data if isinstance(data, Mapping) else {}


def _is_not_found(response: ServerResponse) -> bool:
    """Return whether the response is the vault server's own 404 for a missing or destroyed object.

    Such a response has an empty list of errors, or the metadata of the destroyed object. A 404 from another program,
    such as a proxy, proves nothing about the vault.
    """
    return response.status == 404 and (response.body.get("errors") == [] or "data" in response.body)


def _decode_content(secret: Mapping[str, Any]) -> bytes:
    """Return the object content that a KV secret holds in Base64.

    A secret that another program has written is returned as JSON, so that it cannot make a read fail.
    """
    content = secret.get("content")
    try:
        if isinstance(content, str):
            return base64.b64decode(content, validate=True)
    except ValueError, binascii.Error:
        pass  # It is not Base64, so this collection has not written it.
    return json.dumps(secret, sort_keys=True).encode()
