# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The summary's lines for what a successful archiving would otherwise hide: idle hosts, and patterns without keys."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ....module_utils._base.formats.names import escape_controls, join_first, list_first
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ..._lifecycle.provisioning.pass_results import ArchivedValues
from .play_hosts import Host

_MAX_PATTERNS = 10
_MAX_NAMED_HOSTS = 3


def format_lines(hosts: Sequence[Host], steps: Sequence[str]) -> list[str]:
    """Return a line for each pattern and, after the playbook archive, one for the hosts that had nothing to archive."""
    lines = _format_patterns(hosts, steps)
    idle = [host.name for host in hosts if "archive" in steps and _had_nothing_to_archive(host)]
    if idle:
        lines.append(f"{len(idle)} host(s) had nothing to archive: {join_first(idle, _MAX_NAMED_HOSTS)}.")
    return [escape_controls(line) for line in lines]


def _format_patterns(hosts: Sequence[Host], steps: Sequence[str]) -> list[str]:
    counts: dict[str, dict[str, int]] = defaultdict(dict)
    for host in hosts:
        for row in _read_archived(host, steps).get("matches", ()):
            counts[KeyPattern(row["key"], row["match"]).text][host.name] = row["count"]

    lines = []
    # A pattern that has matched nothing may be mistyped, so it comes first.
    for pattern in sorted(counts, key=lambda pattern: all(counts[pattern].values())):
        by_host = counts[pattern]
        empty = [name for name, count in by_host.items() if not count]
        without_keys = f", and none on {join_first(empty, _MAX_NAMED_HOSTS)}" if 0 < len(empty) < len(by_host) else ""
        hosts_with_keys = len(by_host) - len(empty) or len(by_host)
        lines.append(
            f"{pattern} has matched {sum(by_host.values())} key(s) on {hosts_with_keys} host(s){without_keys}."
        )
    return list_first(lines, _MAX_PATTERNS, " pattern(s)")


def _read_archived(host: Host, steps: Sequence[str]) -> ArchivedValues:
    if "archive" in steps:
        return host.variables.get("__keyops_archived", {})
    if "provision" in steps or "apply" in steps:
        return host.variables.get("keyops_provisioned", {}).get("archived", {})
    return {}


def _had_nothing_to_archive(host: Host) -> bool:
    has_keys = host.variables.get("__keyops_archived", {}).get("results")
    has_disks = host.variables.get("__keyops_archived_disks", {}).get("results")
    return not (host.has_failed or has_keys or has_disks)
