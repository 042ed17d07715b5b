# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role schedule finds ansible-playbook wherever pip has installed it."""

from __future__ import annotations

import sys
import sysconfig
from pathlib import Path

import pytest
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.lookup.playbook_program import find_program

PLACES = ["running", "interpreter", "user", "system", "path"]


@pytest.fixture(autouse=True)
def _use_empty_directories(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def get_path(_name: str, scheme: str | None = None) -> str:
        return str(tmp_path / ("user" if scheme else "system"))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["running/ansible-playbook"])
    monkeypatch.setattr(sys, "executable", f"{tmp_path}/interpreter/python3")
    monkeypatch.setattr(sysconfig, "get_path", get_path)
    monkeypatch.setenv("PATH", f"{tmp_path}/path")


@pytest.mark.parametrize("first", PLACES)
def test_the_first_place_with_the_program_is_taken(tmp_path: Path, first: str) -> None:
    for place in PLACES[PLACES.index(first) :]:
        (tmp_path / place).mkdir()
        (tmp_path / place / "ansible-playbook").touch(0o700)
    assert find_program() == f"{tmp_path}/{first}/ansible-playbook"


def test_without_the_program_the_variable_is_named() -> None:
    with pytest.raises(AnsibleTemplatePluginError, match="set keyops_schedule_ansible_playbook"):
        find_program()
