# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One process at a time has a lock, and none outlives its holder."""

from __future__ import annotations

import contextlib
import os
import signal
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from faults import killing

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_locks, safe_directories


def hold(folder: Path, *subjects: str, patience: float = 60.0) -> AbstractContextManager[None]:
    return file_locks.hold(str(folder), subjects, patience, lambda subject, holder: StateError(f"{subject}: {holder}"))


@pytest.fixture(name="holder")
def _holder(tmp_path: Path) -> int:
    """Another process, which has the lock on ``data`` until it is killed."""
    reading, writing = os.pipe()

    def work() -> None:
        with hold(tmp_path, "data"):
            os.write(writing, b".")
            signal.pause()

    process = killing.fork(work)
    os.read(reading, 1)
    return process


def test_whoever_waits_for_too_long_is_told_who_holds_the_lock(tmp_path: Path, holder: int) -> None:
    with pytest.raises(StateError, match=f"data: process {holder} of this host"), hold(tmp_path, "data", patience=0.1):
        pass
    with hold(tmp_path, "other data", patience=0.1):
        pass
    os.kill(holder, signal.SIGKILL)
    os.waitpid(holder, 0)


def test_what_a_killed_run_left_is_taken_over_and_removed(tmp_path: Path, holder: int) -> None:
    (left,) = (tmp_path / "locks").iterdir()
    assert left.read_text() == f"{holder}\n"
    os.kill(holder, signal.SIGKILL)
    os.waitpid(holder, 0)
    with hold(tmp_path, "data"):
        assert left.read_text() == f"{os.getpid()}\n"
    assert not left.exists()


def test_blocks_lie_within_each_other(tmp_path: Path) -> None:
    with hold(tmp_path, "a", "b"):
        with hold(tmp_path, "b", "c", patience=0.0):
            assert len(list((tmp_path / "locks").iterdir())) == 3
        assert len(list((tmp_path / "locks").iterdir())) == 2
    assert list((tmp_path / "locks").iterdir()) == []


def test_what_is_no_file_is_no_lock(tmp_path: Path) -> None:
    with hold(tmp_path, "data"):
        (lock,) = (tmp_path / "locks").iterdir()
    lock.mkdir()
    with pytest.raises(FileError), hold(tmp_path, "data"):
        pass


def test_a_folder_that_two_paths_lead_to_is_locked_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(file_locks, "_DIRECTORY_TIMEOUT", 0.1)
    with contextlib.ExitStack() as opened:
        first, second, other = (
            opened.enter_context(safe_directories.open_directory(str(tmp_path), for_writing=True)) for dummy in range(3)
        )
        file_locks.lock_directories([first, second])
        with pytest.raises(FileError, match="another process"):
            file_locks.lock_directories([other])
