# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate as an option: PEM text, or the path of a file. It may have expired, for what was signed in its time."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading

_LIMIT = 100_000


def read_certificate(value: str | None, option: str) -> bytes | None:
    """DER of the one certificate that is given; None without one.

    Raises:
        OptionError: it is none, or several.
        FileError: the file cannot be read.
    """
    if value is None:
        return None
    if pem.looks_like_pem(value):
        content = pem.remove_nuls(value)
    elif value.startswith("/"):
        content = safe_files.read_file(value, _LIMIT)
    else:
        raise OptionError(f"{option}: neither PEM text nor an absolute path")

    try:
        parts = certificate_reading.parse(content, option)
    except FormatError as error:
        raise OptionError(f"{option}: {error}") from error
    certificates = [part.der for part in parts if part.kind == certificate_parts.CERTIFICATE]
    if len(certificates) != 1:
        raise OptionError(f"{option}: one certificate was expected, and there are {len(certificates)}")
    return certificates[0]
