# SPDX-License-Identifier: GPL-3.0-or-later

"""Agents, archived keys, recovery requests and approvals that exist only in memory, and take milliseconds to make."""

from __future__ import annotations

import datetime
import functools
import os
import ssl
from dataclasses import dataclass, replace

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.ciphers.algorithms import AES
from cryptography.hazmat.primitives.cmac import CMAC

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.canonical import hash_bytes
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    seal_key,
    wrapped_key,
    wrapped_key_open,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import (
    RecoveryAgent,
    RecoveryGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import RecoveryRequest

CREATED = "2026-01-31T12:00:00Z"
OWNER = "mail1"
REQUEST_ID = "1" * 64
WRAPPING = "aes-kwp"
_DER = serialization.Encoding.DER


@functools.cache
def get_key(_label):
    """Return the same P-256 key for the same label."""
    return ec.generate_private_key(ec.SECP256R1())


@functools.cache
def get_rsa_key():
    """Return the only RSA key, because generating one is slow."""
    return rsa.generate_private_key(65537, 2048)


def encode_public_key(key):
    return key.public_key().public_bytes(_DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def certify(public_key, days_left=30):
    """Return a DER certificate without extensions."""
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "keyops test")])
    expiry = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days_left)
    builder = x509.CertificateBuilder(name, name, public_key, x509.random_serial_number())
    builder = builder.not_valid_before(expiry - datetime.timedelta(days=365)).not_valid_after(expiry)
    return builder.sign(ed25519.Ed25519PrivateKey.generate(), None).public_bytes(_DER)


@functools.cache
def get_agent_keys(name):
    return release.build_agent_keys(name, get_key(f"{name} decrypts"), get_key(f"{name} signs"))


@functools.cache
def get_agent(name):
    keys = get_agent_keys(name)
    certificates = [certify(key.public_key()) for key in (keys.encryption_key, keys.signing_key)]
    return RecoveryAgent(name, keys.agent_id, keys.signer_id, *certificates)


def get_recorded_agent(name):
    agent = get_agent(name)
    return RecordedAgent(name, agent.agent_id, agent.encryption_certificate, agent.signing_certificate)


def build_agent_option(name):
    agent = get_agent(name)
    return {
        "name": name,
        "encryption_certificate": ssl.DER_cert_to_PEM_cert(agent.encryption_certificate),
        "signing_certificate": ssl.DER_cert_to_PEM_cert(agent.signing_certificate),
    }


def build_group(name="office", threshold=2, agents=("anna", "ben", "carl")):
    return RecoveryGroup(name, threshold, tuple(get_agent(agent) for agent in agents))


def get_owner_key(label="the owner's key"):
    """Return a key as the product reads it from a file."""
    content = get_key(label).private_bytes(_DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return key_file.load(content)


def wrap_as_token(key, groups):
    """Wrap a key as a token does. All agents have the same wrapping key."""
    session_key = os.urandom(wrapped_key.SIZE)
    public_key = encode_public_key(get_rsa_key())
    ciphertext = wrapped_key_open.encrypt_to_token(session_key, public_key, "sha256")
    session_keys = {}
    for group in groups:
        for agent in group.agents:
            mac = CMAC(AES(session_key))
            mac.update(wrapped_key.build_mac_input(key.facts.key_id, OWNER, group.name, agent.agent_id))
            session_keys[group.name, agent.agent_id] = wrapped_key.WrappedKey(
                WRAPPING, hash_bytes(public_key), "sha256", ciphertext, mac.finalize().hex()
            )
    blob = wrapped_key_open.wrap(session_key, WRAPPING, key.pkcs8)
    return wrapped_key.TokenKey(key.facts, WRAPPING, blob, session_keys)


@dataclass(frozen=True)
class Revision:
    """What a vault stores for one revision. ``shares`` has the encrypted shares by digest."""

    record: Record
    sealed_key: bytes
    shares: dict[str, bytes]


def archive(*groups, key=None, number=1, from_token=False, place=""):
    """Seal a key. By default, it is the owner's key, and two of anna, ben and carl can recover it."""
    groups = groups or (build_group(),)
    key = key or get_owner_key()
    if from_token:
        sealed = seal_key.seal_token_key(wrap_as_token(key, groups), "key_agreement", OWNER, groups)
    else:
        sealed = seal_key.seal(key, "key_agreement", OWNER, groups)

    shares = {}
    recorded_groups = []
    for group in sealed.groups:
        agents = []
        for share in group.shares:
            digest = hash_bytes(share.message)
            shares[digest] = share.message
            agents.append(replace(get_recorded_agent(share.agent.name), share_digest=share.share_digest, share=digest))
        recorded_groups.append(RecordedGroup(group.name, group.threshold, group.kek_id, tuple(agents)))

    record = Record(
        sealed.key_id,
        number,
        OWNER,
        sealed.usage,
        key.facts.algorithm,
        key.facts.public_key,
        place=place,
        created=CREATED,
        sealed_key=sealed.digest,
        groups=tuple(recorded_groups),
        wrapping=sealed.wrapping,
    )
    return Revision(record, sealed.message, shares)


def build_request(revision, **changes):
    """Return a request to recover a key to a file. Its ephemeral key is ``get_key("ephemeral")``."""
    request = RecoveryRequest(
        nonce="0" * 32,
        key_ids=(revision.record.key_id,),
        key_owner=OWNER,
        host="new",
        reason="a test",
        created=CREATED,
        expires="2026-02-07T12:00:00Z",
        one_time_key=encode_public_key(get_key("ephemeral")),
        requester_certificate=get_agent("requester").signing_certificate,
    )
    return replace(request, **changes)


def build_token_request(revision):
    """Return a request to unwrap a key inside a token, whose ephemeral key is ``get_rsa_key()``."""
    token_key = encode_public_key(get_rsa_key())
    return build_request(revision, places=("pkcs11:object=mail",), token_key=token_key, token_key_hash="sha256")


def release_shares(name, revision, request=None, allow_file=True):
    keys = replace(get_agent_keys(name), allow_file=allow_file)
    if revision.record.wrapping:
        keys = replace(keys, wrapping_key=get_rsa_key())
    return release.release_revision(revision.record, revision.shares, keys, request or build_request(revision))


def sign_approval(name, shares=(), **changes):
    """Return an agent's signed approval for the request REQUEST_ID and the owner's key."""
    keys = get_agent_keys(name)
    key_id = get_owner_key().facts.key_id
    approval = Approval(REQUEST_ID, key_id, keys.agent_id, CREATED, Head(0, "0" * 64), tuple(shares))
    return replace(approval, **changes).sign(keys.signing_key)
