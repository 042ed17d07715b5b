# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read recovery requests from the vault, and verify them against their IDs: any credential holder can write there."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ....module_utils._base.errors import BannedRefused, FormatError, HostRefused, ObjectNotFound
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import offer
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements import request_statement as requests
from ....module_utils._pki.statements.request_statement import RecoveryRequest
from ..._state.ledger import standing
from ..._state.vault import paging
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest_stored

_EVENTS_PER_PAGE = 200


def read_verified(vault: Vault, request_id: str) -> RecoveryRequest:
    """Read a recovery request, and verify its signature and its ID, which is the digest of its whole content.

    Raises:
        ObjectNotFound: The vault has no such request.
        RecoveryError, FormatError: The stored request has another ID, or its requester did not sign it.
    """
    envelope = read(vault, request_id)
    with _add_request_id_to_errors(request_id):
        return requests.verify(envelope, request_id)


def read(vault: Vault, request_id: str) -> bytes:
    """Return a signed recovery request without verifying it; raise ObjectNotFound if the vault has none."""
    path = paths.recovery_request(request_id)
    objects = vault.read([path])
    if not objects:
        cause = "the vault has no such request" + suggest_stored(vault, paths.REQUESTS, request_id)
        remedy = offer(f"compare the ID {request_id} with what the owner's host shows", "correct")
        raise ObjectNotFound(cause, remedy)
    return objects[path]


def read_key_ids(envelope: bytes, request_id: str) -> list[str]:
    """Return the key IDs in an unverified recovery request, only to choose what to fetch; the agent verifies it."""
    with _add_request_id_to_errors(request_id):
        return list(RecoveryRequest.read_unverified(envelope).key_ids)


def read_destinations(vault: Vault, request_id: str) -> dict[str, str]:
    """Return the destinations in an unverified recovery request by key ID; none if the duty may not read it."""
    try:
        envelope = read(vault, request_id)
    except vault.tolerated_refusal:  # the archiver may not read requests
        return {}
    with _add_request_id_to_errors(request_id):
        request = RecoveryRequest.read_unverified(envelope)
    return {key_id: request.get_destination(key_id) for key_id in request.key_ids}


def find_requested_keys(vault: Vault, reason: str) -> set[str]:
    """Return the IDs of the keys requested for this reason. This reads the log: a restorer cannot list requests."""
    contents = (content for _path, content in paging.walk_objects(vault, paths.EVENTS, _EVENTS_PER_PAGE))
    key_ids: set[str] = set()
    for event in event_statement.parse_all(contents):
        _request, _colon, stated_reason = event.detail.partition(": ")
        if (event.action, event.outcome, stated_reason) == ("request", "success", reason):
            key_ids.update(key_id for key_id, _detail in event.keys)
    return key_ids


def can_continue(vault: Vault, request_id: str) -> bool:
    """Return whether a request that is open on a host can still lead to a recovery.

    The vault lacks it if the run that created it was killed, or if an older backup was restored.
    """
    try:
        require_eligible_requester(vault, read(vault, request_id))
    except vault.tolerated_refusal:  # the archiver may not read requests
        return True  # only a credential that may recover keys can tell
    except ObjectNotFound, HostRefused, BannedRefused:
        return False
    return True


def require_eligible_requester(vault: Vault, envelope: bytes | None, state: standing.HostState | None = None) -> None:
    """Raise an error if a signed key recovery request (``envelope``) comes from a host or key that is not trusted.

    That is so if the host was taken out of service or rebuilt after the request, or if the signing key was reported as
    compromised. A missing or malformed request is ignored, because other code verifies the request.

    Args:
        state: The state of the request's host, if the caller has already required the host to be in service.
    """
    try:
        request = RecoveryRequest.read_unverified(envelope or b"")
        signer_id = key_id_of_certificate(request.requester_certificate)
    except FormatError:
        return

    if state is None:
        state = standing.require_in_service(vault, request.host)
    if state.voids_request(request.created):
        remedy = offer("Create a new request with another reason", "request_again", key_id=request.key_ids[0])
        raise HostRefused(
            f"the request is void: {escape_controls(request.host)} created it before the host was rebuilt", remedy
        )
    require_unbanned_requester(vault, signer_id)


def require_unbanned_requester(vault: Vault, signer_id: str, path: str | None = None) -> None:
    """Raise BannedRefused if the key that signs a host's recovery requests was reported as compromised.

    Args:
        path: The key's location if the request is being created; None for a request that is already stored.
    """
    if not signer_id or not standing.find_banned(vault, [signer_id]):
        return
    if path is None:
        remedy = offer("Create a new request with another key", "repeat")
    else:
        move = offer(f"move {path} away", "move_file", path=path)
        remedy = "Use another key, or " + move + ", so that the playbook request generates a new one"
    raise BannedRefused(
        f"the requester's key (key {signer_id[:16]}...): reported as compromised, and permanently banned", remedy
    )


@contextlib.contextmanager
def _add_request_id_to_errors(request_id: str) -> Iterator[None]:
    """Add the recovery request's ID and a remedy to a FormatError that the block raises."""
    try:
        yield
    except FormatError as error:
        message = f"request {request_id} in the vault is invalid ({error}); create a new request"
        raise type(error)(message) from error
