# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect the key files that a task names. Their successors and predecessors are found by the search of directories."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace

from ..._base.errors import KeyopsError, KeyUnreadable
from ..._base.fs import safe_files
from ..._base.fs.safe_directories import explain_error
from ..._lifecycle.inspection.store import InspectedKey, InspectingStore, Inspection
from ..._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE
from ..._lifecycle.key_access.key_reader import KeyReader, is_encrypted
from ..._pki.discovery.search import FileInfo
from ..._pki.keys import reference
from ..._protocol.private_key_info import KeyItem


class FileInspection(InspectingStore):
    """The ``InspectingStore`` for key files."""

    def __init__(self) -> None:
        """Prepare to read key files. A PKCS#12 file is decrypted once for all its keys."""
        self._reader = KeyReader()

    def inspect_keys(self, items: Sequence[KeyItem], with_kept_keys: bool) -> Inspection:
        """Read each item's file, and return the certificates in PKCS#12 files too."""
        named = [self._inspect_file(item) for item in items]
        return Inspection(
            named, certificates=self._reader.certificates, decrypted_digests=self._reader.decrypted_digests
        )

    def _inspect_file(self, item: KeyItem) -> InspectedKey:
        path, _key_name = reference.parse_path_and_name(item["key"])
        key = InspectedKey(item, path=path)
        try:
            modified = os.lstat(path).st_mtime
        except PermissionError as error:  # a directory that cannot be entered may have the key
            return replace(key, error=explain_error(error, path))
        except (OSError, ValueError):
            return key

        key = replace(key, exists=True)
        try:
            file = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
            if file is None:
                return replace(key, exists=os.path.lexists(path))
            key = replace(key, file_info=FileInfo(path, file.mode, file.uid, file.gid, modified, file.links))
            return self._read_key(key, file.content)
        except OSError as error:
            return replace(key, error=explain_error(error, path))
        except KeyopsError as error:
            return replace(key, error=error)

    def _read_key(self, key: InspectedKey, content: bytes) -> InspectedKey:
        """Return the key with what the content of its file shows."""
        key = replace(key, encrypted=_is_encrypted(content))
        try:
            facts = self._reader.parse_facts(content, key.item["key"], key.item.get("passphrase"))
        except KeyopsError as error:
            return replace(key, error=error)
        return key.with_facts(facts)


def _is_encrypted(content: bytes) -> bool | None:
    """Return whether a key file is encrypted, or None if it cannot be parsed."""
    try:
        return is_encrypted(content)
    except KeyUnreadable:
        return None
