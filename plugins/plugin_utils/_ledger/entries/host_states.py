# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the operators' reports that a host was compromised, retired or rebuilt. The latest report is in effect.

A compromised or retired host gets no keys and no certificates, and the vault accepts nothing from it. The recovery
requests that it created before it was rebuilt stay void.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HostRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

COMPROMISED = "compromised"
RETIRED = "retired"
REBUILT = "rebuilt"
_FORMAT = "keyops-host-state/1"
_MEMBERS = ("host", "state", "reason")
_REBUILT_ARGUMENTS = "-e keyops_rebuilt=true -e keyops_reason=REASON"


@dataclass(frozen=True)
class HostState:
    """The latest report about a host. A damaged report counts as a compromise.

    Attributes:
        state: ``compromised``, ``retired`` or ``rebuilt``; empty if there is no report.
        created: The time of the report.
        is_compromised: Stays true if a compromised host is then retired, until it is rebuilt.
        compromise_reason: The reason in the latest report of a compromise, which may be an earlier report.
    """

    state: str = ""
    reason: str = ""
    created: str = ""
    is_compromised: bool = False
    compromise_reason: str = ""

    @property
    def is_out_of_service(self) -> bool:
        """Whether the host is compromised or retired."""
        return self.state not in ("", REBUILT)

    def voids_request(self, created: str) -> bool:
        """Return whether the host's compromise or retirement invalidates a recovery request created at this time.

        Requests from before the host was rebuilt stay invalid.
        """
        return self.is_out_of_service or created <= self.created


def read_all(vault: Vault, hosts: Iterable[str]) -> dict[str, HostState]:
    """Return, by host, whether it is reported as compromised, retired or rebuilt."""
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    reports = numbered.read(vault, paths.host_state, hosts_by_digest)
    return {hosts_by_digest[digest]: _compute_current_state(contents) for digest, contents in reports.items()}


def _compute_current_state(contents: Iterable[bytes]) -> HostState:
    """Return a host's current state from its stored reports of compromise, retirement and rebuilding, oldest first."""
    current = HostState()
    for content in contents:
        report = _parse(content)
        is_compromised = report.state == COMPROMISED or (report.state == RETIRED and current.is_compromised)
        compromise_reason = report.reason if report.state == COMPROMISED else current.compromise_reason
        current = HostState(report.state, report.reason, report.created, is_compromised, compromise_reason)
    return current


def read(vault: Vault, host: str) -> HostState:
    """Return whether a host is reported as compromised, retired or rebuilt."""
    return read_all(vault, [host])[host]


@dataclass(frozen=True)
class Report:
    """One report about a host. ``state`` is ``compromised``, ``retired`` or ``rebuilt``."""

    state: str
    reason: str
    created: str = ""


def read_reports(vault: Vault, hosts: Iterable[str]) -> dict[str, list[Report]]:
    """Return the reports about each host, oldest first."""
    hosts_by_digest = {notes.hash_host(host): host for host in hosts}
    series = numbered.read(vault, paths.host_state, hosts_by_digest)
    return {hosts_by_digest[digest]: list(map(_parse, contents)) for digest, contents in series.items()}


def _parse(content: bytes) -> Report:
    """Parse one stored report of a host's state. A damaged report counts as a compromise."""
    note = notes.load(content, _FORMAT, _MEMBERS)
    if note is None or note["state"] not in (COMPROMISED, RETIRED, REBUILT):
        return Report(COMPROMISED, "its last note in the vault is damaged")
    return Report(note["state"], note["reason"], note["created"])


def parse_report(content: bytes) -> tuple[str, str]:
    """Return the host and the state in a stored report. A damaged report has no name."""
    note = notes.load(content, _FORMAT, _MEMBERS)
    return note["host"] if note else "", _parse(content).state


def add(vault: Vault, host: str, state: str, reason: str) -> None:
    """Record in the vault that a host is now compromised, retired or rebuilt."""
    content = notes.dump(_FORMAT, host=host, state=state, reason=reason)
    numbered.add(vault, paths.host_state, {notes.hash_host(host): lambda _number: content})


def _explain_return_to_service(host: str, state: str) -> str:
    """Return the remedy for a host that is compromised or retired."""
    rebuilt = {"keyops_rebuilt": "true", "keyops_reason": "REASON"}
    if state == RETIRED:
        text = f"To use the name again, run retire_host with -e keyops_host={host} {_REBUILT_ARGUMENTS}"
        return offer(text, "run", playbook="retire_host", keyops_host=host, **rebuilt)

    rebuild = offer("Once it is rebuilt", "rebuild_host", host=host)
    text = f"run compromise with -e keyops_compromised_host={host} {_REBUILT_ARGUMENTS}"
    report = offer(text, "run", playbook="compromise", keyops_compromised_host=host, **rebuilt)
    return f"{rebuild}, {report}"


def require_in_service(vault: Vault | None, host: str) -> HostState:
    """Return the host's state, or raise HostRefused if the host is compromised or retired."""
    current = read(vault, host) if vault else HostState()
    if current.is_out_of_service:
        remedy = _explain_return_to_service(escape_controls(host), current.state)
        raise HostRefused(
            f"{escape_controls(host)} is {current.state} since {current.created[:10]} "
            f"({escape_controls(current.reason)}). {remedy}"
        )
    return current
