# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store on the host that a CA holds a CSR for approval, or has denied it (docs/formats.md).

The CA either holds the request for approval, or has denied it. The note keeps every controller from submitting the
same CSR again. There is at most one for each certificate path.
"""

from __future__ import annotations

import os
import re

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.key_certificate import HeldNote

_FORMAT = "keyops-held/1"
#: The stored members.
FIELDS = {"order": str, "reference": str, "denial": str, "since": str}

PENDING = "pending"
DENIED = "denied"
_MAX_ANSWER_LENGTH = 1000
_ANSWER = re.compile(rf"({PENDING}|{DENIED})(?::?\s+(.*))?", re.DOTALL | re.IGNORECASE)


def build_path(state_dir: str, certificate_path: str) -> str:
    """Return the path of the note for this certificate path."""
    digest = canonical.hash_bytes(os.fsencode(os.path.normpath(certificate_path)))
    return os.path.join(state_dir, "held", f"{digest[:32]}.json")


def build_empty(path: str = "") -> HeldNote:
    """Return an empty note, which means that no CSR is held or denied."""
    return {"path": path, "order": "", "reference": "", "denial": "", "since": ""}


def read(state_dir: str, certificate_path: str) -> HeldNote:
    """Return the note for this certificate path. Raise StateError if its file is damaged."""
    path = build_path(state_dir, certificate_path)
    existing = safe_files.read_existing(path)
    if existing is None:
        return build_empty(path)
    try:
        stored = canonical.load_object(existing.content, _FORMAT, FIELDS)
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it to submit the request again") from error
    return {
        "path": path,
        "order": stored["order"],
        "reference": stored["reference"],
        "denial": stored["denial"],
        "since": stored["since"],
    }


def store(state_dir: str, certificate_path: str, note: HeldNote) -> None:
    """Write the note for this certificate path durably."""
    path = build_path(state_dir, certificate_path)
    stored = {"format": _FORMAT, **note}
    del stored["path"]
    safe_files.create_private_directory(os.path.dirname(path))
    safe_files.replace(safe_files.NewFile(path, canonical.dumps(stored)))


def remove(state_dir: str, certificate_path: str) -> None:
    """Remove the note for this certificate path, if there is one."""
    path = build_path(state_dir, certificate_path)
    if os.path.lexists(path):
        safe_files.remove(path)


def parse_answer(text: str) -> tuple[str, str] | None:
    """Split what the user's tasks have written instead of a certificate into its first word and the rest.

    Returns:
        ``PENDING`` and the reference, or ``DENIED`` and the reason, on one line; None for any other text.
    """
    match = _ANSWER.fullmatch(text.lstrip("\ufeff").strip()[:_MAX_ANSWER_LENGTH])
    if match is None:
        return None
    words = (match[2] or "").split()
    return match[1].lower(), " ".join(words)
