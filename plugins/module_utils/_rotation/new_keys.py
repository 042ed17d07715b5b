# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a new key can be certified before it is generated, and move a completed combined file into service."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import new_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyExists
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import HeldKey, NewKeyCheck
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer


def find_held(checks: Sequence[NewKeyCheck], state_dir: str) -> list[HeldKey]:
    """Return the missing keys that must not be generated yet. A lost key is not among them: private_key reports it."""
    held = [_build_row(check, None) for check in checks if check["hold_replacement"]]
    missing = [check for check in checks if _is_missing(check) and not check["hold_replacement"]]
    if not missing:
        return held

    lost = _receipts.read_expected_keys(state_dir, [check["key"] for check in checks])
    created: set[str] = set()
    for check in missing:
        created.update(new_directories.list_missing(check["key"], check["request"]))
    for check in missing:
        if check["key"] in lost:
            continue
        problem: ErrorRow | None = None
        try:
            _check_targets(check, created)
        except FileError as error:
            problem = {"class": type(error).__name__, "message": str(error)}
        if problem or check["hold"]:
            held.append(_build_row(check, problem))
    return held


def _build_row(check: NewKeyCheck, problem: ErrorRow | None) -> HeldKey:
    return HeldKey(key=check["key"], error=problem, has_certificate=os.path.exists(check["certificate"]))


def _is_missing(check: NewKeyCheck) -> bool:
    """Return whether the key has yet to be generated. A key without a file counts as missing until it has a CSR."""
    return not os.path.lexists(new_directories.get_first_file(check["key"], check["request"]))


def _check_targets(check: NewKeyCheck, created: set[str]) -> None:
    """Raise FileError if the key's CSR or certificate could not be written. Their modules refuse relative paths."""
    for path in (check["request"], check["certificate"]):
        if os.path.isabs(path):
            safe_files.check_target(os.path.normpath(path), created=created)


def create_directories(paths: Sequence[str]) -> None:
    """Create the missing directories of keys to stage: the ``rotation_dir``, and the final one, where a CSR may go."""
    for path in paths:
        safe_directories.create_missing_parents(path)
        safe_directories.create_if_missing(path)


def publish(final_paths: Mapping[str, str]) -> None:
    """Move each staged file to its final path, and remove its directory if that is empty.

    Raises:
        KeyExists: Another process has created a file at the final path.
    """
    # Not at the top: few runs stage a key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files

    for staged_path, final_path in final_paths.items():
        if not os.path.lexists(staged_path):
            raise FileError(f"{staged_path}: another process has moved it meanwhile; {offer('run again', 'repeat')}")
        if os.path.lexists(final_path):
            remedy = offer("Remove the unused key", "remove_file", path=staged_path)
            raise KeyExists(f"{final_path}: another process has put a key there meanwhile. {remedy} {staged_path}")
        rotation_files.move(staged_path, final_path)
        with contextlib.suppress(OSError):  # another key is still staged there
            os.rmdir(os.path.dirname(staged_path))
