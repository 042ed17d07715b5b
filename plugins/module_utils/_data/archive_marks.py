# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a ZIP or tar archive by its first bytes, without importing the archive readers."""

from __future__ import annotations

ZIP = b"PK\x03\x04"
_TAR = b"ustar"
_TAR_AT = 257
#: The offset of the first member's name in a ZIP file.
_ZIP_NAME_OFFSET = 30
#: Prefixes of the first member's name in a ZIP file that is an office document or a program.
_DOCUMENTS = (b"[Content_Types].xml", b"mimetype", b"META-INF/", b"_rels/", b"docProps/")


def begins_archive(first_bytes: bytes) -> bool:
    """Return whether these bytes, which must be decompressed already, are the start of a ZIP or tar archive."""
    if first_bytes[_TAR_AT : _TAR_AT + len(_TAR)] == _TAR:
        return True
    return first_bytes.startswith(ZIP) and not is_document(first_bytes)


def is_document(first_bytes: bytes) -> bool:
    """Return whether a ZIP file is an office document or a program, which counts as one file and not as an archive."""
    return first_bytes[_ZIP_NAME_OFFSET:].startswith(_DOCUMENTS)
