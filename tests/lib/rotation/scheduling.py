# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A controller with scheduled jobs, whose files are all below one directory. The managed host is the same machine."""

from __future__ import annotations

import json
import os
import re
import secrets
import shutil
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path

from harness import prerequisites
from plays import host_side, story
from prometheus_client.parser import text_string_to_metric_families

CHECKOUT = Path(__file__).resolve().parents[3]
WITH_ENV = str(CHECKOUT / "tests/tools/with-env")
_VARIABLES = (
    "ANSIBLE_CALLBACK_PLUGINS",
    "ANSIBLE_COLLECTIONS_PATH",
    "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH",
    "ANSIBLE_HOME",
    "ANSIBLE_LOCAL_TEMP",
    "PYTHONPYCACHEPREFIX",
)


@dataclass
class ScheduleController:
    """A controller on which the role schedule installs its files below ``folder``.

    Attributes:
        passphrase: The passphrase of the key that signs events. Only the environment file contains it.
        vault_passphrase_name: The name of the environment variable that passes the passphrase to the playbook.
    """

    folder: Path
    scene: story.Scene
    passphrase: str = field(default_factory=lambda: secrets.token_hex(12), repr=False)
    vault_passphrase_name: str = "LOG_KEY_PASSPHRASE"

    def __post_init__(self) -> None:
        """Create what scheduled jobs need: directories, a secrets file, a failure script and a log signing key."""
        prerequisites.require("root")
        for name in ("cron.d", "units"):
            (self.folder / name).mkdir()
        self.environment_file = self.folder / "secrets.env"
        self.environment_file.touch(0o600)
        self.environment_file.write_text(f"# of the jobs\n{self.vault_passphrase_name}='{self.passphrase}'\n")
        self.hook = self.folder / "hook"
        self.hook.write_text(f'#!/bin/sh\nenv > {self.folder}/hook."$KEYOPS_JOB"\n')
        self.hook.chmod(0o700)
        self._make_log_key()

    def _make_log_key(self) -> None:
        """Create the passphrase-protected key that signs events, and its certificate."""
        plain = self.folder / "plain.key"
        self.log_key = self.folder / "log.key"
        story.create_key_and_certificate(plain, self.folder / "log.pem", "log", "EC:P-256", "digitalSignature")
        passphrase_line = self.passphrase.encode() + b"\n"
        host_side.openssl(
            "pkey", "-in", plain, "-aes256", "-passout", "stdin", "-out", self.log_key, stdin=passphrase_line
        )
        plain.unlink()
        self.log_key.chmod(0o600)

    def inventory(self, host: story.Machine, names: list[str], vault_path: Path) -> Path:
        """Write an inventory of one host that archives the named key files, and return its path."""
        vault = {"path": str(vault_path), "create": True, "log_signing_key": str(self.log_key)}
        vault["log_signing_key_passphrase"] = f"{{{{ lookup('ansible.builtin.env', '{self.vault_passphrase_name}') }}}}"
        python = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
        variables = {
            "keyops_vault": vault,
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_log_signing_certificates": [(self.folder / "log.pem").read_text()],
            "keyops_state_dir": str(host.folder / "state"),
            "keyops_keys": [{"key": str(host.folder / name), "usage": "key_agreement"} for name in names],
            "keyops_on_refusal": "skip",
        }
        path = self.folder / f"{host.name}.yml"
        path.write_text(json.dumps({"all": {"hosts": {host.name: python}, "vars": variables}}))
        return path

    def job(self, name: str, inventory: Path, **options: object) -> dict:
        """Return a job definition for the role schedule. The job runs once a year unless the options override that."""
        lines = subprocess.run([WITH_ENV, "env"], capture_output=True, text=True, check=True).stdout.splitlines()
        environment = {}
        for line in lines:
            variable, _separator, value = line.partition("=")
            if variable in _VARIABLES:
                environment[variable] = value

        common = {
            "name": name,
            "inventory": [str(inventory)],
            "cron": "0 0 1 1 *",
            "on_calendar": "yearly",
            "environment_file": str(self.environment_file),
            "environment": environment,
            "failure_hook": [str(self.hook)],
            "timeout": 600,
        }
        return {**common, **options}

    def apply(
        self, jobs: list[dict] | dict[str, list[dict]], *arguments: str, fails: bool = False, **variables: object
    ) -> str:
        """Install scheduled jobs with the role schedule, and return the output of ansible-playbook.

        ``jobs`` is a list, or a dictionary of lists by host name. ``arguments`` go on the command line, and
        ``variables`` into the play. Assert that the run fails if ``fails`` is true, and otherwise that it succeeds.
        """
        named = jobs if isinstance(jobs, dict) else {"controller": jobs}
        directories = {}
        for name in ("library", "config", "state", "log", "metrics", "units"):
            directories[f"keyops_schedule_{name}_dir"] = str(self.folder / name)
        settings = {
            "named": named,
            "keyops_schedule_jobs": "{{ named[inventory_hostname] }}",
            "keyops_schedule_with": "cron",
            "keyops_schedule_packages": [],
            "keyops_schedule_cron_dir": str(self.folder / "cron.d"),
            "keyops_schedule_user": "root",
            **directories,
            **variables,
        }
        play = {"hosts": "all", "gather_facts": False, "roles": ["keyops.lifecycle.schedule"], "vars": settings}
        playbook = self.folder / "schedule.json"
        inventory = self.folder / "controller.ini"
        playbook.write_text(json.dumps([play]))
        local = f"ansible_connection=local ansible_python_interpreter={sys.executable}"
        inventory.write_text("".join(f"{name} {local}\n" for name in named))
        done = subprocess.run(
            [WITH_ENV, "ansible-playbook", "-i", inventory, playbook, *arguments],
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
            stdin=subprocess.DEVNULL,
            env={**os.environ, "ANSIBLE_NOCOLOR": "1", "ANSIBLE_PIPELINING": "true"},
        )
        assert (done.returncode != 0) == fails, done.stdout[-4000:] + done.stderr[-2000:]
        return done.stdout

    def start(self, name: str) -> subprocess.Popen:
        """Start the named scheduled job as cron would, but without its random start delay, and return the process."""
        command = ["/usr/bin/python3", "-IB", self.folder / "library/keyops_job", "--now"]
        return subprocess.Popen(
            [*map(str, command), str(self.folder / "config" / f"{name}.json")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )

    def begin(self, name: str) -> subprocess.Popen:
        """Start a job, and wait until its log reports the start."""
        log = self.folder / "log" / name / f"{name}.log"
        before = log.read_text().count(f"{name} started") if log.exists() else 0
        process = self.start(name)
        wait_for(lambda: log.exists() and log.read_text().count(f"{name} started") > before, "the job did not begin")
        return process

    def derive(self, name: str, **options: object) -> None:
        """Create the scheduled job ``name`` without running Ansible, by copying an installed test job's configuration.

        The job ``minutely`` is copied, with the inventory of the test host mail1. ``options`` override its settings.
        """
        configuration = json.loads((self.folder / "config/minutely.json").read_text())
        configuration["inventory"] = [str(self.folder / "mail1.yml")]
        (self.folder / f"config/{name}.json").write_text(json.dumps({**configuration, "name": name, **options}))
        for kind in ("state", "log"):
            (self.folder / kind / name).mkdir(mode=0o700)

    def run(self, name: str) -> int:
        """Run a job and return its exit status."""
        process = self.start(name)
        process.communicate(timeout=600)
        return process.returncode

    def log(self, name: str) -> str:
        """Return the text of a job's log."""
        return (self.folder / "log" / name / f"{name}.log").read_text()

    def metric(self, name: str) -> dict[str, float]:
        """Parse a scheduled job's Prometheus metrics file, and return the values by metric name.

        The names lack their common prefix ``keyops_job_``. The additional entry ``digest`` has the value of the label
        of that name, which is the digest of the audit log's latest event.
        """
        text = (self.folder / "metrics" / f"keyops_{name}.prom").read_text()
        check_as_promtool_does(text)
        values = {}
        for family in text_string_to_metric_families(text):
            for sample in family.samples:
                assert sample.labels["name"] == name
                values[sample.name.removeprefix("keyops_job_")] = sample.value
                if "digest" in sample.labels:
                    values["digest"] = sample.labels["digest"]
        return values


def check_as_promtool_does(text: str) -> None:
    """Assert the rules of ``promtool check metrics``: help, type, names, units, and ``_total`` on counters only."""
    assert text.endswith("\n") and text.isascii()
    seen = set()
    for family in text_string_to_metric_families(text):
        name = family.samples[0].name
        assert family.documentation and family.type in ("gauge", "counter"), name
        assert re.fullmatch("[a-z][a-z0-9_]*", name)
        assert name.endswith("_total") == (family.type == "counter"), name
        assert not re.search("_(milliseconds|minutes|hours|kilobytes|count|sum|bucket|gauge|counter)(_|$)", name), name
        for sample in family.samples:
            identity = (sample.name, *sorted(sample.labels.items()))
            assert identity not in seen, identity
            seen.add(identity)
    assert len(seen) == len([line for line in text.splitlines() if not line.startswith("#")])


def start_cron(folder: Path) -> subprocess.Popen:
    """Start Debian's cron in a mount namespace in which it sees only the crontabs in ``folder``."""
    prerequisites.require("cron")
    script = """
        set -e
        mount --bind "$1" /etc/cron.d
        mount --bind /dev/null /etc/crontab
        mount -t tmpfs none /run
        mount -t tmpfs none /var/spool/cron
        mkdir /var/spool/cron/crontabs
        exec cron -f -L 15
    """
    program = shutil.which("unshare")
    assert program
    command = [program, "--mount", "--propagation", "private", "sh", "-c", script, "sh", str(folder)]
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)


def read_objects(vault: Path, folder: str) -> list[bytes]:
    """Return the content of the vault's objects below a prefix, read directly with SQLite."""
    with closing(sqlite3.connect(vault)) as connection:
        return [row[0] for row in connection.execute("SELECT content FROM object WHERE path GLOB ?", (f"{folder}/*",))]


def delete_last_event(vault: Path) -> None:
    """Delete the last event from a SQLite vault, after dropping the triggers that prevent this."""
    with closing(sqlite3.connect(vault)) as connection:
        triggers = connection.execute("SELECT name FROM sqlite_master WHERE type = 'trigger'").fetchall()
        for (name,) in triggers:
            connection.execute(f'DROP TRIGGER "{name}"')
        connection.execute("DELETE FROM object WHERE path = (SELECT max(path) FROM object WHERE path GLOB 'events/*')")
        connection.commit()


def wait_for(condition: Callable[[], object], otherwise: str) -> None:
    """Wait until the condition is true, or fail with the message ``otherwise`` after ten minutes."""
    deadline = time.monotonic() + 600
    while not condition():
        assert time.monotonic() < deadline, otherwise
        time.sleep(0.2)


def list_processes() -> bytes:
    """Return the command lines of all processes, one per line."""
    lines = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            lines.append(path.read_bytes().replace(b"\0", b" "))
    return b"\n".join(lines)


def find_running(argument: object) -> list[int]:
    """Return the IDs of the processes whose command line has this argument, or a path below it."""
    exact = str(argument).encode()
    prefix = f"{argument}/".encode()
    pids = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            command = path.read_bytes().split(b"\0")
            if any(part == exact or part.startswith(prefix) for part in command):
                pids.append(int(path.parent.name))
    return pids
