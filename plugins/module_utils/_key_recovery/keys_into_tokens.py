# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that go back into tokens: the places of key_recovery.py that are on tokens, and the one-time keys in them.

- A key from a token is unwrapped in the token, with the one-time key that the token made for the request. A key that
  was archived from a file is wrapped here, to the same one-time key, and goes the same way in.
- It is first unwrapped as an object of the session, and must answer a fresh challenge to the public key that was asked
  for: only then it is the right key. The token's own object is made after all keys of the task have shown that.
- It comes back sensitive and, unless asked otherwise, not extractable, under the label that it is given or had.
- What a token was killed over while it wrote the key is not the key: it is never worked with, and goes when the key is
  written again.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmError,
    FormatError,
    KeyExists,
    KeyReferenceError,
    OpenError,
    OptionError,
    PossessionNotProven,
    TokenError,
    WrongKeyRecovered,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import (
    Asked,
    OpenToken,
    OpenTokens,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import (
    identity,
    possession,
    reference,
    token_halves,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import TokenItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_recovery import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.approved_keys import Wrapped
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import (
    card,
    key_pairs,
    leftovers,
    objects,
    session,
    unwrapping,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import uri as uris
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.unwrapping import Envelope, NewKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

try:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
except ImportError as error:
    note_missing_library(error)


@dataclass(frozen=True)
class _Place:
    """One item: where its key goes."""

    item: KeyItem = field(repr=False)
    uri: TokenUri
    token: OpenToken


@dataclass(frozen=True)
class _Ready:
    """A key that has shown in the session that it is the right one."""

    envelope: Envelope = field(repr=False)
    session_key: Any = field(repr=False)
    new: NewKey


class TokenPlaces:
    """The items of ``keys`` that are on tokens, until the tokens are closed."""

    def __init__(self, items: list[KeyItem], tokens: OpenTokens) -> None:
        self._tokens = tokens
        for token in tokens.all:
            token.objects = objects.survey(token.session)  # all objects, because keys are looked up by key ID

        self._places: dict[str, _Place] = {}
        for item in items:
            target_token = tokens.of(_make_name(item))
            if target_token is None:
                raise AssertionError("a missing token is an error where keys are recovered")
            self._places[item["key_id"]] = _Place(item, uris.parse(item["key"]), target_token)

        self._ready: dict[str, _Ready] = {}
        self.warnings: list[str] = []

    def has_key(self, key_id: str) -> bool:
        """Whether the token has the key, under the label that is asked for.

        Raises:
            KeyExists: it has another key of this label, or this key under another label.
            HalvesDiffer: what looks like this key has only its public half.
            KeyUnreadable: somebody else's object with this public half is not whole.
        """
        target = self._places[key_id]
        matching = [key for key in _list_private_keys(target, key_id) if key.key_id == key_id]
        if not matching:
            if target.uri.label is not None:
                self._require_free(target, key_id, target.uri.label)
            return False

        if target.uri.label not in (None, matching[0].label):
            raise KeyExists(
                f"{target.item['key']}: the token already has this key, as {matching[0].label!r}; a second copy is not "
                "created"
            )
        for key in matching:
            token_halves.prove(key)
        return True

    def prove(self, key_id: str, request: RecoveryRequest, wrapped: Wrapped, record: Record) -> None:
        """Unwrap a key from a token, for a trial, and see that it is the right one.

        Raises:
            OpenError: no agent's session key unwraps it.
            WrongKeyRecovered: it is another key.
        """
        target = self._places[key_id]
        new_key = self._make_trial_key(key_id, record)
        envelope = Envelope(wrapped.wrapping, wrapped.blob)
        ephemeral_key = unwrapping.find_one_time_key(target.token.objects, request.token_key)

        problems = []
        for agent, encrypted_key in wrapped.session_keys:
            try:
                session_key = unwrapping.unwrap_session_key(ephemeral_key.handle, encrypted_key, request.token_key_hash)
                _try(envelope, session_key, new_key, key_id)
            except OpenError as error:
                problems.append(f"agent {agent!r}: {error}")
            else:
                self._ready[key_id] = _Ready(envelope, session_key, self._add_label(key_id, new_key, record))
                return
        raise OpenError(f"the key cannot be unwrapped in the token {target.token.facts.label!r}: {'; '.join(problems)}")

    def take_in(self, key_id: str, request: RecoveryRequest, key: PrivateKey, record: Record) -> None:
        """The same for a key that was archived from a file: its plaintext is in this process, as the file's was.

        Raises:
            OpenError: the token unwraps it in no way that is known here.
        """
        target = self._places[key_id]
        new_key = self._make_trial_key(key_id, record)
        ephemeral_key = unwrapping.find_one_time_key(target.token.objects, request.token_key)
        pkcs8 = key_file.to_cryptography(key).private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())

        problems = []
        for wrapping in wrapped_key_open.WRITABLE:
            secret = os.urandom(32)
            encrypted_key = wrapped_key_open.encrypt_to_token(secret, request.token_key, request.token_key_hash)
            session_key = unwrapping.unwrap_session_key(ephemeral_key.handle, encrypted_key, request.token_key_hash)
            envelope = Envelope(wrapping, wrapped_key_open.wrap(secret, wrapping, pkcs8))
            try:
                _try(envelope, session_key, new_key, key_id)
            except OpenError as error:
                problems.append(str(error))
            else:
                self._ready[key_id] = _Ready(envelope, session_key, self._add_label(key_id, new_key, record))
                return
        raise OpenError(
            f"the key cannot be imported into the token {target.token.facts.label!r}: {'; '.join(problems)}"
        )

    def write(self, key_id: str) -> None:
        """Make the token's own object of a key that has shown that it is the right one.

        Raises:
            TokenError: the token refuses, or made it otherwise; nothing is left of it.
        """
        target = self._places[key_id]
        verified = self._ready[key_id]

        # Remove what an interrupted run left behind; as always, the private key first.
        for leftover in target.token.objects:
            if _is_part(leftover, target, key_id):
                key_pairs.destroy_object(leftover)
                self.warnings.append(
                    f"{target.item['key']}: the token had only a part of the key {leftover.label!r}, because an "
                    "earlier run was interrupted while writing the key; that part was removed, and the key recovered "
                    "again"
                )
        for leftover in target.token.objects:
            is_own_public_key = leftover.kind == "public_key" and leftover.key_id == key_id
            if is_own_public_key and leftover.object_id == verified.new.object_id.hex():
                key_pairs.destroy_object(leftover)

        unwrapping.restore(
            target.token.session,
            verified.session_key,
            verified.envelope,
            verified.new,
            check=lambda created: _require_answer(created, verified.new.public_key, key_id),
        )

    def remove_one_time_keys(self, token_key: bytes | None) -> None:
        """Remove the request's one-time key, and those of requests whose time is over."""
        for token in self._tokens.all:
            unwrapping.remove_one_time_keys(token.objects, times.now(), token_key)

    def _add_label(self, key_id: str, new_key: NewKey, record: Record) -> NewKey:
        """With its label. Only here, when the revision has shown that it is true: a forged one names what it likes."""
        target = self._places[key_id]
        label = target.uri.label or _read_archived_label(record)
        if label is None:
            raise OptionError(
                f"key: {target.item['key']}: name the key by object=; it was archived from a file, so it has no label"
            )
        self._require_free(target, key_id, label)
        return replace(new_key, label=label)

    def _make_trial_key(self, key_id: str, record: Record) -> NewKey:
        target = self._places[key_id]
        algorithm = identity.algorithm_of(record.public_key)
        if not algorithm.startswith(("rsa-", "ec-p")):
            raise AlgorithmError(
                f"key {key_id[:16]}... is of the type {algorithm}, which tokens cannot unwrap; recover it into a file"
            )
        object_id = _make_object_id(target, key_id)
        extractable = bool(target.item["extractable"])
        return NewKey(record.usage, algorithm, record.public_key, key_id[:16], object_id, extractable)

    def _require_free(self, target: _Place, key_id: str, label: str) -> None:
        used_labels = {key.label for key in _list_private_keys(target, key_id)}
        for other_id, verified in self._ready.items():
            if self._places[other_id].token is target.token:
                used_labels.add(verified.new.label)
        if label in used_labels:
            raise KeyExists(
                f"{target.item['key']}: the token has, or is about to receive, another key {label!r}, which is not "
                "overwritten; give another object="
            )


@contextmanager
def opened(items: list[KeyItem], lock_in: str | None) -> Iterator[TokenPlaces]:
    """The items of ``keys`` that are on tokens, with their tokens open.

    Args:
        lock_in: the state folder, when keys will be written.

    Raises:
        OptionError, KeyReferenceError, TokenError, WrongPin: naming the item.
    """
    with OpenTokens([ask_for(item) for item in items], lock_in) as tokens:
        yield TokenPlaces(items, tokens)


def ask_for(item: TokenItem) -> Asked:
    """An item on a token; without a label it is looked for by its key ID."""
    uri = uris.parse(item["key"])
    lacks_token = uri.token is None and uri.serial is None
    if uri.label is not None or uri.module_path is None or lacks_token:
        uri = reference.parse(item["key"]).uri  # the usual checks of a key reference apply
    pin = session.choose_pin(item["pin"], uri)
    name = _make_name(item)
    return Asked(name, replace(uri, label=uri.label or name), pin)


def _make_object_id(target: _Place, key_id: str) -> bytes:
    return target.uri.object_id or bytes.fromhex(key_id)[:20]


def _list_private_keys(target: _Place, key_id: str) -> list[TokenObject]:
    """Return the token's private keys, without the leftovers of an interrupted write of this key."""
    private_keys = [key for key in target.token.objects if key.kind == "private_key"]
    return [key for key in private_keys if not _is_part(key, target, key_id)]


def _is_part(item: TokenObject, target: _Place, key_id: str) -> bool:
    """Whether it is what an ended run left of this key's private half: without numbers, and with the ID that it gets.

    Somebody else's unfinished object stays, and so does everything that could be a key.
    """
    return leftovers.is_part(item) and item.object_id == _make_object_id(target, key_id).hex()


def _make_name(item: TokenItem) -> str:
    return f"{item['key']} ({item['key_id'][:16]}...)"


def _read_archived_label(record: Record) -> str | None:
    """The label under which the key was archived. Only the record says it, so it is no more than a name."""
    try:
        if not reference.is_token(record.place):
            return None
        return reference.parse(record.place).uri.label
    except KeyReferenceError:
        return None


def _try(envelope: Envelope, session_key: Any, new_key: NewKey, key_id: str) -> None:
    trial = unwrapping.unwrap_for_a_trial(session_key, envelope, new_key)
    try:
        _require_answer(trial, new_key.public_key, key_id)
    finally:
        trial.handle.destroy()


def _require_answer(key: TokenObject, public_key: bytes, key_id: str) -> None:
    """Raise WrongKeyRecovered unless the key decrypts, or agrees on, what was made for its public key just now."""
    try:
        challenge, expected = possession.make_challenge(public_key, key_id)
        answer = possession.answer_challenge(card.make_usable(key), key_id, challenge)
        possession.check_answer(expected, answer)
    except (PossessionNotProven, TokenError, FormatError) as error:
        raise WrongKeyRecovered(
            f"the key that was unwrapped in the token is not the key {key_id[:16]}...: it fails a challenge with that "
            "public key"
        ) from error
