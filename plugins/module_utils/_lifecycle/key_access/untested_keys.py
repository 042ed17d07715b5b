# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note on the host that a key is being generated under its final label, and has not passed its tests yet.

After a kill, private_key tests the key, and nothing else uses it until then. A note names a label and not a key, so it
is never a reason to destroy one.
"""

from __future__ import annotations

import hashlib
import os

from ..._base.errors import TokenError
from ..._base.fs import safe_files
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._pki.tokens.library import TokenFacts


class UntestedKeys:
    """One token's notes in ``<state directory>/untested/``. A writer holds the lock of the token's library."""

    def __init__(self, state_dir: str, token: TokenFacts) -> None:
        """Select a token's notes; nothing is created yet."""
        self._directory = os.path.join(state_dir, "untested")
        self._token = token

    def __contains__(self, label: str) -> bool:
        """Return whether the key with this label, if there is one, awaits its tests."""
        return os.path.lexists(self._build_path(label))

    def add(self, label: str) -> None:
        """Note a label durably, before its key is generated."""
        safe_files.create_private_directory(self._directory)
        safe_files.write_new([safe_files.NewFile(self._build_path(label), b"")])

    def remove(self, label: str) -> None:
        """Remove a label's note, if it has one."""
        if label in self:
            safe_files.remove(self._build_path(label))

    def _build_path(self, label: str) -> str:
        name = f"{self._token.serial} {self._token.label} {label}"
        return os.path.join(self._directory, hashlib.sha256(name.encode()).hexdigest())


def explain(label: str) -> TokenError:
    """Return why a noted key is not used, with the remedy."""
    remedy = offer(f"run {APPLY.playbook}", "run", playbook="apply")
    return TokenError(
        f"an interrupted run has left the new key {label!r} untested", remedy + ", or private_key with this key"
    )
