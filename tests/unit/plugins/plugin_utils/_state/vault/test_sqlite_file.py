# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A SQLite vault on a network file system is reported."""

from __future__ import annotations

import os

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import sqlite_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.mark.parametrize(("own", "other", "warns"), [("nfs4", "ext4", 1), ("cifs", "ext4", 1), ("ext4", "nfs", 0)])
def test_the_type_of_its_own_mount_decides(tmp_path, monkeypatch, own, other, warns):
    table, device = tmp_path / "mountinfo", tmp_path.stat().st_dev
    monkeypatch.setattr(sqlite_file, "_MOUNTS", str(table))
    path = str(tmp_path / "vault" / "vault.db")
    with open_vault({"path": path}):
        assert sqlite_file.find_network_storage(path) is None, "a system without the table"
        table.write_text(
            f"20 1 4095:1 / / rw - {other} source rw\n"
            f"21 20 {os.major(device)}:{os.minor(device)} / /my\\040files rw shared:7 - {own} source rw\n"
        )
        assert bool(sqlite_file.find_network_storage(path)) == warns
