# SPDX-License-Identifier: GPL-3.0-or-later

"""The shares of an ML-KEM key are never stored or sent without the post-quantum layer."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents.memory_archive import build_group, get_agent, get_owner_key

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    MissingLibrary,
    PostQuantumLayerRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import Remedy
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    layer_requirement,
    post_quantum_keys,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.successors import NewGroup, Successor

ML_KEM_768 = der.write(der.SEQUENCE, der.oid("2.16.840.1.101.3.4.4.2"))
PUBLIC_KEY = der.write(der.SEQUENCE, ML_KEM_768, der.write(der.BIT_STRING, bytes(1 + 1184)))
RECORD = Record("c" * 64, 1, "mail1", "key_transport", "ml-kem-768", PUBLIC_KEY)


def list_ids(*names):
    return [get_agent(name).agent_id for name in names]


def build_successor(name):
    agent = get_agent(name)
    return Successor(name, agent.encryption_certificate, agent.signing_certificate)


def test_the_public_key_decides_whether_the_layer_is_required():
    assert layer_requirement.applies_to(replace(RECORD, algorithm="rsa-2048"))
    assert not layer_requirement.applies_to(replace(RECORD, public_key=get_owner_key().facts.public_key))
    assert not layer_requirement.applies_to(replace(RECORD, public_key=b"damaged"))


def test_the_agents_without_a_post_quantum_key_must_not_be_a_quorum():
    layer_requirement.check_group(build_group(), list_ids("anna", "ben"))
    with pytest.raises(PostQuantumLayerRefused, match=r"ben, carl\. Remedy: At least 1 of them") as caught:
        layer_requirement.check_group(build_group(), list_ids("anna"))
    assert {"ben", "carl"} <= {step.get("agent") for step in caught.value.remedy.steps}


def test_a_successor_needs_a_post_quantum_key():
    layer_requirement.check_change(build_successor("dora"), list_ids("dora"))
    with pytest.raises(PostQuantumLayerRefused, match="the successor 'dora'"):
        layer_requirement.check_change(build_successor("dora"), list_ids("anna"))


@pytest.mark.parametrize(("layered", "reason"), [(["anna"], "a quorum of"), (["ben", "carl"], "the prover 'anna'")])
def test_a_resharing_needs_post_quantum_keys_of_the_group_and_the_prover(layered, reason):
    agents = tuple(build_successor(name) for name in ("anna", "ben", "carl"))
    group = NewGroup("office", 2, agents, prover_id=get_agent("anna").agent_id)
    layer_requirement.check_change(group, list_ids("anna", "ben"))
    with pytest.raises(PostQuantumLayerRefused, match=reason):
        layer_requirement.check_change(group, list_ids(*layered))


def test_an_unknown_recipient_is_refused_with_the_given_remedy():
    with pytest.raises(PostQuantumLayerRefused, match=r"is not known\. Remedy: Ask them"):
        layer_requirement.refuse_unknown_recipient(Remedy("Ask them"))


def test_only_the_share_of_an_ml_kem_key_is_not_sent_without_the_layer():
    layer_requirement.check_transfer(RECORD, b"a certificate")
    layer_requirement.check_transfer(replace(RECORD, public_key=get_owner_key().facts.public_key), b"")
    with pytest.raises(PostQuantumLayerRefused, match="would be sent without it"):
        layer_requirement.check_transfer(RECORD, b"")


def test_an_approval_needs_the_ml_kem_key_of_the_request(monkeypatch):
    monkeypatch.setattr(post_quantum_keys, "import_library", lambda: None)
    layer_requirement.check_approval(RECORD, PUBLIC_KEY)
    with pytest.raises(PostQuantumLayerRefused, match="has no key for that layer"):
        layer_requirement.check_approval(RECORD, b"")


def test_an_approval_needs_a_library_with_ml_kem(monkeypatch):
    def import_old_library():
        raise MissingLibrary("cryptography is too old")

    monkeypatch.setattr(post_quantum_keys, "import_library", import_old_library)
    with pytest.raises(PostQuantumLayerRefused, match="but cryptography is too old"):
        layer_requirement.check_approval(RECORD, PUBLIC_KEY)
