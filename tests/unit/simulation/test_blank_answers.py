# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Playbooks with the blank answers of a survey."""

from pathlib import Path

import pytest
from simulation.player import playbooks
from simulation.player.runs import Run

OPTIONAL = {
    "request": "former_host request_destination expires_in letters_dir request_all",
    "recover": "former_host recover_keys recover_into letters_dir agent_files",
    "rotate": "rotate_before renew_before",
    "status": "find status_file",
    "agents": "unfreeze write_off deposits letters_dir known_lost_heads",
    "check_vault": "duty",
    "compromise": "compromised_keys compromised_certificate departed_owner rebuilt returned revoke_first "
    "revoked_by_hand unused_certificates",
}
#: These playbooks end by asking for the next step.
LAST_STEPS = {"agents": "Waiting for anna", "compromise": "Rebuild host1 and run this again"}
SELECTORS = {
    "request": "host request_places request_key_ids request_keys request_disk reason",
    "recover": "request_id",
    "rotate": "hosts rotate_only rotate_key_ids",
    "status": "vault_of",
    "hold": "key_owner decision_keys",
    "compromise": "compromised_host spared_keys",
}


@pytest.fixture
def play_with_blanks(simulation, playbook):
    world = simulation.world
    host = world.add_host("mail")
    assert playbooks.play(world.build_site(), Run("provision")).succeeded
    if playbook == "request":
        Path(host.items["mail"]["key"]).unlink()
    answers = {
        "keyops_host": host.name,
        "keyops_compromised_host": host.name,
        "keyops_reason": "disk failed",
        "keyops_compromise_report": "",
    }

    def play(names):
        blanks = {f"keyops_{name}": "" for name in names}
        return playbooks.play(world.build_site(), Run(playbook, {**answers, **blanks}))

    return play


@pytest.mark.parametrize("playbook", OPTIONAL)
def test_optional_answers_may_be_blank(play_with_blanks, playbook):
    outcome = play_with_blanks(OPTIONAL[playbook].split())
    if playbook in LAST_STEPS:
        assert LAST_STEPS[playbook] in outcome.failures[0]["msg"]
    else:
        assert outcome.succeeded, outcome.screen


@pytest.mark.parametrize("playbook", SELECTORS)
def test_a_blank_selector_fails_by_name(play_with_blanks, playbook):
    for name in SELECTORS[playbook].split():
        outcome = play_with_blanks([name])
        assert not outcome.succeeded, name
        assert f"keyops_{name}" in outcome.failures[0]["msg"]
