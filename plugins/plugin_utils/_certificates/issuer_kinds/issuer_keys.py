# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take a quick look at the key file of a CA or an ACME account.

Idle runs do this for each host, so a key is only parsed. If it looks wrong, the code that would use it decides, and so
raises the same error as an order would.
"""

from __future__ import annotations

import resource

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.fs import safe_files
from ....module_utils._base.model import KeyFacts
from ....module_utils._pki.keys import file as key_file
from ....module_utils._pki.keys import reference


def is_encrypted(path: str, passphrase: str | None) -> bool:
    """Return whether a file has an encrypted key, and there is a passphrase for it."""
    try:
        return passphrase is not None and key_file.is_encrypted(_read_key_file(path))
    except KeyopsError:  # the caller then loads the key, which reports the cause
        return False


def read_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """Return the facts of a key file without validating the key, or None if it cannot be read."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the issuer's key
    try:
        return key_file.load(_read_key_file(path), passphrase).facts
    except KeyopsError:  # the caller then loads the key as an order does, which reports the cause
        return None


def _read_key_file(path: str) -> bytes:
    """Return the content of a key file, which is empty if the file is missing."""
    existing = safe_files.read_key_file(reference.parse_path(path).path)
    return existing.content if existing else b""
