# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One login for all workers of a play."""

from __future__ import annotations

import fcntl
import multiprocessing
import os
import signal

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
    VaultForbidden,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import memory_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import token_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.token_cache import (
    get_shared_token,
    get_value,
    set_value,
)

WORKERS = 8


@pytest.fixture
def name():
    return os.urandom(8).hex()


class Server:
    def __init__(self, seconds=3600.0):
        self.logins = 0
        self.seconds = seconds

    def log_in(self):
        self.logins += 1
        return f"token {os.getpid()} {self.logins}", self.seconds


def in_children(count, work):
    """What ``work`` returns in so many forked processes at once."""
    readers = []
    for _number in range(count):
        reader, writer = os.pipe()
        if not os.fork():
            try:
                os.write(writer, work().encode())
            finally:
                os._exit(0)
        os.close(writer)
        readers.append(reader)
    answers = [os.read(reader, 1000).decode() for reader in readers]
    for reader in readers:
        os.close(reader)
        os.wait()
    return answers


class Rendezvous:
    """Holds each worker at its first lock until all have arrived, so that all ask before any of them logs in."""

    def __init__(self, monkeypatch):
        self._barrier = multiprocessing.get_context("fork").Barrier(WORKERS)
        self._parent = os.getpid()
        self._descriptor = None
        self._lockf = fcntl.lockf
        monkeypatch.setattr(fcntl, "lockf", self._lock)

    def _lock(self, descriptor, operation, *byte_range):
        if self._descriptor is None and os.getpid() != self._parent:
            self._descriptor = descriptor
            self._barrier.wait(600)
        self._lockf(descriptor, operation, *byte_range)

    def check_others_are_locked_out(self):
        def try_to_lock():
            try:
                self._lockf(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return "locked out"
            return "got the lock"

        assert in_children(1, try_to_lock) == ["locked out"]


@pytest.fixture
def rendezvous(monkeypatch):
    return Rendezvous(monkeypatch)


def test_forked_workers_share_one_login(name, rendezvous):
    def log_in(server):
        rendezvous.check_others_are_locked_out()
        return server.log_in()

    def work():
        server = Server()
        token = get_shared_token(name, lambda: log_in(server))
        return f"{token}|{server.logins}"

    answers = [answer.split("|") for answer in in_children(WORKERS, work)]
    assert len({token for token, _logins in answers}) == 1
    assert sum(int(logins) for _token, logins in answers) == 1


def test_who_logs_in_may_ask_what_others_know(name, rendezvous):
    def log_in(server):
        assert get_value(f"{name} more") is None
        set_value(f"{name} more", True)
        rendezvous.check_others_are_locked_out()
        return server.log_in()

    def work():
        server = Server()
        return f"{get_shared_token(name, lambda: log_in(server))}|{server.logins}"

    answers = [answer.split("|") for answer in in_children(WORKERS, work)]
    assert sum(int(logins) for _token, logins in answers) == 1
    assert get_value(f"{name} more") is True


def test_names_do_not_share(name):
    server = Server()
    assert get_shared_token(name, server.log_in) != get_shared_token(name + "x", server.log_in)
    assert get_shared_token(name, server.log_in) != get_shared_token(name + "x", server.log_in)
    assert server.logins == 2


def test_a_refused_token_is_replaced_once(name):
    server = Server()
    spent = get_shared_token(name, server.log_in)
    new = get_shared_token(name, server.log_in, refused=spent)
    assert new != spent
    assert get_shared_token(name, server.log_in, refused=spent) == new
    assert server.logins == 2


def test_a_token_near_its_end_is_not_used(name):
    server = Server(seconds=20)
    assert get_shared_token(name, server.log_in) != get_shared_token(name, server.log_in)


def test_those_who_waited_for_a_login_that_failed_fail_with_it(name, rendezvous):
    """Each trying for itself, one after the other, would take the number of hosts times the vault's timeout."""

    def refuse(server):
        server.logins += 1
        raise VaultUnavailable("no")

    def work():
        server = Server()
        with pytest.raises(VaultUnavailable, match="no"):
            get_shared_token(name, lambda: refuse(server))
        return str(server.logins)

    assert sum(int(logins) for logins in in_children(WORKERS, work)) == 1
    assert get_shared_token(name, Server().log_in), "whoever comes later tries again"


@pytest.mark.parametrize(
    ("has_cache", "refusal"), [(True, VaultForbidden), (True, OptionError), (False, VaultForbidden)]
)
def test_a_refused_credential_is_tried_once_in_a_run(name, monkeypatch, has_cache, refusal):
    if not has_cache:
        monkeypatch.setattr(token_cache, "_cache_descriptor", None)

    def refuse(server):
        server.logins += 1
        raise refusal("refused")

    def work():
        server = Server()
        with pytest.raises(refusal, match="refused"):
            get_shared_token(name, lambda: refuse(server))
        return str(server.logins)

    assert sorted(in_children(3, work)) == ["0", "0", "1"]
    assert in_children(1, work) == ["0"]
    assert get_shared_token(f"{name} with a new secret ID", Server().log_in)


def test_a_killed_worker_locks_nobody_out(name):
    def die():
        os.kill(os.getpid(), 9)
        return "", 0.0

    child = os.fork()
    if not child:
        get_shared_token(name, die)
    os.waitpid(child, 0)
    assert get_shared_token(name, Server().log_in)


def test_a_worker_that_stalls_in_its_login_locks_nobody_out(name):
    child = os.fork()
    if not child:
        get_shared_token(name, lambda: os.kill(os.getpid(), signal.SIGSTOP))
    os.waitpid(child, os.WUNTRACED)
    try:
        assert get_shared_token(name, Server().log_in, stall_timeout=0.05)
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_a_python_built_for_an_older_system_has_the_memory_too(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with memory_file.open_with_content(b"content") as file:
        assert "memfd:content" in os.readlink(f"/proc/self/fd/{file.fileno()}")
        assert not os.get_inheritable(file.fileno())
        assert file.read() == b"content"
