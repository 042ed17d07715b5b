# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Group like findings for the audit's page, so that one cause with many instances takes one row."""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._protocol.fleet_audit import FindingRow

#: Fewer findings are easier to read in rows of their own.
_MIN_GROUP_SIZE = 4


def group(findings: Iterable[FindingRow]) -> list[list[FindingRow]]:
    """Return the findings of each row. Those of one row have the same kind, severity, remedy and acceptance."""
    by_cause: dict[tuple[str, ...], list[FindingRow]] = {}
    for row in findings:
        cause = (row["id"], row["severity"], row["remedy"], str(row["accepted"]))
        by_cause.setdefault(cause, []).append(row)

    groups = []
    for alike in by_cause.values():
        if len(alike) >= _MIN_GROUP_SIZE:
            groups.append(alike)
        else:
            groups += [[row] for row in alike]
    return groups
