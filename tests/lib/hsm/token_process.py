# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run Python code in separate, fast-starting processes, since a PKCS#11 library reads its configuration only once.

The processes are forked from a server that has imported the Python modules that earlier ones needed, but has loaded
no PKCS#11 library. There is one server per thread and command prefix, and it exits with the test process.
"""

from __future__ import annotations

import atexit
import gc
import importlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import IO

from faults.killing import fork

_TIMEOUT_SECONDS = 600
_MOUNT_NAMESPACE = "/proc/thread-self/ns/mnt"
_servers: dict[tuple, subprocess.Popen[str]] = {}


@dataclass(frozen=True)
class ProcessResult:
    """The result of a process that has exited.

    Attributes:
        seconds: The CPU time that the process used.
    """

    returncode: int
    stdout: str
    stderr: str
    seconds: float


def run(prefix: list[str], code: str, stdin: str, environment: dict[str, str]) -> ProcessResult:
    """Run Python code in a separate process, with the given standard input and environment.

    ``prefix`` is a command to put in front of the interpreter, such as ``nsenter``, and may be empty.
    """
    # The process ID keeps a forked test process from using its parent's server. A server from before the
    # test's private mounts would not see its files.
    mounts = os.readlink(_MOUNT_NAMESPACE) if os.path.exists(_MOUNT_NAMESPACE) else None
    server_key = (os.getpid(), threading.get_ident(), mounts, *prefix)
    server = _servers.get(server_key)
    if server is None or server.poll() is not None:
        command = [*prefix, sys.executable, __file__]
        server = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, text=True)
        _servers[server_key] = server
        atexit.register(server.communicate)

    assert server.stdin and server.stdout
    server.stdin.write(json.dumps([code, stdin, environment]) + "\n")
    server.stdin.flush()
    answer = server.stdout.readline()
    assert answer, "the server of token processes has ended"
    return ProcessResult(*json.loads(answer))


def _serve() -> None:
    """Run Python code on request, each time in a forked process, until standard input ends.

    Each input line is a JSON list of the code, its input and its environment. Each output line is a JSON list of the
    exit status, standard output, standard error and CPU time.
    """
    for line in iter(sys.stdin.readline, ""):
        code, stdin, environment = json.loads(line)
        with ExitStack() as stack:
            files = [stack.enter_context(tempfile.TemporaryFile("w+")) for _index in range(4)]
            files[0].write(stdin)
            files[0].seek(0)
            gc.freeze()  # Otherwise, garbage collection in the child would copy all memory pages.
            pid = fork(partial(_execute_in_child, code, environment, files))
            _pid, status, usage = os.wait4(pid, 0)
            for file in files:
                file.seek(0)
            stdout, stderr, imported_modules = (file.read() for file in files[1:])

        for name in imported_modules.split():
            importlib.import_module(name)
        answer = [os.waitstatus_to_exitcode(status), stdout, stderr, usage.ru_utime + usage.ru_stime]
        sys.stdout.write(json.dumps(answer) + "\n")
        sys.stdout.flush()


def _execute_in_child(code: str, environment: dict[str, str], files: list[IO[str]]) -> None:
    """Execute Python code in this forked process, with the given environment and redirected standard streams.

    Also list the Python modules that it imported, so that the parent can preload them for later forks.

    Args:
        files: The files for standard input, standard output, standard error and the names of the imported modules.
    """
    signal.alarm(_TIMEOUT_SECONDS)
    os.environ.clear()
    os.environ.update(environment)
    for number, file in enumerate(files[:3]):
        os.dup2(file.fileno(), number)
    sys.stdin = os.fdopen(0, closefd=False)
    before = set(sys.modules)
    try:
        exec(compile(code, "<token process>", "exec"), {"__name__": "__main__"})
    finally:
        ours = ("ansible_collections.keyops", "cryptography", "pkcs11")
        files[3].write("\n".join(name for name in sys.modules if name not in before and name.startswith(ours)))
        if "pkcs11" in sys.modules:
            sys.modules["pkcs11"]._loaded.clear()  # Finalize the PKCS#11 libraries, as a normal exit does.
        for file in (files[3], sys.stdout):
            file.flush()


if __name__ == "__main__":
    _serve()
