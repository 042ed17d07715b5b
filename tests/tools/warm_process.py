# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A process that has loaded what programs need, and becomes them: the one for ``preload.py`` to fork them from.

What a program had to load is loaded here for the next ones. A program ends when the client that asked for it is killed.
"""

from __future__ import annotations

import atexit
import gc
import importlib
import marshal
import os
import re
import selectors
import signal
import socket
import sys
import traceback
import types
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import NoReturn

import derived_keys
import warm_ansible

#: The packages of modules: ``ansible.legacy`` has those beside a playbook.
_MODULES = re.compile(r"(ansible|\.plugins)\.(modules|legacy)\b")


def run(requests: socket.socket, notes: Path, plays: bool) -> NoReturn:
    """Be the warm process for ansible-playbook, or for modules; ``notes`` is the folder of ``preload.py``."""
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    try:
        derived_keys.share_in(str(notes))
        if plays:
            warm_ansible.load()
        else:
            look_like_a_host(notes)
        WarmProcess(requests, notes, plays).serve()
    except BaseException:  # noqa: BLE001 - it is shown; the clients go on by themselves
        traceback.print_exc()
    os._exit(0)


def look_like_a_host(packages: Path) -> None:
    """Let Python see of Ansible what is packed for a host, and not what belongs to the controller."""
    for name in [name for name in sys.modules if name.split(".")[0] == "ansible"]:
        del sys.modules[name]
    sys.path.insert(0, str(packages))
    sys.meta_path.insert(0, ModuleFinder)


class ModuleFinder:
    """Finds a module itself in what Ansible has packed: tests have some of their own under the names of Ansible's."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Look for a module, and for nothing else, in the first place where Python looks for files."""
        if not _MODULES.search(name):
            return None
        return PathFinder.find_spec(name, [f"{sys.path[0]}/{name.rpartition('.')[0].replace('.', '/')}"])


class WarmProcess:
    """The programs at work, and the connections of the processes that asked for them.

    Attributes:
        notes: a folder in which each program leaves the names of what it had to load.
    """

    def __init__(self, requests: socket.socket, notes: Path, plays: bool) -> None:
        self.requests = requests
        self.notes = notes
        self.plays = plays
        self.clients: dict[int, socket.socket] = {}
        self.events = selectors.DefaultSelector()

    def serve(self) -> None:
        """Start programs until no more are asked for, and all have ended."""
        ended, wake = socket.socketpair()
        for end in (ended, wake):
            end.setblocking(False)
        signal.signal(signal.SIGCHLD, lambda *dummy: None)
        signal.set_wakeup_fd(wake.fileno(), warn_on_full_buffer=False)
        self.events.register(ended, selectors.EVENT_READ)
        self.events.register(self.requests, selectors.EVENT_READ)
        while self.requests.fileno() >= 0 or self.clients:
            for key, dummy in self.events.select():
                if key.fileobj is self.requests:
                    self.start()
                elif key.fileobj is ended:
                    ended.recv(4096)
                    self.finish()
                elif key.data in self.clients:  # a client says nothing after its request, so it was killed
                    self.events.unregister(key.fileobj)
                    os.kill(key.data, signal.SIGKILL)  # nobody has waited for it, so the number is still its own

    def start(self) -> None:
        """Start what the next request asks for."""
        message, files, *dummy = socket.recv_fds(self.requests, 1 << 20, 4)
        if not message:
            self.events.unregister(self.requests)
            self.requests.close()
            return
        client = socket.socket(fileno=files.pop(0))
        pid = os.fork()
        if pid == 0:
            self.become(message, files)
        for file in files:
            os.close(file)
        self.clients[pid] = client
        self.events.register(client, selectors.EVENT_READ, pid)

    def finish(self) -> None:
        """Tell the clients of all programs that have ended, and load for the next ones what these had to load."""
        for pid in list(self.clients):
            ended, status = os.waitpid(pid, os.WNOHANG)
            if not ended:
                continue
            code = os.waitstatus_to_exitcode(status)
            with self.clients.pop(pid) as client, suppress(BrokenPipeError):
                if client.fileno() in self.events.get_map():
                    self.events.unregister(client)
                client.send(bytes([code if code >= 0 else 128 - code]))
            note = self.notes / str(pid)
            if note.exists():  # a killed one leaves none
                for name in note.read_text().split():
                    with suppress(ImportError):  # what a library makes while it runs has no file
                        importlib.import_module(name)
                note.unlink()
                gc.freeze()  # a forked process that looks for garbage would copy all memory

    def become(self, message: bytes, files: list[int]) -> NoReturn:
        """Be the program, as ``python ARGUMENTS`` would be, and leave behind what it had to load."""
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        atexit._clear()
        gc.disable()  # programs of a test are short
        arguments, environment, folder, umask, dummy = marshal.loads(message)
        for number, file in enumerate(files):
            os.dup2(file, number)
            os.close(file)
        os.umask(umask)
        os.chdir(folder)
        os.environ.clear()
        os.environb.update(environment)
        if self.plays:
            warm_ansible.start_play()
        before = set(sys.modules)
        note = self.notes / str(os.getpid())  # the program's children return here too
        code = execute(arguments)
        loaded = [name for name in sys.modules if name not in before and self.may_preload(name)]
        with note.open("a") as file:
            print(*loaded, file=file)
        atexit._run_exitfuncs()
        if "pkcs11" in sys.modules:
            sys.modules["pkcs11"]._loaded.clear()  # ends the libraries, as the end of a program does
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)

    def may_preload(self, name: str) -> bool:
        """Return whether a Python module that a program has loaded is to be imported for the next ones."""
        if self.plays:
            return warm_ansible.may_preload(name)
        return not _MODULES.search(name)


def execute(arguments: list[str]) -> int:
    """Run ``python ARGUMENTS`` in this process; returns its exit code."""
    sys.argv = arguments
    program = sys.modules["__main__"] = types.ModuleType("__main__")
    try:
        if arguments[0] == "-c":
            source = arguments.pop().encode()
        else:
            source = Path(arguments[0]).read_bytes() if arguments[0] else sys.stdin.buffer.read()
        exec(compile(source, arguments[0] or "<stdin>", "exec"), program.__dict__)
    except SystemExit as end:
        return end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:  # noqa: BLE001 - as Python itself: it is shown, and the exit code says it
        traceback.print_exc()
        return 1
    return 0
