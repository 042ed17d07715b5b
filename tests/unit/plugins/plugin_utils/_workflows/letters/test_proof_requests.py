# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The officer asks the agents for new proofs, with a sample of a chosen size."""

from __future__ import annotations

import datetime

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.roster import read_roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from keyops_agent import questions

EVERYBODY = ["anna:prove", "ben:prove", "carl:prove"]


def list_letters(result):
    return [f"{row['agent']}:{row['step']}" for row in result["results"]]


def list_proofs(firm):
    """Return the number of shares that each agent's latest proof has decrypted."""
    with open_vault({"path": str(firm.path)}) as vault:
        return [agent.proof.opened for agent in read_roster(vault, firm.groups()).agents]


def pass_days(monkeypatch, days):
    later = times.now() + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: later)


@pytest.mark.parametrize(("sample", "opened"), [("all", 2), ("2", 2), ("1", 1)])
def test_the_same_command_asks_once_and_then_passes(post, monkeypatch, sample, opened):
    monkeypatch.setattr(questions, "_PERIODIC_SAMPLE", 3 - opened)
    asked = post.run(proof_sample=sample)
    assert list_letters(asked) == EVERYBODY
    assert not post.run(proof_sample=sample)["changed"]

    post.answer_all(asked)
    assert post.run(proof_sample=sample)["converged"]
    assert list_proofs(post.firm) == [opened] * 3
    repeated = post.run(proof_sample=sample)
    assert repeated["converged"] and not repeated["changed"]


def test_a_late_answer_does_not_outdate_the_early_ones(post, monkeypatch):
    anna, ben, carl = post.run(proof_sample="all")["results"]
    post.answer_all({"results": [anna, ben]})
    assert list_letters(post.run()) == ["carl:prove"]

    pass_days(monkeypatch, 20)
    assert list_letters(post.run(proof_sample="all")) == ["carl:prove"]
    post.answer_all({"results": [carl]})
    assert post.run()["converged"]
    assert post.run(proof_sample="all")["converged"]


@pytest.mark.parametrize(("days", "sample"), [(0, "5"), (8, "all")])
def test_another_size_or_a_later_run_is_a_new_request(post, monkeypatch, days, sample):
    post.answer_all(post.run(proof_sample="all"))
    assert post.run()["converged"]
    pass_days(monkeypatch, days)
    assert list_letters(post.run(proof_sample=sample)) == EVERYBODY


def test_check_mode_begins_no_request(post):
    assert list_letters(post.run(proof_sample="all", check_mode=True)) == EVERYBODY
    assert post.run()["converged"]


def test_a_request_waits_for_a_change_and_holds_up_the_destruction_of_old_shares(post):
    post.firm.replace("office", "carl", "emil")
    assert list_letters(post.run(proof_sample="all")) == ["carl:hand_over"]
    post.converge(until="decide")

    asked = post.run(proof_sample="all")
    assert list_letters(asked) == ["anna:prove", "ben:prove", "emil:prove"]
    post.answer_all(asked)
    assert {row["step"] for row in post.run()["results"]} == {"decide"}


@pytest.mark.parametrize("sample", ["0", "-1", "1.5", "every", "1000000001"])
def test_an_invalid_size_is_refused(post, sample):
    with pytest.raises(OptionError, match="proof_sample"):
        post.run(proof_sample=sample)
