# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No agent whose file lies in the folder is passed over: a quorum would miss them on the day of the loss."""

from __future__ import annotations

import os
from pathlib import Path
from unittest import mock

import pytest
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import agent_doubts, agent_files


def names(folder: Path) -> list[str]:
    (agents,) = LookupModule().run([str(folder)])
    return [agent["name"] for agent in agents]


def format_agent(name: str) -> str:
    return f"name: {name}\nencryption_certificate: {name}-e\nsigning_certificate: {name}-s\n"


def read_with_doubts(folder: Path, text: str) -> tuple[list[dict[str, str]], list[str]]:
    (folder / "joined.yml").write_text(text)
    (agents,) = LookupModule().run([str(folder)])
    doubt = agent_doubts.find([{"agents": agents}])
    return agents, [doubt.cause] if doubt else []


def test_joined_files_are_in_doubt(tmp_path: Path) -> None:
    agents, (doubt,) = read_with_doubts(tmp_path, "".join(map(format_agent, ("anna", "ben", "cleo"))))
    assert [agent["name"] for agent in agents] == ["cleo"]
    assert "contains several agents: 'anna', 'ben', 'cleo'" in doubt


@pytest.mark.parametrize("member", ["wrapping_certificate", "post_quantum_certificate"])
def test_an_agent_gets_no_certificate_of_another(tmp_path: Path, member: str) -> None:
    agents, _doubts = read_with_doubts(tmp_path, f"{format_agent('anna')}{member}: anna-x\n{format_agent('ben')}")
    assert agents == [{"name": "ben", "encryption_certificate": "ben-e", "signing_certificate": "ben-s"}]


def test_an_appended_certificate_replaces_the_former_one(tmp_path: Path) -> None:
    agents, doubts = read_with_doubts(tmp_path, f"{format_agent('anna')}signing_certificate: renewed\n")
    assert agents == [{"name": "anna", "encryption_certificate": "anna-e", "signing_certificate": "renewed"}]
    assert not doubts


def test_joined_documents_are_refused(tmp_path: Path) -> None:
    with pytest.raises(AnsibleTemplatePluginError, match="separate file"):
        read_with_doubts(tmp_path, f"---\n{format_agent('anna')}---\n{format_agent('ben')}")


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
    with pytest.raises(AnsibleTemplatePluginError, match=name):
        names(tmp_path)


def test_a_file_is_parsed_again_only_when_it_changes(tmp_path: Path) -> None:
    file = tmp_path / "agent.yml"
    file.write_text("name: anna\n")
    before = file.stat()
    LookupModule().run([str(tmp_path)])[0][0]["name"] = "changed by the caller"
    with mock.patch.object(agent_files, "_Loader", side_effect=AssertionError("parsed again")):
        assert names(tmp_path) == ["anna"]

    file.write_text("name: cleo\n")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert names(tmp_path) == ["cleo"]
