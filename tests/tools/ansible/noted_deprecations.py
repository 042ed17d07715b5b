# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Append a play's deprecation warnings to the file that ``KEYOPS_DEPRECATIONS`` names, whoever captures its output.

tests/tools/with-env loads this callback. tests/tools/stage and tests/lib/harness/deprecations_plugin.py set the
variable, and fail if the file is not empty. Plays of tests use only ansible.builtin and this collection, so the cause
is ours.
"""

from __future__ import annotations

import atexit
import os
import re

from ansible.plugins.callback import CallbackBase
from ansible.utils.display import Display

DOCUMENTATION = """
name: noted_deprecations
type: aggregate
short_description: Note deprecation warnings in a file
description: For the tests of this checkout alone.
"""

#: Ansible announces the end of its support for a Python version. Test hosts have old versions on purpose.
_OLD_PYTHON = re.compile(r"(?:require|support for) Python \d", re.IGNORECASE)


def note_deprecations(path: str) -> None:
    """Append each deprecation that Ansible has displayed as one line, with the name of the test if there is one."""
    test = os.environ.get("PYTEST_CURRENT_TEST", "")
    for message in Display()._deprecations:
        line = " ".join(f"{message} {test}".split())
        if not _OLD_PYTHON.search(line):
            with open(path, "a", encoding="utf-8") as notes:
                notes.write(f"{line}\n")


class CallbackModule(CallbackBase):
    """Notes the deprecations when Ansible exits, which it also does after an error."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "noted_deprecations"

    def __init__(self) -> None:
        super().__init__()
        atexit.unregister(note_deprecations)
        if os.environ.get("KEYOPS_DEPRECATIONS"):
            atexit.register(note_deprecations, os.environ["KEYOPS_DEPRECATIONS"])
