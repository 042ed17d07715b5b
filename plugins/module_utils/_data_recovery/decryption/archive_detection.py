# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a ZIP or tar archive by its first bytes, without importing the archive readers."""

from __future__ import annotations

ZIP_MAGIC = b"PK\x03\x04"
_TAR_MAGIC = b"ustar"
_TAR_MAGIC_OFFSET = 257
#: The offset of the first member's name in a ZIP file.
_ZIP_NAME_OFFSET = 30
#: Prefixes of the first member's name in a ZIP file that is an office document or a program.
_DOCUMENT_MEMBER_NAMES = (b"[Content_Types].xml", b"mimetype", b"META-INF/", b"_rels/", b"docProps/")


def is_archive(first_bytes: bytes) -> bool:
    """Return whether these bytes, which must be decompressed already, are the start of a ZIP or tar archive."""
    if first_bytes[_TAR_MAGIC_OFFSET : _TAR_MAGIC_OFFSET + len(_TAR_MAGIC)] == _TAR_MAGIC:
        return True
    return first_bytes.startswith(ZIP_MAGIC) and not is_document(first_bytes)


def is_document(first_bytes: bytes) -> bool:
    """Return whether a ZIP file is an office document or a program, which counts as one file and not as an archive."""
    return first_bytes[_ZIP_NAME_OFFSET:].startswith(_DOCUMENT_MEMBER_NAMES)
