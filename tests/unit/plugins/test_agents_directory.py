# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lookup agents finds a relative directory in AWX, in CI and in a scheduled job."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleTemplatePluginError

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule


@pytest.fixture
def find_agent(tmp_path, monkeypatch):
    for name in ("project", "other", "awx"):
        (tmp_path / name / "inventory").mkdir(parents=True)
    for name in ("project", "other"):
        (tmp_path / name / "agents").mkdir()
        (tmp_path / name / "agents/anna.yml").write_text(f"name: {name}")

    def find(start, *inventories):
        monkeypatch.chdir(tmp_path / start)
        sources = [str(tmp_path / name / "inventory") for name in inventories]
        return LookupModule().run(["agents"], {"ansible_inventory_sources": sources})[0][0]["name"]

    return find


@pytest.mark.parametrize(("start", "inventory"), [("project", "awx"), ("project", "other"), (".", "project")])
def test_the_projects_agents_are_found(find_agent, start, inventory):
    assert find_agent(start, inventory) == "project"


def test_two_inventories_with_agents_are_refused(find_agent):
    with pytest.raises(AnsibleTemplatePluginError, match="give an absolute path"):
        find_agent(".", "project", "other")
