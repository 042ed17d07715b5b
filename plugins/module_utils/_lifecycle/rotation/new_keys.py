# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a new key can be certified before it is generated, and move a completed combined file into service."""

from __future__ import annotations

import contextlib
import os
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

from ..._base import receipt_files, remedies
from ..._base.errors import FileError, KeyExists, KeyopsError
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.location import KeyLocation
from ..._base.remedies import offer
from ..._protocol import csr, private_key
from ..._protocol.applied_keys import HeldKey, ItemsByModule, NewKeyCheck
from ..._protocol.common import ErrorRow
from ..certification import new_directories, own_files

#: Raises an error if the option ``possession`` of a CSR is invalid for the key that is to be generated.
PossessionCheck = Callable[[csr.KeyItem, csr.PossessionOption, private_key.KeyItem], None]


def find_held(
    checks: Sequence[NewKeyCheck], items: ItemsByModule, state_dir: str, check_possession: PossessionCheck
) -> list[HeldKey]:
    """Return the keys that must not be generated yet. A lost key is not among them: private_key reports it."""
    held = [_build_row(check, ()) for check in checks if check["hold_replacement"]]
    keys = {item["key"]: item for item in items["private_key"]}  # only some, if the controller has refused one
    replaced = {key for key, item in keys.items() if item["regenerate"] == "always"}
    remaining = [check for check in checks if not check["hold_replacement"]]
    missing = {check["key"] for check in remaining if _is_missing(check)}
    new = [check for check in remaining if check["key"] in missing or check["key"] in replaced]
    if not new:
        return held

    lost = missing.intersection(receipt_files.read_expected_keys(state_dir, [check["key"] for check in checks]))
    csrs = {item["key"]: item for item in items["csr"]}
    created = _list_new_directories(items)
    conflicts = _find_shared_files(items)
    for check in new:
        key = check["key"]
        if key in lost:
            continue
        key_checks = _list_checks(check, keys.get(key), csrs.get(key), created, check_possession)
        errors = conflicts.get(key, []) + _run_checks(key_checks)
        if errors or (check["hold"] and key in missing):
            held.append(_build_row(check, errors))
    return held


def _build_row(check: NewKeyCheck, errors: Sequence[KeyopsError]) -> HeldKey:
    problem: ErrorRow | None = None
    if errors:
        steps = remedies.list_steps(error.remedy for error in errors)
        problem = {**errors[0].build_row(), "message": "; ".join(dict.fromkeys(map(str, errors)))}
        if steps:
            problem["remedies"] = steps
    return HeldKey(key=check["key"], error=problem, has_certificate=os.path.exists(check["certificate"]))


def _is_missing(check: NewKeyCheck) -> bool:
    """Return whether the key has yet to be generated. A key without a file counts as missing until it has a CSR."""
    return not os.path.lexists(new_directories.get_first_file(check["key"], check["request"]))


def _list_new_directories(items: ItemsByModule) -> set[str]:
    """Return the directories that are created for the keys. One key's files may be in another key's directory."""
    csr_paths = {item["key"]: item["path"] for item in items["csr"]}
    present = [item["key"] for item in items["private_key"] if item["state"] == "present"]
    created: set[str] = set()
    for key in {*present, *csr_paths}:
        created.update(new_directories.list_missing(key, csr_paths.get(key, "")))
    return created


def _find_shared_files(items: ItemsByModule) -> dict[str, list[KeyopsError]]:
    """Return, by key reference, an error for each CSR or certificate that has no file of its own.

    Files that are only read, such as a certificate without an issuer, may be shared.
    """
    claims = [own_files.Claim(item["key"], "path", item["path"]) for item in items["csr"]]
    claims += [
        own_files.Claim(item["key"] or "", "certificate", item["certificate"]) for item in items["key_certificate"]
    ]
    distinct = list(dict.fromkeys(claims))  # private_key has its own error for an item that is declared twice
    files = [KeyLocation.parse(item["key"]).file for item in items["private_key"] if item["state"] == "present"]

    errors: dict[str, list[KeyopsError]] = defaultdict(list)
    for claim, error in own_files.find_conflicts(distinct, filter(None, files)):
        errors[claim.key].append(error)
    return errors


def _list_checks(
    check: NewKeyCheck,
    key: private_key.KeyItem | None,
    item: csr.KeyItem | None,
    created: set[str],
    check_possession: PossessionCheck,
) -> Iterator[Callable[[], None]]:
    """Yield the checks that csr and key_certificate make later. Those modules refuse relative paths."""
    owner, group = (item["owner"], item["group"]) if item else (None, None)
    if os.path.isabs(check["request"]):
        yield partial(safe_files.check_target, os.path.normpath(check["request"]), owner, group, created)
    if os.path.isabs(check["certificate"]):
        yield partial(safe_files.check_target, os.path.normpath(check["certificate"]), created=created)
    if key and item and item["possession"]:
        yield partial(check_possession, item, item["possession"], key)


def _run_checks(checks: Iterator[Callable[[], None]]) -> list[KeyopsError]:
    """Run all checks, and return the errors of those that fail."""
    errors = []
    for check in checks:
        try:
            check()
        except KeyopsError as error:
            errors.append(error)
    return errors


def create_directories(paths: Sequence[str]) -> None:
    """Create the missing directories of keys to stage: the ``rotation_dir``, and the final one, where a CSR may go."""
    for path in paths:
        safe_files.create_missing_parents(path)
        safe_directories.create_if_missing(path)


def publish(final_paths: Mapping[str, str]) -> None:
    """Move each staged file to its final path, and remove its directory if that is empty.

    Raises:
        KeyExists: Another process has created a file at the final path.
    """
    if not final_paths:
        return
    # Not at the top: few runs stage a key.
    from . import rotation_files

    for staged_path, final_path in final_paths.items():
        if not os.path.lexists(staged_path):
            raise FileError(f"{staged_path}: another process has moved it meanwhile", offer("run again", "repeat"))
        if os.path.lexists(final_path):
            remedy = offer("Remove the unused key", "remove_file", path=staged_path)
            raise KeyExists(f"{final_path}: another process has put a key there meanwhile", remedy + f" {staged_path}")
        rotation_files.move(staged_path, final_path)
        with contextlib.suppress(OSError):  # another key is still staged there
            os.rmdir(os.path.dirname(staged_path))
