# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the public files that this collection accumulates, so that they use up no limit of a search.

A host's *history* is the records of its CAs, the certificates and CSRs in its state directory, and the certificates
and CSRs of replaced keys (docs/formats.md). It only ever grows. Invariants:

- Every such file is still searched for private keys. One that has a key, or anything unreadable, is an ordinary file.
- A name alone proves nothing: it must be the name that this collection derives from the file's content.
- History is evidence of a key's usage, so a search returns as much of it as fits after all other results.
"""

from __future__ import annotations

import heapq
import os
import re
from collections.abc import Collection
from typing import NamedTuple

from ..._base.errors import FormatError
from ..._base.formats import canonical
from ..._base.locations.location import build_predecessor_name
from ..keys import certificate_parts, identity
from ..usage.directory_walk import File
from .found_keys import Contents

_CA_DIRECTORY = re.compile(r"(.*/[0-9a-f]{16})/(?:issued|revoked)", re.S)
#: Each name in the history has at least the beginning of a key ID or of another digest.
_DIGEST = re.compile(r"[0-9a-f]{16}")
#: The memory for the history, of which the oldest part is only counted.
_MAX_BYTES = 64 * 1024 * 1024


class OldCertificate(NamedTuple):
    """A certificate or CSR in the history. Instances sort by the time at which their file was written."""

    modified: float
    path: str
    key_id: str
    kind: str
    der: bytes


def is_ca_directory(path: str) -> bool:
    """Return whether a CA records its certificates or its revocations in this directory (_pki/ca/ca_records.py)."""
    match = _CA_DIRECTORY.fullmatch(path)
    return match is not None and os.path.isdir(os.path.join(match[1], "revoked"))


class History:
    """The history that one search has found.

    Attributes:
        count: The number of certificates and CSRs that were set aside, including those that are no longer in memory.
    """

    def __init__(self, state_dir: str | None) -> None:
        """Start an empty history. ``state_dir`` is the state directory, without symbolic links."""
        self._state_dir = state_dir
        self._heap: list[OldCertificate] = []
        self._stored_bytes = 0
        self.count = 0

    def set_aside(self, file: File, contents: Contents) -> bool:
        """Remember a file's first certificate or CSR if it is history, and return whether it is."""
        if not contents.certificates or contents.keys or contents.problems or contents.has_encrypted_parts:
            return False
        if not _DIGEST.search(os.path.basename(file.path)):
            return False
        der = contents.certificates[0]
        try:
            parts = certificate_parts.read(der, tolerant=True)
            key_id = identity.key_id(parts.public_key)
        except FormatError:  # the search reports it, as it does for any other file
            return False
        if not self._has_derived_name(file, key_id, der):
            return False

        self.count += 1
        self._stored_bytes += len(der) + len(file.path)
        heapq.heappush(self._heap, OldCertificate(file.status.st_mtime, file.path, key_id, parts.kind, der))
        while self._stored_bytes > _MAX_BYTES:
            oldest = heapq.heappop(self._heap)
            self._stored_bytes -= len(oldest.der) + len(oldest.path)
        return True

    def list_by_importance(self, found_key_ids: Collection[str]) -> list[OldCertificate]:
        """Return the history of the private keys that were found, and then the rest; each with the newest first."""
        return sorted(self._heap, key=lambda old: (old.key_id in found_key_ids, old), reverse=True)

    def _has_derived_name(self, file: File, key_id: str, der: bytes) -> bool:
        """Return whether this collection would keep the certificate or CSR of this key at the file's path."""
        name = os.path.basename(file.path)
        if name.endswith(build_predecessor_name("", key_id)):
            return True
        parent, directory_name = os.path.split(file.directory)
        if directory_name == "issued":
            return name.startswith(f"{key_id}-") and is_ca_directory(file.directory)
        if file.directory == f"{self._state_dir}/people/delivered":
            return name.endswith(f"_{key_id}.pem")
        if parent != self._state_dir:
            return False
        if directory_name == "certificates":
            return name == f"{canonical.hash_bytes(der)}.pem"
        if directory_name == "refused":
            return name.endswith(f"-{canonical.hash_bytes(file.content)[:8]}.pem")
        return directory_name == "certificate_requests" and name == f"{key_id}.pem"
