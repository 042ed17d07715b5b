# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The post-quantum layer in a real server, each step with the credential that the role vault makes for it."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

pytestmark = pytest.mark.full


def test_an_older_archive_is_protected_and_stays_so_when_a_key_comes_back(tmp_path: Path) -> None:
    """One of its agents has left: the decision is also about that agent's old share, and what it has handed over."""
    scene = story.create_scene(tmp_path)
    leaving, successor = scene.agents[2], story.make_agent(tmp_path / "new", "dora", "EC:P-256")
    host, office = scene.machine("mail1"), scene.machine("office")
    key_id = scene.generate(host)
    with Cluster(tmp_path / "cluster", 1) as cluster:
        server = Server(cluster, [*scene.agents, successor])
        scene.archive(host, vault=server.log_in("archiver"))
        leaving.hand_over(scene.vault_path, successor, vault=server.log_in(leaving.name))
        successor.take_over(scene.vault_path, leaving, vault=server.log_in("dora"))
        scene.agents[2] = successor
        completed = {"agent": leaving.name, "recovery_groups": scene.groups()}
        office.run("handover_completion", vault=server.log_in("migrator"), **completed)
        for agent in scene.agents:
            agent.make_post_quantum_key()
        successor.prove(scene.vault_path, vault=server.log_in("dora"))
        office.run("share_protection", recovery_groups=scene.groups(), vault=server.log_in("migrator"))
        assert server.list_open() == {key_id: "office"}

        asked = {"purpose": "protect", "reason": "a test", **scene.requester(office)}
        asked["signing_certificate"] = Path(asked["signing_certificate"]).read_text()
        decision = office.run("decision_request", vault=server.log_in("restorer"), **asked)["decision_id"]
        for agent in scene.agents:
            agent.decide(scene.vault_path, decision, vault=server.log_in(agent.name))
        done = office.run("key_destruction", decision_id=decision, purpose="protect", vault=server.log_in("destroyer"))
        assert [row["state"] for row in done["results"]] == ["protected"]
        assert server.list_open() == {} and not server.list_plain()

        (host.folder / "mail.key").unlink()
        request = scene.ask(host, [key_id], vault=server.log_in("restorer"))
        for agent in scene.agents[1:]:
            agent.approve(scene.vault_path, request, "mail1", vault=server.log_in(agent.name))
        assert scene.recover(host, request, key_id, vault=server.log_in("restorer"))["changed"]
        assert server.list_open() == {}
