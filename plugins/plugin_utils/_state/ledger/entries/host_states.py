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

from .....module_utils._base.errors import VaultForbidden
from .....module_utils._base.formats import paths
from ...vault import numbered
from ...vault.contract import Vault
from . import notes

COMPROMISED = "compromised"
RETIRED = "retired"
REBUILT = "rebuilt"
_FORMAT = "keyops-host-state/1"
_MEMBERS = ("host", "state", "reason")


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
    try:
        numbered.add(vault, paths.host_state, {notes.hash_host(host): lambda _number: content})
    except VaultForbidden as error:
        raise VaultForbidden(
            f"{host} was not recorded as {state}: {error.cause}. On a vault server, this requires the duty migrator: "
            "list it in keyops_vault_duties, and put its login in keyops_officer_vault",
            error.remedy,
        ) from error
