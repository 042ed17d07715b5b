# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why a module has returned no result. Ansible only reports that it cannot parse one."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ...module_utils._base.formats.names import escape_controls

#: How Ansible's message begins. It has another for an interpreter that is missing.
_UNPARSED = "Module result deserialization failed"
_MAX_CAUSE_LENGTH = 300
#: How Python, shells and version managers such as pyenv state a failure.
_FAILURE = re.compile("error|not found|no such file|not installed|permission denied|cannot execute", re.IGNORECASE)


def explain(result: Mapping[str, object]) -> str | None:
    """Return the cause and the remedy if the host's Python has ended without a result.

    The cause is taken from the error output, which the result already has.
    """
    if "module_stderr" not in result or not str(result.get("msg")).startswith(_UNPARSED):
        return None
    cause = escape_controls(_summarize(str(result["module_stderr"])))[:_MAX_CAUSE_LENGTH].rstrip(".")
    return (
        f"The host's Python did not start, or ended without a result (exit status {result.get('rc', 'unknown')}): "
        f"{cause}. Check that ansible_python_interpreter names Python 3.9 or later, and that the account may run it."
    )


def _summarize(error_output: str) -> str:
    """Return a short output whole. Of a long one, return the last line that states a failure, or else the end.

    The last line is often not the cause: Python lists its threads after a fatal error, and a wrapper adds advice.
    """
    lines = [line.strip() for line in error_output.splitlines() if line.strip()]
    whole = " / ".join(lines) or "it printed no error"
    failures = [line for line in lines if _FAILURE.search(line)]
    if len(whole) > _MAX_CAUSE_LENGTH and failures:
        return failures[-1]
    return whole[-_MAX_CAUSE_LENGTH:]
