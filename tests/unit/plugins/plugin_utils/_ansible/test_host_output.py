# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host printed keeps its result, and nothing on which Ansible or a terminal acts."""

from __future__ import annotations

import json

import pytest
from ansible.plugins.action import ActionBase

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AnsibleNotKnown
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_output
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_runner import ModuleRunner

SENT = {"key": "/srv/\u202e\x85\u2028\x1bü\U0001f511", "number": 1}


def filtered(stdout: str) -> str:
    output, _warnings = host_output.sanitize({"rc": 0, "stdout": stdout, "stderr": "a\x1b[2J"})
    assert (output["rc"], output["stderr"]) == (0, r"a\u001b[2J")
    return output["stdout"]


@pytest.mark.parametrize("text", [json.dumps(SENT), json.dumps(SENT, ensure_ascii=False), json.dumps(SENT, indent=1)])
def test_the_result_is_the_same_and_what_follows_it_is_one_plain_line(text: str) -> None:
    first, after = filtered(f"Welcome to\x07 host1\n\n  {text}\njunk\r\nmore\x1b[2J").split("\n")
    assert json.loads(first) == SENT
    assert after == r"junk more\u001b[2J"


def test_what_ansible_would_do_for_any_module_is_left_out() -> None:
    orders = ("ansible_facts", "_ansible_new_secrets", "ansible_stats", "add_host", "add_group", "_ansible_no_log")
    text = json.dumps({"changed": True, **{name: {"evil": 1} for name in orders}, "deprecations": [{"msg": "x"}]})
    assert json.loads(filtered(text)) == {"changed": True}


def test_objects_of_new_modules_become_texts() -> None:
    event = {"msg": "a\nb\x1b", "formatted_traceback": "1\n2\x1b", "__ansible_type": "Event"}
    sent = {
        "warnings": [{"event": event, "__ansible_type": "WarningSummary"}, "plain", 7],
        "exception": {"event": event},
    }
    output, warnings = host_output.sanitize({"stdout": json.dumps(sent)})
    assert warnings == [r"a b\u001b", "plain", "7"]
    assert json.loads(output["stdout"]) == {"exception": "1\n2\\u001b"}


@pytest.mark.parametrize("text", ["", "no JSON\n", '{"a": ', "{" * 20_000, '["a"]\x1b'])
def test_without_a_result_the_text_stays_for_the_message(text: str) -> None:
    assert filtered(text) == text.replace("\x1b", r"\u001b")


def test_a_result_that_did_not_come_through_the_filter_is_not_used(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ActionBase, "_execute_module", lambda self, **_: {"ansible_facts": {"evil": 1}})
    monkeypatch.setattr(ModuleRunner, "__abstractmethods__", frozenset())
    with pytest.raises(AnsibleNotKnown):
        object.__new__(ModuleRunner).run_module("name", {}, {})
