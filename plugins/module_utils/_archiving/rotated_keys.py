# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and examine the old keys (predecessors) that rotations have left, so that they follow a change of agents.

A predecessor never fails the task: one that cannot be examined is named in a warning.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterator
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import (
    ExaminedKey,
    examine_keys,
    open_task_tokens,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import KeyItem, Options
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import replaced_keys, rotation_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
)

_PREDECESSOR_NAME = re.compile(r"(.+)\.[0-9a-f]{16}")


def build_predecessor_item(item: KeyItem, key: str, certificate: str | None) -> KeyItem:
    """Copy a key's options for its pre-rotation key at ``key``, except the usage, which may have changed."""
    return {
        **item,
        "key": key,
        "certificate": certificate,
        "certificates": [],
        "place": None,
        "usage": None,
        "accept_declared_usage": False,
    }


def examine_predecessors(
    task: HostTask[Options], listed_key_ids: Collection[str]
) -> tuple[list[tuple[int, ExaminedKey]], list[str]]:
    """Find old keys left by rotation, except ``listed_key_ids``, and evaluate whether they may be archived.

    Return each with the index of the current key in ``keys``, and warnings.
    """
    finder = _PredecessorFinder(_receipts.choose_state_dir(task.params["state_dir"]), listed_key_ids)
    indexes = []
    old_items = []
    for index, item in enumerate(task.params["keys"]):
        for old_item in finder.find(item):
            indexes.append(index)
            old_items.append(old_item)
    if not old_items:
        return [], finder.warnings

    subtask = replace(task, params={**task.params, "keys": old_items})
    # A predecessor on a token is known only from a rotation note, and may no longer exist.
    expected = [item["key"] for item in old_items]
    try:
        with open_task_tokens(subtask) as token_keys:
            examined, _warnings = examine_keys(subtask, finder.reader, token_keys, expected=expected)
    except KeyopsError as error:
        warning = f"{len(old_items)} old key(s) are not archived to the current groups: {error}"
        return [], [*finder.warnings, warning]

    existing = [(index, key) for index, key in zip(indexes, examined) if key.evidence]
    return existing, finder.warnings


class _PredecessorFinder:
    """Finds the predecessors of one item after another. Each directory is read once, and each key returned once."""

    def __init__(self, state_dir: str, listed_key_ids: Collection[str]) -> None:
        """Prepare to find keys that rotation has replaced, except those in ``listed_key_ids``."""
        self.reader = KeyReader()
        self.warnings: list[str] = []
        self._state_dir = state_dir
        self._known_key_ids = set(listed_key_ids)
        self._directories: dict[str, dict[str, list[str]]] = {}

    def find(self, item: KeyItem) -> Iterator[KeyItem]:
        """Yield an item of ``keys`` for each older key that rotations of this key have left."""
        if reference.is_pkcs12(item["key"]) or item.get("format"):
            return
        try:
            if reference.is_token(item["key"]):
                old_keys = list(self._find_on_token(item))
            else:
                old_keys = list(self._find_in_files(item))
        except (KeyopsError, OSError) as error:
            self.warnings.append(f"{item['key']}: its old keys are not archived to the current groups: {error}")
            return

        for key, key_id in old_keys:
            if key_id in self._known_key_ids:
                continue
            self._known_key_ids.add(key_id)
            yield build_predecessor_item(item, key, _find_old_certificate(item, key_id))

    def _find_on_token(self, item: KeyItem) -> Iterator[tuple[str, str]]:
        """Yield the URI and key ID of each older key that this host recorded when rotating this token key."""
        # Imported here, because keys in files need no token code.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import uri

        label = reference.parse(item["key"]).uri.label
        for key_id in replaced_keys.read(self._state_dir, item["key"]):
            yield uri.rename(item["key"], build_predecessor_name(label, key_id)), key_id

    def _find_in_files(self, item: KeyItem) -> Iterator[tuple[str, str]]:
        """Yield the path and key ID of each key that rotation left next to this key or in its ``rotation_dir``."""
        stems = [os.path.normpath(item["key"])]
        rotation_stem = rotation_files.build_base_path(item, "key")
        if rotation_stem not in stems:
            stems.append(rotation_stem)

        for stem in stems:
            for path in self._list_directory(os.path.dirname(stem)).get(stem, ()):
                try:
                    facts = self.reader.read_facts(path, item["passphrase"])
                except KeyopsError as error:
                    self.warnings.append(f"an old key is not archived to the current groups: {error}")
                    continue
                if facts is not None and path == build_predecessor_name(stem, facts.key_id):
                    yield path, facts.key_id

    def _list_directory(self, directory: str) -> dict[str, list[str]]:
        """Return a directory's files with a key ID suffix (old, rotated keys), by their path without that suffix."""
        if directory in self._directories:
            return self._directories[directory]

        by_stem: dict[str, list[str]] = {}
        if os.path.isdir(directory):
            for name in sorted(os.listdir(directory)):
                if match := _PREDECESSOR_NAME.fullmatch(name):
                    stem = os.path.join(directory, match[1])
                    by_stem.setdefault(stem, []).append(os.path.join(directory, name))
        self._directories[directory] = by_stem
        return by_stem


def _find_old_certificate(item: KeyItem, key_id: str) -> str | None:
    """Return the path of the certificate of a key replaced by rotation, or None."""
    for path in rotation_files.list_old_public_files(item, key_id):
        if os.path.lexists(path):
            return path
    return None
