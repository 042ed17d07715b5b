# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A controller that runs playbooks on a vault with history, and measures each run."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from measure import OURS
from served_history import HOSTS, History, declare_keys

#: The method of a request to the vault's engine, the endpoint, and the top-level prefix.
_KIND = re.compile(r"(\S+) /v1/keyops/([\w-]+/[\w-]+)")
_KINDS_SHOWN = 6


@dataclass(frozen=True)
class Cost:
    """What one run has cost.

    Attributes:
        kinds: The number of requests for each method, endpoint and top-level prefix.
        cpu: The CPU seconds of ansible-playbook and its descendants.
        megabytes: The peak resident memory of the largest of those processes.
        reply_megabytes: The size of the server's largest reply.
    """

    kinds: Counter[str]
    seconds: float
    cpu: float
    megabytes: float
    reply_megabytes: float

    @property
    def requests(self) -> int:
        return sum(self.kinds.values())

    def __str__(self) -> str:
        kinds = ", ".join(f"{count} {kind}" for kind, count in self.kinds.most_common(_KINDS_SHOWN))
        return (
            f"{self.requests} requests, {self.seconds:.1f} s, {self.cpu:.1f} s of CPU time, {self.megabytes:.0f} MB, "
            f"largest reply {self.reply_megabytes:.2f} MB\n    {kinds}"
        )


class Controller:
    """A controller that starts without state, and keeps its state from one run to the next."""

    def __init__(self, history: History, collections: Path, hosts: Sequence[str] = HOSTS) -> None:
        self._history = history
        self._hosts = hosts
        self._directory = Path(tempfile.mkdtemp(dir=history.scene.folder))
        self._environment = OURS.environment | {
            "ANSIBLE_COLLECTIONS_PATH": str(collections),
            "XDG_STATE_HOME": str(self._directory / "state"),
            "XDG_CACHE_HOME": str(self._directory / "cache"),
        }

    def play(self, playbook: str, duty: str, evidence: str, *arguments: str, must_succeed: bool = True) -> Cost:
        """Run a playbook with a duty's login. End the benchmark unless its output matches the pattern ``evidence``."""
        server = self._history.server
        inventory = self._directory / "inventory.json"
        inventory.write_text(json.dumps(self._build_inventory(duty)))
        command = [OURS.programs / "ansible-playbook", "-i", inventory, f"keyops.lifecycle.{playbook}", *arguments]
        server.request_log.write_text("")
        server.largest_reply.value = 0

        with (self._directory / "play.log").open("w+") as log:
            start = time.perf_counter()
            process = subprocess.Popen(
                command, cwd=self._directory, env=self._environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
            _pid, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            seconds = time.perf_counter() - start
            log.seek(0)
            output = log.read()
        if must_succeed and process.returncode:
            sys.exit(f"{output[-4000:]}\n{playbook} exited with {process.returncode}")
        if not re.search(evidence, output):
            sys.exit(f"{output[-4000:]}\n{playbook}: the output lacks {evidence!r}")

        kinds = Counter(_classify(request) for request in server.request_log.read_text().splitlines())
        cpu = usage.ru_utime + usage.ru_stime
        return Cost(kinds, seconds, cpu, usage.ru_maxrss * 1024 / 1e6, server.largest_reply.value / 1e6)

    def _build_inventory(self, duty: str) -> dict:
        history = self._history
        hosts = {}
        for host in self._hosts:
            directory = history.scene.folder / host
            hosts[host] = {
                "keyops_keys": declare_keys(directory),
                "keyops_state_dir": str(directory / "state"),
                "keyops_audit_paths": [str(directory)],
            }
        variables = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_audit_crypttab": "",
            "keyops_issuer": history.issuer,
            "keyops_recovery_groups": history.scene.groups(),
            "keyops_vault": self._log_in(duty),
        }
        return {"all": {"hosts": hosts, "vars": variables}}

    def _log_in(self, duty: str) -> dict:
        return {**self._history.logins.log_in(duty), "url": self._history.server.url, "connections": 16}


def _classify(request: str) -> str:
    """Return the kind of a request, such as ``GET data/events``."""
    match = _KIND.match(request)
    return " ".join(match.groups()) if match else request
