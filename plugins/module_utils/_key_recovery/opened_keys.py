# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of an open request: which they are, where they go, and how they are opened in memory.

They are for what puts them back (key_recovery.py) and what decrypts with them (recovery_case.py).

Nothing is written here. What the controller relays is not believed: the quorum's signatures, shares and the key ID
decide (_statements/quorum.py), and a key comes out only for the request that this host made, within its time.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    FrozenRefused,
    RequestMismatch,
    StateError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, record, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_recovery
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import (
    KeysRequest,
    LayerKeyReply,
    LayerKeyRequest,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import approved_keys, open_requests, revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement as requests

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
except ImportError as error:
    note_missing_library(error)


def load_open(state_dir: str, request_id: str, key_ids: list[str]) -> open_requests.OpenRequest:
    """This host's own copy of the request, whose ID is the one asked for, within its time and for these keys.

    Raises:
        StateError: this host has no such open request.
        RequestExpired: its time is over.
        RequestMismatch: it does not ask for all of the keys.
    """
    pending = open_requests.load(state_dir, request_id)
    requests.require_open(pending.request, times.now())
    unrequested = [key_id for key_id in key_ids if key_id not in pending.request.key_ids]
    if unrequested:
        raise RequestMismatch(
            f"the recovery request does not ask for {', '.join(unrequested)}; create a request that does"
        )
    return pending


def hand_out_layer_key(state_dir: str, request_id: str, relay: LayerKeyRequest) -> FlowResult[LayerKeyReply, None]:
    """The request's ML-KEM key, for the controller: it takes the layer off what the agents have released."""
    pending = open_requests.find(state_dir, request_id)
    if pending is None or not pending.post_quantum_key:
        return FlowResult(False, [], relay=LayerKeyReply(post_quantum_key=""))

    nonce = os.urandom(12)
    cipher = AESGCM(canonical.decode(relay["secret"]))
    ciphertext = cipher.encrypt(nonce, pending.post_quantum_key, None)
    return FlowResult(False, [], relay=LayerKeyReply(post_quantum_key=canonical.encode(nonce + ciphertext)))


def open_key(
    key_id: str,
    pending: open_requests.OpenRequest,
    relay: KeysRequest,
    prove: Callable[[approved_keys.Wrapped, record.Record], None] | None = None,
) -> approved_keys.Opened:
    """One key of the request, opened with the shares of a quorum and proven to be the one that was asked for.

    Args:
        prove: of ``approved_keys.Case``, for a key that goes into a token.

    Raises:
        FrozenRefused: the key is frozen.
        QuorumNotReached, ShareMismatch, WrongKeyRecovered: as ``approved_keys.open_with_quorum``.
    """
    relayed = relay["keys"][key_id]
    ephemeral_key = _read_one_time_key(pending)
    if relayed["frozen"]:
        raise FrozenRefused(f"key {key_id[:16]}... is frozen: {relayed['frozen']}")

    records = parse_records(relayed["records"], key_id)
    sealed_keys = _decode_values(relayed["sealed"])
    approvals = {}
    for agent_id, encoded_envelopes in relayed["approvals"].items():
        approvals[agent_id] = [canonical.decode(text) for text in encoded_envelopes]

    case = approved_keys.Case(
        request_id=pending.request_id,
        request=pending.request,
        key_id=key_id,
        one_time_key=ephemeral_key,
        records=tuple(records),
        sealed_keys=sealed_keys,
        approvals=approvals,
        inner=_decode_values(relayed.get("inner", {})),
        prove=prove,
    )
    return approved_keys.open_with_quorum(case)


def _decode_values(encoded: dict[str, str]) -> dict[str, bytes]:
    """Return the dictionary with its values decoded from base64."""
    return {digest: canonical.decode(text) for digest, text in encoded.items()}


def require_agreed(pending: open_requests.OpenRequest | None, params: key_recovery.Options) -> None:
    """Raise RequestMismatch where the keys are not those of the request: before a library is loaded or a key opened.

    A token must be one that the request names. With ``into``, every key that it asks for must have been brought.
    """
    if pending is None:
        return
    items = params["keys"] or []
    token_items = [item for item in items if reference.is_token(item["key"])]
    require_places(pending, token_items)

    listed = {item["key_id"] for item in items}
    omitted = [key_id for key_id in pending.request.key_ids if key_id not in listed]
    if params["into"] is not None and omitted:
        raise RequestMismatch(
            f"the recovery request also asks for {', '.join(omitted)}: the vault's copy of it was changed, and "
            "nothing was written"
        )


def require_places(pending: open_requests.OpenRequest, items: list[key_recovery.KeyItem]) -> None:
    """Raise RequestMismatch for a place that the agents did not see."""
    for item in items:
        requested = pending.request.place_of(item["key_id"])
        location = item["key"]
        if requested != location and (requested or reference.is_token(location)):
            raise RequestMismatch(
                f"{location}: the recovery request that the agents saw sends key {item['key_id'][:16]}... to "
                f"{requested or 'a file'}; recover it there, or create a new request"
            )


def list_unclosed(state_dir: str, request_id: str, recovered_ids: set[str]) -> list[str]:
    """Those of the keys that are back which the open request does not note as such."""
    pending = open_requests.find(state_dir, request_id)
    if pending is None:
        return []
    outstanding = set(pending.request.key_ids) - set(pending.recovered)
    return sorted(recovered_ids & outstanding)


def _read_one_time_key(pending: open_requests.OpenRequest) -> object:
    try:
        return serialization.load_der_private_key(pending.one_time_key, None)
    except (ValueError, TypeError) as error:
        raise StateError(
            f"the ephemeral key of recovery request {pending.request_id} is damaged; create a new request"
        ) from error


def parse_records(texts: list[str], key_id: str) -> list[record.Record]:
    """The sound revisions; the others cannot be used, and key_archive_info reports them."""
    parsed = []
    for text in texts:
        with contextlib.suppress(FormatError):
            parsed.append(revisions.read(canonical.decode(text), key_id))
    return parsed
