# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archiving and recovery with stores that consist of one registered class."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyReferenceError, RequestMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.capabilities import Capabilities
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import StoreKind
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import key_sealing
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.store import SealingStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery.store import InstallingStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import registry

KIND = StoreKind("memory", Capabilities())


class MemoryStore(SealingStore, InstallingStore):
    """The least that a store must implement."""

    def __init__(self) -> None:
        pkcs8 = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        self.keys = {"memory:mail": key_file.bind_usage(key_file.load(pkcs8), "key_agreement")}

    def examine_key(self, item, missing_ok):
        return self.keys[item["key"]].facts

    def seal(self, job):
        key = self.keys[job.item["key"]]
        loaded = key_file.validate_and_load(key)
        return key_sealing.seal_loaded_key(key, loaded, job.usage, job.key_owner, job.groups, job.challenge)

    def is_installed(self, item, new_directory):
        return item["key"] in self.keys

    def install(self, keys):
        self.keys.update({key.item["key"]: key.plaintext for key in keys})
        return []


@pytest.fixture
def register() -> Iterator[Callable[[object], None]]:
    yield lambda store: registry.register(KIND, lambda _context: store)
    registry.unregister(KIND)


def archive(scene: story.Scene, host: story.Machine) -> dict:
    options = {"key_owner": host.name, "recovery_groups": scene.groups(), "predecessors": True}
    return host.run("key_archive", keys=[{"key": "memory:mail"}], **options)


def ask(scene: story.Scene, host: story.Machine, items: list[dict]) -> str:
    options = {"key_owner": host.name, "reason": "a test", **scene.requester(host)}
    return host.run("recovery_request", keys=items, **options)["request_id"]


def test_a_key_is_archived_and_recovered(scene: story.Scene, register) -> None:
    store = MemoryStore()
    register(store)
    host = scene.machine("mail1")
    key_id = archive(scene, host)["results"][0]["key_id"]
    assert not archive(scene, host)["changed"]

    store.keys.clear()
    items = [{"key_id": key_id, "key": "memory:mail"}]
    request_id = ask(scene, host, items)
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, host.name)
    assert host.run("key_recovery", request_id=request_id, keys=items, check_mode=True)["changed"]
    assert not store.keys
    assert host.run("key_recovery", request_id=request_id, keys=items)["changed"]
    assert store.keys["memory:mail"].facts.key_id == key_id


def test_a_request_for_a_file_does_not_allow_another_store(scene: story.Scene, register) -> None:
    register(MemoryStore())
    host = scene.machine("mail1")
    key_id = archive(scene, host)["results"][0]["key_id"]
    request_id = ask(scene, host, [{"key_id": key_id}])
    with pytest.raises(RequestMismatch, match="to a file"):
        host.run("key_recovery", request_id=request_id, keys=[{"key_id": key_id, "key": "memory:copy"}])


def test_a_store_without_the_protocols_is_refused(scene: story.Scene, register) -> None:
    register(object())
    host = scene.machine("mail1")
    with pytest.raises(KeyReferenceError, match="a key in a memory store cannot be archived"):
        archive(scene, host)

    scene.generate(host)
    key_id = scene.archive(host)["results"][0]["key_id"]
    with pytest.raises(KeyReferenceError, match="a key in a memory store cannot be recovered"):
        ask(scene, host, [{"key_id": key_id, "key": "memory:mail"}])
