# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the public key, which is never encrypted, from PuTTY private key files (versions 2 and 3).

Source: PuTTY user manual, appendix C (PPK file format). These are authentication keys, which are never archived or
generated here.
"""

from __future__ import annotations

import base64
import binascii
import re

from ...._base.errors import FormatError
from . import openssh

MAGIC = b"PuTTY-User-Key-File-"
_ENCRYPTION = re.compile(rb"^Encryption: *([^\r\n]*)", re.M)
_PUBLIC = re.compile(rb"^Public-Lines: *([0-9]{1,4})\r?\n", re.M)


def is_encrypted(data: bytes) -> bool:
    """Return whether a PuTTY private key is encrypted; a file without an Encryption header counts as encrypted."""
    method = _ENCRYPTION.search(data)
    return method is None or method.group(1).strip() != b"none"


def extract_public_key(data: bytes) -> bytes:
    """Return the canonical DER SubjectPublicKeyInfo of a PuTTY private key file.

    Raises:
        FormatError: The file is damaged, or the key type is unknown.
    """
    header = _PUBLIC.search(data)
    if header is None:
        raise FormatError("the PuTTY key is damaged")

    line_count = int(header.group(1))
    lines = data[header.end() :].splitlines()[:line_count]
    try:
        return openssh.read_public_key(base64.b64decode(b"".join(lines), validate=True))
    except (ValueError, binascii.Error) as error:
        raise FormatError("the PuTTY key is damaged") from error
