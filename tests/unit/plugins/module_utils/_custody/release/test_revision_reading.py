# SPDX-License-Identifier: GPL-3.0-or-later

"""Which revisions of an archive record are accepted, and whose certificates are usable."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents import memory_archive as memory
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa, x25519

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import record as record_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import (
    key_id_of_certificate,
    public_key_of_certificate,
)


@pytest.fixture(scope="module")
def record():
    certificate = memory.certify(memory.get_key("the owner's key").public_key())
    return replace(memory.archive().record, certificates=(certificate,))


def change_agents(record, names, **changes):
    (group,) = record.groups
    agents = tuple(replace(agent, **changes) if agent.name in names else agent for agent in group.agents)
    return replace(record, groups=(replace(group, agents=agents),))


def read(record):
    return revisions.read(record_format.dump(record), record.key_id)


def test_a_revision_must_have_the_expected_key_id_and_number(record):
    content = record_format.dump(record)
    assert revisions.read(content, record.key_id) == revisions.read(content, record.key_id, 1) == record
    for key_id, number in (("0" * 64, 1), (record.key_id, 2)):
        with pytest.raises(FormatError, match="another key or number"):
            revisions.read(content, key_id, number)


def test_a_certificate_of_another_key_or_a_chain_is_refused(record):
    for certificate in (memory.get_agent("anna").signing_certificate, record.certificates[0] * 2):
        with pytest.raises(FormatError, match="cannot be read, or belongs to another key"):
            read(replace(record, certificates=(certificate,)))


def test_an_agent_id_must_be_that_of_the_encryption_certificate(record):
    with pytest.raises(FormatError, match="an agent's ID"):
        read(change_agents(record, ["carl"], agent_id="0" * 64))


def build_rsa_public_key(bits):
    return rsa.RSAPublicNumbers(65537, 2**bits - 1).public_key()


PUBLIC_KEYS = {
    "rsa-2047": lambda: build_rsa_public_key(2047),
    "rsa-2048": lambda: build_rsa_public_key(2048),
    "ed25519": lambda: ed25519.Ed25519PrivateKey.generate().public_key(),
    "x25519": lambda: x25519.X25519PrivateKey.generate().public_key(),
    "secp256k1": lambda: ec.generate_private_key(ec.SECP256K1()).public_key(),
}


def give_key(record, purpose, key_type):
    certificate = memory.certify(PUBLIC_KEYS[key_type]())
    if purpose == "signing":
        return change_agents(record, ["carl"], signing_certificate=certificate)
    agent_id = key_id_of_certificate(certificate)
    return change_agents(record, ["carl"], encryption_certificate=certificate, agent_id=agent_id)


@pytest.mark.parametrize(
    ("purpose", "key_type"), [("signing", "rsa-2048"), ("signing", "ed25519"), ("encryption", "rsa-2048")]
)
def test_an_agent_key_that_suits_its_purpose_is_accepted(record, purpose, key_type):
    changed = give_key(record, purpose, key_type)
    assert read(changed) == changed


@pytest.mark.parametrize(
    ("purpose", "key_type", "reason"),
    [
        ("signing", "rsa-2047", "has 2047 bits"),
        ("signing", "x25519", "of the type"),
        ("encryption", "ed25519", "of the type"),
        ("encryption", "secp256k1", "of the type"),
    ],
)
def test_an_agent_key_that_is_weak_or_unsuitable_is_refused(record, purpose, key_type, reason):
    with pytest.raises(FormatError, match=reason):
        read(give_key(record, purpose, key_type))


@pytest.mark.parametrize("field", ["signing_certificate", "encryption_certificate"])
@pytest.mark.parametrize(("names", "has_quorum"), [([], True), (["ben"], True), (["anna", "ben"], False)])
def test_an_agent_with_an_unloadable_certificate_does_not_count(record, field, names, has_quorum):
    certificate = memory.certify(memory.get_key("damaged").public_key())
    public_key = public_key_of_certificate(certificate)
    off_the_curve = certificate.replace(public_key, public_key[:-1] + bytes([public_key[-1] ^ 1]))

    changed = change_agents(record, names, **{field: off_the_curve})
    assert revisions.list_unusable_agents(changed) == names
    assert revisions.can_reach_quorum(changed) is has_quorum
