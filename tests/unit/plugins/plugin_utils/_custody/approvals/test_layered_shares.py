# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shares of agents with an ML-KEM key lie in the vault with the post-quantum layer, and everything goes on to work."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import mlkem
from plays import problem_ends, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyUnreadable,
    MissingLibrary,
    OpenError,
    OptionError,
    PolicyRefused,
    RecoveryGroupError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    post_quantum_keys,
    post_quantum_layer_open,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import confirmed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

ML_KEM_768 = mlkem.MLKEM768PrivateKey


@pytest.fixture(name="scene")
def _scene(tmp_path):
    """Two of three agents have an ML-KEM key."""
    scene = story.create_scene(tmp_path)
    for agent in scene.agents[:2]:
        agent.make_post_quantum_key()
    return scene


def read_vault(scene: story.Scene):
    return open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True)


def test_a_key_comes_back_by_an_agent_of_each_kind(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    with read_vault(scene) as vault:
        layered = vault.read(vault.list("layered/"))
        assert len(layered) == 2 and len(vault.list("shares/")) == 1
        assert all(post_quantum_layer_open.has_layer(content) for content in layered.values())
        assert confirmed_archives.read(vault, [key_id]).revisions
        assert not vault_facts.read_vault(vault, ()).findings
    assert not scene.archive(host)["changed"]
    content = (host.folder / "mail.key").read_bytes()
    (host.folder / "mail.key").unlink()
    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[1:]:
        assert agent.approve(scene.vault_path, request_id, "mail1")["changed"]
    host.calls.clear()
    assert scene.recover(host, request_id, key_id)["changed"]
    assert host.calls == ["layer_key", "recover", "close"]
    assert (host.folder / "mail.key").read_bytes() == content


def test_without_the_key_the_agent_is_told_what_is_missing(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    request_id = scene.ask(host, [key_id])
    agent = scene.agents[0]
    (agent.folder / "post-quantum.key").rename(agent.folder / "elsewhere.key")
    with pytest.raises(OptionError, match="post_quantum_key: is missing"):
        agent.approve(scene.vault_path, request_id, "mail1")
    place = str(agent.folder / "elsewhere.key")
    assert agent.approve(scene.vault_path, request_id, "mail1", post_quantum_key=place)["changed"]


def test_what_the_group_says_is_checked_before_anything_is_sealed(scene):
    host = scene.machine("mail1")
    scene.generate(host)
    groups = scene.groups()
    first, second, third = groups[0]["agents"]
    third["post_quantum_certificate"] = first["post_quantum_certificate"]
    with pytest.raises(RecoveryGroupError, match="'agent-3': post_quantum_certificate: it is not signed by this agent"):
        scene.archive(host, recovery_groups=groups)
    copied = scene.agents[2].folder / "post-quantum.key"
    copied.write_bytes((scene.agents[0].folder / "post-quantum.key").read_bytes())
    scene.agents[2].make_post_quantum_key()
    with pytest.raises(RecoveryGroupError, match="'agent-1' has the same key"):
        scene.archive(host)
    third["post_quantum_certificate"] = second["encryption_certificate"]
    with pytest.raises(RecoveryGroupError, match="keyEncipherment"):
        scene.archive(host, recovery_groups=groups)
    assert not scene.vault_path.exists() or not read_vault(scene).list("sealed/")


@pytest.fixture(name="old_library")
def _old_library(scene, monkeypatch):
    """cryptography has the functions, and the OpenSSL behind it has no ML-KEM; the agents' keys were made before."""

    def fail():
        raise UnsupportedAlgorithm("ML-KEM-768 is not supported by this backend.")

    post_quantum_keys.import_library.cache_clear()
    monkeypatch.setattr(mlkem, "MLKEM768PrivateKey", SimpleNamespace(generate=fail))
    yield
    post_quantum_keys.import_library.cache_clear()


@pytest.mark.usefixtures("old_library")
def test_an_old_library_stores_without_the_layer_and_fails_the_run(scene, monkeypatch):
    host = scene.machine("mail1")
    scene.generate(host)
    required = {"usages": {"key_agreement": {"post_quantum_layer": "required"}}}
    with pytest.raises(PolicyRefused, match="without their post-quantum layer"):
        scene.archive(host, policy=required)

    def upgrade(_problem):
        with read_vault(scene) as vault:
            assert len(vault.list("shares/")) == 3
        monkeypatch.setattr(mlkem, "MLKEM768PrivateKey", ML_KEM_768)

    run = problem_ends.call(lambda: scene.archive(host))
    problem_ends.check("post-quantum-layer-missing", run, "cryptography", upgrade)


def test_a_request_from_an_old_library_says_what_the_agents_will_release(scene, request):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    request.getfixturevalue("old_library")
    asked = host.run(
        "recovery_request", keys=[{"key_id": key_id}], key_owner="mail1", reason="a test", **scene.requester(host)
    )
    assert "without the post-quantum layer" in asked["warnings"][0]


@pytest.mark.usefixtures("old_library")
def test_an_old_library_generates_no_post_quantum_key(scene):
    with pytest.raises(MissingLibrary):
        scene.agents[2].make_post_quantum_key()
    assert not (scene.agents[2].folder / "post-quantum.key").exists()


def test_the_key_and_its_certificate_are_kept(scene, monkeypatch):
    agent = scene.agents[0]
    assert not agent.make_post_quantum_key()["changed"]
    (agent.folder / "post-quantum.pem").unlink()
    assert [row["changed"] for row in agent.make_post_quantum_key()["results"]] == [False, True]
    monkeypatch.setattr(times, "now", lambda: datetime(2099, 1, 1, tzinfo=UTC))
    with pytest.raises(OptionError):
        agent.make_post_quantum_key()
    monkeypatch.undo()
    (agent.folder / "post-quantum.pem").write_bytes((scene.agents[1].folder / "post-quantum.pem").read_bytes())
    with pytest.raises(OptionError, match="another key"):
        agent.make_post_quantum_key()
    (agent.folder / "post-quantum.key").write_bytes((agent.folder / "signing.key").read_bytes())
    with pytest.raises(KeyUnreadable, match="not an ML-KEM"):
        agent.make_post_quantum_key()


def test_a_passphrase_and_a_check_run(tmp_path):
    agent = story.make_agent(tmp_path, "anna", "EC:P-256")
    assert agent.make_post_quantum_key(check_mode=True, passphrase="long enough")["changed"]
    assert not (agent.folder / "post-quantum.key").exists()
    agent.make_post_quantum_key(passphrase="long enough", algorithm="ml-kem-1024")
    text = (agent.folder / "post-quantum.key").read_bytes()
    assert b"ENCRYPTED" in text and post_quantum_keys.read_file(text, "long enough")


def test_a_released_share_has_a_layer_too(scene):
    """Neither the vault nor what the host returns shows the request's ML-KEM key, or a share without its layer."""
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    (host.folder / "mail.key").unlink()
    request_id = scene.ask(host, [key_id])
    (opened,) = (host.folder / "state/requests").iterdir()
    seed = json.loads(opened.read_bytes())["post_quantum_key"]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")
    with read_vault(scene) as vault:
        envelopes = vault.read(vault.list("approvals/")).values()
    released = [share for envelope in envelopes for share in Approval.read_unverified(envelope).shares]
    assert len(released) == 2 and all(post_quantum_layer_open.has_layer(share.message) for share in released)
    replies = []

    def note(step, results, relay):
        replies.append(json.dumps([results, relay]))
        return results, relay

    host.on_reply = note
    assert scene.recover(host, request_id, key_id)["changed"]
    assert seed and seed not in "".join(replies)


def test_the_host_compares_what_was_inside_with_what_the_agents_signed(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    (host.folder / "mail.key").unlink()
    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "mail1")

    def swap(step, relay):
        if step == "recover":
            inner = relay["keys"][key_id]["inner"]
            relay["keys"][key_id]["inner"] = dict(zip(inner, reversed(inner.values())))
        return relay

    host.on_relay = swap
    with pytest.raises(OpenError, match="post-quantum layer was not decrypted"):
        scene.recover(host, request_id, key_id)
