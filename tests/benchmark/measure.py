# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The bench: SSH hosts, the two sides that are measured on them, and one timed play.

Both sides use the same connections, which are open before anything is measured, the same pipelining and the same hosts.
A play's time is that of the whole command. A play that does not change what it should, or changes what it should not,
ends the benchmark: what did nothing is not fast.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
BUILD = CHECKOUT / ".build"
FLEET_NAME = os.environ.get("KEYOPS_FLEET") or "bench"
FLEET = BUILD / f"fleet-{FLEET_NAME}"
FOLDER = BUILD / "bench"
PLAYS = CHECKOUT / "tests" / "benchmark" / "plays"
HOSTS = ("host1", "host2", "host3")

#: The same for both sides: one connection per host for the whole benchmark, modules through a pipe.
_CONNECTION = {
    "ANSIBLE_FORKS": "6",
    "ANSIBLE_PIPELINING": "true",
    "ANSIBLE_SSH_ARGS": "-C -o ControlMaster=auto -o ControlPersist=1800s",
    "ANSIBLE_STDOUT_CALLBACK": "default",
}
#: Ansible starts as it does for users: without the preloader and the callback that speed up the tests.
_TESTS_ALONE = ("ANSIBLE_CALLBACK_PLUGINS", "KEYOPS_PRELOAD")
_ENVIRONMENT = {name: value for name, value in os.environ.items() if name not in _TESTS_ALONE} | _CONNECTION
#: The peer takes its collections from its own virtual environment.
_OURS_ALONE = ("ANSIBLE_COLLECTIONS_PATH", "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH", "VIRTUAL_ENV")


@dataclass(frozen=True)
class Side:
    """One installation of Ansible."""

    name: str
    programs: Path
    environment: dict

    def version(self) -> str:
        """The version of ansible-core."""
        command = [self.programs / "ansible-playbook", "--version"]
        shown = subprocess.run(
            command, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True
        )
        return re.findall(r"core (\S+?)\]", shown.stdout)[0]


OURS = Side("ours", BUILD / "venv" / "bin", _ENVIRONMENT)
LOOP = Side(
    "loop",
    BUILD / "venv-bench" / "bin",
    {name: value for name, value in _ENVIRONMENT.items() if name not in _OURS_ALONE},
)


@dataclass(frozen=True)
class Played:
    """A successful play: its wall time, the CPU time of ansible-playbook and its children, and its output.

    ``megabytes`` is the peak resident memory of the largest of those processes.
    """

    seconds: float
    cpu: float
    output: str
    megabytes: float


def play(
    side: Side,
    playbook: str,
    variables: dict | None = None,
    changed: bool | None = None,
    inventory: Sequence[Path] = (FLEET / "inventory.yml",),
    arguments: Sequence[str] = (),
) -> Played:
    """Run a playbook and measure it.

    Args:
        side: whose Ansible.
        playbook: path, or the full name of a playbook in a collection.
        variables: extra variables.
        changed: whether every host must report a change, or no host may; None for plays that are not judged.
        inventory: its sources.
        arguments: further arguments of ansible-playbook.

    Raises:
        SystemExit: it failed, or did not do what it should.
    """
    file = FOLDER / "variables.json"
    file.write_text(json.dumps(variables or {}))
    command = [
        side.programs / "ansible-playbook",
        *(f"--inventory={path}" for path in inventory),
        playbook,
        *arguments,
        "-e",
        f"@{file}",
    ]
    # A file, not a pipe: the process that keeps the connection open would keep the pipe open too.
    with (FOLDER / "play.log").open("w+") as log:
        start = time.perf_counter()
        process = subprocess.Popen(
            command, env=side.environment, cwd=CHECKOUT, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
        _pid, status, usage = os.wait4(process.pid, 0)
        code = process.returncode = os.waitstatus_to_exitcode(status)
        seconds = time.perf_counter() - start
        log.seek(0)
        output = log.read()
    if code or not _did(output, changed):
        sys.exit(f"...{output[-4000:]}\n{playbook} exited with {code}; changes that were expected: {changed}")
    return Played(seconds, usage.ru_utime + usage.ru_stime, output, usage.ru_maxrss * 1024 / 1e6)


def _did(output: str, changed: bool | None) -> bool:
    recap = re.findall(r"^(\S+) +: ok=\d+ +changed=(\d+)", re.sub(r"\x1b\[[\d;]*m", "", output), re.MULTILINE)
    counts = [int(count) for host, count in recap if not (changed and host == "localhost")]
    return bool(counts) and (changed is None or all(bool(count) is changed for count in counts))


def on_host(host: str, command: str, stdin: str = "") -> str:
    """What a command prints on a host."""
    reuse = ["-o", "ControlMaster=auto", "-o", "ControlPersist=600s", "-S", f"{FLEET}/%n.socket"]
    ssh = ["ssh", "-F", str(FLEET / "ssh_config"), *reuse, host, command]
    done = subprocess.run(ssh, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{done.stderr}\n{host}: {command} exited with {done.returncode}")
    return done.stdout.strip()


def install_library(hosts: Sequence[str] = HOSTS) -> None:
    """Install what sealing needs on the SSH hosts, from their own package source."""
    install = "sudo apt-get update -qq && sudo apt-get install -y -qq python3-pycryptodome"
    for host in hosts:
        on_host(host, f"python3 -c 'import Cryptodome' || ({install})")


def export_commit(commit: str) -> Path:
    """Return a collections directory with the collection as of a commit."""
    collections = FOLDER / f"baseline-{commit}"
    target = collections / "ansible_collections" / "keyops" / "lifecycle"
    target.mkdir(parents=True)
    archive = subprocess.run(["git", "-C", CHECKOUT, "archive", commit], stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", target], input=archive.stdout, check=True)
    return collections


def fresh_folder() -> None:
    """Make the folder of this benchmark anew."""
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(mode=0o700, parents=True)
