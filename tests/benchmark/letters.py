# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What letters cost, with the installed wheel in a terminal and agents as ``keyops-agent enrol`` makes them.

make agent && tests/tools/with-env python tests/benchmark/letters.py [procedures] [approval] [handover]
"""

from __future__ import annotations

import json
import re
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import filled_vault
import goals
from agents.correspondence import CODE, Office
from faults.killing import run_in_child
from plays import story

PASSPHRASE = "five unrelated words go here"


class Firm:
    """2 of anna, ben and carl."""

    def __init__(self, directory: Path, people: Path) -> None:
        self.scene = story.Scene(directory)
        self.office = Office([str(directory / "inventory.json")], shutil.copytree(people, directory / "people"))
        self.edit("anna ben carl")

    def edit(self, names: str, **more: object) -> None:
        self.scene.agents = [story.Agent(name, self.office.people / name) for name in names.split()]
        groups = [{**self.scene.groups()[0], **more}]
        variables = {
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            "keyops_recovery_groups": groups,
        }
        inventory = {"all": {"vars": variables, "hosts": {"mail1": {"ansible_connection": "local"}}}}
        Path(self.office.inventory[0]).write_text(json.dumps(inventory))

    def archive(self, count: int) -> list[str]:
        host, key_ids = self.scene.machine("mail1"), []
        for name in map(str, range(count)):
            key_ids.append(self.scene.generate(host, name))
            self.scene.archive(host, name)
        return key_ids

    def report(self, procedure: str) -> None:
        runs, lines = self.office.runs, [answer.text.count("\n") for answer in self.office.answers]
        shown = sum(bool(line) for text in runs for line in text.splitlines())
        answers = f"{len(lines)} answers, {sum(lines)} lines, at most {max(lines)}"
        print(f"{procedure}: {len(runs)} runs, {shown} lines; {answers}")
        self.office.runs, self.office.answers = [], []


def procedures(firm: Firm) -> None:
    office = firm.office
    for path in [path for agent in firm.scene.agents for path in agent.folder.glob("post-quantum.*")]:
        path.unlink()
    firm.edit("anna ben carl")
    key_id = firm.archive(2)[0]
    office.converge()
    firm.report("proofs")
    for agent in firm.scene.agents:
        office.act(agent.name, "enrol", agent.name)
    for procedure, names, more in (
        ("post-quantum layer", "anna ben carl", {}),
        ("handover", "ben carl dora", {}),
        ("lost agent", "carl dora emil", {"lost": ["ben"], "successors": {"ben": "emil"}}),
        ("new threshold", "carl dora emil", {"threshold": 3}),
    ):
        firm.edit(names, **more)
        office.converge()
        firm.report(procedure)
    key, certificate = firm.scene.requester(firm.scene.machine("officer")).values()
    asked = {"keyops_decision_keys": [key_id], "keyops_decision_key": key, "keyops_decision_certificate": certificate}
    said = office.play("decide", "-e", "keyops_purpose=destroy keyops_reason=over", "-e", json.dumps(asked)).stdout
    office.codes["the requester"], decision_id = re.findall(CODE, said)[0], re.findall("ID: ([0-9a-f]{64})", said)[0]
    office.converge()
    office.play("decide", "-e", f"keyops_purpose=destroy keyops_decision_id={decision_id}").check_returncode()
    firm.report("destruction")


def approval(firm: Firm) -> None:
    office = firm.office
    office.codes["the requester"] = firm.scene.ask(firm.scene.machine("mail1"), firm.archive(20), letters=True)
    outbox = firm.scene.vault_path.parent / "letters/outbox"
    letters = {name: next(outbox.glob(f"{name}-approve-*")) for name in ("anna", "ben")}
    rounds = [sum(office.act(name, "answer", letter).cpu for name, letter in letters.items()) for _round in range(5)]
    goals.tell_most("approving 20 keys, two agents one after the other, CPU", statistics.median(rounds), 4.0, " s")


def handover(firm: Firm) -> None:
    office = firm.office
    firm.scene.vault_path.parent.mkdir(mode=0o700)
    run_in_child(lambda: filled_vault.fill(firm.scene, 10_000))
    firm.edit("ben carl dora")
    for name in ("anna", "dora"):
        started = time.monotonic()
        (letter,) = re.findall(r"send: (\S*txt)", office.play("agents").stdout)
        print(f"officer: {time.monotonic() - started:.0f} s; letter of {Path(letter).stat().st_size / 1e6:.0f} MB")
        office.answer(name, letter)
        goals.tell_most(
            f"10,000 keys, {name}, {office.answers[-1].cpu:.0f} s of CPU", office.answers[-1].memory, 500, " MB"
        )
    assert "Completed the replacement of anna for 10000 keys" in office.play("agents").stdout, office.runs[-1]


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        office = Office([], Path(directory, "people"))
        for name in ("anna", "ben", "carl", "dora", "emil"):
            (office.people / name).mkdir(mode=0o700, parents=True)
            (office.people / name / "passphrase").write_text(PASSPHRASE)
            office.act(name, "enrol", name)
        for measure in (procedures, approval, handover):
            if measure.__name__ in (sys.argv[1:] or [measure.__name__]):
                measure(Firm(Path(directory, measure.__name__), office.people))


if __name__ == "__main__":
    main()
