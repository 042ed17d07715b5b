# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask for keys: on the owner's host, make the one-time key, write the request, sign it as the requester.

1. Remove the one-time keys of requests whose time is over.
2. An open request for the same keys, owner, reason and requester is the request: a second run asks nothing new.
3. Otherwise make a one-time key (EC P-384) and keep it in the state folder before the request leaves the host. Where
   keys go into a token, the token makes a second one (token_request_key.py). A one-time ML-KEM key comes from the
   controller, since this host need not know ML-KEM, and is kept here, since the controller may not live that long.
"""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _predictions, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyNotFound,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import (
    key_id_of_certificate,
    key_id_of_private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import recovery_request as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import TokenItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import open_requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.agent_certificate import (
    check_signs,
    read_certificate,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import request_statement as requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    note_missing_library(error)


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.CreateReply, protocol.Row]:
    """See the module's docstring."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    try:
        return _ask(task, state_dir)
    except KeyNotFound as error:  # the requester's, which an earlier task may be to make
        _predictions.presume(error)
        _read_request(task.params, task.read_relay(protocol.CREATE)["host"], b"")
        return _make_result(None, True, state_dir, [])


def _ask(task: HostTask[protocol.Options], state_dir: str) -> FlowResult[protocol.CreateReply, protocol.Row]:
    params = task.params
    relay = task.read_relay(protocol.CREATE)
    # The token that keys go to comes first: its lock is taken before any library looks at its tokens.
    lock_in = lock_folder(state_dir, task.check_mode)
    with (
        _open_token(task, state_dir) as token,
        personal_keys.opened(params, ("signing_key",), lock_in) as (signing_key,),
    ):
        certificate = _read_certificate(params["signing_certificate"], signing_key)
        wanted = _read_request(params, relay["host"], certificate)
        if not task.check_mode:
            open_requests.remove_expired(state_dir, times.now())
        existing = _find(state_dir, wanted, token)
        layer_key = relay.get("post_quantum_key")
        made = existing if existing or task.check_mode else _make(state_dir, wanted, signing_key, token, layer_key)
    other_end = [] if existing is None else _warn_of_other_end(existing.request, wanted, params["expires_in"])
    return _make_result(made, existing is None, state_dir, other_end)


@contextlib.contextmanager
def _open_token(task: HostTask[protocol.Options], state_dir: str) -> Iterator[Any]:
    """The token that keys go to (``token_request_key.RequestToken``), or None when all go into files."""
    items = []
    for item in task.params["keys"] or []:
        if item["key"] and reference.is_token(item["key"]):
            items.append(TokenItem(key_id=item["key_id"], key=item["key"], pin=item["pin"]))
            continue
        if item["key"]:
            reference.parse_path(item["key"])
        if item["pin"] is not None:
            raise OptionError(f"pin: key {item['key_id'][:16]}... is recovered into a file, not a token; leave it out")
    if not items:
        yield None
        return
    # Not at the top: a host whose keys go into files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import token_request_key

    with token_request_key.opened(items, lock_folder(state_dir, task.check_mode)) as token:
        yield token


def _read_request(params: protocol.Options, host: str, certificate: bytes) -> RecoveryRequest:
    places = {check_id(item["key_id"], "key_id"): item["key"] or "" for item in params["keys"] or []}
    key_ids = tuple(sorted(places))
    if not params["reason"].strip():
        raise OptionError("reason: is empty; give a reason, because the agents base their decision on it")
    # A block of YAML ends with a line end that nobody meant.
    reason = params["reason"].strip()
    try:
        requests.check_shown(reason, host)
    except FormatError as error:
        raise OptionError(f"{error}, because it is shown to the agents") from error
    now = times.now()
    return RecoveryRequest(
        nonce="",
        key_ids=key_ids,
        key_owner=params["key_owner"],
        host=host,
        reason=reason,
        created=times.write_time(now),
        expires=times.write_time(now + times.parse_duration(params["expires_in"], "expires_in")),
        one_time_key=b"",
        requester_certificate=certificate,
        places=tuple(places[key_id] for key_id in key_ids) if any(places.values()) else (),
    )


def _find(state_dir: str, wanted: RecoveryRequest, token: Any) -> open_requests.OpenRequest | None:
    def essence(request: RecoveryRequest) -> tuple[object, ...]:
        about = (request.key_ids, request.key_owner, request.host, request.reason, request.places)
        return (*about, request.requester_certificate)

    now = times.now()
    open_ones, dummy = open_requests.load_all(state_dir)
    for item in open_ones:
        gone = token is not None and not token.has(item.request.token_key)  # the token was wiped since
        if essence(item.request) == essence(wanted) and now < times.parse(item.request.expires) and not gone:
            return item
    return None


def _warn_of_other_end(taken: RecoveryRequest, wanted: RecoveryRequest, expires_in: str) -> list[str]:
    """A warning when the open request was made for another time than is asked for now."""
    open_for, asked = (times.parse(request.expires) - times.parse(request.created) for request in (taken, wanted))
    if open_for == asked:
        return []
    return [
        f"expires_in: the recovery request that is already open is reused; it expires at {taken.expires}, not in "
        f"{expires_in}. For another expiry, give another reason: that creates a new request, which the agents must "
        "approve again"
    ]


def _make(
    state_dir: str,
    wanted: RecoveryRequest,
    signing_key: object,
    token: Any,
    layer_key: protocol.PostQuantumKeyPair | None,
) -> open_requests.OpenRequest:
    one_time_key = ec.generate_private_key(ec.SECP384R1())
    spki = one_time_key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    members = {**wanted.__dict__, "nonce": secrets.token_hex(16), "one_time_key": spki}
    if token is not None:
        members["token_key"], members["token_key_hash"] = token.make(members["nonce"], wanted.expires)
    members["post_quantum_key"] = canonical.decode(layer_key["public"]) if layer_key else b""
    request = RecoveryRequest(**members)
    request_id = request.make_id()
    envelope = request.sign(signing_key)
    pkcs8 = one_time_key.private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    seed = canonical.decode(layer_key["private"]) if layer_key else b""
    opened = open_requests.OpenRequest(request_id, request, envelope, pkcs8, post_quantum_key=seed)
    open_requests.save(state_dir, opened)
    return opened


def _read_certificate(text: str, signing_key: object) -> bytes:
    content = text if pem.looks_like_pem(text) else safe_files.read_file(text, 100_000)
    certificate = read_certificate(content, "signing_certificate", times.now())
    if key_id_of_certificate(certificate) != key_id_of_private_key(signing_key):
        raise OptionError("signing_certificate: it belongs to another key than signing_key")
    check_signs(certificate, "signing_certificate")
    return certificate


def _make_result(
    opened: open_requests.OpenRequest | None, changed: bool, state_dir: str, other_end: list[str]
) -> FlowResult[protocol.CreateReply, protocol.Row]:
    dummy, unreadable = open_requests.load_all(state_dir)
    warnings = [*unreadable, *other_end]
    if opened is None:
        return FlowResult(changed, [], warnings=warnings, extra={"request_id": None, "expires": None})
    results = [protocol.Row(key_id=key_id) for key_id in opened.request.key_ids]
    extra = protocol.ReturnValues(request_id=opened.request_id, expires=opened.request.expires)
    relay = protocol.CreateReply(envelope=canonical.encode(opened.envelope))
    return FlowResult(changed, results, relay=relay, warnings=warnings, extra=extra)
