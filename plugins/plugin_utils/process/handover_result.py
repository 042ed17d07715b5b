# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How every handover step ends: with a line for each key, and as a failure if it has left work undone."""

from __future__ import annotations

from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HandoverIncomplete
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask

_SHOWN = 10


def conclude(task: ControllerTask, rows: list[dict], verb: str, undone: Mapping[str, str], remedy: str) -> dict:
    """The result of a step. What it could do is stored even if it fails.

    Args:
        verb: what happened to the rows that changed, for example ``handed over``.
        undone: by key ID, why the step is not done.
        remedy: who must do what in that case.
    """
    text = f"would be {verb}" if task.check_mode else verb
    done = {
        row["key_id"]: f"{text} (owner {row['key_owner']})" if "key_owner" in row else text
        for row in rows
        if row["changed"]
    }
    result = {"changed": bool(done), "results": rows, "summary": list_keys(done)}
    if not undone:
        return result
    message = f"{len(undone)} key(s) not {verb}: {'; '.join(list_keys(undone))}. {remedy}"
    return {**result, "failed": True, "error_class": HandoverIncomplete.__name__, "msg": message}


def list_keys(texts: Mapping[str, str]) -> list[str]:
    """A line for each of the first keys, then the number of the others."""
    lines = [f"{key_id[:16]}: {texts[key_id]}" for key_id in sorted(texts)[:_SHOWN]]
    return lines + ([f"and {len(texts) - _SHOWN} more"] if len(texts) > _SHOWN else [])
