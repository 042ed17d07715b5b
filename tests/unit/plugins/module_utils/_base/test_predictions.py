# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Folders, users and groups that an earlier task of the play makes: an error, and in check mode a warning."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import predictions
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import directory_certificates

MISSING: dict[str, Callable[[str], object]] = {
    "folder": lambda folder: safe_files.check_target(f"{folder}/a/b/c.key"),
    "user": lambda folder: safe_files.check_target(f"{folder}/c.key", "nobody-yet"),
    "group": lambda folder: safe_files.check_target(f"{folder}/c.key", None, "nobody-yet"),
    "folder to search": lambda folder: directory_certificates.search([f"{folder}/a"]),
}


@pytest.mark.parametrize("name", MISSING)
def test_check_mode_only_warns_of_a_missing_prerequisite(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reported: list
) -> None:
    monkeypatch.setitem(predictions._state, "is_check_mode", False)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(KeyopsError, match="create it first"):
        MISSING[name](str(tmp_path))
    predictions.enter_check_mode()
    for dummy in range(2):
        MISSING[name](str(tmp_path))
    (message,) = set(reported)
    assert message.id == predictions.MISSING_PREREQUISITE and "create it first" in message.format()


def test_the_directories_of_a_new_key_need_no_earlier_task(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reported: list
) -> None:
    monkeypatch.setitem(predictions._state, "is_check_mode", True)
    created = safe_directories.list_missing_parents(f"{tmp_path}/a/b/c.key")
    assert created == [f"{tmp_path}/a", f"{tmp_path}/a/b"]
    for name in ("a/b/c.key", "a/certs/c.pem"):
        safe_files.check_target(f"{tmp_path}/{name}", created=created)
    assert reported == []
    assert safe_directories.list_missing_parents("/no-such-mount/tls/c.key") == []


def test_an_obstacle_is_an_error_in_check_mode_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(predictions._state, "is_check_mode", False)
    predictions.enter_check_mode()
    (tmp_path / "file").write_text("")
    with pytest.raises(KeyopsError):
        safe_files.check_target(f"{tmp_path}/file/c.key")
    with pytest.raises(KeyopsError):
        directory_certificates.search([f"{tmp_path}/file"])


def test_the_owner_of_a_file_that_is_there_changes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(predictions._state, "is_check_mode", False)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    predictions.enter_check_mode()
    (tmp_path / "a.key").write_text("")
    existing = safe_files.read_existing(f"{tmp_path}/a.key")
    assert existing and safe_files.needs_attribute_change(existing, None, "nobody-yet", None)
