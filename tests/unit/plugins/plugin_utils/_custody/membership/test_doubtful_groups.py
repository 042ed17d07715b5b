# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No key is sealed to recovery agents who may be the wrong ones."""

from __future__ import annotations

import contextlib
import re

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.lookup.agents import LookupModule
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RecoveryGroupRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership import allowed_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import handover_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

#: The advice that ``on_refusal: skip`` adds.
SKIPPED = "refused-keys-skipped"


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


def test_each_agent_needs_a_file_of_their_own(scene, agents, tmp_path, start_new_run):
    write_agents(tmp_path / "joined", agents)
    first, second, *_others = sorted((tmp_path / "joined").iterdir())
    first.write_text(first.read_text() + second.read_text())
    second.unlink()
    host = scene.machine("mail1")

    row = archive(host, "mail", build_group(*LookupModule().run([str(tmp_path / "joined")])))
    assert "contains several agents" in row["refusal"]["message"]

    start_new_run()
    write_agents(tmp_path / "separate", agents)
    assert archive(host, "mail", build_group(*LookupModule().run([str(tmp_path / "separate")])))["changed"]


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
    assert [message.id for message in reported] == ([] if is_same else ["ambiguous-agents", SKIPPED])
    start_new_run()
    found = LookupModule().run([str(tmp_path / "project/agents")], variables)
    assert not archive(host, "mail", build_group(*found))["refusal"]


@pytest.fixture
def host(scene, agents, start_new_run):
    """A host whose key ``old`` was archived to all agents in an earlier run."""
    machine = scene.machine("mail1")
    machine.records_groups = False
    archive(machine, "old", build_group(agents))
    start_new_run()
    return machine


def run_agents(host, *groups):
    return host.run("recovery_agents", recovery_groups=list(groups), letters_dir=str(host.folder / "letters"))


def test_a_new_vault_accepts_all_groups_of_its_first_run(scene, agents):
    machine = scene.machine("mail1")
    machine.records_groups = False
    assert archive(machine, "first", build_group(agents))["changed"]
    assert archive(machine, "second", build_group(agents[:2], "team"))["changed"]


def test_a_group_in_use_needs_no_record(host, agents, reported):
    assert archive(host, "new", build_group(agents))["changed"]
    assert not reported


def test_a_smaller_group_is_refused_until_it_is_recorded(host, agents, reported):
    smaller = build_group(agents[:2])
    assert f"leaving: {agents[2]['name']}" in archive(host, "new", smaller)["refusal"]["message"]
    assert [message.id for message in reported] == ["unrecorded-group", SKIPPED]
    assert re.search(r"ansible-playbook .*keyops\.lifecycle\.agents$", reported[0].remedy.text)

    run_agents(host, smaller)

    assert archive(host, "new", smaller)["changed"]
    assert f"joining: {agents[2]['name']}" in archive(host, "newer", build_group(agents))["refusal"]["message"]


@pytest.mark.parametrize("check_mode", [False, True])
def test_no_first_key_is_generated_for_a_refused_group(host, agents, check_mode):
    smaller = build_group(agents[:2])
    usages = {"old": "key_agreement", "new": "key_agreement", "signer": "signature"}
    keys = [
        {"key": str(host.folder / f"{name}.key"), "usage": usage, "algorithm": "ec-p256"}
        for name, usage in usages.items()
    ]
    options = {"keys": keys, "key_owner": "alice", "recovery_groups": [smaller]}

    with pytest.raises(RecoveryGroupRefused, match=r"new\.key was not generated.*unrecorded-group"):
        host.run("provision", check_mode=check_mode, **options)
    assert not (host.folder / "new.key").exists()
    assert (host.folder / "signer.key").exists() != check_mode

    run_agents(host, smaller)

    host.run("provision", **options)
    assert (host.folder / "new.key").exists()


@pytest.mark.parametrize("has_quorum", [True, False])
def test_recording_a_changed_group_reseals_a_key_only_after_a_lost_quorum(host, agents, reported, has_quorum):
    changed = {**build_group(agents[:1]), "threshold": 1}
    if not has_quorum:
        changed["lost"] = [agent["name"] for agent in agents[1:]]
        changed["successors"] = dict.fromkeys(changed["lost"])
    options = {"recovery_groups": [changed], "minimum_threshold": 1}
    host.run("recovery_agents", letters_dir=str(host.folder / "letters"), **options)

    keys = [{"key": str(host.folder / "old.key"), "usage": "key_agreement"}]
    assert host.run("key_archive", keys=keys, key_owner="alice", **options)["changed"] != has_quorum
    assert [message.id for message in reported] == (["group-change-without-quorum"] if has_quorum else [])


def test_an_archived_key_keeps_its_groups_until_an_added_one_is_recorded(host, agents, reported):
    groups = [build_group(agents), build_group(agents[:2], "escrow")]
    row = archive(host, "old", *groups)
    assert not row["changed"] and not row["refusal"]
    assert [message.id for message in reported] == ["group-change-pending"]

    run_agents(host, *groups)

    assert archive(host, "old", *groups)["changed"]


def test_an_unrecorded_group_is_refused_for_a_key_that_its_agents_cannot_recover(host, agents, reported):
    keys = [{"key": str(host.folder / "old.key"), "usage": "key_agreement"}]
    groups = [{**build_group(agents[:1]), "threshold": 1}]

    host.run("key_archive", keys=keys, key_owner="alice", recovery_groups=groups, minimum_threshold=1)

    assert [message.id for message in reported] == ["unrecorded-group"]


def test_an_unrecorded_group_is_refused_for_a_key_that_gets_another_owner(host, agents):
    keys = [{"key": str(host.folder / "old.key"), "usage": "key_agreement", "former_owner": "alice"}]

    result = host.run("key_archive", keys=keys, key_owner="bob", recovery_groups=[build_group(agents[:2])])

    assert result["error_class"] == "RecoveryGroupRefused" and "unrecorded-group" in result["msg"]


def test_a_declined_group_gets_no_new_key(host, agents, reported):
    group = build_group(agents)
    member = next(iter(allowed_groups.identify(parse_groups([group], 2, None)[0]).members))
    with contextlib.closing(open_vault({"backend": "sqlite", "path": str(host.vault_path)}, False)) as vault:
        handover_notes.add(vault, member.agent_id, handover_notes.HandoverState("declined", "ben: wrong code"))

    assert "wrong code" in archive(host, "new", group)["refusal"]["message"]
    assert [message.id for message in reported] == ["declined-group", SKIPPED]

    run_agents(host, group)

    assert archive(host, "new", group)["changed"]
