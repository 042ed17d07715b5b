# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fail a host for errors that were rescued or deferred, without losing their class and remedies.

Scripts read a host's last failure, and ``ansible.builtin.fail`` can return only a message.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ...module_utils._protocol.common import TaskResult
from . import quoted_variables

_NO_MESSAGE = "See the error above."


def join(failures: Sequence[Mapping[str, Any]]) -> TaskResult:
    """Return a failed result with all their messages and remedies, and the first class. Nothing else is copied."""
    messages = [quoted_variables.hide(str(failure.get("msg") or _NO_MESSAGE)) for failure in failures]
    *earlier, last = messages or [_NO_MESSAGE]
    sentences = [message.removesuffix(".") for message in earlier]
    result: TaskResult = {"failed": True, "changed": False, "msg": ". ".join([*sentences, last])}
    for failure in failures:
        if failure.get("error_class"):
            result.setdefault("error_class", failure["error_class"])
        if failure.get("remedies"):
            result.setdefault("remedies", []).extend(failure["remedies"])
    return result
