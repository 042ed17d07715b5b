# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why a module has returned no result. Ansible only reports that it cannot parse one."""

from __future__ import annotations

from collections.abc import Mapping

#: How Ansible's message begins since ansible-core 2.19, and before. It has another for an interpreter that is missing.
_UNPARSED = ("Module result deserialization failed", "MODULE FAILURE")
_MAX_CAUSE_LENGTH = 300


def explain(result: Mapping[str, object]) -> str | None:
    """Return the cause and the remedy if the host's Python has ended without a result.

    The cause is a line of the error output, which the result already has and host_output.py has sanitized.
    """
    if "module_stderr" not in result or not str(result.get("msg")).startswith(_UNPARSED):
        return None
    cause = _choose_line(str(result["module_stderr"]))[:_MAX_CAUSE_LENGTH].rstrip(".")
    return (
        f"The host's Python did not start, or ended without a result (exit status {result.get('rc', 'unknown')}): "
        f"{cause}. Check that ansible_python_interpreter names Python 3.9 or later, and that the account may run it."
    )


def _choose_line(error_output: str) -> str:
    """Return the last line that names an error, or else the last. After a fatal error, Python lists its threads."""
    lines = error_output.strip().splitlines() or ["it printed no error"]
    errors = [line for line in lines if "error" in line.lower()]
    return (errors or lines)[-1].strip()
