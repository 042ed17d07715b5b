# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks that report on a vault, for tests that take rights away from their duties."""

from __future__ import annotations

from dataclasses import dataclass, field

from simulation.player.runs import Outcome


@dataclass(frozen=True)
class Report:
    """A run that changes no key, so that it can be repeated. The fleet must have the host ``HOST``."""

    duty: str
    playbook: str
    check_mode: bool = False
    variables: dict[str, object] = field(default_factory=dict)


HOST = "host1"
REPORTS = (
    Report("auditor", "status"),
    Report("auditor", "audit"),
    Report("migrator", "agents", True),
    Report("migrator", "compromise", True, {"keyops_compromised_host": HOST, "keyops_reason": "a test"}),
    Report("migrator", "retire_host", True, {"keyops_host": HOST, "keyops_reason": "a test"}),
)


def has_failed_with_remedy(outcome: Outcome) -> bool:
    """Return whether a run has failed, and offers the playbook vault as the remedy."""
    return not outcome.succeeded and any(remedy.get("playbook") == "vault" for remedy in outcome.remedies)
