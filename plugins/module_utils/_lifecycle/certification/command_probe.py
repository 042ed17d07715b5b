# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the command of the option ``verify`` once, in bounded time and memory.

Its output is kept in memory only. Messages quote neither its arguments, which may contain a password, nor output that
contains a PEM private key.
"""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence

#: In bytes. This is longer than any PEM key, so a quoted end cannot be part of one whose BEGIN line was discarded.
_KEPT_OUTPUT = 65536
_QUOTED_CHARACTERS = 200
_POLL_SECONDS = 0.05
_KILL_SECONDS = 1


def run(command: Sequence[str], environment: Mapping[str, str], seconds: float) -> tuple[int | None, bytes]:
    """Run a command without a shell or input, and kill its process group after ``seconds``.

    Returns:
        Its exit status, or None if the time ran out, and the end of its output.

    Raises:
        OSError: The command cannot be started or killed.
    """
    deadline = time.monotonic() + seconds
    read_end, write_end = os.pipe()
    try:
        process = subprocess.Popen(  # noqa: S603
            command,
            stdin=subprocess.DEVNULL,
            stdout=write_end,
            stderr=write_end,
            env={**os.environ, **environment},
            start_new_session=True,
        )
        try:
            output = _read_until_exit(process, read_end, deadline)
            return process.returncode, output
        finally:
            _kill_if_running(process)
    finally:
        os.close(read_end)
        os.close(write_end)


def describe_failure(program: str, status: int | None, output: bytes) -> str:
    """Return one line with the result of ``run`` for a command that did not succeed."""
    if status is None:
        ending = "did not exit within verify.timeout, and was killed"
    elif status < 0:
        ending = f"was ended by signal {-status}"
    else:
        ending = f"exited with status {status}"
    failure = f"the command {program} {ending}"
    if b"PRIVATE KEY" in output:
        return f"{failure}; its output is not shown, because it may contain a private key"

    words = output.decode(errors="replace").split()
    tail = " ".join(words)[-_QUOTED_CHARACTERS:]
    printable = "".join(character if character.isprintable() else "?" for character in tail)
    return f"{failure}: {printable}" if printable else failure


def _read_until_exit(process: subprocess.Popen[bytes], pipe: int, deadline: float) -> bytes:
    """Return the end of a process's output, once it has exited or the deadline has passed.

    The end of the pipe is not awaited, because a background process may keep it open.
    """
    output = b""
    with selectors.DefaultSelector() as selector:
        selector.register(pipe, selectors.EVENT_READ)
        while True:
            has_exited = process.poll() is not None
            has_output = bool(selector.select(0 if has_exited else _POLL_SECONDS))
            if has_output:
                output += os.read(pipe, _KEPT_OUTPUT)
                output = output[-_KEPT_OUTPUT:]
            if (has_exited and not has_output) or time.monotonic() >= deadline:
                return output


def _kill_if_running(process: subprocess.Popen[bytes]) -> None:
    """Kill a process and its group, unless it has been reaped: only until then is its ID certainly not reused."""
    if process.returncode is not None:
        return
    os.killpg(process.pid, signal.SIGKILL)
    try:
        process.wait(_KILL_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise TimeoutError(None, "it is blocked in the kernel") from error
