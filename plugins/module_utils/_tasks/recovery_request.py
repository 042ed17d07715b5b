# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of recovery_request: generate the ephemeral key on the owner's host, and sign the recovery request.

1. Remove the ephemeral keys of expired requests.
2. Reuse a pending request for the same keys, owner, reason and requester, so that a second run requests nothing new.
3. Otherwise generate an ephemeral key (EC P-384), and store it in the state directory before the request leaves the
   host. If keys go into a token, the token generates a second one (request_key.py). An ephemeral ML-KEM key comes
   from the controller, because this host may lack ML-KEM. It is stored here, because the controller may be gone by the
   time of the recovery.
4. Check the destinations as key_recovery does, and report those that cannot take their keys now.
"""

from __future__ import annotations

import contextlib
import os
import secrets
from collections.abc import Iterator
from dataclasses import replace

from .._base import messages, predictions, receipt_files
from .._base.errors import (
    AlgorithmUnavailable,
    FormatError,
    KeyExists,
    KeyNotFound,
    KeyopsError,
    OptionError,
    WrongPassphrase,
    record_missing_library,
)
from .._base.formats import canonical, periods, times
from .._base.formats.record import check_id
from .._base.fs import safe_directories, safe_files
from .._base.host_task import FlowResult, HostTask
from .._base.locations.batches import StoreContext, group_by_kind
from .._base.locations.location import KeyLocation
from .._base.messages import Message
from .._base.remedies import Remedy
from .._custody.release import pending_requests
from .._custody.sealing import shares_combine
from .._custody.sealing.agent_certificate import check_can_sign, read_certificate
from .._lifecycle.key_access import personal_keys
from .._lifecycle.key_access.key_files import choose_lock_directory
from .._lifecycle.recovery import destinations, recovered_certificates
from .._lifecycle.recovery.disk_key_files import DiskKeyFiles
from .._lifecycle.recovery.recovered_chains import ChainFinder
from .._lifecycle.recovery.store import UnwrappingStore
from .._pki.keys import availability, pem, post_quantum, reference
from .._pki.keys.identity import key_id_of_certificate, key_id_of_private_key
from .._pki.statements import request_statement as requests
from .._pki.statements.request_statement import RecoveryRequest
from .._protocol import recovery_request as protocol
from .._protocol.common import ErrorRow
from .._stores.openers.installation import open_destination, open_store

try:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.CreateReply, protocol.Row]:
    """Create and sign a request to recover archived keys onto this host, or return an equivalent pending one."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    _check_algorithms(task)
    if task.read_relay(protocol.CREATE).get("combines_shares"):
        shares_combine.require_library()
    try:
        result = _create_or_reuse_request(task, state_dir)
    except KeyNotFound as error:  # in check mode, an earlier task may only have predicted the requester's key
        predictions.raise_unless_check_mode(error)
        _build_unsigned_request(task.params, task.read_relay(protocol.CREATE)["host"], b"")  # validates the options
        result = _build_result(None, "", True, state_dir)
    problems = _find_destination_problems(task, state_dir)  # 4
    if problems and result.relay is not None:
        result.relay["problems"] = problems
    return result


def _find_destination_problems(task: HostTask[protocol.Options], state_dir: str) -> dict[str, ErrorRow]:
    """Return, by key ID, the error with which key_recovery would refuse each destination now."""
    chains = ChainFinder(None, state_dir)
    problems = {}
    for destination in task.read_relay(protocol.CREATE).get("destinations", []):
        try:
            new_directory = _predict_new_directory(task.params, destination)
            _check_key_file(destination, state_dir, new_directory)
            certificates = tuple(map(canonical.decode_base64, destination["certificates"]))
            recovered_certificates.plan_files(destination["item"], certificates, new_directory, chains)
        except KeyopsError as error:
            problems[destination["item"]["key_id"]] = error.build_row()
    return problems


def _predict_new_directory(params: protocol.Options, destination: protocol.Destination) -> str:
    """Return a key's directory if key_recovery creates it together with that of its pattern, or an empty string."""
    item = destination["item"]
    pattern_directory = destinations.find_missing_pattern_directory(item, params.get("_listed_patterns") or ())
    if pattern_directory is None:
        return ""
    safe_directories.check_writable(pattern_directory)
    return os.path.dirname(item["key"])


def _check_key_file(destination: protocol.Destination, state_dir: str, new_directory: str) -> None:
    """Raise an error unless a destination that is a file has its key, or can take it."""
    item = destination["item"].copy()
    location = KeyLocation.of_item(item)
    if location.file is None:  # _open_destinations has checked it
        return
    if destination["has_passphrase"]:  # a format may require one, and the controller has checked the real one
        item["passphrase"] = secrets.token_hex(16)
    with contextlib.ExitStack() as stack:
        context = StoreContext([item], state_dir, True, stack)
        store = DiskKeyFiles() if destination["is_disk_key"] else open_store(location.kind, context)
        try:
            store.is_installed(item, new_directory)
        except WrongPassphrase as error:
            raise KeyExists(
                f"{location.file} already holds an encrypted key, which is not overwritten. Unless it is the "
                "requested key, move the file away"
            ) from error


def _check_algorithms(task: HostTask[protocol.Options]) -> None:
    """Refuse a key that this host or its token could not recover, before the agents are asked for it."""
    algorithms = task.read_relay(protocol.CREATE).get("algorithms", {})
    for item in task.params["keys"] or []:
        algorithm = algorithms.get(item["key_id"], "")
        subject = f"key {item['key_id'][:16]}..."
        if _get_location(item).capabilities.wraps_keys:
            post_quantum.refuse_on_token(algorithm, subject)
            continue
        try:
            availability.require(algorithm, subject)
        except AlgorithmUnavailable as error:
            raise AlgorithmUnavailable(
                f"{error}. The request was not created. To recover only the other keys, run the playbook request with "
                "keyops_request_places, or with keyops_request_key_ids and keyops_key_owner",
                Remedy(steps=error.remedy.steps),
            ) from error


def _create_or_reuse_request(
    task: HostTask[protocol.Options], state_dir: str
) -> FlowResult[protocol.CreateReply, protocol.Row]:
    """Load the requester's signing key, and reuse a matching pending recovery request or create a new one."""
    params = task.params
    relay = task.read_relay(protocol.CREATE)
    lock_directory = choose_lock_directory(state_dir, task.check_mode)
    # The target token is opened first, so that its lock is taken before any library enumerates its tokens.
    with (
        _open_destinations(task, state_dir) as token,
        personal_keys.open_keys(params, ("signing_key",), lock_directory) as (signing_key,),
    ):
        certificate = _read_requester_certificate(params["signing_certificate"], signing_key)
        desired = _build_unsigned_request(params, relay["host"], certificate)
        if not task.check_mode:
            pending_requests.remove_expired(state_dir, times.now())  # 1

        existing = _find_equivalent_request(state_dir, desired, token)  # 2
        created = None
        if existing is None and not task.check_mode:
            created = _create_request(state_dir, desired, signing_key, token, relay.get("post_quantum_key"))  # 3

    signer_id = key_id_of_certificate(certificate)
    if existing is None:
        return _build_result(created, signer_id, True, state_dir)
    _report_other_expiry(existing.request, desired, params["expires_in"])
    return _build_result(existing, signer_id, False, state_dir)


def _get_location(item: protocol.KeyItem) -> KeyLocation:
    """Return a key's destination. A key that has none goes into a file."""
    return KeyLocation.parse(item["key"] or "")


@contextlib.contextmanager
def _open_destinations(task: HostTask[protocol.Options], state_dir: str) -> Iterator[UnwrappingStore | None]:
    """Validate the destinations of the keys to recover, and yield the store that unwraps its keys, if there is one."""
    items = task.params["keys"] or []
    for item in items:
        location = _get_location(item)
        if location.file:
            reference.parse_path(location.text)
        if item["pin"] is not None and location.capabilities.unlocked_by != "pin":
            raise OptionError(f"pin: key {item['key_id'][:16]}... is recovered into a file, not a token; leave it out")

    algorithms = task.read_relay(protocol.CREATE).get("algorithms", {})
    with contextlib.ExitStack() as stack:
        unwrapping = None
        for kind, group in group_by_kind(items, lambda item: _get_location(item).kind).items():
            described = [{**item, "algorithm": algorithms.get(item["key_id"])} for item in group]
            context = StoreContext(described, state_dir, task.check_mode, stack)
            unwrapping = open_destination(kind, context) or unwrapping
        yield unwrapping


def _build_unsigned_request(params: protocol.Options, host: str, certificate: bytes) -> RecoveryRequest:
    """Validate the options, and return the recovery request that they describe, without nonce and ephemeral keys."""
    locations_by_key = {}
    for item in params["keys"] or []:
        key_id = check_id(item["key_id"], "key_id")
        locations_by_key[key_id] = requests.spell_destination(item["key"] or "")
    key_ids = tuple(sorted(locations_by_key))
    locations: tuple[str, ...] = ()
    if any(locations_by_key.values()):
        locations = tuple(locations_by_key[key_id] for key_id in key_ids)

    reason = params["reason"].strip()  # a YAML block scalar ends with an unintended newline
    if not reason:
        raise OptionError("reason: is empty; give a reason, because the agents base their decision on it")
    try:
        requests.check_displayable(reason, host)
    except FormatError as error:
        raise OptionError(f"{error}, because it is shown to the agents") from error

    now = times.now()
    lifetime = periods.parse_duration(params["expires_in"], "expires_in")
    return RecoveryRequest(
        nonce="",
        key_ids=key_ids,
        key_owner=params["key_owner"] or "",
        host=host,
        reason=reason,
        created=times.format_time(now),
        expires=times.format_time(now + lifetime),
        one_time_key=b"",
        requester_certificate=certificate,
        places=locations,
    )


def _find_equivalent_request(
    state_dir: str, desired: RecoveryRequest, token: UnwrappingStore | None
) -> pending_requests.PendingRecovery | None:
    """Return an unexpired pending recovery request that is equivalent to ``desired``, or None."""
    now = times.now()
    stored_requests, _problems = pending_requests.load_all(state_dir)
    for pending in stored_requests:
        if token is not None and not token.has_ephemeral_key(pending.request.token_key):
            continue  # the token has been wiped since, or the request is not for this token
        if _is_equivalent(pending.request, desired) and now < times.parse(pending.request.expires):
            return pending
    return None


def _is_equivalent(first: RecoveryRequest, second: RecoveryRequest) -> bool:
    """Return whether two recovery requests have the same keys, owner, host, reason, targets and requester.

    The first may be from an earlier release, which spelled its targets as the user had.
    """
    return (
        first.key_ids == second.key_ids
        and first.key_owner == second.key_owner
        and first.host == second.host
        and first.reason == second.reason
        and tuple(map(requests.spell_destination, first.places)) == second.places
        and first.requester_certificate == second.requester_certificate
    )


def _report_other_expiry(reused: RecoveryRequest, desired: RecoveryRequest, expires_in: str) -> None:
    """Report a reused recovery request that has a different lifetime than ``expires_in``."""
    reused_lifetime = times.parse(reused.expires) - times.parse(reused.created)
    desired_lifetime = times.parse(desired.expires) - times.parse(desired.created)
    if reused_lifetime != desired_lifetime:
        cause = (
            f"expires_in: the recovery request that is already open is reused; it expires at {reused.expires}, not in "
            f"{expires_in}"
        )
        messages.report(Message("request-keeps-its-expiry", cause))


def _create_request(
    state_dir: str,
    desired: RecoveryRequest,
    signing_key: object,
    token: UnwrappingStore | None,
    post_quantum_pair: protocol.PostQuantumKeyPair | None,
) -> pending_requests.PendingRecovery:
    """Generate the ephemeral keys, sign the recovery request, and store it in the state directory."""
    ephemeral_key = ec.generate_private_key(ec.SECP384R1())
    spki = ephemeral_key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    request = replace(desired, nonce=secrets.token_hex(16), one_time_key=spki)

    if token is not None:
        token_key, token_key_hash = token.generate_ephemeral_key(request.nonce, request.expires)
        request = replace(request, token_key=token_key, token_key_hash=token_key_hash)

    post_quantum_private_key = b""
    if post_quantum_pair:
        request = replace(request, post_quantum_key=canonical.decode_base64(post_quantum_pair["public"]))
        post_quantum_private_key = canonical.decode_base64(post_quantum_pair["private"])

    request_id = request.compute_id()
    envelope = request.sign(signing_key)
    pkcs8 = ephemeral_key.private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    pending = pending_requests.PendingRecovery(
        request_id, request, envelope, pkcs8, post_quantum_key=post_quantum_private_key
    )
    pending_requests.save(state_dir, pending)
    return pending


def _read_requester_certificate(pem_or_path: str, signing_key: object) -> bytes:
    """Return the requester's DER certificate, after checking that it belongs to ``signing_key`` and allows signing."""
    content = pem_or_path if pem.looks_like_pem(pem_or_path) else safe_files.read_file(pem_or_path, 100_000)
    certificate = read_certificate(content, "signing_certificate", times.now())
    if key_id_of_certificate(certificate) != key_id_of_private_key(signing_key):
        raise OptionError("signing_certificate: it belongs to another key than signing_key")
    check_can_sign(certificate, "signing_certificate")
    return certificate


def _build_result(
    pending: pending_requests.PendingRecovery | None, signer_id: str, changed: bool, state_dir: str
) -> FlowResult[protocol.CreateReply, protocol.Row]:
    """Return the module's result; ``pending`` is None if check mode only predicts the recovery request."""
    _stored, unreadable = pending_requests.load_all(state_dir)
    messages.report(*unreadable)
    if pending is None:
        relay = protocol.CreateReply(envelope="", signer_id=signer_id)
        return FlowResult(changed, [], relay=relay, extra={"request_id": None, "expires": None})

    rows = [protocol.Row(key_id=key_id) for key_id in pending.request.key_ids]
    extra = protocol.ReturnValues(request_id=pending.request_id, expires=pending.request.expires)
    relay = protocol.CreateReply(envelope=canonical.encode_base64(pending.envelope), signer_id=signer_id)
    return FlowResult(changed, rows, relay=relay, extra=extra)
