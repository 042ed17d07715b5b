# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Runs a command. The modules on this machine, and ansible-playbook, are forked from processes that are warm.

    python tests/tools/preload.py COMMAND...
    python preload.py --on-host FOLDER COMMAND...

Half of what they cost is the start of Python, and the loading of its own, Ansible's and the collection's files. Here
each file is loaded once. The Python that was to run a program asks for it (preload_client.py), and waits for its end.

On a test host, the folder is the known place of the server, and holds what Ansible packs for hosts (tests/fleet/init).
"""

from __future__ import annotations

import marshal
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import warm_process
from preload_client import surroundings

#: What Python reads at its start, and the place of collections. Where these differ, a program needs its own Python.
_READ_BY_PYTHON = re.compile(rb"ANSIBLE_COLLECTIONS|LANG|LC_|LD_|MALLOC_|OPENSSL_|PYTHON(?!WARNINGS)")
#: What Ansible reads at its start. Plays for which these are the same share a warm process.
_READ_BY_ANSIBLE = re.compile(rb"ANSIBLE_|COLUMNS$|FORCE_COLOR$|HOME$|NO_COLOR$|TERM$")


class Starter:
    """Hands each request to a warm process, and starts those."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.door = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.door.bind(str(folder / "socket"))
        self.door.listen(64)
        self.door.settimeout(0.1)
        self.asked: Counter[object] = Counter()
        self.warm: dict[object, socket.socket] = {}

    def serve(self, command: subprocess.Popen) -> None:
        """Hand over requests until the command has ended, and wait for the programs that still run."""
        while command.poll() is None:
            with suppress(TimeoutError):
                client = self.door.accept()[0]
                message, files, *dummy = socket.recv_fds(client, 1 << 20, 3)
                if message:  # else the client was killed
                    self.hand_over(message, [client.fileno(), *files])
                client.close()
                for file in files:
                    os.close(file)
        for requests in self.warm.values():
            requests.close()
        with suppress(ChildProcessError):
            while os.wait():
                pass

    def hand_over(self, message: bytes, files: list[int]) -> None:
        """Give a request to the warm process for its kind. A client without any goes on by itself."""
        arguments, environment, folder, dummy, where = marshal.loads(message)
        if where != surroundings() or select(environment, _READ_BY_PYTHON) != select(os.environb, _READ_BY_PYTHON):
            return
        kind: object = None
        if arguments[0].endswith("/ansible-playbook"):
            kind = (select(environment, _READ_BY_ANSIBLE), *read_settings(environment, folder))
        self.asked[kind] += 1
        if kind and self.asked[kind] == 1:
            return  # it may be the only one
        if kind not in self.warm:
            self.warm[kind] = self.start(environment, folder, files, plays=kind is not None)
        try:
            socket.send_fds(self.warm[kind], [message], files)
        except ConnectionError:  # it has failed, and said why
            del self.warm[kind]

    def start(self, environment: Mapping[bytes, bytes], folder: str, files: list[int], plays: bool) -> socket.socket:
        """Start a warm process; returns where it takes requests."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        if os.fork() == 0:
            # Whoever waits for the end of these would wait for the warm process.
            for other in (ours, self.door, *self.warm.values()):
                other.close()
            for file in files:
                os.close(file)
            if plays:
                os.environb.update(environment)
                os.chdir(folder)
            warm_process.run(theirs, self.folder, plays)
        theirs.close()
        return ours


def select(environment: Mapping[bytes, bytes], names: re.Pattern[bytes]) -> frozenset[tuple[bytes, bytes]]:
    """The variables with these names."""
    return frozenset(variable for variable in environment.items() if names.match(variable[0]))


def read_settings(environment: Mapping[bytes, bytes], folder: str) -> list[bytes]:
    """The files from which Ansible may read its settings."""
    paths = [Path(os.fsdecode(environment.get(b"ANSIBLE_CONFIG", b""))), Path(folder, "ansible.cfg")]
    return [bytes(path) + path.read_bytes() for path in paths if path.is_file()]


def pack(folder: Path) -> None:
    """What Ansible packs for a host, in that folder."""
    from ansible import release

    (folder / "ansible").mkdir()
    (folder / "ansible/__init__.py").write_text(f"__version__ = {release.__version__!r}\n")
    (folder / "ansible/module_utils").symlink_to(Path(release.__file__).parent / "module_utils")
    # Like Ansible, take nothing from the namespace's directory (tests/lib/harness/release_tree.py relies on that).
    collection = Path("ansible_collections/keyops/lifecycle")
    (folder / collection.parent).mkdir(parents=True)
    (folder / collection).symlink_to(os.environ["ANSIBLE_COLLECTIONS_PATH"] / collection)


def serve(folder: Path, arguments: list[str]) -> int:
    """Run the command, and serve it until its end; returns its exit code."""
    starter = Starter(folder)
    os.environ["KEYOPS_PRELOAD"] = f"{folder}/socket"
    command = subprocess.Popen(arguments)
    signal.signal(signal.SIGTERM, lambda *dummy: command.terminate())
    starter.serve(command)
    return command.returncode


def main() -> int:
    """The command line."""
    if sys.argv[1] == "--on-host":
        return serve(Path(sys.argv[2]), sys.argv[3:])
    with tempfile.TemporaryDirectory(prefix="preload-") as folder:
        pack(Path(folder))
        return serve(Path(folder), sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
