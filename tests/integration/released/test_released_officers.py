# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks continue what an officer has ordered from a release (tests/released/write_officers.py)."""

from __future__ import annotations

from faults import outside

from .recordings import SINCE_2_0, Load, Recording

pytestmark = SINCE_2_0


def test_a_hold_on_an_owner_covers_a_later_key(load: Load) -> None:
    old = load("owner-hold")
    officer = old.scene.requester(old.scene.machine("rescue"))
    outcome = old.play(
        "decide",
        succeeds=False,
        keyops_purpose="destroy",
        keyops_decision_keys=[old.facts["later"]],
        keyops_reason="retention is over",
        keyops_decision_key=officer["signing_key"],
        keyops_decision_certificate=officer["signing_certificate"],
    )
    assert "held: a lawsuit" in outcome.message


def test_a_requested_proof_waits_for_the_last_agent(load: Load) -> None:
    old = load("requested-proof")
    old.play("agents", succeeds=False, keyops_proof_sample="all")
    old.answer_letter("agent-2")
    old.play("agents", keyops_proof_sample="all")
    assert not list(old.directory.glob("vault/letters/*box/*"))


def add_key(old: Recording) -> None:
    key = {"key": str(old.directory / "mail1/later.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    old.facts["hosts"]["mail1"]["keyops_keys"].append(key)


def test_a_new_key_is_archived_to_the_recorded_group(load: Load) -> None:
    old = load("recorded-group")
    add_key(old)
    assert "while the change to it is pending" in old.play("apply").screen
    key_id = outside.key_id(old.directory / "mail1/later.key")
    del old.scene.agents[0]  # the added agent is needed for a quorum
    assert outside.key_id(old.recover(key_id, "alice@example.com")) == key_id


def test_a_group_that_differs_from_the_recorded_one_is_refused(load: Load) -> None:
    old = load("recorded-group")
    add_key(old)
    old.facts["shared"]["keyops_recovery_groups"][0]["agents"].pop()
    assert "unrecorded-group" in old.play("apply", succeeds=False).message


def test_a_declined_group_stays_refused(load: Load) -> None:
    old = load("declined-group")
    add_key(old)
    assert "an unknown person" in old.play("apply", succeeds=False).message
