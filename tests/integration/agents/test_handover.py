# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A handover by letters; then the archived key opens without this software, by agents of another generation."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest
from agents import command, lost_quorum
from agents.company_office import open_office
from agents.lost_quorum import Firm, Officer
from manual.break_glass import Terminal

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import share_statements
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import retired_revisions


@pytest.fixture(name="firm")
def _firm(tmp_path: Path) -> Firm:
    """The key of mail1 is archived for two of anna, ben and carl."""
    firm = Firm(tmp_path, lost_quorum.enrol(tmp_path / "people"))
    firm.archive("mail1")
    return firm


def test_the_letters_and_then_openssl_alone(firm: Firm, tmp_path: Path) -> None:
    firm.replace("office", "anna", "dora")
    office = open_office(firm)
    office.converge()
    output = "".join(office.runs)
    assert "Completed the replacement of anna" in output
    assert "Earlier backups, deposits and letters still contain them" in output

    key_id = firm.key_ids["mail1"]
    with contextlib.closing(Terminal(tmp_path, VAULT=firm.path)) as terminal:
        terminal.run("list")
        terminal.run("take", KEY_ID=key_id, REVISION=2, GROUP=0)
        for place, name in ((1, "dora"), (3, "carl")):
            terminal.run("open share", PLACE=place, AGENT_KEY=firm.people[name].folder / "encryption.key")
        terminal.run("open key")
        assert terminal.run("check key") == f"key.pem is the key {key_id}\n"


@pytest.mark.full
def test_a_lost_agent_is_replaced_without_a_share_that_lacks_the_layer(firm: Firm) -> None:
    for name in ("ben", "carl"):
        firm.people[name].make_post_quantum_key()
    firm.lose(anna="pia")
    office = open_office(firm)
    office.converge()

    assert firm.recover(firm.path, "mail1", ["pia", "carl"])
    with firm.open() as vault:
        assert not share_statements.read(vault, with_layer=False)


def test_nothing_is_handed_over_without_the_codes(firm: Firm) -> None:
    firm.replace("office", "anna", "dora")
    Officer(firm).run()

    arguments = command.list_answer_arguments(firm.people["anna"].folder, firm.path, "hand_over")
    assert "no input" in command.run(*arguments, status=1)
    assert not list((firm.path.parent / "letters/inbox").iterdir())


def test_a_missing_share_fails_the_answer_and_the_others_are_handed_over(firm: Firm) -> None:
    firm.archive("mail2")
    firm.replace("office", "anna", "dora")
    officer = Officer(firm)
    with firm.open() as vault:
        vault.destroy(retired_revisions.list_share_paths(firm.read_revisions("mail1")))

    answered = officer.answer(officer.find_letter("anna", "hand_over")["files"])
    assert answered.exit_code == 1 and "the step is incomplete" in answered.output, answered.output
    officer.deliver(answered.replies)
    officer.run()
    taken = firm.people["dora"].take_over(firm.path, firm.people["anna"])
    assert [(row["key_id"], row["changed"]) for row in taken["results"]] == [(firm.key_ids["mail2"], True)]
