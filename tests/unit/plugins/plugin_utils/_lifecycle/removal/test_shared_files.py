# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``state: absent`` keeps a key file that another host may use."""

from __future__ import annotations

import shutil

import pytest
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import mounts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.host_retirement import (
    NETWORK_SHARE,
    OTHER_VOLUME,
    SYSTEM_VOLUME,
)


@pytest.fixture
def mount(monkeypatch):
    """A function that puts all files on one kind of storage."""
    return lambda kind: monkeypatch.setattr(mounts, "classify", lambda paths: dict.fromkeys(paths, kind))


@pytest.fixture
def host(scene):
    """The host mail1, whose archived key is in mail.key."""
    machine = scene.machine("mail1")
    machine.hosts = ["mail1", "mail2"]
    scene.generate(machine, "mail.key")
    scene.archive(machine, "mail.key")
    return machine


def share(scene, path):
    """Have mail2 archive the key in this file."""
    keys = [{"key": str(path), "usage": "key_agreement"}]
    scene.machine("mail2").run("key_archive", keys=keys, key_owner="mail1", recovery_groups=scene.groups())


def remove(host, check_mode=False, **options):
    item = {"key": str(host.folder / "mail.key"), "state": "absent", **options}
    return host.run("private_key", check_mode, keys=[item])["changed"]


def prove(scene):
    for agent in scene.agents:
        agent.prove(scene.vault_path)


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize("kind", [NETWORK_SHARE, OTHER_VOLUME])
def test_a_file_that_another_host_has_at_the_same_path_stays(scene, host, mount, reported, kind, check_mode):
    mount(kind)
    share(scene, host.folder / "mail.key")

    assert not remove(host, check_mode)
    assert (host.folder / "mail.key").exists()
    assert [message.id for message in reported] == ["shared-key-file-kept"]


@pytest.mark.parametrize("remedy", ["waiver", "absent on all hosts", "system volume"])
def test_the_file_is_removed_if_no_other_host_needs_it(scene, host, mount, reported, remedy):
    mount(SYSTEM_VOLUME if remedy == "system volume" else NETWORK_SHARE)
    share(scene, host.folder / "mail.key")
    prove(scene)
    if remedy == "absent on all hosts":
        host.absent_keys = {"mail2": [str(host.folder / "mail.key")]}

    assert remove(host, destroy_unarchived=remedy == "waiver")
    assert not (host.folder / "mail.key").exists()
    assert not reported


@pytest.mark.parametrize("kind", [NETWORK_SHARE, OTHER_VOLUME])
def test_another_path_counts_only_on_a_network_share(scene, host, mount, kind):
    mount(kind)
    share(scene, shutil.copy(host.folder / "mail.key", scene.machine("mail2").folder))
    prove(scene)

    assert remove(host) == (kind == OTHER_VOLUME)


def test_a_kept_file_fails_the_run_until_it_is_declared_a_separate_copy(scene, host, mount):
    mount(NETWORK_SHARE)
    share(scene, host.folder / "mail.key")
    prove(scene)
    options = {}
    run = problem_ends.call(lambda: remove(host, **options))

    problem_ends.check(
        "shared-key-file-kept",
        run,
        "destroy_unarchived: true",
        lambda _problem: options.update(destroy_unarchived=True),
    )
