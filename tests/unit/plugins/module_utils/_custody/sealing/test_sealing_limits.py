# SPDX-License-Identifier: GPL-3.0-or-later

"""The limits of recovery groups, lost agents, keys from tokens, and what sealing passes to the controller."""

from __future__ import annotations

import ssl
from dataclasses import replace

import pytest
from agents import memory_archive as memory

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    cms_open,
    groups,
    open_key,
    seal_key,
    share_text,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.wrapped_key import TokenKey


def build_option(threshold=2, agents=("anna", "ben", "carl"), **members):
    options = [memory.build_agent_option(name) for name in agents]
    return {"name": "office", "threshold": threshold, "agents": options, **members}


def test_a_group_may_have_one_agent():
    (group,) = groups.parse_groups([build_option(1, ["anna"])], 1, None)
    assert group == memory.build_group("office", 1, ["anna"])


def test_a_threshold_of_zero_is_not_answered_with_a_lower_minimum():
    with pytest.raises(errors.RecoveryGroupError, match="threshold is 0; it must be 1 or more"):
        groups.parse_groups([build_option(0)], 1, None)


@pytest.mark.parametrize("certificate", ["encryption_certificate", "signing_certificate", "wrapping_certificate"])
def test_an_expired_certificate_has_the_remedies_for_agents(certificate):
    option = build_option()
    expired = memory.certify(memory.get_rsa_key().public_key(), days_left=-1)
    option["agents"][0][certificate] = ssl.DER_cert_to_PEM_cert(expired)
    with pytest.raises(errors.RecoveryGroupError, match=f"{certificate}: has expired. Remedy: .* or replace the agent"):
        groups.parse_groups([option], 2, times.now())


def test_a_signing_key_is_no_wrapping_key():
    option = build_option()
    certificate = ssl.DER_cert_to_PEM_cert(memory.certify(memory.get_rsa_key().public_key()))
    option["agents"][0].update(signing_certificate=certificate, wrapping_certificate=certificate)
    with pytest.raises(errors.RecoveryGroupError, match="dedicated wrapping key"):
        groups.parse_groups([option], 2, None)


@pytest.mark.parametrize("lost", [["anna", "dora"], "anna, dora"])
def test_a_lost_agent_with_a_successor_no_longer_counts_as_lost(lost):
    assert groups.get_lost_agents(build_option(lost=lost, successors={"dora": "ben"})) == {"anna"}


def test_a_group_without_agents_has_no_lost_agents():
    assert groups.get_lost_agents({"name": "office"}) == frozenset()


def test_one_group_with_a_quorum_is_enough():
    without_quorum = build_option(lost=["anna", "ben"])
    groups.require_quorum([without_quorum, build_option(lost=["anna"])])
    with pytest.raises(errors.RecoveryGroupError, match="no group has a quorum"):
        groups.require_quorum([without_quorum])


@pytest.mark.parametrize(
    ("bound_usage", "usage", "owner", "error_class"),
    [
        (None, "signature", "mail1", errors.SigningUsageRefused),
        ("signature", "key_agreement", "mail1", errors.UsageConflictRefused),
        (None, "key_transport", "mail1", errors.UsageAlgorithmRefused),
        (None, "key_agreement", "two\nlines", errors.OptionError),
    ],
)
def test_a_key_from_a_token_is_checked_like_a_key_from_a_file(bound_usage, usage, owner, error_class):
    key = TokenKey(replace(memory.get_owner_key().facts, bound_usage=bound_usage), memory.WRAPPING, b"wrapped", {})
    with pytest.raises(error_class):
        seal_key.seal_token_key(key, usage, owner, (memory.build_group(),))


def decrypt_share(name, message):
    key = memory.get_agent_keys(name).encryption_key
    return share_text.parse(cms_open.decrypt_with_key(message, key, memory.get_agent(name).encryption_certificate))


def test_what_the_controller_receives_is_enough_to_recover_the_key():
    key = memory.get_owner_key()
    recovery_groups = (memory.build_group(threshold=1, agents=["anna"]),)
    token_key = memory.wrap_as_token(key, recovery_groups)
    sealed = seal_key.seal_token_key(token_key, "key_agreement", memory.OWNER, recovery_groups)

    relayed = seal_key.encode_sealed_key(sealed, "an answer")
    assert (relayed["key_id"], relayed["usage"]) == (key.facts.key_id, "key_agreement")
    assert (relayed["possession"], relayed["wrapping"]) == ("an answer", memory.WRAPPING)

    (group,) = relayed["groups"]
    (relayed_share,) = group["shares"]
    share = decrypt_share("anna", canonical.decode_base64(relayed_share["message"]))
    assert (group["kek_id"], relayed_share["share_digest"]) == (share.kek_id, share.share_digests[0])
    message = canonical.decode_base64(relayed["message"])
    assert open_key.combine_and_decrypt(message, relayed["digest"], [share]) == token_key.blob


def test_two_shares_of_one_agent_are_no_quorum():
    revision = memory.archive()
    anna, ben, _carl = (
        decrypt_share(agent.name, revision.shares[agent.share]) for agent in revision.record.groups[0].agents
    )
    shares = [anna, replace(ben, agent_id=anna.agent_id)]
    with pytest.raises(errors.QuorumNotReached, match="shares of 2 different agents are needed, but there are 1"):
        open_key.combine_and_decrypt(revision.sealed_key, revision.record.sealed_key, shares)
