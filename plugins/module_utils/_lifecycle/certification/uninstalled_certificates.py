# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a valid certificate that is not in use, so that it is installed instead of ordered again (docs/formats.md).

Either a service rejected it (certificate_restore.py), or its file could not be written. There is at most one for each
certificate path. The controller validates it like any other before it is installed.
"""

from __future__ import annotations

import os

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._protocol.key_certificate import UninstalledCertificate

_FORMAT = "keyops-uninstalled/1"
#: The stored members.
FIELDS = {"content": str, "asked": str, "issuer_id": str, "restored": str}


def build_path(state_dir: str, certificate_path: str) -> str:
    """Return the path of the state file that keeps the uninstalled certificate for this certificate path."""
    digest = canonical.hash_bytes(os.fsencode(os.path.normpath(certificate_path)))
    return os.path.join(state_dir, "uninstalled", f"{digest[:32]}.json")


def read(state_dir: str, certificate_path: str) -> UninstalledCertificate:
    """Return the certificate that is kept for this path; without one, all members except ``path`` are empty.

    Raises:
        StateError: The file is damaged.
    """
    path = build_path(state_dir, certificate_path)
    existing = safe_files.read_existing(path)
    if existing is None:
        return {"path": path, "content": "", "asked": "", "issuer_id": "", "restored": ""}
    try:
        stored = canonical.load_object(existing.content, _FORMAT, FIELDS)
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it and run again") from error
    return {
        "path": path,
        "content": stored["content"],
        "asked": stored["asked"],
        "issuer_id": stored["issuer_id"],
        "restored": stored["restored"],
    }


def store(certificate: UninstalledCertificate) -> None:
    """Write a certificate durably to its state file."""
    stored = {"format": _FORMAT, **certificate}
    del stored["path"]
    safe_files.create_private_directory(os.path.dirname(certificate["path"]))
    safe_files.replace(safe_files.NewFile(certificate["path"], canonical.dumps(stored)))


def remove(state_dir: str, certificate_path: str) -> None:
    """Remove the certificate that is kept for this path, if there is one."""
    path = build_path(state_dir, certificate_path)
    if os.path.lexists(path):
        safe_files.remove(path)
