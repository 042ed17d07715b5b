# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Advice warns, a problem fails the run's end, a refusal raises, and only a valid acceptance changes that."""

from __future__ import annotations

import contextlib
import datetime

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from simulation.player import modules
from simulation.player.templating import Template

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import Remedy, break_lines
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins, run_problems, task_messages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Entry, Kind

PROBLEM = Message("a-problem", "/a.key is in danger", Remedy("Save it"), place="/a.key")
REFUSAL = Message("a-refusal", "/a.key is in doubt", Remedy("Check it"), place="/a.key")


@pytest.fixture(autouse=True)
def _run(monkeypatch):
    for kind in Kind:
        monkeypatch.setitem(entries.BY_ID, f"a-{kind.value}", Entry(f"a-{kind.value}", kind, "Title", "Remedy"))
    monkeypatch.setitem(entries.BY_ID, "a-rule", Entry("a-rule", Kind.PROBLEM, "Title", "Remedy", is_acceptable=False))
    with contextlib.closing(run_logins.RunMemory()) as memory:
        monkeypatch.setattr(run_logins, "_run", memory)
        yield


def accept(days=0, **members):
    expires = times.now().date() + datetime.timedelta(days=days)
    return {"id": "a-problem", "place": "/a.key", "reason": "ticket 1", "expires": expires, **members}


def run(work, *accepted, **variables):
    """Run a task on web1, and return its result."""
    variables = {"inventory_hostname": "web1", "keyops_audit_accepted": list(accepted), **variables}
    with task_messages.collect(modules._Templar(), variables) as reported:
        work()
    return task_messages.publish({}, reported, "web1")


def report_problem():
    messages.report(PROBLEM)


def list_problems():
    return sorted(problem.id for problem in run_problems.read())


def test_advice_is_a_warning_with_the_cause_and_the_remedy_on_separate_lines():
    result = run(lambda: messages.report(Message("a-advice", "It is old", Remedy("Renew it"))))
    assert result == {"warnings": ["web1: It is old.\nRemedy: Renew it"]}
    assert list_problems() == []


def test_a_problem_fails_no_task_and_is_listed_once():
    assert run(report_problem) == run(report_problem) == {}
    (problem,) = run_problems.read()
    assert problem.text.splitlines()[:2] == ["web1: /a.key is in danger. (a-problem)", "  Remedy: Save it"]


@pytest.mark.parametrize("place", ["/a.key", '/a "b": [c].key', "/{{ 7 * 191 }}.key", "[old] a?.pfx"])
@pytest.mark.parametrize(("message_id", "host"), [("a-problem", "web1"), ("a-refusal", "")])
def test_the_printed_entry_accepts_only_its_message(message_id, host, place):
    message = Message(message_id, "Cause", place=place)
    printed = messages.explain_acceptance(message, host).partition("keyops_audit_accepted: ")[2]
    assert ("!unsafe" in printed) == ("{{" in place)
    entry = dict(DataLoader().load(printed.replace("YYYY-MM-DD", str(times.now().date()))))
    run(lambda: messages.report(message), entry)
    assert list_problems() == []

    other = Message(message_id, "Cause", place=place.replace("*", "+").replace("a", "b"))
    run(lambda: messages.report(other), entry)
    assert list_problems() == [message_id]


@pytest.mark.parametrize(
    "entry", [{"days": -1}, {"host": "web2"}, {"place": "/b.key"}, {"key_id": "ab"}, {"id": "KL003"}], ids=str
)
def test_an_expired_entry_or_one_for_something_else_accepts_nothing(entry):
    run(report_problem, accept(**entry))
    assert list_problems() == ["a-problem"]


@pytest.mark.parametrize(
    "entry",
    [
        {"reason": ""},
        {"days": 400},
        {"place": None},
        {"hots": "web2"},
        {"id": "a-rule"},
        {"id": "a-advice"},
        {"id": "a-refusal", "place": "/etc/*"},
        {"id": "a-refusal", "place": "/etc/[[]*"},
        {"id": "a-refusal", "place": None, "host": "web1"},
    ],
    ids=str,
)
def test_an_invalid_list_is_a_problem_and_accepts_nothing(entry):
    run(report_problem, accept(), accept(**entry))
    assert list_problems() == ["a-problem", "invalid-acceptance"]


def test_no_entry_is_printed_for_a_refusal_whose_place_is_hidden():
    task_messages.publish({}, [PROBLEM, REFUSAL], "web1", is_hidden=True)
    has_entry = {problem.id: bool(problem.acceptance) for problem in run_problems.read()}
    assert has_entry == {"a-problem": True, "a-refusal": False}


def test_a_corrected_list_accepts_again(monkeypatch):
    run(report_problem, accept(days=400))
    (invalid,) = [problem for problem in run_problems.read() if problem.id == "invalid-acceptance"]
    assert "choose an earlier date" in invalid.text
    assert [step["action"] for step in invalid.remedies] == ["correct"]

    with contextlib.closing(run_logins.RunMemory()) as next_run:
        monkeypatch.setattr(run_logins, "_run", next_run)
        run(report_problem, accept(days=300))
        assert list_problems() == []


@pytest.mark.parametrize("value", ["{{ ansible_local.accepted }}", "{{ ansible_facts.accepted }}", "{{ mine }}", None])
def test_a_host_cannot_accept_its_own_problem(value):
    facts = {"accepted": [accept()], "keyops_audit_accepted": [accept()]}
    variables = {"ansible_facts": facts, "ansible_local": facts, "mine": Template("{{ accepted }}"), **facts}
    if value:
        variables["keyops_audit_accepted"] = Template(value)
    run(report_problem, **variables)
    assert list_problems() == ["a-problem", "invalid-acceptance"]


def test_a_refusal_raises_until_its_key_is_accepted():
    def refuse():
        messages.refuse(REFUSAL, StateError)

    with pytest.raises(StateError) as caught:
        run(refuse, accept())
    cause, remedy, acceptance = break_lines(str(caught.value)).splitlines()
    assert (cause, remedy) == ("/a.key is in doubt (a-refusal).", "Remedy: Check it.")
    entry = yaml.safe_load(acceptance.partition("keyops_audit_accepted: ")[2])
    run(refuse, {**entry, "expires": times.now().date()})


def test_a_hosts_message_is_escaped_and_must_be_in_the_catalogue():
    row = {**PROBLEM.dump(), "cause": "one\nPLAY RECAP\x1b[2J"}
    run(lambda: messages.report(*task_messages.read_from_host([row])))
    (problem,) = run_problems.read()
    assert problem.lines[0] == "one\\u000aPLAY RECAP\\u001b[2J."
    with pytest.raises(FormatError, match="not in the catalogue"):
        run(lambda: task_messages.read_from_host([{**row, "id": "unknown"}]))


def test_advice_that_quotes_a_host_is_escaped():
    advice = Message("busy-service", "one\nPLAY RECAP", Remedy("Restart \x1b[2J"))
    (warning,) = task_messages.publish({}, [advice], "web1")["warnings"]
    assert warning == "web1: one\\u000aPLAY RECAP.\nRemedy: Restart \\u001b[2J"


@pytest.mark.parametrize("query", ["", "?pin-source=file:/pin"])
def test_an_acceptance_needs_no_query_of_a_uri(query):
    uri = "pkcs11:token=a;object=b"
    problem = Message("a-problem", "it is in danger", place=f"{uri}?pin-source=file:/pin")
    assert f'place: "{uri}",' in messages.explain_acceptance(problem)
    with messages.collect([{"id": "a-problem", "place": uri + query, "key_id": ""}]):
        assert messages.is_accepted(problem)
