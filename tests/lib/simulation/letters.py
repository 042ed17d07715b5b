# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the files of letters and replies as docs/formats.md specifies, without any code of the collection."""

from __future__ import annotations

import base64
import gzip
import re

_ARMOUR = re.compile(rb"-----BEGIN KEYOPS [A-Z]+-----([^-]+)")
#: In bytes: what precedes and follows the compressed message.
_PART_HEADER = 36
_PART_TRAILER = 8


def unpack(content: bytes) -> bytes:
    """Return the messages in the file of a letter or reply, or nothing for any other file."""
    parts = [base64.b64decode(text + b"==") for text in _ARMOUR.findall(content)]
    return b"".join(gzip.decompress(part[_PART_HEADER:-_PART_TRAILER]) for part in parts)


def read_subjects(content: bytes) -> list[str]:
    """Return the IDs of the requests or the decision that a letter is about."""
    return [subject.decode() for subject in re.findall(rb'"subject_id":"(\w*)"', unpack(content))]
