# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover keys into PKCS#11 tokens for key_recovery.py, and remove the recovery request's ephemeral key from them.

- A key that was archived from a token is unwrapped inside the target token, with the ephemeral key that this token
  generated for the recovery request. A key that was archived from a file is wrapped here to the same ephemeral key, and
  is then unwrapped in the same way.
- Each key is first unwrapped as a session object, and must answer a fresh challenge to the requested public key. Only
  that proves that it is the right key. Persistent objects are created after all keys of the task have been tested.
- A recovered key is sensitive and, unless requested otherwise, not extractable. It gets the given label, or else the
  one that it had. A key transport key can also unwrap if its item says so.
- If the request says so, the key is instead decrypted in memory and imported, always unextractable (memory_keys.py).
- An object that an interrupted write left behind is not the key. It is never used, and is removed when the key is
  written again.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

from ..._base import messages
from ..._base.errors import (
    AlgorithmError,
    FormatError,
    KeyExists,
    KeyReferenceError,
    OpenError,
    OptionError,
    PossessionNotProven,
    TokenError,
    WrongKeyRecovered,
    record_missing_library,
)
from ..._base.formats import times
from ..._base.formats.record import Record
from ..._base.locations import uri as uris
from ..._base.locations.batches import StoreContext
from ..._base.locations.uri import TokenUri
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from ..._custody.release.approved_keys import RecoveredKey, WrappedRecoveredKey
from ..._custody.release.pending_requests import PendingRecovery
from ..._custody.sealing import wrapped_key_open
from ..._lifecycle.archiving import presealed_keys
from ..._lifecycle.certification.store import WantedCertificate
from ..._lifecycle.key_access.key_files import choose_lock_directory
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey, key_in_errors
from ..._lifecycle.recovery import in_memory_recovery
from ..._lifecycle.recovery.store import InstallingStore, KeyToInstall
from ..._pki.keys import file as key_file
from ..._pki.keys import identity, possession, post_quantum, token_key_match, token_label_pairs
from ..._pki.statements.request_statement import RecoveryRequest
from ..._pki.tokens import card, key_pairs, leftovers, probe, session, unwrapping
from ..._pki.tokens.objects import TokenObject
from ..._pki.tokens.unwrapping import Envelope, NewKey
from ..._protocol.approvals import KeysRequest, TokenItem
from ..._protocol.key_recovery import KeyItem
from . import certificates, memory_keys

try:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class _TokenTarget:
    """An item of ``keys``, with the URI and the token that its key is recovered to."""

    item: KeyItem = field(repr=False)
    uri: TokenUri
    token: OpenToken


@dataclass(frozen=True)
class _VerifiedKey:
    """A wrapped key that has passed the challenge as a session object, and can be written to its token."""

    envelope: Envelope = field(repr=False)
    session_key: Any = field(repr=False)
    attributes: NewKey


class TokenTargets(InstallingStore):
    """The items of ``keys`` that are recovered into tokens. It is usable until the tokens are closed."""

    def __init__(self, context: StoreContext) -> None:
        """Log in to the items' tokens, list their objects, and find the token into which each key is recovered.

        Raises:
            OptionError, KeyReferenceError, TokenError, WrongPin: An item's token cannot be used; the error names it.
        """
        items = cast("Sequence[KeyItem]", context.items)
        for item in items:
            _require_pin(item)
        tokens = open_target_tokens(context)
        self._tokens = tokens
        for token in tokens.all:
            token.objects = token_label_pairs.survey(token.session)  # all objects, because keys are looked up by key ID

        self._targets: dict[str, _TokenTarget] = {}
        for item in items:
            target_token = tokens.get_token(_describe_item(item))
            if target_token is None:
                raise AssertionError("a missing token is an error where keys are recovered")
            self._targets[item["key_id"]] = _TokenTarget(item, uris.parse(item["key"]), target_token)

        self._verified: dict[str, _VerifiedKey] = {}
        #: By key ID, the attributes of each key to import, or None if the token has it, and it is only sealed again.
        self._imports: dict[str, NewKey | None] = {}
        self._state_dir = context.state_dir
        self._read_only = context.read_only

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the target token already has the key, under the requested label.

        Raises:
            KeyExists: The token has another key with this label, or this key under another label.
            HalvesDiffer: An object has this public key, but not the matching private key.
            KeyUnreadable: An object with this public key is incomplete, and this collection did not write it.
        """
        key_id = item["key_id"]
        target = self._targets[key_id]
        matching = [key for key in _list_private_keys(target, key_id) if key.key_id == key_id]
        if not matching:
            with key_in_errors(item["key"]):
                target.token.require_owner_access()
            if target.uri.label is not None:
                self._require_unused_label(target, key_id, target.uri.label)
            return False

        if target.uri.label not in (None, matching[0].label):
            raise KeyExists(
                f"{target.item['key']}: the token already has this key, as {matching[0].label!r}; a second copy is not "
                "created"
            )
        for key in matching:
            token_key_match.prove_match(key)
        return True

    def prepare_installation(self, key_id: str, pending: PendingRecovery, relay: KeysRequest) -> RecoveredKey:
        """Decrypt a sealed key, and verify the key in its token as a session object."""
        if pending.request.is_for_import(key_id):
            return self._prepare_import(key_id, pending, relay)
        verify_in_token = functools.partial(self._verify_wrapped_key, key_id, pending.request)
        recovered = in_memory_recovery.recover_key(key_id, pending, relay, verify_in_token)
        if recovered.key is not None:  # it was archived from a file
            self._wrap_and_verify_key(key_id, pending.request, recovered.key, recovered.record)
        return recovered

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Create the persistent objects of the verified keys."""
        for key in keys:
            key_id = key.item["key_id"]
            if key_id in self._imports:
                self._import(key)
            else:
                self._write(key_id)
        for token in self._tokens.all:
            token.objects = token_label_pairs.survey(token.session)

    def install_certificate(self, key_id: str, wanted: WantedCertificate) -> bool:
        """Update a recovered key's certificate on its token, and return whether that is a change."""
        target = self._targets[key_id]
        key = next((key for key in _list_private_keys(target, key_id) if key.key_id == key_id), None)
        if key is None:
            return False
        if self._read_only:
            return certificates.plan_upkeep(target.token, key, wanted, self._state_dir).has_changes
        with key_in_errors(target.item["key"]):
            return certificates.keep_current(target.token, key, wanted, self._state_dir)

    def finish_installation(self, completed: RecoveryRequest | None) -> None:
        """Remove from the tokens the ephemeral keys of all expired recovery requests, and of a completed one."""
        token_key = completed.token_key if completed else None
        for token in self._tokens.all:
            unwrapping.remove_ephemeral_keys(token.objects, times.now(), token_key)

    def _prepare_import(self, key_id: str, pending: PendingRecovery, relay: KeysRequest) -> RecoveredKey:
        """Decrypt a key in memory. For one that a token has wrapped, only approvals with ``allow_file`` count."""
        target = self._targets[key_id]
        recovered = in_memory_recovery.recover_key(key_id, pending, relay)
        if any(key.key_id == key_id for key in _list_private_keys(target, key_id)):
            self._imports[key_id] = None
            return recovered
        new_key = replace(self._build_key_attributes(key_id, recovered.record), extractable=False)
        with key_in_errors(target.item["key"]):
            memory_keys.check_can_import(target.token, new_key.algorithm)
        self._imports[key_id] = self._add_label(key_id, new_key, recovered.record)
        return recovered

    def _import(self, key: KeyToInstall) -> None:
        """Seal a decrypted key again if it needs other groups, and import it if it is missing."""
        key_id = key.item["key_id"]
        location = key.item["key"]
        if key.presealing and location in key.presealing["owners"]:
            presealed = memory_keys.preseal(key.plaintext, key.recovered.record.usage, location, key.presealing)
            presealed_keys.write(self._state_dir, presealed)
            cause = f"{location}: the key is sealed to the current groups"
            messages.report(
                Message("sealed-key-not-stored", cause, Remedy(f"to store that, run {APPLY.name}"), location, key_id)
            )

        new_key = self._imports[key_id]
        if new_key is None:
            return
        if key.item["extractable"]:
            cause = f"{location}: extractable is ignored, because the token cannot wrap keys for the archive"
            messages.report(Message("ignored-extractable", cause, place=location))
        self._remove_fragments(key_id, new_key)
        private_key = key_file.to_cryptography(key.plaintext)
        with key_in_errors(location):
            # As for an unwrapped key, no finding of the probe keeps the owner from the data.
            memory_keys.import_key(self._targets[key_id].token, new_key, private_key, probe.NAMES)

    def _verify_wrapped_key(
        self, key_id: str, request: RecoveryRequest, wrapped: WrappedRecoveredKey, record: Record
    ) -> None:
        """Test a key that was archived from a token by unwrapping it as a session object in the target token.

        On success, the wrapped key is kept for ``install``, which stores it permanently. ``wrapped`` has the key, and
        copies of the symmetric key that wraps it, one from each recovery agent who approved ``request``. ``record`` is
        the key's archive record, which has its public key and usage.

        Raises:
            OpenError: No agent's copy of the symmetric key unwraps the key.
            WrongKeyRecovered: The unwrapped key is not the requested one.
        """
        target = self._targets[key_id]
        new_key = self._build_key_attributes(key_id, record)
        envelope = Envelope(wrapped.wrapping, wrapped.blob)
        ephemeral_key = unwrapping.find_ephemeral_key(target.token.objects, request.token_key)

        problems = []
        for agent, encrypted_key in wrapped.session_keys:
            try:
                session_key = unwrapping.unwrap_session_key(ephemeral_key.handle, encrypted_key, request.token_key_hash)
                _test_unwrapping(envelope, session_key, new_key, key_id)
            except OpenError as error:
                problems.append(f"agent {agent!r}: {error}")
            else:
                self._verified[key_id] = _VerifiedKey(envelope, session_key, self._add_label(key_id, new_key, record))
                return
        raise OpenError(f"the key cannot be unwrapped in the token {target.token.facts.label!r}: {'; '.join(problems)}")

    def _wrap_and_verify_key(self, key_id: str, request: RecoveryRequest, key: PrivateKey, record: Record) -> None:
        """Wrap a key that was archived from a file, and test it by unwrapping it as a session object in its token.

        The wrapping key is encrypted to the temporary key that the token generated for the recovery ``request``. On
        success, the wrapped key is kept for ``install``, which stores it permanently. The key's plaintext is in this
        process, as it was when the file was read.

        Raises:
            OpenError: The token accepts none of the supported wrapping mechanisms.
        """
        target = self._targets[key_id]
        new_key = self._build_key_attributes(key_id, record)
        ephemeral_key = unwrapping.find_ephemeral_key(target.token.objects, request.token_key)
        pkcs8 = key_file.to_cryptography(key).private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())

        problems = []
        for wrapping in wrapped_key_open.SUPPORTED_WRAPPINGS:
            secret = os.urandom(32)
            session_key = unwrapping.import_session_key(
                ephemeral_key.handle, request.token_key, secret, request.token_key_hash
            )
            envelope = Envelope(wrapping, wrapped_key_open.wrap(secret, wrapping, pkcs8))
            try:
                _test_unwrapping(envelope, session_key, new_key, key_id)
            except OpenError as error:
                problems.append(str(error))
            else:
                self._verified[key_id] = _VerifiedKey(envelope, session_key, self._add_label(key_id, new_key, record))
                return
        raise OpenError(
            f"the key cannot be imported into the token {target.token.facts.label!r}: {'; '.join(problems)}"
        )

    def _write(self, key_id: str) -> None:
        """Create the persistent token objects of a key that has been verified as a session object.

        Raises:
            TokenError: The token refuses the key, or created it with other attributes. No object remains.
        """
        target = self._targets[key_id]
        verified = self._verified[key_id]

        self._remove_fragments(key_id, verified.attributes)
        unwrapping.restore(
            target.token.session,
            verified.session_key,
            verified.envelope,
            verified.attributes,
            check=lambda created: _require_possession(created, verified.attributes.public_key, key_id),
        )

    def _remove_fragments(self, key_id: str, new_key: NewKey) -> None:
        """Remove what an interrupted write of this key has left, the private key first."""
        target = self._targets[key_id]
        for leftover in target.token.objects:
            if _is_incomplete_copy(leftover, target, key_id):
                key_pairs.destroy_object(leftover)
                cause = (
                    f"{target.item['key']}: the token had only a part of the key {leftover.label!r}, because an "
                    "earlier run was interrupted while writing the key; that part was removed, and the key recovered "
                    "again"
                )
                messages.report(Message("partly-written-key", cause, place=target.item["key"], key_id=key_id))
        for leftover in target.token.objects:
            is_own_public_key = leftover.kind == "public_key" and leftover.key_id == key_id
            if is_own_public_key and leftover.object_id == new_key.object_id.hex():
                key_pairs.destroy_object(leftover)

    def _add_label(self, key_id: str, new_key: NewKey, record: Record) -> NewKey:
        """Return a recovered key's PKCS#11 attributes with its label: the requested one, or else the archived one.

        Call this only after the key decrypted from ``record``, its archive record, has proven to be the requested key,
        because a forged record can name any label.
        """
        target = self._targets[key_id]
        label = target.uri.label or _read_archived_label(record)
        if label is None:
            raise OptionError(
                f"key: {target.item['key']}: name the key by object=; it was archived from a file, so it has no label"
            )
        self._require_unused_label(target, key_id, label)
        return replace(new_key, label=label)

    def _build_key_attributes(self, key_id: str, record: Record) -> NewKey:
        """Return the PKCS#11 attributes for unwrapping a recovered key into its token, with a provisional label.

        The usage and the public key come from ``record``, the key's archive record.
        """
        target = self._targets[key_id]
        algorithm = identity.read_algorithm_name(record.public_key)
        post_quantum.refuse_on_token(algorithm, f"key {key_id[:16]}...")
        if not algorithm.startswith(("rsa-", "ec-p")):
            raise AlgorithmError(
                f"key {key_id[:16]}... is of the type {algorithm}, which tokens cannot unwrap; recover it into a file"
            )
        object_id = _choose_object_id(target, key_id)
        extractable = bool(target.item["extractable"])
        unwraps = bool(target.item.get("unwrap")) and record.usage == "key_transport"  # a predecessor's may differ
        return NewKey(record.usage, algorithm, record.public_key, key_id[:16], object_id, extractable, unwraps)

    def _require_unused_label(self, target: _TokenTarget, key_id: str, label: str) -> None:
        """Raise KeyExists if the token has a private key with this label, or gets one in this task."""
        used_labels = {key.label for key in _list_private_keys(target, key_id)}
        for other_id, verified in self._verified.items():
            if self._targets[other_id].token is target.token:
                used_labels.add(verified.attributes.label)
        for other_id, new_key in self._imports.items():
            if new_key and self._targets[other_id].token is target.token:
                used_labels.add(new_key.label)
        if label in used_labels:
            raise KeyExists(
                f"{target.item['key']}: the token has, or is about to receive, another key {label!r}, which is not "
                "overwritten; give another object="
            )


def _require_pin(item: KeyItem) -> None:
    """Raise OptionError if a destination has no PIN. It gets none from an item that names another library."""
    if item["pin"] or uris.parse(item["key"]).pin_file is not None:
        return
    remedy = offer("If the key's URI has changed since the request, create a new request", "request_again")
    raise OptionError(
        f"pin: is missing for {item['key']}",
        "give the user PIN in an item with this URI, or pin-source=file:/path in the URI. " + remedy,
    )


def open_target_tokens(context: StoreContext) -> OpenTokens:
    """Log in to the tokens that the context's items name, until its stack is closed."""
    logins = [_build_token_login(item) for item in cast("Sequence[TokenItem]", context.items)]
    return context.stack.enter_context(OpenTokens(logins, choose_lock_directory(context.state_dir, context.read_only)))


def _build_token_login(item: TokenItem) -> RequestedKey:
    """Return the PKCS#11 URI and PIN for logging in to the token that an item of the option ``keys`` names.

    The URI may lack an object label, because the key is looked up by its key ID (the hash of its public key).
    """
    uri = uris.parse(item["key"])
    lacks_token = uri.token is None and uri.serial is None
    if uri.label is not None or uri.module_path is None or lacks_token:
        uri = uris.parse_key(item["key"])  # the usual checks of a key reference apply
    pin = session.choose_pin(item["pin"], uri)
    name = _describe_item(item)
    return RequestedKey(name, replace(uri, label=uri.label or name), pin)


def _choose_object_id(target: _TokenTarget, key_id: str) -> bytes:
    """Return the recovered key's CKA_ID: the one in the URI, or else the first 20 bytes of the key ID."""
    return target.uri.object_id or bytes.fromhex(key_id)[:20]


def _list_private_keys(target: _TokenTarget, key_id: str) -> list[TokenObject]:
    """Return the token's private keys, without the leftovers of an interrupted write of this key."""
    private_keys = [key for key in target.token.objects if key.kind == "private_key"]
    return [key for key in private_keys if not _is_incomplete_copy(key, target, key_id)]


def _is_incomplete_copy(item: TokenObject, target: _TokenTarget, key_id: str) -> bool:
    """Return whether the token object ``item`` is left over from an interrupted write of the private key ``key_id``.

    Such an object has that key's CKA_ID, but no key material. Another program's unfinished object does not match, and
    neither does any object that could be a key.
    """
    return leftovers.is_partial_key(item) and item.object_id == _choose_object_id(target, key_id).hex()


def _describe_item(item: TokenItem) -> str:
    """Return the PKCS#11 URI and abbreviated key ID of an item of the option ``keys``, for use in messages."""
    return f"{item['key']} ({item['key_id'][:16]}...)"


def _read_archived_label(record: Record) -> str | None:
    """Return the label that a key had on its token when it was archived, or None if the archive record has none.

    The label cannot be verified: nothing but the record vouches for it.
    """
    try:
        return uris.parse_key(record.place).label
    except KeyReferenceError:  # the key was archived from a file, or the URI is malformed
        return None


def _test_unwrapping(envelope: Envelope, session_key: Any, new_key: NewKey, key_id: str) -> None:
    """Unwrap the key as a session object, check that it matches its public key, and destroy the object.

    ``envelope`` is the wrapped private key, ``session_key`` is the symmetric key in the token that unwraps it, and
    ``new_key`` has the attributes and the expected public key.
    """
    trial = unwrapping.unwrap_temporarily(session_key, envelope, new_key)
    try:
        _require_possession(trial, new_key.public_key, key_id)
    finally:
        trial.handle.destroy()


def _require_possession(key: TokenObject, public_key: bytes, key_id: str) -> None:
    """Raise WrongKeyRecovered unless a private key on a token matches ``public_key``.

    The token must decrypt a fresh random challenge with the key, or perform a key agreement with it.
    """
    try:
        challenge, expected = possession.generate_challenge(public_key, key_id)
        answer = possession.answer_challenge(card.as_private_key(key), key_id, challenge)
        possession.check_answer(expected, answer)
    except (PossessionNotProven, TokenError, FormatError) as error:
        raise WrongKeyRecovered(
            f"the key that was unwrapped in the token is not the key {key_id[:16]}...: it fails a challenge with that "
            "public key"
        ) from error
