# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate and create the files of recovered keys, whichever format they have."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import KeyExists, OptionError
from ..._base.fs import safe_files
from ..._base.remedy_rows import offer
from ..._pki.keys import reference
from ..._protocol.key_recovery import KeyItem
from ..key_access.key_files import check_new_passphrase, read_mode


def read_path(item: KeyItem) -> str:
    """Return the path of a private key's file; raise OptionError if the item's options for that file are invalid."""
    path = reference.find_file(item["key"])
    # In the vault's records, such a name marks a copy that is never expected to stay.
    if reference.is_pkcs12(item["key"]):
        raise OptionError(
            f"keys: {item['key']}: a key is recovered as a PEM file; give a path such as {path[:-4]}.key, and convert "
            "it to PKCS#12 with key_export"
        )
    check_new_passphrase(item["passphrase"])
    read_mode(item["mode"])
    return path


def write_new(files: Sequence[safe_files.NewFile]) -> None:
    """Create the files; raise KeyExists if one has appeared since it was inspected, and leave that one untouched."""
    for file, was_created in zip(files, safe_files.write_new(files)):
        if not was_created:
            raise KeyExists(f"{file.path} was written by another process meanwhile: {offer('run again', 'repeat')}")
