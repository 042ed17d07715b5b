# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sanitize a module's output from a host before Ansible parses it.

The result is the first JSON object that begins a line. Members on which Ansible acts are removed, because facts become
variables of later tasks, and other members change the inventory or the statistics. Text that Ansible displays by
itself loses its control characters, and only tracebacks keep their line breaks. A host therefore cannot imitate
Ansible's own output.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from ...module_utils._base.formats import names
from ...module_utils._protocol.common import TaskResult

_MAX_WARNINGS = 100
_MAX_MESSAGE_LENGTH = 20_000
_MAX_TRACEBACK_LENGTH = 100_000
_MAX_FACT_DEPTH = 5
_PLAIN_TEXT = re.compile(r"[\w.:-]{0,253}", re.ASCII)
_LINE_ENDS = re.compile("[\r\n]+")
#: Members that Ansible displays line by line.
_MULTILINE_MEMBERS = ("exception", "module_stdout", "module_stderr")


def sanitize(output: Mapping[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Return a module's raw output made safe for Ansible to parse, and separately the module's warnings.

    ``output`` has the command's ``stdout`` and ``stderr``. Control characters are escaped, and the members of the JSON
    result that would set facts or change the inventory are removed.
    """
    stdout = _escape_control_characters(str(output.get("stdout", "")))
    stderr = _escape_control_characters(str(output.get("stderr", "")))
    result, trailing_text = _read_first_object(stdout)
    warnings = []
    if result is not None:
        result = _sanitize_displayed_members(_remove_directives(result))
        warnings = result.pop("warnings", [])
        stdout = f"{json.dumps(result)}\n{' '.join(trailing_text.split())}"
    return {**output, "stdout": stdout, "stderr": stderr}, warnings


def read_facts(output: Mapping[str, Any]) -> dict[str, object]:
    """Return the facts in the raw output of the module setup, by their names without ``ansible_``.

    Only texts that could be part of a host name or an address are kept. A host can therefore send neither a template
    nor a further attribute of a subject.
    """
    result, _trailing_text = _read_first_object(_escape_control_characters(str(output.get("stdout", ""))))
    facts = (result or {}).get("ansible_facts")
    if not isinstance(facts, dict):
        return {}
    return {name.removeprefix("ansible_"): value for name, value in _select_plain(facts, _MAX_FACT_DEPTH).items()}


def _select_plain(value: Any, depth: int) -> Any:
    """Return a fact without the members that are not plain."""
    if isinstance(value, dict):
        members = [name for name in value if _is_plain(name, depth) and _is_plain(value[name], depth)]
        return {name: _select_plain(value[name], depth - 1) for name in members}
    if isinstance(value, list):
        return [_select_plain(member, depth - 1) for member in value if _is_plain(member, depth)]
    return value


def _is_plain(value: object, depth: int) -> bool:
    if isinstance(value, str):
        return bool(_PLAIN_TEXT.fullmatch(value))
    return depth > 0


def _escape_control_characters(text: str) -> str:
    """Return the text without control characters other than line breaks. JSON in it keeps its meaning."""
    if text.replace("\n", "").isprintable():
        return text
    return "\n".join(_split_printable_lines(text))


def _read_first_object(text: str) -> tuple[dict[str, Any] | None, str]:
    """Return the module's JSON result and the text after it. The result is None if Ansible would find none either."""
    offset = 0
    for line in text.split("\n"):
        if line.strip().startswith("{"):
            try:
                result, end = json.JSONDecoder().raw_decode(text, text.index("{", offset))
            except ValueError, RecursionError:
                return None, text
            return result, text[end:]
        offset += len(line) + 1
    return None, text


def _remove_directives(result: TaskResult) -> TaskResult:
    """Return the result without the members that would set facts or change the inventory."""
    return {name: value for name, value in result.items() if not _is_directive(name.lstrip("_"))}


def _is_directive(name: str) -> bool:
    """Return whether a module's return value with this name would make Ansible set facts or change the inventory."""
    return name.startswith("ansible_") or name in ("add_host", "add_group")


def _sanitize_displayed_members(result: TaskResult) -> TaskResult:
    """Return a module's result with messages, warnings and tracebacks escaped and truncated, and no deprecations."""
    sanitized = dict(result)
    sanitized.pop("deprecations", None)
    if "warnings" in sanitized:
        warnings = sanitized["warnings"]
        if not isinstance(warnings, (list, tuple)):
            warnings = [warnings]
        sanitized["warnings"] = [_format_as_one_line(_get_message(warning)) for warning in warnings[:_MAX_WARNINGS]]
    if "msg" in sanitized:
        sanitized["msg"] = _format_as_one_line(sanitized["msg"])
    for name in _MULTILINE_MEMBERS:
        if name in sanitized:
            lines = _split_printable_lines(_get_traceback(sanitized[name]))
            sanitized[name] = "\n".join(lines)[:_MAX_TRACEBACK_LENGTH]
    return sanitized


def _split_printable_lines(text: str) -> list[str]:
    """Split text into lines, and escape the control characters in each."""
    return [names.escape_controls(line) for line in _LINE_ENDS.split(text)]


def _format_as_one_line(value: Any) -> str:
    """Convert a value to one line of bounded length, with control characters escaped."""
    return names.escape_controls(" ".join(str(value).splitlines()))[:_MAX_MESSAGE_LENGTH]


def _get_message(warning: Any) -> str:
    """Return the text of a warning, which modules send as an object."""
    return str(_get_event(warning).get("msg", warning))


def _get_traceback(value: Any) -> str:
    """Return the traceback text of an exception that a module has serialized; convert other values to a string."""
    if isinstance(value, dict):
        return str(_get_event(value).get("formatted_traceback") or "")
    return str(value)


def _get_event(value: Any) -> dict[str, Any]:
    """Return the details (member ``event``) of a warning or exception that Ansible serialized, or ``{}``."""
    if isinstance(value, dict) and isinstance(value.get("event"), dict):
        return value["event"]
    return {}
