# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fail a pytest run in which this checkout causes a deprecation, in Python or in a play.

The deprecations are listed at the end. They are not raised, because code that handles exceptions could hide them.
"""

from __future__ import annotations

import os
import re
import tempfile
import warnings
from pathlib import Path
from typing import Any

import pytest

_CHECKOUT = Path(__file__).resolve().parents[3]
#: Python's categories, and those of libraries that derive theirs from UserWarning. SyntaxWarning is for escapes.
_CATEGORY = re.compile(r"Deprecat|RemovedIn|FutureWarning|SyntaxWarning")
#: What cryptography reports about the keys and certificates that it is given. The collection must read those, too.
_OBSOLETE_INPUT = re.compile(r"DSA is deprecated|Diffie-Hellman over finite fields|Parsed an? |The parsed ")


def is_caused_by_checkout(warning: warnings.WarningMessage) -> bool:
    """Return whether a warning is a deprecation that the code or a template of this checkout causes."""
    categories = " ".join(category.__name__ for category in warning.category.__mro__)
    if not _CATEGORY.search(categories) or _OBSOLETE_INPUT.match(str(warning.message)):
        return False
    if warning.filename.endswith("jinja2/lexer.py"):  # an invalid escape sequence in a template
        return True

    path = Path(warning.filename).resolve()
    return path.is_file() and path.is_relative_to(_CHECKOUT) and not path.is_relative_to(_CHECKOUT / ".build")


class Deprecations:
    """The plugin for pytest's main process, which also receives the warnings of its workers."""

    def __init__(self) -> None:
        """Create the file in which plays note their deprecations (tests/tools/ansible/noted_deprecations.py)."""
        descriptor, name = tempfile.mkstemp(prefix="deprecations-")
        os.close(descriptor)
        os.environ["KEYOPS_DEPRECATIONS"] = name
        self._notes = Path(name)
        self._found: set[str] = set()

    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage) -> None:
        """Remember a Python warning if it is one of our deprecations."""
        if is_caused_by_checkout(warning_message):
            self._found.add(f"{warning_message.filename}:{warning_message.lineno}: {warning_message.message}")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Add the deprecations of plays, and fail the run if there is any."""
        self._found.update(self._notes.read_text().splitlines())
        if self._found and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        """List the deprecations."""
        if self._found:
            terminalreporter.section("deprecations, which fail this run", red=True)
        for line in sorted(self._found):
            terminalreporter.line(line)

    def pytest_unconfigure(self) -> None:
        """Remove the file of the plays."""
        self._notes.unlink()
