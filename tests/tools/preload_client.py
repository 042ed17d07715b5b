# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hands the program that this Python was started for to ``preload.py``, and ends with the program's exit code.

The test environments' Pythons import this at their very start (tests/tools/venv), so it loads next to nothing. When
``preload.py`` does not take the program, Python goes on as ever.
"""

import marshal
import os
import sys
from _socket import AF_UNIX, SCM_RIGHTS, SOCK_SEQPACKET, SOL_SOCKET, socket


def surroundings() -> list[str]:
    """What a program cannot get from a process elsewhere: its Python's folder, and the system as it sees it."""
    namespaces = [os.readlink(f"/proc/self/ns/{name}") for name in ("mnt", "net", "pid", "user")]
    return [os.path.realpath(sys.prefix), *namespaces]


def ask(path: str) -> bytes:
    """The exit code as a byte; nothing when the program needs a Python of its own."""
    server = socket(AF_UNIX, SOCK_SEQPACKET)
    server.connect(path)
    umask = os.umask(0o77)
    os.umask(umask)
    arguments = sys.orig_argv[-2:] if is_step_server() else sys.argv
    request = marshal.dumps((arguments, dict(os.environb), os.getcwd(), umask, surroundings()))
    files = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))
    server.sendmsg([request], [(SOL_SOCKET, SCM_RIGHTS, files)])
    return server.recv(1)


def is_step_server() -> bool:
    """Whether this is the process that runs a task's steps on an SSH host."""
    return sys.argv == ["-c"] and "keyops_steps" in getattr(sys, "orig_argv", [""])[-1]


def is_served() -> bool:
    """Whether this is ansible-playbook, or a module: Ansible gives Python that as its input, or as a file."""
    program = sys.argv[0]
    return program == "" or "/AnsiballZ_" in program or program.endswith("/ansible-playbook") or is_step_server()


_path = os.environ.get("KEYOPS_PRELOAD", "")
# Another user cannot write to the server. What asks at a terminal needs it as its own.
if os.access(_path, os.W_OK):
    if is_served() and not os.isatty(0):
        _answer = ask(_path)
        if _answer:
            os._exit(_answer[0])

    import derived_keys

    derived_keys.share_in(os.path.dirname(_path))
