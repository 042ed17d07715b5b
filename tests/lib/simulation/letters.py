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
    """Return the message in the file of a letter or reply, or nothing for any other file."""
    armoured = _ARMOUR.search(content)
    if not armoured:
        return b""
    part = base64.b64decode(armoured[1] + b"==")
    return gzip.decompress(part[_PART_HEADER:-_PART_TRAILER])


def read_subject(content: bytes) -> str:
    """Return the ID of the request or decision that a letter is about."""
    return re.search(rb'"subject_id":"(\w*)"', unpack(content))[1].decode()
