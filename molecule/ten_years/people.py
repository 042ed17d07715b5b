# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plays the people of this scenario, and provides its variants.

people.py converge [CODE]     the officer repeats the playbook agents, and the agents answer
people.py answer OUTBOX CODE  the agency's agents answer the letters in that directory
people.py enrol-card          dora enrols again, with her keys on the card
people.py openbao COMMAND...  run the scenario with a vault server
people.py card COMMAND...     run it with an emulated MyEID card
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / "tests/lib"), str(HERE.parents[1] / ".build/collections")]

from agents.correspondence import Office
from hsm import cards
from plays import story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server


def provide(variant: str, command: list[str]) -> int:
    with tempfile.TemporaryDirectory() as directory:
        if variant == "card":
            with cards.myeid(Path(directory), "dora") as card:
                named = {"TEN_YEARS_CARD": card.uri("dora", object="KIND")}
                return subprocess.call(command, env={**os.environ, **card.environment, **named})
        with Cluster(Path(directory), 1) as cluster:
            vault = {**Server(cluster, []).log_in("archiver"), "token": cluster.root_token}
            named = {"TEN_YEARS_CLUSTER": directory, "TEN_YEARS_VAULT": json.dumps(vault)}
            return subprocess.call(command, env={**os.environ, **named})


def hand_out_logins(office: Office, cluster: Cluster) -> None:
    """The officer and each agent get their own, with the policies of the role vault."""
    agents = [story.Agent(path.name, path) for path in office.people.iterdir()]
    server = Server(cluster, agents)
    for agent in agents:
        (agent.folder / "vault.yml").write_text(json.dumps({"keyops_vault": server.log_in(agent.name)}))
    logins = {"keyops_officer_vault": server.log_in("migrator"), "keyops_destroyer_vault": server.log_in("destroyer")}
    (cluster.folder / "logins.json").write_text(json.dumps({"all": {"vars": logins}}))
    office.inventory.append(str(cluster.folder / "logins.json"))


def enrol_card(office: Office) -> None:
    for path in (office.people / "dora").glob("*.*"):
        path.unlink()
    (office.people / "dora" / "pin").write_text("1234")
    words = ["--algorithm", "encryption", "rsa-2048", "--algorithm", "wrapping", "rsa-2048"]
    for kind in ("encryption", "signing", "wrapping"):
        words += ["--key", kind, os.environ["TEN_YEARS_CARD"].replace("KIND", kind)]
    office.act("dora", "enrol", "dora", *words)
    assert [path.name for path in (office.people / "dora").glob("*.key")] == ["post-quantum.key"]


def answer_as_agency(office: Office, outbox: Path, code: str) -> None:
    office.codes["the requester"] = code
    for name in ("nina", "otto"):
        (letter,) = outbox.glob(f"{name}-*.letter.txt")
        office.answer(name, str(letter))


def main(action: str, *arguments: str) -> int:
    if action in ("openbao", "card"):
        return provide(action, list(arguments))
    office = Office([str(HERE / "inventory.yml")], Path(os.environ["MOLECULE_EPHEMERAL_DIRECTORY"]) / "people")
    if action == "enrol-card":
        enrol_card(office)
        return 0
    if action == "answer":
        answer_as_agency(office, Path(arguments[0]), arguments[1])
        return 0
    if directory := os.environ.get("TEN_YEARS_CLUSTER"):
        hand_out_logins(office, Cluster(Path(directory)))
    office.codes["the requester"] = "".join(arguments)
    office.converge()
    assert office.answers, "nobody was asked"
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
