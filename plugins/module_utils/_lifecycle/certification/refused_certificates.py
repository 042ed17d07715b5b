# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the certificates that a CA issued and the controller refused (docs/formats.md).

Each is kept, because it is valid until it is revoked. A refusal note for the CSR and issuer keeps later runs from
ordering the same certificate again.
"""

from __future__ import annotations

import os
from typing import Any

from ..._base.errors import FormatError, StateError, UnknownVersion
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.key_certificate import RefusalNote, RefusedCertificate

_FORMAT = "keyops-refused/2"
_FIRST_FORMAT = "keyops-refused/1"
_FIRST_FIELDS = {"order": str, "serial": str, "problem": str, "reply": str}
#: The members that the controller receives; ``order`` is the digest of what was requested from which issuer.
NOTE_FIELDS = {**_FIRST_FIELDS, "time": str, "count": int}


def build_note_path(state_dir: str, certificate_path: str) -> str:
    """Return the path of the state file that records why the last certificate for this path was rejected."""
    return os.path.join(state_dir, "refused", f"{canonical.hash_bytes(os.fsencode(certificate_path))[:32]}.json")


def read_note(state_dir: str, certificate_path: str) -> RefusalNote:
    """Return the record of the last certificate that a CA issued for this path and that failed validation.

    Without one, all its fields except ``path`` are empty. Raise StateError if its file is damaged.
    """
    path = build_note_path(state_dir, certificate_path)
    existing = safe_files.read_existing(path)
    if existing is None:
        return build_empty(path)
    try:
        stored = _load(existing.content)
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it and run again") from error
    return {
        "path": path,
        "order": stored["order"],
        "serial": stored["serial"],
        "problem": stored["problem"],
        "reply": stored["reply"],
        "time": stored["time"],
        "count": stored["count"],
    }


def build_empty(path: str = "") -> RefusalNote:
    """Return the value that stands for no note."""
    return {"path": path, "order": "", "serial": "", "problem": "", "reply": "", "time": "", "count": 0}


def _load(content: bytes) -> dict[str, Any]:
    try:
        return canonical.load_object(content, _FORMAT, NOTE_FIELDS)
    except UnknownVersion:
        return {**canonical.load_object(content, _FIRST_FORMAT, _FIRST_FIELDS), "time": "", "count": 0}


def store(state_dir: str, refused: RefusedCertificate) -> None:
    """Save an issued certificate that failed validation in the state directory, and then a record of the reason."""
    content = refused["content"].encode()
    note_path = build_note_path(state_dir, refused["path"])
    directory = os.path.dirname(note_path)
    # Two CAs may use the same serial number.
    reply_path = os.path.join(directory, f"{refused['serial']}-{canonical.hash_bytes(content)[:8]}.pem")
    note = {
        "format": _FORMAT,
        "reply": reply_path,
        "order": refused["order"],
        "serial": refused["serial"],
        "problem": refused["problem"],
        "time": refused["time"],
        "count": refused["count"],
    }
    safe_files.create_private_directory(directory)
    files = [safe_files.NewFile(reply_path, content), safe_files.NewFile(note_path, canonical.dumps(note))]
    safe_files.replace_all(files)


def remove_note(state_dir: str, certificate_path: str) -> None:
    """Remove the record of the last rejected certificate for this path, once another is installed there.

    The rejected certificate itself is kept.
    """
    path = build_note_path(state_dir, certificate_path)
    if os.path.lexists(path):
        safe_files.remove(path)
