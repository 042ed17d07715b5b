# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write a job's configuration and state.

An unusable configuration, state file or environment file raises a Problem before anything runs. The environment file
is refused if other users can read it, and no message contains any of its content.
"""

from __future__ import annotations

import errno
import json
import os
import re
import stat
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TextIO

FAILED = 2  # as in ansible-playbook, a host has failed
UNREACHABLE = 4  # as in ansible-playbook, a host was unreachable
NO_STATISTICS = 70  # the callback plugin did not run, or a playbook's verdict or the event log head is missing
SKIPPED = 75  # the previous run is still in progress
UNUSABLE = 78  # the configuration, the environment file or the state is unusable
TIMED_OUT = 124  # this run, or the previous one, has exceeded its time limit
INTERRUPTED = 143  # the runner has received SIGTERM
LAST_TIMESTAMP = 253_402_300_799  # the end of the year 9999


class Problem(Exception):
    """The reason why a run failed. Neither its message, which goes to the log, nor its attributes are secret.

    Attributes:
        status: The exit status.
        reason: A keyword for the failure hook.
    """

    def __init__(self, status: int, reason: str, text: str) -> None:
        """Describe a job's failure by its exit status, a keyword for the on-failure command, and a log message."""
        super().__init__(text)
        self.status = status
        self.reason = reason


def read_json(path: Path, description: str) -> dict:
    """Return the JSON object in a file. Raise Problem, with this description of the file, if that fails."""
    try:
        value = json.loads(path.read_bytes())
    except (OSError, ValueError, RecursionError) as error:
        text = f"{description} {path} cannot be read: {type(error).__name__}"
        raise Problem(UNUSABLE, "configuration", text) from error
    if not isinstance(value, dict):
        raise Problem(UNUSABLE, "configuration", f"{description} {path} is not a JSON object")
    return value


def write_atomically(path: Path, content: str, mode: int = 0o600) -> None:
    """Replace a file atomically.

    Only the holder of the job's lock writes, so the temporary file can have a fixed name.
    """
    temporary = path.with_name(f".{path.name}.tmp")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, mode)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        os.fchmod(descriptor, mode)
        file.write(content)
        file.flush()
        os.fsync(descriptor)
    os.replace(temporary, path)


def overwrite_in_place(path: Path, content: str) -> None:
    """Overwrite a world-readable file in place, for a directory in which this user may not create files.

    A single write replaces the content and pads it with blank lines to the old size, so that a concurrent reader gets
    whole lines.
    """
    flags = os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
    descriptor = os.open(path, flags, 0o644)
    try:
        file_stat = os.fstat(descriptor)
        data = content.encode()
        if not stat.S_ISREG(file_stat.st_mode):
            raise FileExistsError(errno.EEXIST, "not a regular file", str(path))
        if stat.S_IMODE(file_stat.st_mode) != 0o644:  # the file was just created, under this program's umask
            os.fchmod(descriptor, 0o644)

        padded = data.ljust(file_stat.st_size, b"\n")
        written = os.pwrite(descriptor, padded, 0)
        if written < len(data):
            os.ftruncate(descriptor, 0)
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(path))
        os.ftruncate(descriptor, len(data))
    finally:
        os.close(descriptor)


class Job:
    """A job's configuration, and the paths of its files."""

    def __init__(self, options: dict[str, Any]) -> None:
        """Derive the paths of a scheduled job's state, log and metrics files from its configuration ``options``."""
        self.options = options
        try:
            self.name: str = self.options["name"]
            self.directory = Path(self.options["state_dir"]) / self.name
            self.log_file = Path(self.options["log_dir"]) / self.name / f"{self.name}.log"
            self.metric_file = Path(self.options["metrics_dir"]) / f"keyops_{self.name}.prom"
        except KeyError as error:
            raise Problem(UNUSABLE, "configuration", f"the configuration has no {error}") from error

        self.state_file = self.directory / "state.json"
        self.statistics_file = self.directory / "statistics.json"
        self.expiry_file = self.directory / "expiry.json"
        self.history_file = self.directory / "history.json"
        self.apply_file = self.directory / "apply.json"
        self.variables_file = self.directory / "variables.json"
        self.skipped_runs_file = self.directory / "skipped"
        self.secret_id_file = self.directory / "secret_id.json"
        self.id_file = self.directory / "ids.jsonl"

    def read_state(self) -> dict:
        """Return what earlier runs of the scheduled job saved, or an empty dictionary if there is no state file.

        ``last_success`` is the time of the last successful run. ``head`` is the number and digest of the last verified
        event in the event log, if known.

        Raises:
            Problem: The state file is unreadable or malformed.
        """
        if not self.state_file.exists():
            return {}

        state = read_json(self.state_file, "the state")
        has_valid_time = isinstance(state.get("last_success", 0), (int, float))
        if not has_valid_time or not is_head(state.get("head")):
            raise Problem(UNUSABLE, "configuration", f"the state file {self.state_file} is malformed")
        return state

    def discard_statistics(self) -> None:
        """Delete what the previous playbook has recorded, so that it cannot count for the next one."""
        for stale in (self.statistics_file, self.id_file):
            stale.unlink(missing_ok=True)

    def read_statistics(self) -> dict:
        """Return what the callback plugin recorded about the keys, the hosts and the event log in the job's run.

        The result is empty if the plugin wrote no statistics file.

        Raises:
            Problem: The statistics are unreadable or malformed.
        """
        if not self.statistics_file.exists():
            return {}

        statistics = read_json(self.statistics_file, "the statistics file")
        key_counts = statistics.get("keys") or {}
        host_counts = statistics.get("hosts") or {}
        verification = statistics.get("log") or None
        has_counts = is_mapping_of(key_counts, is_count) and is_mapping_of(host_counts, is_count)
        if not (has_counts and is_log_verification(verification) and has_valid_names(statistics)):
            raise Problem(UNUSABLE, "statistics", f"the statistics file {self.statistics_file} is malformed")

        head = self._read_head()
        if head:
            reported = verification or {}
            statistics["log"] = {"problems": 0, **reported, "valid": True, "head": head}
        return statistics

    def _read_head(self) -> dict | None:
        """Return the number and digest of the audit log's latest event, as the job's playbook last verified it.

        The result is None if the playbook did not verify the log, or its last verification failed. The values are read
        from ``ids.jsonl``, a file that the modules write, because Ansible may have masked parts of the task results
        that its callback plugins see.
        """
        try:
            if not self.id_file.exists():
                return None

            last_verification = None
            for line in self.id_file.read_bytes().splitlines():
                entry = json.loads(line)
                if entry["module"] == "lifecycle_log_info":
                    last_verification = entry

            if last_verification and last_verification["valid"] and is_head(last_verification["head"]):
                return last_verification["head"]
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise Problem(UNUSABLE, "statistics", f"{self.id_file} cannot be read: {type(error).__name__}") from error
        return None


def is_count(value: object) -> bool:
    """Return whether a value is a non-negative integer, and not a boolean."""
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def is_timestamp(value: object) -> bool:
    """Return whether a value is a time that a certificate can have, in seconds since 1970."""
    return isinstance(value, int) and not isinstance(value, bool) and abs(value) <= LAST_TIMESTAMP


def is_mapping_of(value: object, is_valid: Callable[[object], bool]) -> bool:
    """Return whether a value is a dictionary whose values all pass a test."""
    return isinstance(value, dict) and all(is_valid(member) for member in value.values())


def has_valid_names(statistics: dict) -> bool:
    """Return whether the statistics of single hosts and keys are well-formed. An older callback plugin writes none."""
    host_lists = ("failed_hosts", "visited_hosts", "unvisited_hosts", "unfinished_hosts", "inventory_hosts")
    return (
        all(is_name_list(statistics.get(name, [])) for name in host_lists)
        and is_name_list(statistics.get("partial_hosts", []))
        and is_mapping_of(statistics.get("awaited_seconds", {}), is_count)
        and is_count(statistics.get("missed_verdicts", 0))
        and is_apply_calls(statistics.get("apply"))
        and is_mapping_of(statistics.get("verdict", {}), is_count)
        and is_mapping_of(statistics.get("causes", {}), lambda cause: isinstance(cause, str))
        and is_mapping_of(statistics.get("failed_keys", {}), is_name_list)
        and is_mapping_of(statistics.get("slow_services", {}), is_name_list)
        and is_mapping_of(statistics.get("rotation", {}), lambda keys: is_mapping_of(keys, is_rotated_key))
        and is_mapping_of(statistics.get("people", {}), lambda counts: is_mapping_of(counts, is_count))
    )


def is_name_list(value: object) -> bool:
    """Return whether a value is a list of strings."""
    return isinstance(value, list) and all(isinstance(name, str) for name in value)


def is_apply_calls(value: object) -> bool:
    """Return whether a value is None or a well-formed result of a run's calls of the role apply."""
    if value is None:
        return True
    return (
        isinstance(value, dict)
        and all(is_name_list(value.get(name)) for name in ("reached_hosts", "failed_hosts", "interrupted_hosts"))
        and isinstance(value.get("has_empty_play"), bool)
    )


def is_rotated_key(value: object) -> bool:
    """Return whether a value is a well-formed result of one key's rotation."""
    return (
        isinstance(value, dict)
        and isinstance(value.get("outcome"), str)
        and isinstance(value.get("is_masked"), bool)
        and "expires" in value
        and (value["expires"] is None or is_timestamp(value["expires"]))
    )


def is_log_verification(value: object) -> bool:
    """Return whether a value is None or a well-formed result of verifying the event log."""
    if value is None:
        return True
    return (
        isinstance(value, dict)
        and isinstance(value.get("valid"), bool)
        and is_count(value.get("problems"))
        and is_head(value.get("head"))
    )


def is_head(value: object) -> bool:
    """Return whether a value is None or a well-formed event log head: the latest event's number and digest."""
    if value is None:
        return True
    return (
        isinstance(value, dict)
        and set(value) == {"number", "digest"}
        and is_count(value["number"])
        and bool(re.fullmatch("[0-9a-f]{64}", str(value["digest"])))
    )


def write_log_line(log: TextIO, text: str) -> None:
    """Append a line with a UTC timestamp to the job's log."""
    timestamp = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    log.write(f"{timestamp} keyops-job: {text}\n")
    log.flush()


def read_secrets(job: Job) -> dict[str, str]:
    """Return the secret environment variables of a scheduled job, or an empty dictionary if it has no file of them.

    If the job is configured to use systemd credentials, the copy of that file that systemd provides is read instead.
    """
    environment_file = job.options["environment_file"]
    if not environment_file:
        return {}
    if job.options["credential"]:
        # systemd has read the file as root, and lets only this unit's user read its copy.
        credentials_directory = os.environ.get("CREDENTIALS_DIRECTORY", "/nowhere")
        return read_environment_file(Path(credentials_directory, "environment"), False)
    return read_environment_file(Path(environment_file), True)


def read_environment_file(path: Path, require_private: bool) -> dict[str, str]:
    """Read an environment file with lines ``NAME=value``, in which the value may be quoted.

    Args:
        require_private: Whether to refuse anything but a regular file of this user or root that others cannot access.

    Raises:
        Problem: The file is unreadable, refused or malformed. The message contains none of its content.
    """
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
        with os.fdopen(descriptor, encoding="utf-8") as file:
            file_stat = os.fstat(file.fileno())
            if require_private and not is_private_file(file_stat):
                text = f"{path} must be a file of the job's user or root with mode 0600"
                raise Problem(UNUSABLE, "configuration", text)
            lines = file.read().splitlines()
    except (OSError, ValueError) as error:
        raise Problem(UNUSABLE, "configuration", f"{path} cannot be read: {type(error).__name__}") from None

    variables = {}
    for number, line in enumerate(lines, 1):
        name, equals, value = line.strip().partition("=")
        if not name or name.startswith("#"):
            continue
        if not equals or not re.fullmatch("[A-Za-z_][A-Za-z0-9_]*", name) or "\0" in value:
            raise Problem(UNUSABLE, "configuration", f"{path}: line {number} is not NAME=value")

        is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "\"'"
        variables[name] = value[1:-1] if is_quoted else value
    return variables


def is_private_file(file_stat: os.stat_result) -> bool:
    """Return whether a file is a regular file of this user or root, without permissions for its group or others."""
    is_regular = stat.S_ISREG(file_stat.st_mode)
    has_trusted_owner = file_stat.st_uid in (0, os.geteuid())
    is_shared = bool(file_stat.st_mode & 0o077)
    return is_regular and has_trusted_owner and not is_shared
