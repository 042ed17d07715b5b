# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The officer's code for a handover, and for replacing a lost agent."""

from __future__ import annotations

import hashlib
import re

from agents.post import code_of
from click.testing import CliRunner

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.recovery_agents import format_codes
from keyops_agent import cli, directory


def derive_code(firm, predecessor, successor, recipient=None):
    """Follow docs/formats.md."""
    ids = {name: directory.read(agent.folder).key_ids for name, agent in firm.people.items()}
    text = f"keyops-succession-code/1 {ids[predecessor][0]} {ids[successor][0]} {ids[successor][1]}"
    if recipient:
        text += f" {ids[recipient][0]}"
    return spoken_code.format_code(hashlib.sha256(text.encode()).hexdigest())


def list_callers(output):
    return re.findall("Code from (.*):", output)


def test_each_handover_has_a_code_and_a_takeover_has_none(firm, post):
    firm.replace("office", "anna", "dora")
    firm.replace("office", "ben", "emil")
    post.extra = {"successors": {"anna": "dora", "ben": "emil"}}
    assert post.run(check_mode=True)["codes"] is None
    result = post.run()
    assert result["codes"] == {
        "the handover from anna to dora": derive_code(firm, "anna", "dora"),
        "the handover from ben to emil": derive_code(firm, "ben", "emil"),
    }
    post.answer_all(result)
    assert list_callers(post.outputs[-1]) == ["the officer", "emil"]
    assert post.run()["codes"] is None


def test_the_helper_and_the_recipient_of_a_repair_need_the_code(firm, post):
    firm.replace("office", "carl", "emil")
    post.extra = {"lost": ["carl"], "successors": {"carl": "emil"}}
    code = derive_code(firm, "carl", "emil", "anna")
    for callers in (["the officer", "anna", "emil"], ["the officer", "emil"]):
        result = post.run()
        assert result["codes"] == {"restoring carl's shares for emil on anna's machine": code}
        post.answer_all(result)
        assert list_callers(post.outputs[-1]) == callers
        assert code not in post.outputs[-1]


def test_a_script_must_pipe_the_officers_code_too(firm, post):
    firm.replace("office", "anna", "emil")
    command = ["answer", *post.letter_for("anna"), "--dir", str(firm.people["anna"].folder), "--output", str(post.desk)]
    successors_code = code_of(firm.people["emil"])

    refused = CliRunner().invoke(cli.main, command, f"{successors_code}\n")
    assert refused.exit_code == 1 and "does not match the code from the officer" in refused.output
    assert not list(post.desk.glob("*.reply*"))

    answered = CliRunner().invoke(cli.main, command, f"{derive_code(firm, 'anna', 'emil')}\n{successors_code}\n")
    assert answered.exit_code == 0, answered.output


def test_codes_with_the_same_purpose_are_all_returned():
    assert list(format_codes({"1" * 64: "a handover", "2" * 64: "a handover"})) == ["a handover", "a handover (2)"]
