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

    The cause is the last line of the error output, which the result already has and host_output.py has sanitized.
    """
    if "module_stderr" not in result or not str(result.get("msg")).startswith(_UNPARSED):
        return None
    lines = str(result["module_stderr"]).strip().splitlines()
    cause = lines[-1][:_MAX_CAUSE_LENGTH].rstrip(".") if lines else "it printed no error"
    return (
        f"The host's Python did not start, or ended without a result (exit status {result.get('rc', 'unknown')}): "
        f"{cause}. Check that ansible_python_interpreter names Python 3.9 or later, and that the account may run it."
    )
