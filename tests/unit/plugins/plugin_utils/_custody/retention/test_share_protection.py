# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shares that are in the vault without their post-quantum layer get it; a key counts as safe only when it is."""

from __future__ import annotations

import datetime

import pytest
from agents.layers import count_unprotected_keys
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="scene")
def _scene(tmp_path):
    """Three keys, archived before two of three agents had an ML-KEM key."""
    scene = story.create_scene(tmp_path)
    host = scene.machine("mail1")
    for name in ("a.key", "b.key", "c.key"):
        scene.generate(host, name)
        scene.archive(host, name)
    return scene


def protect(scene, **options):
    return scene.machine("controller").run("share_protection", recovery_groups=scene.groups(), **options)


def drop_plain(scene, agents):
    """Destroy these agents' shares without the layer, as a quorum would decide it."""
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, False) as vault:
        for agent in agents:
            key_id = host_side.openssl("x509", "-in", agent.folder / "encryption.pem", "-noout", "-pubkey")
            der = host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=key_id)
            vault.destroy(vault.list(f"shares/{story.canonical.hash_bytes(der)}/"))


def test_it_needs_agents_with_such_keys(scene):
    with pytest.raises(OptionError, match="no agent has a post_quantum_certificate"):
        protect(scene)


def test_every_share_gets_its_layer_once(scene):
    for agent in scene.agents[:2]:
        agent.make_post_quantum_key()
    predicted = protect(scene, check_mode=True)
    result = protect(scene)
    assert predicted == result and result["changed"]
    assert [row["added"] for row in result["results"]] == [3, 3]
    assert count_unprotected_keys(scene.vault_path) == 3  # the shares without it are still there
    assert not protect(scene)["changed"]
    drop_plain(scene, scene.agents[:1])
    assert count_unprotected_keys(scene.vault_path) == 3
    drop_plain(scene, scene.agents[1:2])
    assert count_unprotected_keys(scene.vault_path) == 0


def test_the_keys_come_back_with_the_layer_alone(scene):
    for agent in scene.agents[:2]:
        agent.make_post_quantum_key()
    protect(scene)
    drop_plain(scene, scene.agents[:2])
    host = scene.machine("mail1")
    content = (host.folder / "a.key").read_bytes()
    key_id = host.run("private_key", keys=[{"key": str(host.folder / "a.key"), "usage": "key_agreement"}])
    key_id = key_id["results"][0]["key_id"]
    (host.folder / "a.key").unlink()
    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
    scene.recover(host, request_id, key_id, "a.key")
    assert (host.folder / "a.key").read_bytes() == content
    assert count_unprotected_keys(scene.vault_path) == 0  # what was released has the layer, too


def test_what_an_old_recovery_released_counts(scene):
    host = scene.machine("mail1")
    key_id = host.run("private_key", keys=[{"key": str(host.folder / "a.key"), "usage": "key_agreement"}])
    request_id = scene.ask(host, [key_id["results"][0]["key_id"]])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
        agent.make_post_quantum_key()
    protect(scene)
    drop_plain(scene, scene.agents[:2])
    assert count_unprotected_keys(scene.vault_path) == 1


def test_what_was_handed_over_counts(scene, tmp_path):
    leaving = scene.agents[0]
    for agent in scene.agents:
        agent.make_post_quantum_key()
    successor = story.make_agent(tmp_path / "new", "agent-4", "EC:P-256")
    successor.make_post_quantum_key()
    leaving.hand_over(scene.vault_path, successor)
    successor.take_over(scene.vault_path, leaving)
    scene.agents[0] = successor
    scene.machine("controller").run("handover_completion", agent="agent-1", recovery_groups=scene.groups())
    protect(scene)
    drop_plain(scene, [leaving, *scene.agents[1:]])
    assert count_unprotected_keys(scene.vault_path) == 0
    drop = scene.agents[0]  # a second one leaves: nothing that was handed over lies open
    last = story.make_agent(tmp_path / "new", "agent-5", "EC:P-256")
    last.make_post_quantum_key()
    drop.hand_over(scene.vault_path, last)
    last.take_over(scene.vault_path, drop)
    scene.agents[0] = last
    scene.machine("controller").run("handover_completion", agent="agent-4", recovery_groups=scene.groups())
    assert count_unprotected_keys(scene.vault_path) == 0
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
        assert len(vault.list("layered/")) == 12


def test_an_expired_post_quantum_certificate_fails_the_enrolment(tmp_path, monkeypatch):
    agent = story.make_agent(tmp_path, "anna", "EC:P-256")
    agent.make_post_quantum_key(days=1)
    later = times.now() + datetime.timedelta(days=2)
    monkeypatch.setattr(times, "now", lambda: later)
    with pytest.raises(OptionError):
        agent.make_post_quantum_key()
    (agent.folder / "post-quantum.pem").unlink()
    assert [row["changed"] for row in agent.make_post_quantum_key()["results"]] == [False, True]
