# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read an option that gives a certificate as PEM text or as the path of a file.

An expired certificate is accepted, because it still verifies what was signed while it was valid.
"""

from __future__ import annotations

from ..._base.errors import FormatError, OptionError
from ..._base.fs import safe_files
from ..._pki.keys import certificate_parts, pem
from ..._pki.usage import certificate_reading

_MAX_FILE_SIZE = 100_000


def read_certificate(value: str | None, option: str) -> bytes | None:
    """Return the DER of the certificate that an option gives as PEM text or as a path, or None if it is unset.

    Raises:
        OptionError: The value does not give exactly one certificate.
        FileError: The file cannot be read.
    """
    if value is None:
        return None
    if pem.looks_like_pem(value):
        content = pem.normalize_text(value)
    elif value.startswith("/"):
        content = safe_files.read_file(value, _MAX_FILE_SIZE)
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
