# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recovery requests in the vault, where anybody with its credential can write: read, and verified by their IDs."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, HostRefused, ObjectNotFound
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement as requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest_stored


def read_verified(vault: Vault, request_id: str) -> RecoveryRequest:
    """The request of this ID, which commits to all that it says.

    Raises:
        ObjectNotFound: when there is no such request.
        RecoveryError, FormatError: it has another ID, or its requester did not sign it.
    """
    envelope = read(vault, request_id)
    with _naming(request_id):
        return requests.verify(envelope, request_id)


def read(vault: Vault, request_id: str) -> bytes:
    """The signed request, unverified; raises ObjectNotFound when there is none."""
    path = paths.request(request_id)
    objects = vault.read([path])
    if not objects:
        cause = _explain_missing(vault) + suggest_stored(vault, "requests/", request_id)
        raise ObjectNotFound(f"{cause}: compare the ID {request_id} with what the owner's host shows")
    return objects[path]


def read_key_ids(envelope: bytes, request_id: str) -> list[str]:
    """The key IDs in a request, unverified: only to know what to fetch; the agent's machine verifies the request."""
    with _naming(request_id):
        return list(RecoveryRequest.read_unverified(envelope).key_ids)


def require_standing(vault: Vault, envelope: bytes | None, state: host_states.HostState | None = None) -> None:
    """Raise a refusal for a request that is void, or that a banned key has signed. Others verify it.

    ``state`` is that of its host, if the caller has already required it to be in service.
    """
    try:
        request = RecoveryRequest.read_unverified(envelope or b"")
        signer_id = key_id_of_certificate(request.requester_certificate)
    except FormatError:
        return

    if state is None:
        state = host_states.require_in_service(vault, request.host)
    if state.voids(request.created):
        raise HostRefused(
            f"the request is void: {show(request.host)} created it before the host was rebuilt. Create a new request"
        )
    bans.refuse(vault, {"the requester's key": signer_id})


def _explain_missing(vault: Vault) -> str:
    """Why there is no such request. The file for an agent has a single one."""
    if not vault.place.startswith("request_file "):
        return "the vault has no such request"
    names = [path.split("/")[1] for path in vault.list("requests/")]
    return f"the file is for another request, {', '.join(names)}"


@contextlib.contextmanager
def _naming(request_id: str) -> Iterator[None]:
    """For the block that reads a request: a FormatError of it says which one, and the remedy."""
    try:
        yield
    except FormatError as error:
        message = f"request {request_id} in the vault is invalid ({error}); create a new request"
        raise type(error)(message) from error
