# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A routine is resumed from its journal."""

import pytest
from ansible import constants

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_calls import Call
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.play_access import PlayAccess
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands import kinds, order
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.board import Board, Pause
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.errand import Answer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.routine import Routine, advance


class Example(Routine):
    name = "example"
    found = None

    def proceed(self):
        self.run.call(Call(self.inputs["first"]), {})
        self.run.report(Message("tokens-skipped", "before the wait"))
        self.run.stage = order.below_cas(1)
        ticket = self.run.send(kinds.FindCaCertificate(host="ca1", label="", batch=self.run.scope, path="/ca.pem"))
        self.run.wait()
        self.found = ticket.answer.reply
        self.run.call(Call("csr"), {})

    def build_result(self):
        return {"found": self.found}


class Host:
    def __init__(self):
        self.calls = []

    def step(self, resumes, first="private_key", call_site="site.yml:1"):
        play = PlayAccess("web1", False, True, None, {}, self._run_action, None, print, call_site)
        result = advance(Example, play, {"resumes": resumes, "inputs": {"first": first}})
        Board("example", "web1").plan(["web1", "ca1"])
        return result

    def _run_action(self, name, _options, _entry, _fails_if_unreachable):
        self.calls.append(name.removeprefix("keyops.lifecycle."))
        return {"changed": name.endswith("private_key"), "warnings": [f"from {self.calls[-1]}"]}


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.setattr(constants, "DEFAULT_LOCAL_TMP", str(tmp_path))
    return Host()


def test_nothing_is_done_or_reported_twice(host, reported):
    first = host.step(resumes=False)
    Board("example", "web1").record_answers(0, [Answer(True)])
    second = host.step(resumes=True)

    assert first == {"found": None, "waits": True, "changed": True, "warnings": ["from private_key"]}
    assert second == {"found": True, "changed": False, "warnings": ["from csr"]}
    assert host.calls == ["private_key", "csr"]
    assert [message.cause for message in reported] == ["before the wait"]


def test_a_host_that_is_not_released_does_nothing_and_posts_again(host):
    Board("example", "ca1").post(Pause([], order.FIRST), lockstep=True)
    host.step(resumes=False)

    assert host.step(resumes=True) == {"found": None, "waits": True, "changed": False}
    assert host.calls == ["private_key"]
    assert Board("example", "web1").list_assignments()


def test_a_second_run_of_the_role_shares_nothing_with_the_first(host):
    host.step(resumes=False)
    Board("example", "web1").record_answers(0, [Answer(True)])

    host.step(resumes=False)

    assert host.calls == ["private_key", "private_key"]
    assert not Board("example", "web1").is_answered(0)


def test_a_repeated_call_shares_nothing_with_the_first_after_another_call(host):
    for call_site in ("site.yml:1", "site.yml:2"):
        host.step(resumes=False, call_site=call_site)
        Board("example", "web1").record_answers(0, [Answer(True)])

    host.step(resumes=False, call_site="site.yml:1")

    assert not Board("example", "web1").is_answered(0)


def test_inputs_that_lead_to_other_steps_fail_the_task(host):
    host.step(resumes=False)

    result = host.step(resumes=True, first="key_archive")

    assert result["failed"]
    assert result["error_class"] == "StateError"
    assert host.calls == ["private_key"]
