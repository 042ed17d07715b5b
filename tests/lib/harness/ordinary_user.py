# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An ordinary user cannot read other accounts' SSH files, and the collection rightly reports that it skipped them.

These reports describe the machine that runs the tests, so the helpers remove them. Root never gets them.
"""

from __future__ import annotations

import os
import re
from typing import Any

_UNREADABLE = re.compile(r"(/etc/ssh/\S+|/\S+/\.ssh(/\S+)?): [Nn]ot looked at, Permission denied$")


def _is_about_unreadable_ssh_file(report: str) -> bool:
    """Return whether a warning says that permission to read an SSH file was denied; always False for root."""
    return os.geteuid() != 0 and _UNREADABLE.search(report) is not None


def drop_unreadable_ssh_files(reports: list[str]) -> list[str]:
    """Return the warnings about skipped files, except those about SSH files that a non-root user cannot read."""
    return [report for report in reports if not _is_about_unreadable_ssh_file(report)]


def drop_unreadable_ssh_findings(findings: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the audit findings that are not about unreadable SSH files."""
    return [row for row in findings if not _is_about_unreadable_ssh_file(f"{row['place']}: {row['detail']}")]
