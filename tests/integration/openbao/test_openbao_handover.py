# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Agents follow each other in a real server, and decide: everybody with the credential of the role vault, and no other.

What a credential may do beyond that is tried cell by cell in test_openbao_privileges.py.
"""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden

pytestmark = pytest.mark.full


def test_each_side_needs_its_own_credential_and_no_other(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    first, second, third = scene.agents
    fourth, fifth = (story.make_agent(tmp_path / "agents", f"agent-{number}", "EC:P-256") for number in (4, 5))
    host, office = scene.machine("mail1"), scene.machine("office")
    key_id = scene.generate(host)
    with Cluster(tmp_path / "cluster", 1) as cluster:
        server = Server(cluster, [*scene.agents, fourth, fifth])
        scene.archive(host, vault=server.log_in("archiver"))

        def complete(leaving: story.Agent, duty: str = "migrator") -> list[str]:
            options = {"agent": leaving.name, "recovery_groups": scene.groups(), "vault": server.log_in(duty)}
            return [row["state"] for row in office.run("handover_completion", **options)["results"]]

        # An agent leaves.
        assert first.hand_over(scene.vault_path, fourth, vault=server.log_in(first.name))["changed"]
        assert fourth.take_over(scene.vault_path, first, vault=server.log_in(fourth.name))["changed"]
        scene.agents = [fourth, second, third]
        with pytest.raises(VaultForbidden):
            complete(first, fourth.name)
        assert complete(first) == ["completed"]

        # Another one is lost.
        for agent in (third, fourth):
            people = (second, fourth, fifth)
            assert agent.repair(scene.vault_path, *people, vault=server.log_in(agent.name))["changed"]
        assert fifth.take_over(scene.vault_path, second, vault=server.log_in(fifth.name))["changed"]
        scene.agents = [fourth, fifth, third]
        assert complete(second) == ["completed"]

        # The two new ones are to open the keys alone.
        group = {"name": "office", "threshold": 2, "agents": [fourth.option(), fifth.option()]}
        for agent in (fifth, third):
            assert agent.reshare(scene.vault_path, group, third, fourth, vault=server.log_in(agent.name))["changed"]
        for agent in (fifth, fourth):
            assert agent.take_new_share(scene.vault_path, vault=server.log_in(agent.name))["changed"]
        scene.agents = [fourth, fifth]
        options = {"group": "office", "recovery_groups": scene.groups(), "vault": server.log_in("migrator")}
        assert [row["state"] for row in office.run("handover_completion", **options)["results"]] == ["completed"]
        assert not scene.archive(host, vault=server.log_in("archiver"))["changed"]
        assert fifth.prove(scene.vault_path, vault=server.log_in(fifth.name))["opened"] == 1

        # The key comes back by the new ones.
        (host.folder / "mail.key").unlink()
        request = scene.ask(host, [key_id], vault=server.log_in("restorer"))
        for agent in (fourth, fifth):
            agent.approve(scene.vault_path, request, "mail1", vault=server.log_in(agent.name))
        assert scene.recover(host, request, key_id, vault=server.log_in("restorer"))["changed"]

        # They decide that its archive goes.
        asked = {"purpose": "destroy", "keys": [key_id], "reason": "a test", **scene.requester(office)}
        asked["signing_certificate"] = Path(asked["signing_certificate"]).read_text()
        decision = office.run("decision_request", vault=server.log_in("restorer"), **asked)["decision_id"]
        for agent in (fourth, fifth):
            agent.decide(scene.vault_path, decision, vault=server.log_in(agent.name))
        with pytest.raises(VaultForbidden):
            office.run("key_destruction", decision_id=decision, vault=server.log_in("restorer"))
        done = office.run("key_destruction", decision_id=decision, vault=server.log_in("destroyer"))
        assert [row["state"] for row in done["results"]] == ["destroyed"]
