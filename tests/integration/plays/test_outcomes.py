# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a user sees at the end of a playbook: the exit status, the summary by key, and the recap."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from agents import command
from faults.outside import key_id
from plays import host_side, story
from plays.local_play import Controller, parse_changed_counts

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Site:
    """One host with one declared encryption key."""

    def __init__(self, folder: Path) -> None:
        self.scene = story.create_scene(folder / "scene")
        self.host = self.scene.machine("mail1")
        self.controller = Controller(folder)
        self.key = self.host.folder / "mail.key"
        self.item = {"key": str(self.key), "usage": "key_agreement", "algorithm": "ec-p256"}

    def play(self, name: str, status: int, **variables: object) -> str:
        common = {"keyops_keys": [self.item], "keyops_recovery_groups": self.scene.groups(), "keyops_packages": []}
        common["keyops_state_dir"] = str(self.host.folder / "state")
        play = self.controller.start_playbook(self.host, name, {**common, "ansible_become": False, **variables})
        assert play.process.wait(timeout=600) == status, play.text()[-4000:]
        return play.text()


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def test_an_undefined_variable_stops_only_its_item(site: Site) -> None:
    other = {"key": str(site.host.folder / "www.key"), "purpose": "tls_server", "names": ["{{ my_nmae }}"]}
    printed = site.play("apply", 2, keyops_keys=[other, site.item])
    assert f"mail1 {site.key} {key_id(site.key)[:16]}: created, archived" in printed
    assert f"{other['key']}: names: " in printed and "'my_nmae' is undefined" in printed, printed
    assert not Path(other["key"]).exists()


def test_a_host_that_fails_halfway_shows_its_changes(site: Site) -> None:
    site.item["request"] = {"path": str(site.key / "mail.csr"), "subject": "CN=mail"}
    printed = site.play("provision", 2)
    assert f"mail1 {site.key} {key_id(site.key)[:16]}: created, archived, FAILED" in printed
    assert re.search(r"FAILED\n(  .*\n)+  Error class: ", printed), printed
    assert parse_changed_counts(printed, site.host) == [1]


def test_mistyped_names_change_nothing(site: Site) -> None:
    assert "mial1 (did you mean mail1?)" in site.play("provision", 2, keyops_hosts="all:!mial1")
    assert "MAIL1 (did you mean mail1?)" in site.play("drill", 2, keyops_host="MAIL1")
    assert not site.key.exists()
    known = site.scene.generate(site.host)
    typed = known[:-1] + ("1" if known[-1] == "0" else "0")
    assert f"{typed} (did you mean {known}?)" in site.play("rotate", 2, keyops_rotate_key_ids=[typed])
    printed = site.play("rotate", 0, keyops_rotate_key_ids=[known])
    assert f"{site.key} {key_id(site.key)[:16]}: rotated" in printed


@pytest.mark.full
def test_a_renamed_and_rebuilt_host_is_restored(site: Site) -> None:
    known = site.scene.generate(site.host)
    site.scene.archive(site.host)
    site.key.unlink()
    shutil.rmtree(site.host.folder / "state")
    site.host.name = "mail1.example.com"
    assert "did you mean mail1?" in site.play("restore_host", 2)
    asked = site.play("restore_host", 0, keyops_former_host="mail1")
    assert f"{known[:16]}: requested" in asked
    for agent in site.scene.agents[:2]:
        agent.approve(site.scene.vault_path, re.search(r"Request ID: ([0-9a-f]{64})", asked)[1], "mail1")
    assert f"{known[:16]}: recovered" in site.play("restore_host", 0, keyops_key_owner="mail1")
    assert key_id(site.key) == known
    host_side.openssl("genpkey", "-algorithm", "X25519", "-out", site.key)
    assert f"Not restored: {site.key}" in site.play("restore_host", 2)


@pytest.mark.full
def test_each_owners_keys_are_restored_as_soon_as_they_are_approved(site: Site) -> None:
    items = []
    key_ids = {}
    for name in ("alice", "bob"):
        key_ids[name] = site.scene.generate(site.host, f"{name}.key")
        site.scene.archive(site.host, f"{name}.key", item={"key_owner": name})
        items.append({**site.item, "key": str(site.host.folder / f"{name}.key"), "key_owner": name})
        (site.host.folder / f"{name}.key").unlink()

    asked = site.play("restore_host", 0, keyops_keys=items)
    assert all(f"{known[:16]}: requested" in asked for known in key_ids.values())
    request_ids = dict(zip(re.findall(r"Key owner: +(\w+)", asked), re.findall(r"Request ID: ([0-9a-f]{64})", asked)))
    for agent in site.scene.agents[:2]:
        agent.approve(site.scene.vault_path, request_ids["bob"], "bob")

    printed = site.play("restore_host", 2, keyops_keys=items)
    assert f"{key_ids['bob'][:16]}: recovered" in printed
    assert "Error class: QuorumNotReached" in printed and "Request ID" not in printed
    assert key_id(site.host.folder / "bob.key") == key_ids["bob"]
    assert not (site.host.folder / "alice.key").exists()


def test_an_answer_fails_for_a_share_that_it_cannot_release(site: Site) -> None:
    scene, agent = site.scene, site.scene.agents[0]
    broken = scene.generate(site.host)
    scene.archive(site.host)
    vault = open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, check_mode=False)
    vault.destroy(vault.list("shares/"))
    vault.close()
    whole = scene.generate(site.host, "files.key")
    scene.archive(site.host, "files.key")
    request_id = scene.ask(site.host, [broken, whole], letters=True)
    printed = command.approve(agent.folder, scene.vault_path, request_id, status=1)
    failure = printed.split("the step is incomplete")[1]
    assert broken[:16] in failure and whole[:16] not in failure, printed

    command.approve(scene.agents[1].folder, scene.vault_path, request_id, status=1)
    back = {"key_id": whole, "key": str(site.host.folder / "back.key")}
    site.host.run("key_recovery", request_id=request_id, keys=[back], letters=True)
    assert key_id(site.host.folder / "back.key") == whole
