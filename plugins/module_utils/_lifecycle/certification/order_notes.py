# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record with which settings of its issuer a certificate was ordered (docs/formats.md).

A note is named by its certificate's digest, like the installation note, and is written when the certificate arrives.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ..._base.errors import FormatError
from ..._base.formats import canonical, times
from ..._base.fs import safe_files
from ..._protocol.key_rotation import OrderNote

_FORMAT = "keyops-order/1"
_FIELDS = {"terms": dict, "failed_terms": dict, "failed": str, "failure_count": int}


def start(terms: Mapping[str, str]) -> OrderNote:
    """Return the note of a certificate that was ordered with these terms."""
    return OrderNote(terms=dict(terms), failed_terms={}, failed="", failure_count=0)


def check(note: Any) -> OrderNote:
    """Return a note, or raise FormatError if it is malformed."""
    canonical.check_fields(note, _FIELDS, "an order")
    if note["failed_terms"]:
        times.parse(note["failed"])
    return note


def read(state_dir: str, der: bytes) -> OrderNote | None:
    """Return a certificate's note, or None if it has none."""
    existing = safe_files.read_existing(_build_path(state_dir, canonical.hash_bytes(der)))
    if existing is None:
        return None
    try:
        stored = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        return check({name: stored[name] for name in _FIELDS})
    except FormatError:  # a damaged note must not stop a renewal, and is written again like a missing one
        return None


def build_file(state_dir: str, digest: str, note: OrderNote) -> safe_files.NewFile:
    """Return the file with the note of the certificate that has this SHA-256 fingerprint."""
    return safe_files.NewFile(_build_path(state_dir, digest), canonical.dumps({"format": _FORMAT, **note}))


def _build_path(state_dir: str, digest: str) -> str:
    return os.path.join(state_dir, "certificates", f"{digest}.order")
