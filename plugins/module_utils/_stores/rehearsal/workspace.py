# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The labels and the state directory of one rehearsal, and their removal.

A rehearsal has a random tag. Its directory, ``<state directory>/rehearsals/<token><tag>``, is created before any object
has that tag in its label, and is removed after the last such object. So the directory proves that this host generated
those keys for a test, also after a kill. A label alone proves nothing.

The caller holds the lock of the token's library in the host's real state directory.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..._base import messages
from ..._base.errors import KeyopsError, TokenError
from ..._base.fs import safe_directories, safe_files
from ..._base.locations import uri
from ..._lifecycle.key_access import key_removal
from ..._lifecycle.key_access.leftover_notes import build_token_prefix
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey
from ..._lifecycle.key_access.removal_evidence import RehearsalKey
from ..._pki.tokens import deviations, key_pairs, leftovers, objects
from ..._pki.tokens import library as libraries
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.library import TokenFacts, token_errors
from ..._pki.tokens.objects import TokenObject
from ..tokens import destruction, switch_notes

LABEL_PREFIX = objects.REHEARSAL


@dataclass(frozen=True)
class Workspace:
    """Where one rehearsal keeps its keys and its state.

    Attributes:
        library: The path of the token's PKCS#11 library.
        host_state_dir: The host's real state directory.
    """

    library: str
    facts: TokenFacts
    pin: str = field(repr=False)
    host_state_dir: str
    tag: str = field(default_factory=lambda: os.urandom(objects.TAG_BYTES).hex())

    @property
    def state_dir(self) -> str:
        """The state directory that the stores get in place of the host's."""
        return os.path.join(self.host_state_dir, "rehearsals", build_token_prefix(self.facts) + self.tag)

    @property
    def key(self) -> str:
        """The URI of the test key. The labels of its successor and its predecessor contain the tag too."""
        return uri.build_key_uri(self.library, self.facts.serial, self.facts.label, LABEL_PREFIX + self.tag, "")

    @property
    def nonce(self) -> str:
        """The nonce for a recovery request, which puts the tag in the label of the request's ephemeral key."""
        return self.tag.ljust(32, "0")

    def list_noted_tags(self) -> list[str]:
        """Return the tags of this host's unfinished rehearsals on the token."""
        parent = os.path.dirname(self.state_dir)
        if not os.path.isdir(parent):
            return []
        pattern = re.compile(f"{build_token_prefix(self.facts)}([0-9a-f]{{{2 * objects.TAG_BYTES}}})")
        matches = [pattern.fullmatch(name) for name in sorted(os.listdir(parent))]
        return [match[1] for match in matches if match]

    def create(self) -> None:
        """Create the directory, durably."""
        safe_files.create_private_directory(self.state_dir)

    def reset_library(self) -> None:
        """Load a library anew if one step leaves it unfit for the next. Each real step has a process of its own."""
        for _facts, token in libraries.list_tokens(libraries.load(self.library)):
            known = deviations.find(token)
            if known.repeats_handles or known.blocks_after_refused_decryption:
                libraries.unload(self.library)
                return

    @contextlib.contextmanager
    def open_token(self) -> Iterator[OpenToken]:
        """Log in to the token, and read its objects."""
        self.reset_library()
        requested = RequestedKey(self.key, uri.parse_key(self.key), self.pin)
        with token_errors(f"using the token {self.facts.label!r}"), OpenTokens([requested], None) as tokens:
            (token,) = tokens.all
            token.state_dir = self.state_dir
            token.read_objects(in_full=True)
            yield token

    def clear_token(self) -> None:
        """Destroy the rehearsal's objects, or raise TokenError."""
        try:
            with self.open_token() as token:
                self._destroy_objects(token)
        except KeyopsError as error:
            raise TokenError(
                f"rehearse: test keys ({LABEL_PREFIX}{self.tag}) may remain on the token {self.facts.label!r}: "
                f"{error}. Correct that and rehearse again, which removes them"
            ) from error

    def remove(self) -> None:
        """Destroy the rehearsal's objects, and only then the directory that permits that."""
        self.clear_token()
        try:
            shutil.rmtree(self.state_dir)
        except OSError as error:
            raise safe_directories.explain_error(error, self.state_dir) from error

    def _destroy_objects(self, token: OpenToken) -> None:
        leftovers.remove_empty_keys(token.session)
        with messages.hold():  # What this keeps is another run's, or is reported below.
            destruction.remove_leftovers(token)
        token.read_objects(in_full=True)

        private_keys = [item for item in self._list_objects(token) if item.kind == "private_key"]
        for key in private_keys:
            if key.key_id:
                switch_notes.remove(token, key.key_id)
        for key in private_keys:
            key_id = key.key_id or ""
            permit = key_removal.grant(key_id, [RehearsalKey(key_id, self.tag)])
            if permit is not None:
                destruction.destroy_key(token, permit, Pair(key, None))

        token.read_objects(in_full=True)  # Some tokens delete a public key with its private key.
        for item in self._list_objects(token):
            if item.kind != "private_key":
                key_pairs.destroy_object(item)

        token.read_objects(in_full=True)
        drafts = [item for item in token.leftovers if token.notes.read_reason(item.label)]
        remaining = [item.label for item in (*self._list_objects(token), *drafts)]
        if remaining:
            raise TokenError(f"it does not destroy {', '.join(remaining)}")

    def _list_objects(self, token: OpenToken) -> list[TokenObject]:
        return [item for item in token.objects if item.label.startswith("keyops-") and self.tag in item.label]
