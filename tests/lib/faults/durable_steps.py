# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Kill a function right after its n-th durable step: a write to a file system, a vault or a PKCS#11 token.

To try every kill point, count up from 1 until the function is no longer killed::

    for number in itertools.count(1):
        prepare()
        if not run_until_step(work, number, libraries=[tokens.SOFTHSM]).was_killed:
            break
        check_and_resume()
"""

from __future__ import annotations

import itertools
import os
import pickle
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from hsm import in_process

#: The Python functions after which something has changed for good, each as its owner and its name.
DURABLE_WRITES = [(os, name) for name in ("link", "rename", "replace", "unlink", "mkdir", "rmdir")]
if sys.version_info >= (3, 14):  # an older Python tests only the hosts' code, and cannot import the vault's
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

    DURABLE_WRITES += [(SqliteVault, "_create"), (SqliteVault, "_destroy")]
_KILLED = 9


@dataclass(frozen=True)
class Ending:
    """How a function has ended. ``value`` is what it has returned, unless it was killed."""

    was_killed: bool
    value: object = None


def run_until_step(
    work: Callable[[], object],
    number: int,
    writes: Iterable[tuple[object, str]] = DURABLE_WRITES,
    libraries: Iterable[str] = (),
) -> Ending:
    """Run ``work`` in a forked process, which exits without cleaning up right after the durable step of this number.

    Args:
        writes: The Python functions whose calls count as steps.
        libraries: The paths of the PKCS#11 libraries whose steps count too. ``work`` must use them in its own process,
            and they must not be initialized now (``in_process.fresh_library``).
    """
    with tempfile.TemporaryFile() as file:
        pid = os.fork()
        if pid == 0:
            status = 1
            try:
                _exit_after_step(number, writes, libraries)
                os.write(file.fileno(), pickle.dumps(work()))
                status = 0
            except BaseException:  # noqa: BLE001 - the parent reports it
                os.write(file.fileno(), traceback.format_exc().encode())
            finally:
                os._exit(status)

        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        file.seek(0)
        assert status in (0, _KILLED), f"exit status {status}: {file.read().decode()}"
        if status == _KILLED:
            return Ending(was_killed=True)
        return Ending(was_killed=False, value=pickle.load(file))


def _exit_after_step(number: int, writes: Iterable[tuple[object, str]], libraries: Iterable[str]) -> None:
    steps = itertools.count(1)

    def count_step() -> None:
        if next(steps) == number:
            os._exit(_KILLED)

    def wrap(write: Callable) -> Callable:
        def wrapper(*arguments: object, **options: object) -> object:
            result = write(*arguments, **options)
            count_step()
            return result

        return wrapper

    for owner, name in writes:
        setattr(owner, name, wrap(getattr(owner, name)))
    for path in libraries:
        in_process.watch_durable_steps(path, count_step)
