# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether provision or certify fails for the requests that a CA holds for approval."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .._certificates import held_orders
from .._errands import problems
from .._errands.problems import Problem
from .._items.declarations import Declaration


def list_problems(
    rows: Iterable[Mapping[str, Any]], declared: Sequence[Declaration], check_mode: bool
) -> dict[str, Problem]:
    """Return a problem for each key whose service has no certificate, or whose certificate is about to expire.

    Args:
        rows: Those of key_certificate, after all errands.
    """
    if check_mode:  # the CA was not asked, and may have approved them
        return {}
    served = {item.key for item in declared if item.has_services}
    found = {}
    for row in rows:
        held = row["held"]
        if row["error"] or not (held_orders.is_pending(held) and held["urgent"]):
            continue
        if row["not_after"]:
            cause = f"the present certificate cannot serve until then ({row['problem']})"
        elif row["key"] in served:
            cause = "its services have no certificate"
        else:
            continue
        problem = problems.of_error(held_orders.explain_urgency(held, cause))
        found[row["key"]] = problems.add_context(problem, f"No certificate for {row['key']}")
    return found
