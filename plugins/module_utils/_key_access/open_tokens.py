# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tokens of one task, open: their libraries locked for other processes, each found, and logged in to once.

The locks come first, since a library may already look at its tokens when it starts, and in one order, so that two tasks
never wait for each other. All tokens are found before the first login. A wrong PIN ends the task; it was tried once.
"""

from __future__ import annotations

import contextlib
import hmac
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    HalvesDiffer,
    KeyExists,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    TokenAmbiguous,
    TokenError,
    TokenMissing,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import token_halves
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import calls, key_pairs, objects, session
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Pair
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

#: Labels of what is no key yet, or no more.
_LEFTOVERS = (objects.UNFINISHED, objects.REMOVED)
_TOKEN_PARTS = ("token", "manufacturer", "model", "serial")


@dataclass(frozen=True)
class Asked:
    """A key on a token that a task names.

    Attributes:
        key: the reference as the user wrote it, for messages and look-ups.
        uri: the same, parsed.
        pin: the user PIN.
    """

    key: str
    uri: TokenUri
    pin: str = field(repr=False)


@dataclass
class OpenToken:
    """A token that is logged in to.

    Attributes:
        library: path of its library.
        facts, token: as it says of itself.
        pin: that it is logged in to with.
        asked: the keys of the task that are on it.
        session: writable, with the user logged in.
        objects: those with labels or IDs of the task in full, or all.
        leftovers: what is no key yet, or no more; nothing works with them.
    """

    library: str
    facts: TokenFacts
    token: Any = field(repr=False)
    pin: str = field(repr=False)
    asked: list[Asked] = field(default_factory=list)
    session: Any = None
    objects: list[TokenObject] = field(default_factory=list, repr=False)
    leftovers: list[TokenObject] = field(default_factory=list, repr=False)

    @cached_property
    def copies(self) -> bool:
        """Whether the token copies objects; cards do not, and keep what is made in a session."""
        return calls.copies_objects(self.library)

    @cached_property
    def has_fixed_labels(self) -> bool:
        """Whether the token neither copies nor changes objects, like AWS CloudHSM."""
        return not self.copies and not calls.sets_attributes(self.library)

    def survey(self, in_full: bool = False) -> None:
        """Read the objects, in one pass.

        Args:
            in_full: every object, since any may be evidence about a key.

        Raises:
            TokenError: the token fails.
        """
        labels = None
        # A key that is identified only by its ID may have any label.
        if not in_full and all(key.uri.label is not None for key in self.asked):
            labels = {str(key.uri.label) for key in self.asked}
            labels.update(_LEFTOVERS)

        with libraries.token_errors(f"reading the objects of the token {self.facts.label!r}"):
            present = objects.survey(self.session, labels)
        self.leftovers = [item for item in present if item.label in _LEFTOVERS]
        self.objects = [item for item in present if item.label not in _LEFTOVERS]

    def remove_leftovers(self) -> list[str]:
        """Destroy what is no key yet, or no more; warnings about what stays."""
        warnings = []
        for leftover in sorted(self.leftovers, key=lambda item: item.kind != "private_key"):
            others = [other for other in (*self.objects, *self.leftovers) if other is not leftover]
            key_pairs.mark_removed(leftover)
            try:
                token_halves.require_whole(leftover, others)
                key_pairs.destroy_object(leftover)
            except (TokenError, HalvesDiffer, KeyUnreadable) as error:
                warnings.append(
                    f"the token {self.facts.label!r} has a leftover entry {objects.REMOVED!r} (ID "
                    f"{leftover.object_id}), which happens when a card is pulled out while an object is being "
                    f"removed. It is harmless, and could not be removed: {error}"
                )
        return warnings

    def private(self, label: str | None) -> list[TokenObject]:
        """The private keys with this label; without one, all."""
        private_keys = [item for item in self.objects if item.kind == "private_key"]
        if label is None:
            return private_keys
        return [item for item in private_keys if item.label == label]

    def pair(self, private: TokenObject) -> Pair:
        """The private key with its public half, where the token has one."""
        for item in self.objects:
            if item.kind == "public_key" and item.object_id == private.object_id:
                return Pair(private, item)
        return Pair(private, None)

    def key(self, uri: TokenUri) -> Pair | None:
        """The key that the URI names, or None.

        Raises:
            KeyExists: its label belongs to a key with another ID.
            TokenAmbiguous: the token has several keys of this label.
        """
        matches = self.private(uri.label)
        if uri.object_id is not None:
            object_id = uri.object_id.hex()
            others = [private for private in matches if private.object_id != object_id]
            matches = [private for private in matches if private.object_id == object_id]
            if uri.label and others and not matches:
                raise KeyExists(
                    f"the label {uri.label!r} belongs to the key with the ID {others[0].object_id} on the token; "
                    "give that id=, or another object="
                )

        if not matches:
            return None
        if len(matches) > 1:
            raise TokenAmbiguous(
                f"the URI matches several keys; name one by its id=: {objects.tell_private_keys(matches)}"
            )
        return self.pair(matches[0])


class OpenTokens:
    """The tokens of one task; a context in which they are open."""

    def __init__(self, requested: Sequence[Asked], lock_directory: str | None, missing_ok: bool = False) -> None:
        """
        Args:
            asked: every key of the task that is on a token.
            lock_in: the state folder that holds the locks; None to take none (check mode makes no folder).
            missing_ok: a missing token is no error; in check mode the same run would have made it.
        """
        self._asked = requested
        self._lock_in = lock_directory
        self._missing_ok = missing_ok
        self._of: dict[str, OpenToken] = {}
        self._known: dict[tuple[str | None, ...], OpenToken] = {}
        self.all: list[OpenToken] = []
        self._stack = contextlib.ExitStack()

    def of(self, key: str) -> OpenToken | None:
        """The token of a key, by its reference; None when it is missing."""
        return self._of.get(key)

    def __enter__(self) -> OpenTokens:
        """Find, lock and log in.

        Raises:
            TokenError: a token is missing, or refuses; WrongPin among them.
            OptionError: two items disagree about the PIN of one token.
        """
        with contextlib.ExitStack() as stack:
            library_paths = [str(requested.uri.module_path) for requested in self._asked]
            stack.enter_context(libraries.locked(self._lock_in, library_paths))
            for requested in self._asked:
                with named(requested.key):
                    self._find(requested)
            for token in self.all:
                # Writable also for a task that only looks: what a probe makes are session objects.
                token.session = stack.enter_context(session.opened(token.token, token.pin, writable=True))
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *raised: object) -> None:
        """Log out and unlock."""
        self._stack.close()

    def _find(self, requested: Asked) -> None:
        try:
            token = self._find_token(requested.uri, requested.pin)
        except TokenMissing:
            if self._missing_ok:
                return
            raise

        if not hmac.compare_digest(token.pin.encode(), requested.pin.encode()):
            raise OptionError("pin: another item gives a different PIN for the same token; one of them is wrong")
        token.asked.append(requested)
        self._of[requested.key] = token

    def _find_token(self, uri: TokenUri, pin: str) -> OpenToken:
        path = str(uri.module_path)
        parts = {part: getattr(uri, part) for part in _TOKEN_PARTS}
        selector = (path, *parts.values())
        if selector in self._known:
            return self._known[selector]

        facts, handle = libraries.find(libraries.load(path), parts)
        # Two items may select one token with different URIs.
        for known in self.all:
            if known.library == path and known.facts.slot_id == facts.slot_id:
                self._known[selector] = known
                return known

        token = OpenToken(path, facts, handle, pin)
        self._known[selector] = token
        self.all.append(token)
        return token


@contextlib.contextmanager
def named(key: str) -> Iterator[None]:
    """Put the key's reference in front of every error."""
    try:
        yield
    except KeyopsError as error:
        raise type(error)(f"{key}: {error}") from error
