# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent proves that it opens its shares; what is wrong with one is named, and says nothing of the others."""

from __future__ import annotations

import datetime

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AgentUnknown
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.proof_statement import Proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import agent_findings, vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit.fleet_facts import AuditTime
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    scene = story.create_scene(tmp_path_factory.mktemp("scene"))
    host = scene.machine("mail1")
    for name in ("a.key", "b.key", "c.key"):
        scene.generate(host, name)
        scene.archive(host, name)
    return scene


def test_a_proof_is_signed_and_kept(scene):
    agent = scene.agents[0]
    result = agent.prove(scene.vault_path, sample=2)
    assert (result["shares"], result["opened"], len(result["results"])) == (3, 2, 2)
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
        (envelope,) = vault.read([paths.proof(result["agent_id"], 1)]).values()
    certificate = host_side.openssl("x509", "-in", agent.folder / "signing.pem", "-outform", "DER")
    proof = Proof.verify(envelope, certificate, agent_id=result["agent_id"])
    assert (proof.shares, proof.opened, proof.failed) == (3, 2, 0)


def test_a_bad_share_is_named(scene):
    def spoil(step, relay):
        first = next(iter(relay["keys"].values()))
        first["shares"] = dict.fromkeys(first["shares"], "AAAA")
        return relay

    result = scene.agents[1].prove(scene.vault_path, on_relay=spoil)
    assert result["opened"] == 2 and len(result["warnings"]) == 1


def test_check_mode_writes_nothing(scene):
    assert scene.agents[2].prove(scene.vault_path, check_mode=True)["opened"] == 3
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
        assert not vault.list(
            f"approvals/proof/{scene.agents[2].prove(scene.vault_path, check_mode=True)['agent_id']}/"
        )


def test_another_key_proves_nothing(scene, tmp_path):
    stranger = story.make_agent(tmp_path, "agent-1", "EC:P-256")
    with pytest.raises(AgentUnknown):
        stranger.prove(scene.vault_path)


def test_the_audit_counts_present_proofs(scene):
    """One agent of three has proven it, and two are needed; then a second one does."""

    def find():
        moment = AuditTime(times.now(), datetime.timedelta(days=30))
        with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
            seen = vault_facts.read_vault(vault, ())
        return [finding.kind.id for finding in agent_findings.find_agent_problems(seen.survey, (), moment)]

    first, second, _third = scene.agents
    first.prove(scene.vault_path)
    assert "KL033" in find()
    second.prove(scene.vault_path)
    assert "KL033" not in find()
