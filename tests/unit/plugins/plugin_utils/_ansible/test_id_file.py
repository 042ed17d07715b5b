# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The file of IDs and log heads."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import id_file


def test_ids_are_appended_except_in_check_mode(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    for name in ("first", "checked", "second"):
        id_file.record("recovery_request", "mail1", {"request_id": name}, name == "checked")
    file = tmp_path / "keyops-controller/ids.jsonl"
    assert [json.loads(line)["request_id"] for line in file.read_text().splitlines()] == ["first", "second"]
    assert file.stat().st_mode & 0o777 == 0o600


def test_a_link_is_not_followed_and_stops_no_recovery(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reported: list
) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "target")
    monkeypatch.setenv("KEYOPS_ID_FILE", str(tmp_path / "link"))
    path = id_file.record("recovery_request", "mail1", {"request_id": "first"}, False)
    assert (path, len(reported), (tmp_path / "target").exists()) == (None, 1, False)
