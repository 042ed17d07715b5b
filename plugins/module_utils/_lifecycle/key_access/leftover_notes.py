# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note on the host why a key with a temporary label may be destroyed, in case the run is interrupted.

A label alone proves nothing: any program can set it, and a YubiHSM can fall back to a key's first label. So each
temporary label ends in a random tag, which is noted before any key has it. The note is removed when the work is done,
or by the next clean-up. A lost or damaged note only keeps a key.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from collections.abc import Collection, Iterator

from ..._base.fs import safe_files
from ..._pki.tokens import objects
from ..._pki.tokens.library import TokenFacts
from .removal_reasons import Reason


def build_token_prefix(token: TokenFacts) -> str:
    """Return the 20 hex digits with which the names of a token's notes begin."""
    return hashlib.sha256(f"{token.serial} {token.label}".encode()).hexdigest()[:20]


class LeftoverNotes:
    """One token's notes in ``<state directory>/leftovers/``. The caller holds the lock of the token's library."""

    def __init__(self, state_dir: str, token: TokenFacts) -> None:
        """Select a token's notes; nothing is created yet."""
        self._directory = os.path.join(state_dir, "leftovers")
        self._prefix = build_token_prefix(token)

    @contextlib.contextmanager
    def reserve_label(self, stem: str, reason: Reason) -> Iterator[str]:
        """Yield a new temporary label. If the block does not complete, a later run may destroy the keys that have it.

        Args:
            stem: ``objects.UNFINISHED`` or ``objects.REMOVED``.
        """
        label = f"{stem}-{os.urandom(objects.TAG_BYTES).hex()}"
        safe_files.create_private_directory(self._directory)
        safe_files.write_new([safe_files.NewFile(self._build_path(label), reason.name.encode())])
        yield label
        self.remove(label)

    def read_reason(self, label: str) -> Reason | None:
        """Return the noted reason to destroy the keys with this label, or None."""
        note = safe_files.read_existing(self._build_path(label))
        if note is None:
            return None
        return Reason.__members__.get(note.content.decode(errors="replace"))

    def remove(self, label: str) -> None:
        """Remove a label's note, if it has one."""
        safe_files.remove(self._build_path(label))

    def remove_all_but(self, labels: Collection[str]) -> None:
        """Remove the token's notes, except those of these labels."""
        if not os.path.isdir(self._directory):
            return
        needed = {self._build_path(label) for label in labels}
        for name in os.listdir(self._directory):
            path = os.path.join(self._directory, name)
            if name.startswith(self._prefix) and path not in needed:
                safe_files.remove(path)

    def _build_path(self, label: str) -> str:
        return os.path.join(self._directory, self._prefix + objects.split_label(label)[1])
