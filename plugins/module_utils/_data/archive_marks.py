# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognises an archive by its first bytes, without loading the readers of archives."""

from __future__ import annotations

ZIP = b"PK\x03\x04"
_TAR = b"ustar"
_TAR_AT = 257
#: The offset of the first member's name in a ZIP file.
_ZIP_NAME_OFFSET = 30
#: How the first file in a .zip is called that is a document or a program.
_DOCUMENTS = (b"[Content_Types].xml", b"mimetype", b"META-INF/", b"_rels/", b"docProps/")


def begins_archive(first_bytes: bytes) -> bool:
    """Whether a file that begins so is an archive; what compression it has is off already."""
    if first_bytes[_TAR_AT : _TAR_AT + len(_TAR)] == _TAR:
        return True
    return first_bytes.startswith(ZIP) and not is_document(first_bytes)


def is_document(first_bytes: bytes) -> bool:
    """Whether a .zip is the document of an office program, or a program: one file for its reader."""
    return first_bytes[_ZIP_NAME_OFFSET:].startswith(_DOCUMENTS)
