# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 7, first half: each failure has a remedy that a program can follow. The step ``repair`` is the second."""

from __future__ import annotations

from collections.abc import Iterator

from simulation import faults, obstacles
from simulation.checks import policy
from simulation.checks.transition import Transition, require

#: These show their remedies in a report, to which the failure only refers.
_WITH_REPORT = ("agents", "status", "audit")
#: By fault, how a message names it. These errors and the policy's refusals have no remedy for a program.
_CAUSES = {
    ("token", "absent"): "the library sees no token",
    ("token", "wrong_pin"): "rejected this PIN",
    ("obstacle", "mistaken_item"): obstacles.MISSPELT_OPTION,
}


def check_each_failure_has_a_remedy(step: Transition) -> Iterator[str]:
    """Require a remedy whose text is in the message. An unreachable host is Ansible's own failure."""
    for failure in step.outcome.failures:
        if failure.get("unreachable"):
            continue
        if policy.cites_a_rule(failure["msg"]) or _names_fault(step, failure["msg"]):
            yield "7: a failure names its rule or its fault"
            continue
        remedies = step.outcome.remedies
        if step.run.playbook not in _WITH_REPORT:
            remedies = [remedy for remedy in remedies if remedy["text"] in failure["msg"]]
        require(remedies, "7: no remedy", failure["msg"])
        yield "7: a failure has a remedy"


def _names_fault(step: Transition, message: str) -> bool:
    if step.fault is None:
        return False
    cause = _CAUSES.get((step.fault.kind, step.fault.detail), faults.VAULT_DOWN)
    return cause in message
