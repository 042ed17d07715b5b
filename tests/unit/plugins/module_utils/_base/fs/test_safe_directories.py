# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The remedy for denied access depends on who is denied, and on who owns the directory."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_directories


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A directory of an ordinary user, as seen by root."""
    if os.geteuid() == 0:
        os.chown(tmp_path, 1, -1)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    (tmp_path / "mail.key").touch()
    return tmp_path


@pytest.mark.parametrize("name", ["", "mail.key", "unreachable/keys/mail.key"])
def test_root_is_advised_to_become_the_owner_of_the_directory(home: Path, name: str) -> None:
    message = str(safe_directories.explain_denied(str(home / name)))

    assert f"root_squash, run as that user (become_user: {home.owner()})" in message
    assert "chattr" in message


@pytest.mark.usefixtures("home")
@pytest.mark.parametrize("path", ["/etc/missing.key", "/missing.key", "the written files"])
def test_no_user_is_named_without_a_directory_of_another_user(path: str) -> None:
    message = str(safe_directories.explain_denied(path))

    assert "chattr" in message and "become_user" not in message
