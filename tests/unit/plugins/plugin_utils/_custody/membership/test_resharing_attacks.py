# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Somebody lies while a recovery group gets new shares."""

from __future__ import annotations

import os
from dataclasses import replace

import pytest
from agents.resharing_office import Office
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.membership import new_shares
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.membership.outgoing_shares import OutgoingShares
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.membership.successions import build_new_group
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.groups import parse_agent, parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.handover_statement import (
    HandedShare,
    sign_handover,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.new_revisions import (
    build_recorded_agent,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="office")
def _office(tmp_path):
    return Office(tmp_path)


def make_for_another_secret(old, own, new, keys):
    false = {
        agent_id: replace(share, values=tuple(f"{line.split('-')[0]}-{os.urandom(16).hex()}" for line in share.values))
        for agent_id, share in old.items()
    }
    return HONEST(false, own, new, keys)


def make_one_that_does_not_fit(old, own, new, keys):
    """All are told the digest of the false share."""
    shares, others = HONEST(old, own, new, keys), HONEST(old, own, new, keys)
    digests = (others[0].share_digests[0], *shares[0].share_digests[1:])
    return [replace(share, share_digests=digests) for share in (others[0], *shares[1:])]


def tell_one_something_else(old, own, new, keys):
    """Only the first agent is told the digest of its false share."""
    return [HONEST(old, own, new, keys)[0], *HONEST(old, own, new, keys)[1:]]


def exchange_values(old, own, new, keys):
    shares = HONEST(old, own, new, keys)
    return [replace(shares[0], values=shares[1].values), *shares[1:]]


HONEST = new_shares.reshare
LIES = [make_for_another_secret, make_one_that_does_not_fit, tell_one_something_else, exchange_values]


@pytest.mark.parametrize("lie", LIES)
def test_a_lying_recipient_is_found_out(office, monkeypatch, lie):
    """Nothing changes; the old agents open the key; and with another recipient it works."""
    old, new = office.scene.agents, office.enrol("berta", "carl", "dora")
    group = office.group(new, 2)
    with monkeypatch.context() as patched:
        patched.setattr(new_shares, "reshare", lie)
        for agent in old[:3]:
            assert agent.reshare(office.path, group, old[2], new[2])["changed"]
    taken = [agent.take_new_share(office.path) for agent in new]
    assert lie is tell_one_something_else or any(result.get("failed") for result in taken)
    completed = office.complete(group)
    assert {row["state"] for row in completed["results"]} == {"missing"} and completed["failed"]
    assert office.recover(old[2:], "replacement")["changed"]
    office.reshare([*old[:2], old[3]], new, 2)
    assert office.recover(new[1:], "another")["changed"]


def test_a_recipient_who_keeps_the_old_shares_to_itself_proves_nothing(office, monkeypatch):
    old, new = office.scene.agents[:3], office.enrol("berta", "carl")
    group = office.group(new, 2)
    for agent in old:
        with monkeypatch.context() as patched:
            if agent is old[-1]:
                patched.setattr(OutgoingShares, "release", lambda *_arguments: None)
            agent.reshare(office.path, group, old[-1], new[0])
    assert new[1].take_new_share(office.path)["changed"]
    assert not new[0].take_new_share(office.path)["changed"]
    assert {row["state"] for row in office.complete(group)["results"]} == {"missing"}


def test_no_single_agent_makes_another_release_its_share(office):
    """Agent 5 invents a group with agent 1 and itself as the prover, and hands agent 1 its own share of today."""
    victim, *others, mallory = office.scene.agents
    own = [agent.option() for agent in office.scene.agents]
    new = build_new_group(parse_groups([{"name": "office", "threshold": 2, "agents": own}], 2, times.now())[0])
    new = replace(new, prover_id=parse_agent("", mallory.option(), times.now()).agent_id)
    victim_id = parse_agent("", victim.option(), times.now()).agent_id
    signing_key = load_pem_private_key((mallory.folder / "signing.key").read_bytes(), None)
    with open_vault({"path": str(office.path)}, False) as vault:
        (path,) = [
            paths.share(agent.agent_id, agent.share)
            for agent in records.read_revisions(vault, [office.key_id])[office.key_id][0].groups[0].agents
            if agent.agent_id == victim_id
        ]
        handed = HandedShare(office.key_id, 1, "office", vault.read([path])[path])
        signed = sign_handover(new.agent_id, new, [handed], signing_key)
        mallory_id = new.prover_id
        handovers.add_handovers(vault, paths.handover, victim_id, mallory_id, signed)
    taken = victim.take_new_share(office.path)
    assert not taken["changed"] and "too few agents" in taken["results"][0]["problem"]
    with open_vault({"path": str(office.path)}) as vault:
        assert not vault.list(f"approvals/replacement/{mallory_id}/{victim_id}/")
    assert len(others) == 3


def test_a_forged_revision_hides_none(office):
    """Whoever may create records names the new group, with shares that there are not, before it is proven."""
    old, new = office.scene.agents[:3], office.enrol("berta", "carl")
    group = office.group(new, 2)
    recorded = [parse_agent("", agent.option(), times.now()) for agent in new]
    with open_vault({"path": str(office.path)}, False) as vault:
        genuine = records.read_revisions(vault, [office.key_id])[office.key_id][0]
        agents = tuple(build_recorded_agent(agent, b"", "1" * 64, "0" * 64) for agent in recorded)
        false = replace(genuine.groups[0], threshold=2, agents=agents)
        story.add_record(vault, replace(genuine, groups=(false,)))
    office.reshare(old, new, 2)
    assert {row["state"] for row in office.complete(group)["results"]} == set()
    assert office.recover(new, "replacement")["changed"]
