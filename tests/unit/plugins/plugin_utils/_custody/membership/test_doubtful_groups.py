# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No key is sealed to recovery agents who may be the wrong ones."""

from __future__ import annotations

import contextlib

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins


def build_group(agents, name="office"):
    return {"name": name, "threshold": 2, "agents": agents}


def archive(host, name, *groups):
    """Generate a key unless it exists, archive it, and return its row."""
    keys = [{"key": str(host.folder / f"{name}.key"), "usage": "key_agreement"}]
    host.run("private_key", keys=[{**keys[0], "algorithm": "ec-p256"}])
    options = {"key_owner": "alice", "recovery_groups": list(groups), "on_refusal": "skip"}
    return host.run("key_archive", keys=keys, **options)["results"][0]


@pytest.fixture
def start_new_run(monkeypatch):
    """A function that forgets the notes of the present run."""
    with contextlib.ExitStack() as stack:

        def start():
            monkeypatch.setattr(run_logins, "_run", stack.enter_context(contextlib.closing(run_logins.RunMemory())))

        yield start


def write_agents(directory, agents):
    directory.mkdir(parents=True)
    for agent in agents:
        (directory / f"{agent['name']}.yml").write_text(yaml.safe_dump(agent))


@pytest.fixture
def agents(enrolled):
    return [agent.option() for agent in enrolled.agents]


@pytest.mark.parametrize("is_same", [True, False])
def test_two_directories_must_have_the_same_agents(
    scene, agents, reported, tmp_path, monkeypatch, start_new_run, is_same
):
    write_agents(tmp_path / "project/agents", agents)
    write_agents(tmp_path / "trial/agents", agents if is_same else agents[:2])
    (tmp_path / "project/inventory.yml").touch()
    monkeypatch.chdir(tmp_path / "trial")
    variables = {"ansible_inventory_sources": [str(tmp_path / "project/inventory.yml")]}
    host = scene.machine("mail1")

    row = archive(host, "mail", build_group(*LookupModule().run(["agents"], variables)))

    assert bool(row["refusal"]) != is_same
    assert [message.id for message in reported] == ([] if is_same else ["ambiguous-agents"])
    start_new_run()
    found = LookupModule().run([str(tmp_path / "project/agents")], variables)
    assert not archive(host, "mail", build_group(*found))["refusal"]
