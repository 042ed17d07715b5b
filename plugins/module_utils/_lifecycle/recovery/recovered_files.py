# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate and create the files of recovered keys, whichever format they have."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import KeyExists, OptionError
from ..._base.formats import key_file_formats
from ..._base.fs import safe_files
from ..._base.remedies import offer
from ..._pki.keys import reference
from ..._protocol.key_recovery import KeyItem
from ..key_access import key_bundles
from ..key_access.key_files import check_new_passphrase, read_mode


def read_path(item: KeyItem) -> str:
    """Return the path of a private key's file; raise OptionError if the item's options for that file are invalid."""
    path = reference.find_file(item["key"])
    _check_format(item, path)
    check_new_passphrase(item["passphrase"])
    read_mode(item["mode"])
    return path


def includes_certificate(item: KeyItem) -> bool:
    """Return whether a key's certificate is written into the key's own file."""
    return key_bundles.choose_format(item) in key_file_formats.WITH_CERTIFICATE


def _check_format(item: KeyItem, path: str) -> None:
    """Raise OptionError unless a key can be written to this file in its item's format."""
    file_format = key_bundles.choose_format(item)
    key_file_formats.check_keystore_options(item)
    if reference.is_pkcs12(item["key"]) and reference.parse_path_and_name(item["key"])[1]:
        remedy = offer("give the path of a file for this key alone", "correct")
        raise OptionError(f"keys: {item['key']}: a key cannot be added to a keystore", remedy)
    if reference.is_pkcs12(item["key"]) and file_format is None:
        remedy = offer(f"give a path such as {path[:-4]}.key", "correct")
        remedy += (
            ". To get a PKCS#12 keystore, add format: pkcs12 to an item with match, or give a listed key its own path "
            "as certificate"
        )
        raise OptionError(f"keys: {item['key']}: without a format, a key is recovered as a PEM file", remedy)
    if file_format == key_file_formats.DER and key_bundles.is_requested(item):
        remedy = offer("give it another path", "correct")
        raise OptionError("certificate: a key in DER cannot share its file with a certificate", remedy)
    if file_format == key_file_formats.PKCS12:
        try:
            key_bundles.import_keystores().check_password(item["passphrase"])
        except OptionError as error:
            raise OptionError(f"keys: {item['key']}: {error.cause}", error.remedy) from error


def write_new(files: Sequence[safe_files.NewFile]) -> None:
    """Create the files; raise KeyExists if one has appeared since it was inspected, and leave that one untouched."""
    for file, was_created in zip(files, safe_files.write_new(files)):
        if not was_created:
            raise KeyExists(f"{file.path} was written by another process meanwhile", offer("run again", "repeat"))
