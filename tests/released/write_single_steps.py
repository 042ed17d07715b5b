# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what the agents' own playbooks leave half done. Release 1.7.0 is the last that has these playbooks."""

from __future__ import annotations

import re
from pathlib import Path

import yaml
from faults import outside
from plays import story
from real_plays import Project

PASSPHRASE = "public passphrase of the agents"
MESSAGE = "Encrypted before the upgrade.\n"


class Office(Project):
    """Two archived keys. The playbook enrol has enrolled anna and ben, and carl has made his keys with openssl."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        (self.directory / "agents").mkdir()
        self.own_keys = self._create_own_keys("carl")
        for agent in ("anna", "ben"):
            self.play_as(agent, "enrol")
        self.declare_agents("anna", "ben", "carl")

        self.keys = {name: self.directory / f"mail1/{name}.key" for name in ("mail", "files")}
        items = [{"key": str(path), "usage": "key_transport", "algorithm": "rsa-3072"} for path in self.keys.values()]
        self.add_host("mail1", keyops_keys=items)
        self.play("keyops.lifecycle.apply")
        self.key_ids = {name: outside.key_id(path) for name, path in self.keys.items()}

        plaintext = self.directory / "message.txt"
        plaintext.write_text(MESSAGE)
        encrypt = ["pkeyutl", "-encrypt", "-inkey", self.keys["mail"], "-in", plaintext]
        story.openssl(*encrypt, "-out", self.directory / "message.bin")

    def _create_own_keys(self, agent: str) -> dict[str, str]:
        """Create an agent's keys and agent.yml without the collection, and return the variables that name the keys."""
        directory = self.directory / "own-tools"
        directory.mkdir(mode=0o700)
        public_file = {"name": agent}
        variables = {}
        for kind, key_usage in (("encryption", "keyEncipherment"), ("signing", "digitalSignature")):
            key = directory / f"{agent}-{key_usage}.p8"
            certificate = key.with_suffix(".crt")
            story.openssl(
                *("req", "-x509", "-newkey", "rsa:3072", "-keyout", key, "-passout", f"pass:{PASSPHRASE}"),
                *("-subj", f"/CN={agent}", "-days", 36500, "-out", certificate),
                *("-addext", f"keyUsage=critical,{key_usage}", "-addext", "basicConstraints=critical,CA:FALSE"),
            )
            public_file[f"{kind}_certificate"] = certificate.read_text()
            variables[f"keyops_agent_{kind}_key"] = str(key)
        (directory / "agent.yml").write_text(yaml.safe_dump(public_file))
        return variables

    def find_public_file(self, agent: str) -> Path:
        return self.directory / ("own-tools" if agent == "carl" else f"agents/{agent}") / "agent.yml"

    def declare_agents(self, *names: str) -> None:
        agents = [yaml.safe_load(self.find_public_file(name).read_text()) for name in names]
        self.shared["keyops_recovery_groups"] = [{"name": "office", "threshold": 2, "agents": agents}]

    def play_as(self, agent: str, playbook: str, **variables: object) -> None:
        """Run one of the agents' playbooks."""
        keys = self.own_keys if agent == "carl" else {"keyops_agent_dir": str(self.directory / "agents" / agent)}
        self.play(
            f"keyops.lifecycle.{playbook}",
            keyops_agent=agent,
            keyops_agent_passphrase=PASSPHRASE,
            keyops_state_dir=str(self.directory / "agents-state"),
            **keys,
            **variables,
        )

    def finish(self, **facts: object) -> None:
        super().finish(passphrase=PASSPHRASE, own_keys=self.own_keys, key_ids=self.key_ids, **facts)


def write_half_done_handover() -> None:
    """Stop after anna has handed her shares to dora, who has not taken them over."""
    office = Office("single-steps-handover")
    office.play_as("carl", "prove")
    office.play_as("dora", "enrol")
    successor_file = str(office.find_public_file("dora"))
    office.play_as("anna", "hand_over", keyops_successor_file=successor_file, keyops_hand_over_without_asking=True)
    office.finish()


def write_pending_approvals() -> None:
    """Stop after two agents have answered their request files, before recover has read the approvals."""
    office = Office("single-steps-approval")
    office.keys["mail"].unlink()
    files = office.directory / "agent-files"
    output = office.play(
        "keyops.lifecycle.request", keyops_host="mail1", keyops_reason="deleted", keyops_agent_files=str(files)
    )
    (request_id,) = set(re.findall("Request ID: +([0-9a-f]{64})", output))
    for agent in ("anna", "carl"):
        (request_file,) = files.glob(f"*{agent}*.request")
        office.play_as(
            agent,
            "approve",
            keyops_request_file=str(request_file),
            keyops_request_id=request_id,
            keyops_expected_owner="mail1",
            keyops_approve_without_asking=True,
        )
    assert len(list(files.glob("*.approval"))) == 2
    office.finish(request_id=request_id)


def main() -> None:
    write_half_done_handover()
    write_pending_approvals()


if __name__ == "__main__":
    main()
