# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Many at once against one SQLite vault: nothing is lost, and the event log stays one chain."""

from __future__ import annotations

import json
import os
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from faults.killing import fork
from faults.outside import check_nothing_lost, inspect_host, inspect_vault
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_locks

CROWD = 20


@pytest.fixture
def scene(tmp_path: Path) -> story.Scene:
    return story.create_scene(tmp_path)


def test_twenty_controllers_with_their_own_keys(scene: story.Scene) -> None:
    """They start together, with no vault there yet; each has keys of its own host to make and archive."""
    hosts = [scene.machine(f"host{number}") for number in range(CROWD)]
    encrypting = ["a.key", "b.key"]
    wishes = {**dict.fromkeys(encrypting, "key_agreement"), "c.key": "signature", "d.key": "authentication"}

    def work(host: story.Machine) -> None:
        keys = [
            {"key": str(host.folder / name), "usage": usage, "algorithm": "ec-p256"} for name, usage in wishes.items()
        ]
        host.run("private_key", keys=keys)
        keys = [{"key": str(host.folder / name)} for name in encrypting]
        host.run("key_archive", keys=keys, key_owner=host.name, recovery_groups=scene.groups())

    assert set(_at_once(scene.folder, [lambda host=host: work(host) for host in hosts])) == {""}
    vault = inspect_vault(scene.vault_path)
    for host in hosts:
        folder = inspect_host(host.folder)
        check_nothing_lost(folder, vault)
        assert len(folder.keys) == len(wishes)
        assert set(folder.receipts) == {folder.keys[name] for name in encrypting}
        for name in ("c.key", "d.key"):
            assert f"signing/{folder.keys[name]}" in vault.objects
    assert len(vault.records()) == CROWD * len(encrypting)
    assert not vault.orphans()
    archived = [event for event in vault.events() if event["action"] == "archive"]
    assert sorted(event["host"] for event in archived) == sorted(host.name for host in hosts)
    assert {event["outcome"] for event in vault.events()} == {"success"}


def test_twenty_processes_with_the_same_keys(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    """Generating and archiving the same keys of one host: at most additional revisions, and only clear errors."""
    host = scene.machine("mail1")
    names = [f"{number}.key" for number in range(3)]
    # The locks' clock stands still, so no process gives up waiting, however busy the machine is.
    monkeypatch.setattr(file_locks, "time", SimpleNamespace(monotonic=lambda: 0.0, sleep=time.sleep))

    def work() -> None:
        signal.alarm(600)  # stops a deadlock
        for dummy in names:  # a process can lose the race for each key once
            with suppress(KeyopsError):
                _provision_and_archive(scene, host, names)
                return
        _provision_and_archive(scene, host, names)

    assert _at_once(scene.folder, [work] * CROWD) == [""] * CROWD
    folder, vault = inspect_host(host.folder), inspect_vault(scene.vault_path)
    check_nothing_lost(folder, vault)
    assert set(folder.keys) == set(names)
    assert set(folder.receipts) == set(folder.keys.values())
    assert {item["key_id"] for item in vault.records()} == set(folder.keys.values())
    _provision_and_archive(scene, host, names)
    assert inspect_vault(scene.vault_path).objects.keys() == vault.objects.keys(), "nothing was left to do"
    _check_recoverable(scene, host, folder.keys)


def _check_recoverable(scene: story.Scene, host: story.Machine, keys: dict[str, str]) -> None:
    before = {name: (host.folder / name).read_bytes() for name in keys}
    for name in keys:
        (host.folder / name).unlink()
    request_id = _approved(scene, host, list(keys.values()))
    for name, key_id in keys.items():
        scene.recover(host, request_id, key_id, name)
    assert {name: (host.folder / name).read_bytes() for name in keys} == before


def _approved(scene: story.Scene, host: story.Machine, key_ids: list[str]) -> str:
    request_id = scene.ask(host, key_ids)
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, host.name)
    return request_id


def test_twenty_recoveries_of_the_same_keys(scene: story.Scene) -> None:
    """The same request answered by twenty processes: the key is there once, whole."""
    host = scene.machine("mail1")
    _provision_and_archive(scene, host, ["0.key"])
    key_id = inspect_host(host.folder).keys["0.key"]
    (host.folder / "0.key").unlink()
    request_id = _approved(scene, host, [key_id])
    outcomes = _at_once(scene.folder, [lambda: scene.recover(host, request_id, key_id, "0.key")] * CROWD)
    assert "" in outcomes
    folder = inspect_host(host.folder)
    assert folder.keys == {"0.key": key_id}
    assert not folder.requests
    check_nothing_lost(folder, inspect_vault(scene.vault_path))


def _provision_and_archive(scene: story.Scene, host: story.Machine, names: list[str]) -> None:
    for name in names:
        scene.generate(host, name)
    keys = [{"key": str(host.folder / name)} for name in names]
    host.run("key_archive", keys=keys, key_owner=host.name, recovery_groups=scene.groups())


def _at_once(folder: Path, works: list[Callable[[], object]]) -> list[str]:
    """Do all of it at once, each in a process; returns for each the message of its KeyopsError, or an empty text."""
    begin_reading, begin_writing = os.pipe()
    report = folder / "outcomes"

    def report_outcome(work: Callable[[], object]) -> None:
        os.close(begin_writing)
        os.read(begin_reading, 1)  # returns when the parent closes its end
        try:
            work()
            outcome = ""
        except KeyopsError as error:
            outcome = f"{type(error).__name__}: {error}"
        with report.open("a") as to:  # one short write: appended whole
            to.write(json.dumps(outcome) + "\n")

    pids = [fork(lambda work=work: report_outcome(work)) for work in works]
    os.close(begin_reading)
    os.close(begin_writing)
    for pid in pids:
        assert os.waitpid(pid, 0)[1] == 0, "a process ended with something else than a KeyopsError"
    return [json.loads(line) for line in report.read_text().splitlines()]
