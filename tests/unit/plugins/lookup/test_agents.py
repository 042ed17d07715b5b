# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No agent whose file lies in the folder is passed over: a quorum would miss them on the day of the loss."""

from __future__ import annotations

import os
from pathlib import Path
from unittest import mock

import pytest

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.plugin_errors import LookupFailed


def names(folder: Path) -> list[str]:
    (agents,) = LookupModule().run([str(folder)])
    return [agent["name"] for agent in agents]


def test_every_file_is_an_agent(tmp_path: Path) -> None:
    (tmp_path / "anna.yml").write_text("name: anna\n")
    (tmp_path / "ben.yaml").write_text("name: ben\n", encoding="utf-8-sig")
    (tmp_path / "cleo.yml").write_text("name: cleo\n", encoding="utf-16")
    for left in (".anna.yml.swp", "anna.yml~"):
        (tmp_path / left).write_text("what an editor leaves")
    assert names(tmp_path) == ["anna", "ben", "cleo"]


@pytest.mark.parametrize("name", ["cleo.yml.txt", "cleo"])
def test_a_file_with_another_end_is_an_error(tmp_path: Path, name: str) -> None:
    (tmp_path / "anna.yml").write_text("name: anna\n")
    (tmp_path / name).write_text("name: cleo\n")
    with pytest.raises(LookupFailed, match=name):
        names(tmp_path)


def test_a_file_is_parsed_again_only_when_it_changes(tmp_path: Path) -> None:
    file = tmp_path / "agent.yml"
    file.write_text("name: anna\n")
    before = file.stat()
    LookupModule().run([str(tmp_path)])[0][0]["name"] = "changed by the caller"
    with mock.patch("yaml.safe_load", side_effect=AssertionError("parsed again")):
        assert names(tmp_path) == ["anna"]

    file.write_text("name: cleo\n")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert names(tmp_path) == ["cleo"]
