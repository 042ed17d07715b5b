# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a vault with every kind of statement, using a release's own code and test library (see README.md).

Each procedure stops before its last step, which test_released_statements.py then takes with today's code.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from hsm import token_scene
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes


class Writer:
    """One vault; ``ids`` has the IDs of its keys, requests and decisions."""

    def __init__(self, folder: Path) -> None:
        self.scene = story.Scene(folder)
        self.path, self.host = self.scene.vault_path, self.scene.machine("mail1")
        self.ids: dict[str, str] = {}
        self.officer = self.enrol("officer")
        self.signing_key = self.host.log_signing_key = str(self.officer.folder / "signing.key")
        self.certificate = self.officer.option()["signing_certificate"]

    def enrol(self, name: str, layered: bool = False, wrapping: str | None = None) -> story.Agent:
        agent = story.make_agent(self.scene.folder / "agents", name, "EC:P-256", wrapping=wrapping)
        if layered:
            agent.make_post_quantum_key()
        return agent

    def archive(self, name: str, layered: bool = False) -> list[story.Agent]:
        """A key, and a group of its own with the same name."""
        agents = [self.enrol(f"{name}-{number}", layered) for number in (1, 2, 3)]
        self.ids[name] = self.scene.generate(self.host, f"{name}.key")
        assert self.scene.archive(self.host, f"{name}.key", recovery_groups=[make_group(name, agents)])["changed"]
        return agents

    def request(self, name: str, agents: list[story.Agent], **options: object) -> None:
        request_id = self.ids[f"request {name}"] = self.scene.ask(self.host, [self.ids[name]])
        for agent in agents[:2]:
            agent.approve(self.path, request_id, "mail1", **options)

    def decide(self, name: str, purpose: str, agents: list[story.Agent]) -> str:
        options = {"signing_key": self.signing_key, "signing_certificate": self.certificate, "reason": "a test"}
        made = self.host.run("decision_request", purpose=purpose, keys=[self.ids[name]], **options)
        for agent in agents:
            agent.decide(self.path, made["decision_id"])
        return self.ids.setdefault(f"decision {name}", made["decision_id"])

    def write_recoveries(self) -> None:
        self.request("plain", self.archive("plain"))
        self.request("layered", self.archive("layered", True))
        agents = [self.enrol(f"token-{number}", wrapping="RSA:3072") for number in (1, 2, 3)]
        hsm = token_scene.Host(self.scene, "hsm", ("ops", "new"))
        hsm.make({"algorithm": "ec-p256", "usage": "key_agreement", "label": "mail"})
        options = {"key_owner": "mail1", "recovery_groups": [make_group("token", agents)]}
        self.ids["token"] = hsm.machine.run("key_archive", keys=[hsm.key("mail")], **options)["results"][0]["key_id"]
        self.request("token", agents, allow_file=True)
        wanted = [{"key_id": self.ids["token"], **hsm.key("mail", "new")}]
        options = {"key_owner": "mail1", "reason": "a test", **self.scene.requester(self.host)}
        self.ids["request into token"] = hsm.machine.run("recovery_request", keys=wanted, **options)["request_id"]
        shutil.rmtree(hsm.machine.folder)

    def write_handovers(self) -> None:
        for name in ("handed", "completed"):
            (leaving, *others), successor = self.archive(name), self.enrol(f"{name}-4", name == "handed")
            leaving.hand_over(self.path, successor)
            successor.take_over(self.path, leaving)
        groups = [make_group("completed", [successor, *others])]
        assert self.host.run("handover_completion", agent=leaving.name, recovery_groups=groups)["changed"]
        lost, helper, recipient = self.archive("lost")
        helper.repair(self.path, lost, recipient, self.enrol("lost-4"))
        old = self.archive("reshared")
        new = [*old[1:], self.enrol("reshared-4")]
        for agent in old[:2]:
            agent.reshare(self.path, make_group("reshared", new), old[1], new[-1])
        for agent in new:
            agent.take_new_share(self.path, "reshared")

    def write_restrictions(self) -> None:
        self.host.run("key_destruction", decision_id=self.decide("destroyed", "destroy", self.archive("destroyed")))
        self.decide("doomed", "destroy", self.archive("doomed"))
        for name in ("held", "released"):
            agents = self.archive(name)
            self.host.run("key_hold", keys=[self.ids[name]], reason="a lawsuit")
            decision_id = self.decide(name, "lift_hold", agents)
        self.host.run("key_hold", state="absent", decision_id=decision_id)
        agent, key_id = self.archive("frozen")[0], self.ids["frozen"]
        with story.open_vault({"path": str(self.path)}) as vault:
            freezes.freeze(vault, key_id, "a test")
            self.ids["freeze"] = freeze_standing.find_frozen(vault, [key_id])[key_id].freeze_id
        agent.lift(self.path, key_id, self.ids["freeze"])

    def write_deposit(self) -> None:
        """With its receipt, and a proof that is merged back from a copy."""
        agent, notary = self.archive("escrow")[0], self.scene.machine("notary")
        notary.vault_path = notary.folder / "deposit.db"
        self.host.run("escrow_deposit", group="escrow", dest=str(notary.vault_path), signing_key=self.signing_key)
        receipt, key = str(notary.folder / "receipt"), str(agent.folder / "signing.key")
        notary.run("deposit_verification", depositor_certificate=self.certificate, receipt=receipt, signing_key=key)
        self.host.run("deposit_receipt", receipt=receipt, certificate=agent.option()["signing_certificate"])
        copy = shutil.copytree(self.path.parent, self.scene.folder / "copy") / "vault.db"
        agent.prove(copy)
        self.host.run("vault_merge", copy=str(copy))

    def write_deliveries(self) -> None:
        for name in ("plain", "layered"):
            owner = story.Agent(name, self.scene.folder / "agents" / f"{name}-1").option()
            to = {"certificate": owner["encryption_certificate"], "vault": True}
            to["post_quantum_certificate"] = owner.get("post_quantum_certificate")
            stem = self.host.folder / name
            export = {"dest": f"{stem}.p12", "keys": [{"key": f"{stem}.key"}], "password_to": to}
            accepted = messages.Accepted(id="export-without-certificate", place=export["dest"], key_id="")
            with messages.collect([accepted]):
                (row,) = self.host.run("key_export", exports=[export], key_owner="mail1")["results"]
            self.ids[f"delivery {name}"] = row["password_object"]


def make_group(name: str, agents: list[story.Agent]) -> dict:
    return {"name": name, "threshold": 2, "agents": [agent.option() for agent in agents]}


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        writer = Writer(Path(folder))
        writer.ids["signing"] = writer.scene.generate(writer.host, "signing.key", "signature")
        writer.write_recoveries()
        writer.write_handovers()
        writer.write_restrictions()
        writer.write_deliveries()
        writer.write_deposit()
        Path(folder, "ids.json").write_text(json.dumps({**writer.ids, "written": times.now().isoformat()}))
        subprocess.run(["tar", "-cJf", sys.argv[1], "-C", folder, "--owner=0", "--group=0", "."], check=True)


if __name__ == "__main__":
    main()
