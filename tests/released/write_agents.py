# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes vaults whose recovery agents are lost or being replaced."""

from __future__ import annotations

import shutil

from agents import lost_quorum
from recording import start_scenario, write_facts


def start(name: str) -> lost_quorum.Officer:
    """Return the officer of a new company, whose agents are anna, ben and carl."""
    directory = start_scenario(name)
    people = lost_quorum.enrol(directory / "agents")
    return lost_quorum.Officer(lost_quorum.Firm(directory, people))


def finish(officer: lost_quorum.Officer, **facts: object) -> None:
    """Remove the agents whom the inventory does not name, and write the inventory and further facts."""
    firm = officer.firm
    shutil.rmtree(officer.desk)
    named = {*firm.members["office"], *firm.successors}
    named.add("anna")  # Company finds the officer's key through her directory
    for name in firm.people.keys() - named:
        shutil.rmtree(firm.people[name].folder)
    write_facts(firm.directory, members=firm.members, successors=firm.successors, key_ids=firm.key_ids, **facts)


def write_retired_revision() -> None:
    officer = start("retired-revision")
    officer.firm.archive("mail1")
    officer.firm.lose(anna="dora", ben="emil")
    officer.firm.archive("mail1")
    officer.finish()
    finish(officer)


def write_objection() -> None:
    """Stop in the waiting period of a retirement to which a former agent objects."""
    officer = start("objection")
    officer.firm.archive("mail1")
    officer.firm.lose(anna="dora", ben="emil", carl="finn")
    officer.firm.archive("mail1")
    officer.finish()
    officer.reply(officer.find_letter("anna"), "--decline", "I am not lost")
    officer.run()
    finish(officer)


def write_cancelled_retirement() -> None:
    """Put the lost agents back into the inventory during the waiting period."""
    officer = start("cancelled-retirement")
    officer.firm.archive("mail1")
    officer.firm.lose(anna="dora", ben="emil", carl="finn")
    officer.firm.archive("mail1")
    officer.finish()
    with officer.firm.open() as vault:
        (wait_path,) = vault.list("destroyed/wait/")
    officer.firm.put_back()
    officer.run()
    finish(officer, decision_id=wait_path.rpartition("/")[2])


def write_written_off_key() -> None:
    officer = start("write-off")
    officer.firm.archive("mail1")
    officer.firm.lose(anna="dora", ben="emil")
    officer.firm.archive("mail2")
    officer.run(write_off=["mail1"], reason="the laptops were stolen")
    finish(officer)


def write_declined_handover() -> None:
    officer = start("declined-handover")
    officer.firm.archive("mail1")
    officer.firm.replace("office", "anna", "dora")
    officer.reply(officer.find_letter("anna", "hand_over"), "--decline", "wrong code")
    officer.run()
    finish(officer)


def write_layered_repair() -> None:
    """Stop at the letters that repair a share of an ML-KEM key, which have version 2."""
    officer = start("layered-repair")
    firm = officer.firm
    firm.members["office"] = ["pia", "quinn", "rosa"]
    host = firm.scene.machine("mail1")
    firm.key_ids["mail1"] = firm.scene.generate(host, usage="key_transport", algorithm="ml-kem-768")
    firm.archive("mail1")
    firm.lose(rosa="sam")
    officer.converge(until="repair")
    letters = officer.run()["results"]
    finish(officer, letters=letters, codes=officer.codes)


def main() -> None:
    write_retired_revision()
    write_objection()
    write_cancelled_retirement()
    write_written_off_key()
    write_declined_handover()
    write_layered_repair()


if __name__ == "__main__":
    main()
