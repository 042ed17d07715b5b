# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the keys and targets of a pending recovery request, and recover the keys in memory.

key_recovery.py writes the recovered keys, and sealed_recovery.py decrypts data with them. Nothing is written here.

What the controller relays is not trusted: the quorum's signatures, the shares and the key ID decide
(_pki/statements/quorum.py). A key is recovered only for a recovery request that this host created and that has not
expired.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable

from ..._base.errors import FormatError, FrozenRefused, RequestMismatch, StateError, record_missing_library
from ..._base.formats import canonical, record, times
from ..._base.host_task import FlowResult
from ..._base.locations.location import KeyLocation
from ..._custody.release import approved_keys, pending_requests, revisions
from ..._pki.statements import request_statement as requests
from ..._protocol import key_recovery
from ..._protocol.approvals import KeysRequest, LayerKeyReply, LayerKeyRequest

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
except ImportError as error:
    record_missing_library(error)


def load_pending_request(state_dir: str, request_id: str, key_ids: list[str]) -> pending_requests.PendingRecovery:
    """Return this host's stored request to recover archived keys, which must be unexpired and ask for ``key_ids``.

    Raises:
        StateError: This host has no pending recovery request with this ID.
        RequestExpired: The recovery request has expired.
        RequestMismatch: The recovery request does not include all of the keys.
    """
    pending = pending_requests.load(state_dir, request_id)
    requests.require_current(pending.request, times.now())
    unrequested = [key_id for key_id in key_ids if key_id not in pending.request.key_ids]
    if unrequested:
        raise RequestMismatch(
            f"the recovery request does not ask for {', '.join(unrequested)}; create a request that does"
        )
    return pending


def export_post_quantum_key(state_dir: str, request_id: str, relay: LayerKeyRequest) -> FlowResult[LayerKeyReply, None]:
    """Return a recovery request's ML-KEM private key to the controller, encrypted with the AES key sent in ``relay``.

    The controller needs it to remove the post-quantum encryption from the secret shares that the recovery agents have
    released. If this host has no such request or key, the returned key is empty.
    """
    pending = pending_requests.find(state_dir, request_id)
    if pending is None or not pending.post_quantum_key:
        return FlowResult(False, [], relay=LayerKeyReply(post_quantum_key=""))

    nonce = os.urandom(12)
    cipher = AESGCM(canonical.decode_base64(relay["secret"]))
    ciphertext = cipher.encrypt(nonce, pending.post_quantum_key, None)
    return FlowResult(False, [], relay=LayerKeyReply(post_quantum_key=canonical.encode_base64(nonce + ciphertext)))


def recover_key(
    key_id: str,
    pending: pending_requests.PendingRecovery,
    relay: KeysRequest,
    prove: Callable[[approved_keys.WrappedRecoveredKey, record.Record], None] | None = None,
) -> approved_keys.RecoveredKey:
    """Decrypt one archived key with the secret shares of enough recovery agents, and verify its key ID.

    Args:
        pending: This host's recovery request, with the ephemeral key to which the agents encrypted their shares.
        relay: The encrypted key, its archive records and the agents' approvals, as the controller sent them.
        prove: For a key that is recovered into a token, the function that verifies it there
            (``approved_keys.RecoveryInputs``).

    Raises:
        FrozenRefused: The key's recovery is blocked (frozen).
        QuorumNotReached, ShareMismatch, WrongKeyRecovered: See ``approved_keys.recover_with_quorum``.
    """
    relayed = relay["keys"][key_id]
    ephemeral_key = _load_ephemeral_key(pending)
    if relayed["frozen"]:
        raise FrozenRefused(f"key {key_id[:16]}... is frozen: {relayed['frozen']}")

    records = parse_records(relayed["records"], key_id)
    sealed_keys = _decode_values(relayed["sealed"])
    approvals = {}
    for agent_id, encoded_envelopes in relayed["approvals"].items():
        approvals[agent_id] = [canonical.decode_base64(text) for text in encoded_envelopes]

    case = approved_keys.RecoveryInputs(
        request_id=pending.request_id,
        request=pending.request,
        key_id=key_id,
        ephemeral_key=ephemeral_key,
        records=tuple(records),
        sealed_keys=sealed_keys,
        approvals=approvals,
        layer_contents=_decode_values(relayed.get("inner", {})),
        verify_in_token=prove,
    )
    return approved_keys.recover_with_quorum(case)


def _decode_values(encoded: dict[str, str]) -> dict[str, bytes]:
    """Return the dictionary with its values decoded from base64."""
    return {digest: canonical.decode_base64(text) for digest, text in encoded.items()}


def require_matching_request(pending: pending_requests.PendingRecovery | None, params: key_recovery.Options) -> None:
    """Raise RequestMismatch if the task's keys differ from those in this host's request to recover archived keys.

    Each target other than a file must be the one that the request names. With the option ``into`` (a directory to
    recover to), the task must list every requested key. Without a request (``pending`` is None), nothing is checked.
    Call this before a PKCS#11 library is loaded or a key is decrypted.
    """
    if pending is None:
        return
    items = params["keys"] or []
    require_requested_locations(pending, [item for item in items if not _is_in_file(item)])

    listed = {item["key_id"] for item in items}
    omitted = [key_id for key_id in pending.request.key_ids if key_id not in listed]
    if params["into"] is not None and omitted:
        raise RequestMismatch(
            f"the recovery request also asks for {', '.join(omitted)}: the vault's copy of it was changed, and "
            "nothing was written"
        )


def require_requested_locations(pending: pending_requests.PendingRecovery, items: list[key_recovery.KeyItem]) -> None:
    """Raise RequestMismatch if a key would be recovered to another path or token than the recovery agents approved.

    If the recovery request names no destination for a key, any file is allowed, but no other store.
    """
    for item in items:
        requested = pending.request.get_destination(item["key_id"])
        location = item["key"]
        is_requested = requests.spell_destination(requested) == requests.spell_destination(location)
        if not is_requested and (requested or not _is_in_file(item)):
            raise RequestMismatch(
                f"{location}: the recovery request that the agents saw sends key {item['key_id'][:16]}... to "
                f"{requested or 'a file'}; recover it there, or create a new request"
            )


def _is_in_file(item: key_recovery.KeyItem) -> bool:
    return KeyLocation.parse(item["key"]).file is not None


def list_unrecorded_keys(state_dir: str, request_id: str, recovered_ids: set[str]) -> list[str]:
    """Return those of ``recovered_ids`` that this host's request for archived keys still lists as outstanding."""
    pending = pending_requests.find(state_dir, request_id)
    if pending is None:
        return []
    outstanding = set(pending.request.key_ids) - set(pending.recovered)
    return sorted(recovered_ids & outstanding)


def _load_ephemeral_key(pending: pending_requests.PendingRecovery) -> object:
    """Return the recovery request's ephemeral private key as a key object of cryptography."""
    try:
        return serialization.load_der_private_key(pending.ephemeral_key, None)
    except (ValueError, TypeError) as error:
        raise StateError(
            f"the ephemeral key of recovery request {pending.request_id} is damaged; create a new request"
        ) from error


def parse_records(texts: list[str], key_id: str) -> list[record.Record]:
    """Parse the base64-encoded versions of an archived key's metadata record, and skip the invalid ones.

    The module key_archive_info reports those.
    """
    parsed = []
    for text in texts:
        with contextlib.suppress(FormatError):
            parsed.append(revisions.read(canonical.decode_base64(text), key_id))
    return parsed
