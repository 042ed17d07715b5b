# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run cryptsetup. Secrets reach it through pipes, never through arguments, the environment or files."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess

from ..._base.errors import DiskError
from ..._base.remedies import offer

#: In bytes. Every pipe holds this much, so writing a secret cannot block.
MAX_SECRET_SIZE = 4096
#: In seconds. A passphrase may be tried on 32 slots with Argon2.
_TIMEOUT = 600


def run(*arguments: str | bytes, accepted: tuple[int, ...] = (0,)) -> subprocess.CompletedProcess[str]:
    """Run cryptsetup. Each argument of the type bytes is replaced by the path of a pipe with that content.

    Raises:
        DiskError: The program is missing, hangs, or exits with a status that is not accepted.
    """
    command = [_find_program(), "--batch-mode"]
    descriptors = []
    with contextlib.ExitStack() as pipes:
        for argument in arguments:
            if isinstance(argument, str):
                command.append(argument)
                continue
            reader, writer = os.pipe()
            pipes.callback(os.close, reader)
            with open(writer, "wb") as stream:
                stream.write(argument)
            descriptors.append(reader)
            command.append(f"/dev/fd/{reader}")
        process = _execute(command, descriptors)

    if process.returncode in accepted:
        return process
    if "unknown option" in process.stderr:
        raise DiskError("this host's cryptsetup is too old; install version 2.4 or later")
    cause = " ".join(process.stderr.split())[-300:].rstrip(".")
    raise DiskError(f"cryptsetup {command[2]} has failed with status {process.returncode}: {cause}")


def change_header(*arguments: str | bytes) -> str:
    """Run a command that writes to a header, and return its output."""
    return run(*arguments).stdout


def _execute(command: list[str], descriptors: list[int]) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(  # noqa: S603 - no shell, and every path is absolute
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            env={**os.environ, "LC_ALL": "C"},
            pass_fds=descriptors,
            timeout=_TIMEOUT,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise DiskError(f"cryptsetup has not finished in {_TIMEOUT} seconds; check the device") from None


def _find_program() -> str:
    program = shutil.which("cryptsetup") or shutil.which("cryptsetup", path="/usr/sbin:/sbin")
    if program is None:
        remedy = offer("install it with the playbook prepare", "run", playbook="prepare")
        raise DiskError("cryptsetup is missing", remedy)
    return program
