# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The board's rounds and its election."""

import os

import pytest
from ansible import constants

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands import kinds, order, running
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.board import Board, Pause
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.errand import Answer

HOSTS = ["web1", "web2", "web3"]


@pytest.fixture(autouse=True)
def run_directory(tmp_path, monkeypatch):
    monkeypatch.setattr(constants, "DEFAULT_LOCAL_TMP", str(tmp_path))


def sign(csr, ca="ca1"):
    return kinds.SignCsr(host=ca, label=ca, batch=ca, csr=csr, is_renewal=False, may_be_declared=False)


def renew_crl():
    return kinds.RenewCrl(host="ca1", label="CRL", batch="CRL", days=90, dependants={})


def post(host, *errands, stage=order.FIRST, lockstep=True, is_final=False):
    board = Board("provision", host)
    board.post(Pause(errands, stage, is_final), lockstep)
    return board


def post_end(host, *errands, stage=order.END):
    board = Board("provision", host)
    board.post(Pause(errands, stage, is_final=True, has_closing_tasks=True), True)
    return board


def describe_work(host):
    return running.describe_work("provision", list_variables(host))


def list_variables(host):
    registered = {"keyops_provisioned": {"waits": True}}
    return {"inventory_hostname": host, "ansible_play_batch": HOSTS, **registered}


def list_enough(task):
    """Return the hosts at which Ansible would stop starting a task of the loop."""
    return [host for host in HOSTS if running.can_run_once("provision", task, list_variables(host))]


def test_the_first_host_with_a_csr_submits_those_of_all_hosts():
    second = post("web2", sign("b"), sign("c", ca="ca2"))
    third = post("web3", sign("d"))

    assert describe_work("web3")["at_hosts"] == []
    assert [visit["host"] for visit in describe_work("web2")["at_hosts"]] == ["ca1", "ca2"]
    assert [errand.csr for errand in second.read_assignment(0)] == ["b", "d"]
    second.record_answers(0, [Answer({"issued": "B"}), Answer({"issued": "D"})])
    assert third.collect_answers() == [Answer({"issued": "D"})]
    assert [visit["host"] for visit in describe_work("web2")["at_hosts"]] == ["ca2"]


def test_a_later_stage_waits_until_no_host_posts_an_earlier_one():
    leaf = post("web1", sign("leaf"), stage=order.below_cas(1))
    post("web2", sign("intermediate"))

    assert describe_work("web1")["at_hosts"] == []
    assert leaf.collect_answers() is None

    # web2 has failed since, and has left its posting on the board.
    post("web1", sign("leaf"), stage=order.below_cas(1))
    assert [visit["host"] for visit in describe_work("web1")["at_hosts"]] == ["ca1"]


@pytest.mark.parametrize("owes_notification", [False, True])
def test_a_failure_precedes_all_work_except_an_owed_notification(owes_notification):
    failing = post("web1", stage=order.FAILURE)
    Board("provision", "web2").post(Pause([sign("a")], order.FIRST, owes_notification=owes_notification), True)

    assert bool(describe_work("web2")["at_hosts"]) is owes_notification
    assert (failing.collect_answers() is None) is owes_notification


def test_without_lockstep_a_host_runs_its_own_errands_and_waits_for_no_other():
    post("web1", sign("a"), lockstep=False)
    second = post("web2", sign("b"), stage=order.TRUST, lockstep=False)

    describe_work("web2")

    assert [errand.csr for errand in second.read_assignment(0)] == ["b"]


def test_a_common_answer_also_serves_a_later_batch():
    first = post("web1", renew_crl())
    describe_work("web1")
    first.record_answers(0, [Answer()])

    second = post("web2", renew_crl())

    assert describe_work("web2")["at_hosts"] == []
    assert second.collect_answers() == [Answer()]


@pytest.mark.parametrize("failure", [None, Failure("no key", "FileMissing")])
def test_a_finished_host_continues_only_for_news(failure):
    first = post("web1", renew_crl(), is_final=True)
    post("web2", renew_crl(), is_final=True)
    assert describe_work("web2")["continues"]

    first.record_answers(0, [Answer(failure=failure)])

    assert describe_work("web2")["continues"] is bool(failure)


def test_a_missing_answer_names_the_host_that_was_to_ask():
    post("web1", sign("a"))
    second = post("web2", sign("b"))
    describe_work("web2")

    [answer] = second.collect_answers()

    assert answer.failure.error_class == "HostError"
    assert answer.failure.message.startswith("web1 was to submit")


@pytest.mark.parametrize("step", [{"skipped": True}, {"failed": True}])
def test_the_loop_ends_unless_the_step_has_posted_again(step):
    post("web1", sign("a"))
    assert describe_work("web1")["continues"]

    work = running.describe_work("provision", {**list_variables("web1"), "keyops_provisioned": step})

    assert not work["continues"]
    assert work["at_hosts"] == []


def test_all_hosts_of_a_round_continue_with_the_same_file():
    post("web1", sign("a"))
    post("web2", kinds.Notify(switched=[], runs_handlers=True))
    post_end("web3")
    assert {describe_work(host)["next_file"] for host in HOSTS} == {"run_errands.yml"}

    post("web1", sign("a"))
    post_end("web3")
    assert {describe_work(host)["next_file"] for host in ("web1", "web3")} == {"next_step.yml"}

    post_end("web3")
    assert describe_work("web3")["next_file"] == "closing_tasks.yml"


@pytest.mark.parametrize(("is_alone", "next_file"), [(True, "closing_tasks.yml"), (False, "next_step.yml")])
def test_closing_tasks_follow_a_last_errand_at_once_unless_another_host_needs_a_step(is_alone, next_file):
    board = post_end("web1", renew_crl(), stage=order.FIRST)
    if not is_alone:
        post("web2", sign("a"))
    describe_work("web1")
    board.record_answers(0, [Answer({})])

    assert describe_work("web1")["continues"]
    assert describe_work("web1")["next_file"] == next_file


def test_hosts_run_issuer_tasks_one_by_one_and_notify_together():
    for host in HOSTS[:2]:
        tasks = kinds.RunIssuerTasks(path="/issue.yml", variables={})
        post(host, tasks, kinds.Notify(switched=[{"key": host}], runs_handlers=False))

    first, second = (describe_work(host)["includes"] for host in HOSTS[:2])

    assert first[0] != second[0]
    assert first[1] == second[1]


@pytest.mark.parametrize("is_hidden", [False, True])
def test_a_task_with_no_log_leaves_no_message_on_the_board(tmp_path, is_hidden):
    board = post("web1", kinds.RunIssuerTasks(path="/issue.yml", variables={}))
    describe_work("web1")

    running.record_failure(board, 0, {"msg": "the password is 4711"}, is_hidden)

    assert "a task of the issuer failed" in board.collect_answers()[0].failure.message
    assert any("the password" in path.read_text() for path in tmp_path.iterdir()) is not is_hidden


def test_the_files_are_private(tmp_path):
    post("web1", sign("a"))

    assert {path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == {0o600}


def test_an_unwritable_directory_is_named(tmp_path):
    os.rmdir(tmp_path)

    with pytest.raises(StateError, match=f"{tmp_path}.*free some space"):
        run_files.write("posting", {})


def test_a_task_runs_once_only_if_no_other_host_has_work_in_it():
    running.note_strategy(lockstep=True)
    assert list_enough("ask") == list_enough("continue") == HOSTS

    post("web2", sign("a"))
    post("web3", sign("b"))
    assert list_enough("ask") == ["web2"]
    assert list_enough("continue") == []

    post("web2", sign("a"))
    post("web3", sign("b", ca="ca2"))
    assert list_enough("ask") == []


def test_a_host_that_has_left_the_batch_is_not_passed_over():
    running.note_strategy(lockstep=True)
    post("in_always_section", sign("a"))

    assert list_enough("ask") == list_enough("continue") == []


def test_no_task_runs_once_without_lockstep():
    running.note_strategy(lockstep=False)

    assert list_enough("ask") == list_enough("continue") == []
