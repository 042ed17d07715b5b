# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report several steps as the result of one task."""

from __future__ import annotations

from collections.abc import Iterable

from ...module_utils._protocol.common import TaskResult

_LISTS = ("warnings", "diff", "remedies")


def join(earlier: Iterable[TaskResult], last: TaskResult) -> TaskResult:
    """Return the last step's result, with the changes, warnings and remedies of all steps."""
    steps = [*earlier, last]
    joined = {**last, "changed": any(step.get("changed") for step in steps)}
    for name in _LISTS:
        entries: list[object] = []
        for step in steps:
            entries += [entry for entry in step.get(name) or () if entry not in entries]
        if entries:
            joined[name] = entries
    return joined
