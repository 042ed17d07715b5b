# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code continues a release's changes of recovery agents (tests/released/write_agents.py)."""

from __future__ import annotations

import ssl

from agents.lost_quorum import Firm, Officer
from faults import outside

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import retired_revisions, retirement_waits
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import absences, handover_notes

from .recordings import Load, Recording


def read_firm(old: Recording) -> Firm:
    firm = Firm(old.directory, {agent.name: agent for agent in old.scene.agents})
    firm.members = old.facts["members"]
    firm.successors = old.facts["successors"]
    firm.key_ids = old.facts["key_ids"]
    return firm


def test_a_retired_revision_stays_retired(load: Load) -> None:
    firm = read_firm(load("retired-revision"))
    key_id = firm.key_ids["mail1"]
    revisions = firm.read_revisions()
    with firm.open() as vault:
        assert retired_revisions.find(vault, {key_id: revisions}) == {key_id: {1}}
    result = Officer(firm).run()
    assert result["converged"]
    assert not result["changed"]
    assert not firm.recover(firm.path, "mail1", ["anna", "ben"])
    assert firm.recover(firm.path, "mail1", ["dora", "emil"])


def test_an_objection_extends_the_waiting_period_to_28_days(load: Load) -> None:
    old = load("objection")
    firm = read_firm(old)
    officer = Officer(firm)
    old.advance_clock(days=27)
    officer.run()
    assert firm.count_first_shares() == 3
    old.advance_clock(days=1)
    officer.run()
    assert firm.count_first_shares() == 0
    assert firm.recover(firm.path, "mail1", ["dora", "emil"])


def test_a_cancelled_retirement_destroys_nothing(load: Load) -> None:
    old = load("cancelled-retirement")
    with old.open_vault() as vault:
        assert retirement_waits.is_closed(vault, old.facts["decision_id"])
    firm = read_firm(old)
    old.advance_clock(days=15)
    Officer(firm).run()
    assert firm.count_first_shares() == 3


def test_a_written_off_key_does_not_fail_the_status(load: Load) -> None:
    firm = read_firm(load("write-off"))
    status = firm.read_status()
    assert status["not_recoverable"] == 0
    assert "the laptops were stolen" in str(status["keys"][firm.key_ids["mail1"]])


def test_a_lost_agent_stays_absent(load: Load) -> None:
    old = load("write-off")
    anna = old.directory / "agents/anna"
    agent_id = outside.key_id(anna / "encryption.key")
    certificate = ssl.PEM_cert_to_DER_cert((anna / "signing.pem").read_text())
    with old.open_vault() as vault:
        absence = absences.read(vault, {agent_id: certificate})[agent_id]
    assert absence.state == absences.LOST
    assert absence.since, "the note was read as damaged"


def test_a_handover_stays_declined(load: Load) -> None:
    old = load("declined-handover")
    agent_id = outside.key_id(old.directory / "agents/dora/encryption.key")
    with old.open_vault() as vault:
        handover = handover_notes.read(vault, [agent_id])[agent_id]
    assert handover.state == "declined"
    assert handover.detail == "anna: wrong code"


def test_pending_letters_repair_the_share_of_an_ml_kem_key(load: Load) -> None:
    old = load("layered-repair")
    firm = read_firm(old)
    officer = Officer(firm)
    officer.codes = old.facts["codes"]
    officer.run()  # prints the officer's code, which the release did not
    for letter in old.facts["letters"]:
        officer.reply(letter)
    result = officer.run()
    accepted = [line for line in result["lines"] if line.endswith(": done.")]
    assert len(accepted) == len(old.facts["letters"])
    officer.finish()
    assert firm.recover(firm.path, "mail1", ["pia", "sam"])
