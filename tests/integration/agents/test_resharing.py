# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters give a recovery group new agents; then the key of a lost host opens without this software."""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

import pytest
from agents import command, lost_quorum
from agents.company_office import open_office
from agents.lost_quorum import Firm, Officer
from manual.break_glass import Terminal

pytestmark = pytest.mark.full


@pytest.fixture(name="firm")
def _firm(tmp_path: Path) -> Firm:
    """Three of five agents can recover the key of a lost host. The inventory now lists two of three others."""
    firm = Firm(tmp_path, lost_quorum.enrol(tmp_path / "people"))
    firm.members["office"], firm.thresholds["office"] = ["anna", "ben", "carl", "dora", "emil"], 3
    firm.archive("gone")
    shutil.rmtree(tmp_path / "gone")
    firm.members["office"], firm.thresholds["office"] = ["finn", "gina", "hugo"], 2
    return firm


def test_the_letters_and_then_openssl_alone(firm: Firm, tmp_path: Path) -> None:
    open_office(firm).converge()

    key_id = firm.key_ids["gone"]
    with contextlib.closing(Terminal(tmp_path, VAULT=firm.path)) as terminal:
        terminal.run("list")
        terminal.run("take", KEY_ID=key_id, REVISION=2, GROUP=0)
        for place, name in ((1, "finn"), (3, "hugo")):
            terminal.run("open share", PLACE=place, AGENT_KEY=firm.people[name].folder / "encryption.key")
        terminal.run("open key")
        assert terminal.run("check key") == f"key.pem is the key {key_id}\n"


def test_no_share_is_released_without_the_codes(firm: Firm) -> None:
    letter = next(row for row in Officer(firm).run()["results"] if row["step"] == "reshare")

    arguments = command.list_answer_arguments(firm.people[letter["agent"]].folder, firm.path, "reshare")
    assert "no input" in command.run(*arguments, status=1)
    assert not list((firm.path.parent / "letters/inbox").iterdir())
