# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host printed in answer to a module, before Ansible reads it.

A result is the first JSON object that begins a line. It keeps its own members; those on which Ansible acts, whoever
returns them, are left out: facts are variables of later tasks, and others change the inventory or the statistics. What
Ansible shows by itself keeps nothing that a terminal acts on, and only a traceback has lines: nothing of a host looks
like Ansible's own words.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import names
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult

#: Warnings of one task, and characters of one text.
_MOST, _LONGEST = 100, 20_000
_LONGEST_TRACE = 100_000
_LINE_ENDS = re.compile("[\r\n]+")
#: Members that are shown line by line.
_WITH_LINES = ("exception", "module_stdout", "module_stderr")


def remove_orders(output: Mapping[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """The output of a command on the host (``stdout``, ``stderr``, ...), as Ansible may read it, and its warnings."""
    stdout, stderr = (_make_plain(str(output.get(name, ""))) for name in ("stdout", "stderr"))
    result, after = _read_first_object(stdout)
    warnings = []
    if result is not None:
        result = _make_harmless(result)
        warnings = result.pop("warnings", [])
        stdout = f"{json.dumps(result)}\n{' '.join(after.split())}"
    return {**output, "stdout": stdout, "stderr": stderr}, warnings


def _make_plain(text: str) -> str:
    """The text with line ends and no other control characters. JSON in it stays the same JSON."""
    return text if text.replace("\n", "").isprintable() else "\n".join(_clean_list(text))


def _read_first_object(text: str) -> tuple[dict[str, Any] | None, str]:
    """The result and what comes after it; no result where Ansible would find none either."""
    place = 0
    for line in text.split("\n"):
        if line.strip().startswith("{"):
            try:
                result, end = json.JSONDecoder().raw_decode(text, text.index("{", place))
            except (ValueError, RecursionError):
                return None, text
            return result, text[end:]
        place += len(line) + 1
    return None, text


def _make_harmless(result: TaskResult) -> dict[str, Any]:
    return _clean_members({name: value for name, value in result.items() if not _is_acted_on(name.lstrip("_"))})


def _is_acted_on(name: str) -> bool:
    return name.startswith("ansible_") or name in ("add_host", "add_group")


def _clean_members(result: TaskResult) -> dict[str, Any]:
    """The result, with plain texts in all members that Ansible shows by itself. A host deprecates nothing."""
    plain = {name: value for name, value in result.items() if name != "deprecations"}
    if "warnings" in plain:
        warnings = plain["warnings"]
        warnings = warnings if isinstance(warnings, (list, tuple)) else [warnings]
        plain["warnings"] = [_clean_line(_clean_message(warning)) for warning in warnings[:_MOST]]
    if "msg" in plain:
        plain["msg"] = _clean_line(plain["msg"])
    for name in _WITH_LINES:
        if name in plain:
            plain[name] = "\n".join(_clean_list(_trace(plain[name])))[:_LONGEST_TRACE]
    return plain


def _clean_list(text: str) -> list[str]:
    return [names.show(line) for line in _LINE_ENDS.split(text)]


def _clean_line(value: Any) -> str:
    return names.show(" ".join(str(value).splitlines()))[:_LONGEST]


def _clean_message(warning: Any) -> str:
    """Since ansible-core 2.19 modules send objects."""
    return str(_clean_event(warning).get("msg", warning))


def _trace(value: Any) -> str:
    return str(_clean_event(value).get("formatted_traceback") or "") if isinstance(value, dict) else str(value)


def _clean_event(sent: Any) -> dict[str, Any]:
    event = sent.get("event") if isinstance(sent, dict) else None
    return event if isinstance(event, dict) else {}
