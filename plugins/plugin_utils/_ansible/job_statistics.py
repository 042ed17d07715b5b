# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the statistics of one run of ansible-playbook from the results of the collection's tasks.

Only counts, one event number and one digest are written, so no secret in a result can reach the file. A result in an
unexpected form is ignored, and never fails the play.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

FORMAT = "keyops-job-statistics/1"
ARCHIVE = "keyops.lifecycle.key_archive"
PROVISION = "keyops.lifecycle.provisioned_keys"
LOG = "keyops.lifecycle.lifecycle_log_info"


@dataclass
class Statistics:
    """The statistics of a run so far.

    Attributes:
        keys: The number of keys to archive by outcome, or None if there were none. A ``pending`` key should be in the
            vault but is not: the task failed, the host was unreachable, or the run was in check mode.
        hosts: The numbers of failed and unreachable hosts.
        log: ``valid``, the number of ``problems``, and the ``head`` of a valid event log; or None if the run did not
            verify the log.
    """

    keys: dict[str, int] | None = None
    hosts: dict[str, int] = field(default_factory=lambda: dict.fromkeys(("failed", "unreachable"), 0))
    log: dict[str, Any] | None = None

    def take(self, action: str, result: Mapping[str, Any], options: Mapping[str, Any], check_mode: bool) -> bool:
        """Add the result of a finished task or loop to the playbook run's statistics.

        Return False, and count nothing, unless the module ``action`` archives keys or verifies the event log.
        """
        if action not in (ARCHIVE, PROVISION, LOG):
            return False
        rows = result.get("results")
        items = rows if isinstance(rows, list) else []
        if any(isinstance(row, Mapping) and "ansible_loop_var" in row for row in items):
            for row in items:
                self.take(action, row, (row.get("invocation") or {}).get("module_args") or {}, check_mode)
        elif action == LOG:
            self._record_log(result)
        elif action == PROVISION:
            archived = result.get("archived")
            if isinstance(archived, Mapping) and not archived.get("skipped"):
                self.take(ARCHIVE, archived, {"keys": options.get("archive")}, check_mode)
        elif items:
            for row in items:
                self._count(_classify(row, check_mode))
        elif result.get("failed") or result.get("unreachable"):
            wanted = options.get("keys")
            self._count("pending", len(wanted) if isinstance(wanted, list) else 0)
        return True

    def _count(self, outcome: str, keys: int = 1) -> None:
        """Add a number of keys to the count of one outcome: archived, present, refused or pending."""
        if not self.keys:
            self.keys = {"archived": 0, "present": 0, "refused": 0, "pending": 0}
        self.keys[outcome] += keys

    def _record_log(self, result: Mapping[str, Any]) -> None:
        """Record the result of verifying the event log."""
        problems = result.get("problems")
        head = result.get("head")
        if not isinstance(problems, list) or not isinstance(head, Mapping):
            return
        number = head.get("number")
        digest = str(head.get("digest"))
        valid = result.get("valid") is True
        verified_head = None
        if valid and isinstance(number, int) and re.fullmatch("[0-9a-f]{64}", digest):
            verified_head = {"number": number, "digest": digest}
        self.log = {"valid": valid, "problems": len(problems), "head": verified_head}

    def write(self, path: Path) -> None:
        """Replace the statistics file atomically, readable only by its owner."""
        draft = path.with_name(f".{path.name}.{os.getpid()}")
        descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            json.dump({"format": FORMAT, **asdict(self)}, file)
        os.replace(draft, path)


def _classify(row: Mapping[str, Any], check_mode: bool) -> str:
    """Return the outcome for one key in the ``results`` of the module key_archive.

    It is ``archived`` (by this task), ``present`` (archived earlier), ``refused``, or ``pending`` (not archived yet).
    """
    state = row.get("state")
    changed = bool(row.get("changed"))
    if state == "archived" and not (changed and check_mode):
        return "archived" if changed else "present"
    return "refused" if state == "refused" else "pending"
