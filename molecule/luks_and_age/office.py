# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Play the people of this scenario, whose own playbooks other scenarios test.

office.py DIRECTORY create               enrol the agents, start the vault, and encrypt a volume
office.py DIRECTORY approve REQUEST...   two of the three agents approve the requests for host1's keys
office.py DIRECTORY destroy              stop the vault, and remove the directory
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
import sys
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(CHECKOUT / "tests/lib"), str(CHECKOUT / ".build/collections")]

from luks import luks_images
from plays import story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

#: The value of keyops_vault for the operator and for each agent.
Vaults = dict[str, dict[str, object]]


def create(directory: Path) -> None:
    directory.mkdir(mode=0o700)
    scene = story.create_scene(directory)
    backends = {"openbao": _start_server, "sqlite": _share_file}
    vaults = backends[os.environ.get("KEYOPS_TEST_BACKEND", "openbao")](scene)
    (directory / "vaults.json").write_text(json.dumps(vaults))
    (directory / "groups.json").write_text(json.dumps(scene.groups()))

    passphrase = secrets.token_hex(16)
    ledger = secrets.token_hex(16)
    (directory / "passphrase").write_text(passphrase)
    (directory / "ledger.txt").write_text(ledger)
    luks_images.create_with_file(directory / "volume.img", passphrase, "ledger.txt", ledger)


def _start_server(scene: story.Scene) -> Vaults:
    """Start OpenBao. Each duty and each agent gets a token with only its own policy from the role vault."""
    cluster = Cluster(scene.folder / "cluster")
    cluster.up(1)
    server = Server(cluster, scene.agents)
    vaults = {agent.name: server.log_in(agent.name) for agent in scene.agents}
    logins = {duty: {"token": server.log_in(duty)["token"]} for duty in ("archiver", "restorer", "auditor")}
    address = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
    vaults["operator"] = {**address, "auth_method": "token", "logins": logins}
    return vaults


def _share_file(scene: story.Scene) -> Vaults:
    """Give everyone the same SQLite file."""
    agents = [agent.name for agent in scene.agents]
    return {
        name: {"backend": "sqlite", "path": str(scene.vault_path), "create": True} for name in ["operator", *agents]
    }


def approve(directory: Path, *request_ids: str) -> None:
    vaults = json.loads((directory / "vaults.json").read_text())
    for name in ("agent-1", "agent-3"):
        agent = story.Agent(name, directory / "agents" / name)
        for request_id in request_ids:
            agent.approve(story.Scene(directory).vault_path, request_id, "host1", vault=vaults[name])


def destroy(directory: Path) -> None:
    if directory.exists():
        Cluster(directory / "cluster").down()
        shutil.rmtree(directory)


def main(directory: str, action: str, *arguments: str) -> None:
    actions = {"create": create, "approve": approve, "destroy": destroy}
    actions[action](Path(directory), *arguments)


if __name__ == "__main__":
    main(*sys.argv[1:])
