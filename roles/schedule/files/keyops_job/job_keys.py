# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report on single hosts and keys: what a run has rotated, what has failed, and when the certificates expire.

An expiry time outlasts the runs that cannot see or renew its certificate, because that is when its alert matters.
Names are escaped, so that none can add a line to the log, the metrics or the failure hook's lists.
"""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Collection, Iterator
from typing import TextIO

from job_files import Job, Problem, is_mapping_of, is_timestamp, read_json, write_atomically, write_log_line

#: By host and key reference, the time at which the key's certificate expires.
ExpiryTimes = dict[str, dict[str, int]]
#: The lines of a list of failures, each with its cause.
CausesByLine = dict[str, str]

#: The causes for a host that the run was waiting for at its end, that has missed a deadline, or that is down.
UNANSWERED_CAUSES = ("awaited", "silent", "unreachable")
#: The share of the time limit after which a task without a deadline, such as the user's own, counts as stalled.
STALLED_SHARE = 0.1
#: The outcomes that are always counted. ``due`` occurs only in check mode.
OUTCOMES = ("rotated", "renewed", "waiting", "failed", "unchanged")
#: The limits of a list for the failure hook. Linux starts no program with a variable of more than 128 KiB.
MAX_HOOK_LINES = 100
MAX_HOOK_LINE_LENGTH = 300

_LOG_TEXTS = {
    "rotated": "rotated",
    "renewed": "renewed",
    "waiting": "its successor waits for a certificate",
    "due": "would be rotated or renewed",
}


def escape_name(name: str) -> str:
    """Return a host name or key reference with escape sequences in place of its unprintable characters."""
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in name)


def iterate_rotation(statistics: dict) -> Iterator[tuple[str, str, dict]]:
    """Yield the host, the reference and the result of each key that the run has considered for rotation."""
    for host, keys in sorted(statistics.get("rotation", {}).items()):
        for key, row in sorted(keys.items()):
            yield host, key, row


def count_keys(statistics: dict) -> dict[str, int]:
    """Return the numbers of keys by outcome, of archiving and of rotation. ``failed`` includes the lost keys."""
    counts = dict(statistics.get("keys") or {})
    if statistics.get("rotation"):
        counts.update(dict.fromkeys(OUTCOMES, 0))
        counts.update(Counter(row["outcome"] for _host, _key, row in iterate_rotation(statistics)))
    failed_keys = list_failed_keys(statistics)  # those of a rotation are among them
    if counts or failed_keys:
        counts["failed"] = len(failed_keys)
    return counts


def count_people(statistics: dict) -> dict[str, int]:
    """Return the numbers of people by outcome, summed over the stations."""
    counts: Counter[str] = Counter()
    for station_counts in statistics.get("people", {}).values():
        counts.update(station_counts)
    return dict(counts)


def format_counts(statistics: dict) -> str:
    """Return the numbers of keys and of people, for the last line of a run's log."""
    groups = {"keys": count_keys(statistics), "people": count_people(statistics)}
    parts = []
    for group, counts in groups.items():
        if counts:
            listing = ", ".join(f"{name} {count}" for name, count in counts.items())
            parts.append(f"{group}: {listing}")
    return "; ".join(parts) or "keys: none"


def read_causes(statistics: dict) -> dict[str, str]:
    """Return the cause for each host that has failed, has a failed key, or had not answered when the run ended."""
    known = {**statistics.get("causes", {}), **dict.fromkeys(statistics.get("unfinished_hosts", ()), "unfinished")}
    failed = {*statistics.get("failed_hosts", ()), *statistics.get("failed_keys", ())}
    if statistics.get("apply"):
        failed.update(statistics["apply"]["failed_hosts"])
    causes = {host: known.get(host, "other") for host in sorted(failed)}
    for host in statistics.get("awaited_seconds", ()):
        causes.setdefault(host, "awaited")
    return causes


def list_stalled_hosts(job: Job, statistics: dict) -> list[str]:
    """Return the hosts for which a terminated run had waited long. The other awaited hosts were merely at work."""
    limit = job.options["timeout"] * STALLED_SHARE
    return [host for host, seconds in statistics.get("awaited_seconds", {}).items() if seconds >= limit]


def list_failed_hosts(statistics: dict) -> CausesByLine:
    """Return the names of those hosts."""
    return {escape_name(host): cause for host, cause in read_causes(statistics).items()}


def list_failed_keys(statistics: dict) -> CausesByLine:
    """Return ``HOST KEY`` for each key that has failed."""
    causes = read_causes(statistics)
    lines = {}
    for host, keys in sorted(statistics.get("failed_keys", {}).items()):
        lines.update({escape_name(f"{host} {key}"): causes[host] for key in keys})
    return lines


def list_slow_services(statistics: dict) -> CausesByLine:
    """Return ``HOST SERVICE`` for each service that has missed a deadline, or is still busy with an earlier action."""
    lines = {}
    for host, names in sorted(statistics.get("slow_services", {}).items()):
        lines.update({escape_name(f"{host} {name}"): "slow" for name in names})
    return lines


def format_for_hook(causes: CausesByLine) -> str:
    """Join lines to the value of an environment variable, by cause, and with the unreachable hosts last.

    If not all fit, the causes take turns, so that a frequent one hides no other. A last line counts the rest.
    """
    counts: Counter[str] = Counter()
    turns = {}
    for line, cause in causes.items():
        turns[line] = counts[cause]
        counts[cause] += 1

    selected = sorted(causes, key=turns.__getitem__)[:MAX_HOOK_LINES]
    selected.sort(key=lambda line: (causes[line] in UNANSWERED_CAUSES, causes[line]))
    shown = [line[:MAX_HOOK_LINE_LENGTH] for line in selected]
    if len(causes) > MAX_HOOK_LINES:
        shown.append(f"and {len(causes) - MAX_HOOK_LINES} more")
    return "\n".join(shown)


def log_keys(statistics: dict, log: TextIO) -> None:
    """Log each key that the run has rotated or left waiting, and the keys that have failed."""
    masked_count = 0
    for host, key, row in iterate_rotation(statistics):
        masked_count += row["is_masked"]
        text = _LOG_TEXTS.get(row["outcome"])
        if not text:
            continue
        if row["expires"] is not None:
            text += time.strftime(", expires %Y-%m-%dT%H:%M:%SZ", time.gmtime(row["expires"]))
        write_log_line(log, escape_name(f"{host} {key}: {text}"))

    if masked_count:
        write_log_line(
            log,
            f"{masked_count} expiry time(s) cannot be exported, because Ansible masks the numbers of an encrypted "
            "variables file in them; encrypt only the secrets (docs/reference/supported.md, Masked IDs)",
        )
    for name, cause in list_failed_keys(statistics).items():
        write_log_line(log, f"{name}: {'UNFINISHED' if cause == 'unfinished' else 'FAILED'}")


def log_hosts(statistics: dict, log: TextIO) -> None:
    """Log the verdict, the hosts that have failed, and those that the run has not finished."""
    if statistics.get("verdict"):
        counts = ", ".join(f"{count} {ending}" for ending, count in statistics["verdict"].items())
        write_log_line(log, escape_name(f"verdict on the hosts: {counts}"))
    causes = read_causes(statistics)
    lists = {
        "failed hosts": [host for host, cause in causes.items() if cause not in ("awaited", "unfinished")],
        "unfinished hosts, which your own tasks have ended": statistics.get("unfinished_hosts"),
        "hosts that had not answered when the run ended": statistics.get("awaited_seconds"),
        "hosts that are left to the next run": statistics.get("unvisited_hosts"),
    }
    for title, hosts in lists.items():
        if hosts:
            write_log_line(log, escape_name(f"{title}: {', '.join(hosts)}"))


def list_covered_hosts(hosts: Collection[str], statistics: dict) -> set[str]:
    """Return the hosts of which a successful run has reported every key. Without a limit, those are all ``hosts``."""
    verdict = statistics.get("verdict", {})
    if verdict.get("unfinished") or verdict.get("postponed") or statistics.get("unvisited_hosts"):
        return set()

    calls = statistics.get("apply")
    if not calls:
        return set(statistics.get("visited_hosts", ()) if statistics.get("is_limited") else hosts)

    covered = set(hosts)
    if statistics.get("is_limited") or calls["has_empty_play"]:
        covered = {*calls["reached_hosts"], *statistics.get("visited_hosts", ())}
    return covered.difference(calls["interrupted_hosts"])


def list_gone_hosts(hosts: Collection[str], statistics: dict, has_succeeded: bool) -> set[str]:
    """Return those of ``hosts`` that have no certificate to watch any longer, unless this run has reported one.

    That is true of a host that has left the inventory, and of one that a complete run has covered.
    """
    gone = list_covered_hosts(hosts, statistics) if has_succeeded else set()

    # An empty inventory may be an unreadable one, and a playbook that fails early may not have added its hosts yet.
    inventory_hosts = statistics.get("inventory_hosts")
    if inventory_hosts and (statistics.get("verdict") or statistics.get("rotation")):
        gone.update(set(hosts).difference(inventory_hosts))
    return gone


def update_expiry_times(job: Job, statistics: dict, has_succeeded: bool, has_calls: bool, log: TextIO) -> ExpiryTimes:
    """Combine the expiry times of this run with those of earlier runs, and save and return them.

    The playbooks apply and rotate report all keys of a host. ``has_calls`` is true if the user's own play calls the
    role apply. Each call reports only its own keys, and a later call may not have run.
    """
    earlier = read_expiry_times(job, log)
    superseded = list_gone_hosts(earlier, statistics, has_succeeded)
    if not has_calls:
        superseded.update(statistics.get("rotation", {}))
    superseded.difference_update(statistics.get("partial_hosts", ()))  # their skipped keys still expire
    expiry_times = {host: dict(keys) for host, keys in earlier.items() if host not in superseded}
    for host, key, row in iterate_rotation(statistics):
        candidates = [row["expires"]]
        if row["outcome"] == "failed":  # its service may still present an older certificate than the file has
            candidates.append(earlier.get(host, {}).get(key))
        known = [candidate for candidate in candidates if candidate is not None]
        if known:
            expiry_times.setdefault(host, {})[key] = min(known)

    try:
        if expiry_times or job.expiry_file.exists():
            write_atomically(job.expiry_file, json.dumps(expiry_times))
    except OSError as error:  # the metrics of this run are still correct
        write_log_line(log, f"{job.expiry_file} cannot be written: {error.strerror}")
    return expiry_times


def read_expiry_times(job: Job, log: TextIO) -> ExpiryTimes:
    """Return the expiry times that the last run saved. A damaged file is logged and counts as empty."""
    if not job.expiry_file.exists():
        return {}
    try:
        expiry_times = read_json(job.expiry_file, "the file")
    except Problem as problem:
        write_log_line(log, f"{problem}; ignoring the expiry times of earlier runs")
        return {}
    if not all(is_mapping_of(keys, is_timestamp) for keys in expiry_times.values()):
        write_log_line(log, f"the file {job.expiry_file} is malformed; ignoring the expiry times of earlier runs")
        return {}
    return expiry_times
