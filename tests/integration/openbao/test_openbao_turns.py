# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Forked workers append to the log and to other series of a real server: the cost, faults, and restored vaults."""

from __future__ import annotations

import multiprocessing
import os
import secrets
import signal

import pytest
from vaults.openbao_cluster import TIMEOUT, Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultRolledBack
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log.task_log import TaskLog
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import journal, numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import openbao, turns
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server

_FORK = multiprocessing.get_context("fork")


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("turns"), 1) as cluster:
        yield cluster


@pytest.fixture(name="options")
def _options(cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(openbao, "_STALL_TIMEOUT", TIMEOUT)  # a busy machine must not change the counts
    return _create_vault(cluster)


@pytest.fixture(name="request_count")
def _request_count(monkeypatch):
    count = _FORK.Value("i")
    send = Server.request

    def count_and_send(*args, **kwargs):
        with count.get_lock():
            count.value += 1
        return send(*args, **kwargs)

    monkeypatch.setattr(Server, "request", count_and_send)
    return count


def _create_vault(cluster):
    mount = f"keyops-{secrets.token_hex(4)}"
    cluster.mount(mount)
    options = {"backend": "openbao", "url": cluster.nodes[0].url, "mount": mount, "token": cluster.root_token}
    options |= {"ca_cert": str(cluster.ca_cert), "validate_certs": True, "auth_method": "token"}
    return {**options, "connections": 4, "timeout": 300}


def _open(options):
    """Open the vault as a task does."""
    vault = open_vault(options)
    vault.cache_reads()
    return vault


def _write(vault):
    return TaskLog(vault, "ops", "web1", None, False).write("test", "success")


def _run_workers(options, count, work):
    """Call ``work`` with an open vault and an index, in this many processes at once."""
    barrier = _FORK.Barrier(count)

    def run(index):
        with _open(options) as vault:
            barrier.wait(TIMEOUT)
            work(vault, index)

    workers = [_FORK.Process(target=run, args=(index,), daemon=True) for index in range(count)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join(TIMEOUT / 2)
        assert worker.exitcode == 0


def _assert_valid_log(options, length):
    with _open(options) as vault:
        report = event_log.verify(vault)
    assert report.problems == ()
    assert report.head.number == length


def test_an_event_of_fifty_writers_costs_at_most_four_requests(options, request_count):
    _run_workers(options, 50, lambda vault, _index: _write(vault))
    assert request_count.value <= 4 * 50
    _assert_valid_log(options, 50)

    request_count.value = 0
    with _open(options) as vault:
        assert event_log.read_head(vault).number == 50
    assert 0 < request_count.value <= 2


def test_two_controllers_keep_one_chain(options):
    descriptors = [turns._create_file(), turns._create_file()]

    def work(vault, index):
        turns._descriptor = descriptors[index % 2]
        for _event in range(4):
            _write(vault)

    _run_workers(options, 6, work)
    for descriptor in descriptors:
        os.close(descriptor)
    _assert_valid_log(options, 24)


@pytest.mark.parametrize("has_written", [False, True])
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_a_fault_during_a_turn_stops_no_other_worker(options, monkeypatch, fault, has_written):
    def write_with_fault():
        with _open(options) as vault:

            def create_with_fault(objects):
                del vault.create
                created = vault.create(objects) if has_written else None
                os.kill(os.getpid(), fault)
                return created or vault.create(objects)

            _write(vault)
            vault.create = create_with_fault
            _write(vault)

    resumes = fault == signal.SIGSTOP
    if resumes:
        monkeypatch.setattr(openbao, "_STALL_TIMEOUT", 0.2)
    worker = _FORK.Process(target=write_with_fault)
    worker.start()
    os.waitid(os.P_PID, worker.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
    try:
        _run_workers(options, 3, lambda vault, _index: _write(vault))
    finally:
        if resumes:
            os.kill(worker.pid, signal.SIGCONT)
        worker.join()
    _assert_valid_log(options, 5 if resumes or has_written else 4)


@pytest.mark.parametrize("regrown", [0, 3])
@pytest.mark.parametrize("kept", [0, 1])
def test_a_restore_during_a_task_leaves_no_gap_and_is_noticed(cluster, options, monkeypatch, kept, regrown):
    with _open(options) as vault:
        heads = [_write(vault) for _event in range(4)]
        event_log.read_head(vault)
        for head in heads[kept:]:
            cluster.root("DELETE", f"{options['mount']}/metadata/{paths.event(head.number)}")
        with monkeypatch.context() as other_controller, _open(options) as restored:
            other_controller.setattr(turns, "_descriptor", None)
            for _event in range(regrown):
                event_log.append(restored, action="test", outcome="success", actor="other", host="web2")

        head = event_log.append(vault, action="test", outcome="success", actor="ops", host="web3")
        assert vault.recall_end(paths.EVENTS) == head.number
        assert any("restored or replaced" in message.cause for message in vault.list_messages()) == (kept + regrown < 4)
        with pytest.raises(VaultRolledBack):
            known_heads.require_current(vault, expected=() if kept else heads)
    _assert_valid_log(options, kept + regrown + 1)


def test_vaults_share_neither_heads_nor_turns(cluster, options):
    other_options = _create_vault(cluster)
    with _open(options) as vault:
        _write(vault)
        with vault.take_turn(paths.EVENTS):
            _run_workers(other_options, 2, lambda other, _index: _write(other))
        assert vault.recall_end(paths.EVENTS) == 1
    _assert_valid_log(other_options, 2)


def test_contended_series_and_journals_lose_no_note(options):
    def build_path(name, number):
        return f"notes/{name}/{number}"

    def work(vault, index):
        numbered.add(vault, build_path, {"series": lambda _number: bytes([index])})
        journal.update(vault, build_path, "journal", lambda table: {**table.entries, str(index): {"index": index}})

    _run_workers(options, 8, work)
    with _open(options) as vault:
        assert len(set(numbered.read(vault, build_path, ["series"])["series"])) == 8
        assert len(journal.read(vault, build_path, ["journal"])["journal"].entries) == 8
