# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the tokens of one task: lock their libraries against other processes, find each token, and log in once.

The locks are taken first, because a library may access its tokens when it starts, and in a fixed order, to prevent
deadlocks. All tokens are found before the first login. A wrong PIN fails the task after one attempt.
"""

from __future__ import annotations

import contextlib
import hmac
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

from ..._base.errors import KeyExists, KeyopsError, OptionError, TokenAmbiguous, TokenError, TokenMissing
from ..._base.locations.uri import TokenUri
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._pki.keys import token_label_pairs
from ..._pki.tokens import capabilities, new_objects, objects, session
from ..._pki.tokens import library as libraries
from ..._pki.tokens.capabilities import Capabilities
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.library import TokenFacts
from ..._pki.tokens.objects import TokenObject
from . import untested_keys
from .leftover_notes import LeftoverNotes

if TYPE_CHECKING:
    from ..._pki.tokens.softhsm_owners import ExcludedOwner

#: The labels of objects whose creation or removal was interrupted.
_LEFTOVER_LABELS = (objects.UNFINISHED, objects.REMOVED)
_TOKEN_PARTS = ("token", "manufacturer", "model", "serial")


@dataclass(frozen=True)
class RequestedKey:
    """A key on a token that a task refers to.

    Attributes:
        key: The reference as the user wrote it, for messages and look-ups.
        pin: The user PIN.
    """

    key: str
    uri: TokenUri
    pin: str = field(repr=False)


@dataclass
class OpenToken:
    """A token with a logged-in session.

    Attributes:
        library: The path of its PKCS#11 library.
        facts: The token's description of itself.
        requested_keys: The task's keys on this token.
        session: A writable session.
        objects: The objects that ``read_objects`` has read.
        leftovers: The objects with a temporary label, unless the task names that label. They are never used as keys.
        unproven_keys: The private keys among them that a clean-up has found no reason to destroy.
        state_dir: The state directory in which the library is locked, if it is.
    """

    library: str
    facts: TokenFacts
    token: Any = field(repr=False)
    pin: str = field(repr=False)
    requested_keys: list[RequestedKey] = field(default_factory=list)
    session: Any = None
    objects: list[TokenObject] = field(default_factory=list, repr=False)
    leftovers: list[TokenObject] = field(default_factory=list, repr=False)
    unproven_keys: list[TokenObject] = field(default_factory=list, repr=False)
    state_dir: str | None = None

    @property
    def notes(self) -> LeftoverNotes:
        """The host's notes about the temporary labels on this token."""
        if self.state_dir is None:
            raise AssertionError("a token is changed only under its lock")
        return LeftoverNotes(self.state_dir, self.facts)

    @cached_property
    def capabilities(self) -> Capabilities:
        """What the token can do. Asking changes nothing on it."""
        return capabilities.read(self.library, self.token)

    @cached_property
    def _excluded_owner(self) -> ExcludedOwner | None:
        """The user who owns the token, if that user could not read a file that this user creates in it."""
        if self.facts.model != "SoftHSM v2":
            return None
        from ..._pki.tokens import softhsm_owners

        return softhsm_owners.inspect(self.library, self.facts.serial)

    @contextlib.contextmanager
    def write_as_owner(self) -> Iterator[None]:
        """Create files as the token's owner in the block, if that is necessary and possible."""
        owner = self._excluded_owner
        if owner is None or owner.identity is None:
            yield
            return
        from ..._base.fs import file_identity

        with file_identity.assumed(owner.identity):
            yield

    @cached_property
    def ownership_problem(self) -> TokenError | None:
        """Why this user must not add keys or certificates to the token, with the remedy; or None."""
        is_rehearsal = all(str(key.uri.label).startswith(objects.REHEARSAL) for key in self.requested_keys)
        if is_rehearsal:  # it removes all that it adds
            return None
        if self._excluded_owner is None or self._excluded_owner.identity is not None:
            return None
        owner = self._excluded_owner.name
        directory = self._excluded_owner.unwritable_directory
        if directory is not None:
            remedy = offer(f"Make {owner} the owner of that directory, with the permission to write to it", "correct")
            return TokenError(
                f"the SoftHSM2 token {self.facts.label!r} belongs to the user {owner}, so new keys and certificates "
                f"are stored as {owner}, but that user cannot create files in its directory {directory}",
                remedy,
            )
        remedy = offer(f"Run as that user, with ansible_become: true and ansible_become_user: {owner!r}", "correct")
        return TokenError(
            f"the SoftHSM2 token {self.facts.label!r} belongs to the user {owner}, who could not read a key or "
            f"certificate that another user writes to it, and this task cannot create files there as {owner}",
            remedy,
        )

    def require_owner_access(self) -> None:
        """Raise TokenError if a new key or certificate would be hidden from the user who owns the token."""
        if self.ownership_problem:
            raise self.ownership_problem

    def read_objects(self, in_full: bool = False) -> None:
        """Read the token's objects in one pass; raise TokenError if the token fails.

        Args:
            in_full: Read the details of all objects, not only of the task's keys: any may show how a key is used.
        """
        labels = None
        # A key that is identified only by its ID may have any label.
        if not in_full and all(key.uri.label is not None for key in self.requested_keys):
            labels = {str(key.uri.label) for key in self.requested_keys}
            labels.update(_LEFTOVER_LABELS)

        with libraries.token_errors(f"reading the objects of the token {self.facts.label!r}"):
            present = objects.survey(self.session, labels)
            self._store_objects(token_label_pairs.attach_public_keys(present))

    def reread_objects(self, object_ids: Collection[str]) -> None:
        """Update a full reading after a change to the objects with these IDs; raise TokenError if the token fails.

        All objects are read if one has no ID, or if the token changes objects in place, which may affect their IDs.
        """
        if not all(object_ids) or not self.capabilities.can_copy or self.capabilities.relabelling == "by_id":
            self.read_objects(in_full=True)
            return

        present = [item for item in (*self.objects, *self.leftovers) if item.object_id not in object_ids]
        with libraries.token_errors(f"reading the objects of the token {self.facts.label!r}"):
            for object_id in sorted(set(object_ids)):
                present += objects.read_by_id(self.session, object_id)
        self._store_objects(present)

    def _store_objects(self, present: list[TokenObject]) -> None:
        named = {key.uri.label for key in self.requested_keys}
        leftover_labels = {item.label for item in present if item.has_temporary_label} - named
        self.leftovers = [item for item in present if item.label in leftover_labels]
        self.objects = [item for item in present if item.label not in leftover_labels]

    def list_private_keys(self, label: str | None) -> list[TokenObject]:
        """Return the private key objects with this label, or all of them for None."""
        private_keys = [item for item in self.objects if item.kind == "private_key"]
        if label is None:
            return private_keys
        return [item for item in private_keys if item.label == label]

    def get_pair(self, private: TokenObject) -> Pair:
        """Return a private key object paired with its public key object, if there is one.

        That has the same ID. If the ID is empty, it must have the same label and the private key's own public key.
        """
        for item in self.objects:
            if item.kind != "public_key" or item.object_id != private.object_id:
                continue
            is_same_key = private.public_key is not None and item.public_key == private.public_key
            if private.object_id or (is_same_key and item.label == private.label):
                return Pair(private, item)
        return Pair(private, None)

    def find_key(self, uri: TokenUri) -> Pair | None:
        """Return the result of ``select_key`` for use; raise TokenError if a killed run has left the key untested."""
        pair = self.select_key(uri)
        if pair and self.state_dir and pair.private.label in untested_keys.UntestedKeys(self.state_dir, self.facts):
            raise untested_keys.explain(pair.private.label)
        return pair

    def select_key(self, uri: TokenUri) -> Pair | None:
        """Return the key pair that a PKCS#11 URI identifies, or None.

        Raises:
            KeyExists: The label belongs to a key with another ID.
            TokenAmbiguous: Several keys match.
        """
        matches = self.list_private_keys(uri.label)
        if uri.object_id is not None:
            object_id = uri.object_id.hex()
            others = [private for private in matches if private.object_id != object_id]
            matches = [private for private in matches if private.object_id == object_id]
            if uri.label and others and not matches:
                remove = offer("remove id= from the URI", "correct")
                raise KeyExists(
                    f"the label {uri.label!r} belongs to the key with the ID {others[0].object_id} on the token",
                    "if that key has replaced this one, or the item has shared_hsm, "
                    + remove
                    + ". Otherwise give that id=, or another object=",
                )

        if not matches:
            return None
        if len(matches) > 1:
            finish = offer(f"If a rotation was interrupted, finish it with {APPLY.playbook}", "run", playbook="apply")
            raise TokenAmbiguous(
                "the URI matches several keys",
                finish + f"; otherwise {objects.advise_selection(matches)}: {objects.describe_private_keys(matches)}",
            )
        return self.get_pair(matches[0])


class OpenTokens:
    """A context manager that keeps the tokens of one task open."""

    def __init__(self, requested: Sequence[RequestedKey], lock_directory: str | None, missing_ok: bool = False) -> None:
        """Prepare to open the tokens that hold the requested keys.

        Args:
            lock_directory: The state directory with the locks, or None to take none (check mode creates nothing).
            missing_ok: Ignore a token that is missing or has no user PIN yet; in check mode, the same run might have
                initialized it.
        """
        self._requested_keys = requested
        self._lock_directory = lock_directory
        self._missing_ok = missing_ok
        self._by_key: dict[str, OpenToken] = {}
        self._by_selector: dict[tuple[str | None, ...], OpenToken] = {}
        self.all: list[OpenToken] = []
        self._stack = contextlib.ExitStack()

    def get_token(self, key: str) -> OpenToken | None:
        """Return the token for a requested key's PKCS#11 URI, or None if the token is missing."""
        return self._by_key.get(key)

    def __enter__(self) -> OpenTokens:
        """Lock the PKCS#11 libraries against other runs, find the tokens, and log in.

        Raises:
            TokenError: A token is missing or refuses, for example with WrongPin.
            OptionError: Two keys give different PINs for one token.
        """
        with contextlib.ExitStack() as stack:
            library_paths = [str(requested.uri.module_path) for requested in self._requested_keys]
            stack.enter_context(libraries.locked(self._lock_directory, library_paths))
            for requested in self._requested_keys:
                with key_in_errors(requested.key):
                    self._register_key(requested)
            for token in self.all:
                # Even a read-only task needs a writable session, because probes create session objects.
                token.session = stack.enter_context(session.opened(token.token, token.pin, writable=True))
                stack.enter_context(new_objects.registered(token.session, token.write_as_owner))
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *raised: object) -> None:
        """Log out and unlock."""
        self._stack.close()

    def _register_key(self, requested: RequestedKey) -> None:
        """Find the token that a key's URI selects, and add the key to the list of the task's keys on that token."""
        try:
            token = self._find_token(requested.uri, requested.pin)
        except TokenMissing:
            if self._missing_ok:
                return
            raise
        if self._missing_ok and token.facts.awaits_user_pin:
            self.all = [other for other in self.all if other is not token]
            return

        if not hmac.compare_digest(token.pin.encode(), requested.pin.encode()):
            raise OptionError("pin: another item gives a different PIN for the same token; one of them is wrong")
        token.requested_keys.append(requested)
        self._by_key[requested.key] = token

    def _find_token(self, uri: TokenUri, pin: str) -> OpenToken:
        """Return the token that a URI selects, with one instance per library and slot."""
        path = str(uri.module_path)
        parts = {part: getattr(uri, part) for part in _TOKEN_PARTS}
        selector = (path, *parts.values())
        if selector in self._by_selector:
            return self._by_selector[selector]

        facts, handle = libraries.find(libraries.load(path), parts)
        # Two items may select one token with different URIs.
        for known in self.all:
            if known.library == path and known.facts.slot_id == facts.slot_id:
                self._by_selector[selector] = known
                return known

        token = OpenToken(path, facts, handle, pin, state_dir=self._lock_directory)
        self._by_selector[selector] = token
        self.all.append(token)
        return token


@contextlib.contextmanager
def key_in_errors(key: str) -> Iterator[None]:
    """Prefix the message of any KeyopsError with the key's path or URI."""
    try:
        yield
    except KeyopsError as error:
        raise type(error)(f"{key}: {error.cause}", error.remedy) from error
