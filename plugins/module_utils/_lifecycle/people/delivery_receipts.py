# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the certificate of each key that leaves the station, since a restored vault may no longer know that key.

The receipt of an archive names no person, and a signing key has none.
"""

from __future__ import annotations

import os
import re

from ..._base import receipt_files
from ..._base.errors import FileError, FormatError
from ..._base.fs import safe_files
from ..._pki.keys import pem
from ..._pki.keys.identity import key_id_of_certificate
from ..._protocol._people_keys import CERTIFICATES
from . import address_book
from .layout import Layout, list_names

_NAME = re.compile(r"[^_]+_([0-9a-f]{64})\.pem")


def write(layout: Layout, work_directory: str, file: str) -> None:
    """Keep the certificates in a working directory, whose keys are about to be released as ``file``."""
    person = os.path.basename(file).partition("_")[0]
    receipts = []
    for key_id, (_path, der) in _read_certificates(work_directory).items():
        path = os.path.join(_locate(layout), f"{person}_{key_id}.pem")
        receipts.append(safe_files.NewFile(path, pem.write("CERTIFICATE", der)))
    if receipts:
        safe_files.create_private_directory(_locate(layout))
        safe_files.replace_all(receipts)


def list_delivered(layout: Layout) -> dict[str, str]:
    """Return the path of each delivered key's certificate, by key ID."""
    delivered = {}
    # A station's directory from 1.4.0 has receipts without certificates. Only the address book shows whom they concern.
    for key_id, (path, _der) in _read_certificates(os.path.join(layout.directory, CERTIFICATES)).items():
        if receipt_files.has_receipt(layout.state_dir, key_id):
            delivered[key_id] = path
    for name in list_names(_locate(layout)):
        match = _NAME.fullmatch(name)
        if match:
            delivered[match[1]] = os.path.join(_locate(layout), name)
    return delivered


def read_fingerprints(layout: Layout) -> dict[str, str]:
    """Return the SHA-256 fingerprint of each kept certificate, by its file name."""
    return address_book.read_fingerprints(_locate(layout))


def _locate(layout: Layout) -> str:
    return os.path.join(layout.state_dir, "people", "delivered")


def _read_certificates(directory: str) -> dict[str, tuple[str, bytes]]:
    """Return the path and the DER of the first certificate in each PEM file of a directory, by key ID."""
    certificates = {}
    for name in list_names(directory):
        if not name.endswith(".pem"):
            continue
        path = os.path.join(directory, name)
        try:
            der = pem.read_contents(safe_files.read_file(path), pem.CERTIFICATE)[0]
            certificates[key_id_of_certificate(der)] = (path, der)
        except (FileError, FormatError):
            continue  # another program's file, which shows no delivery
    return certificates
