# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The directory with the public certificates of people whose files have been taken."""

from __future__ import annotations

import os

from ..._base.errors import FileError, FormatError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._base.fs.safe_files import NewFile
from ..._pki.keys import pem
from ..._protocol._people_keys import CERTIFICATES
from .layout import Layout, list_names


def read_fingerprints(directory: str) -> dict[str, str]:
    """Return, by name, the SHA-256 fingerprint of the first certificate in each PEM file; empty if it has none."""
    names = [name for name in list_names(directory) if name.endswith(".pem")]
    return {name: _read_fingerprint(os.path.join(directory, name)) for name in names}


def publish(layout: Layout, name: str, text: str) -> bool:
    """Write the certificates of a PEM text, and nothing else of it; return whether the file has changed."""
    path = layout.locate(CERTIFICATES, name)
    content = b"".join(pem.write("CERTIFICATE", der) for der in pem.read_contents(text, pem.CERTIFICATE))
    existing = safe_files.read_existing(path)
    if existing and existing.content == content:
        return False
    layout.create()
    safe_files.replace(NewFile(path, content, 0o644))
    return True


def unpublish(layout: Layout, name: str) -> bool:
    """Delete a certificate's file, and return whether it existed."""
    path = layout.locate(CERTIFICATES, name)
    if not os.path.lexists(path):
        return False
    safe_files.remove(path)
    return True


def _read_fingerprint(path: str) -> str:
    try:
        certificates = pem.read_contents(safe_files.read_file(path), pem.CERTIFICATE)
    except (FileError, FormatError):
        return ""
    return canonical.hash_bytes(certificates[0])
