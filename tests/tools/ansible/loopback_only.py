# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install the guard of tests/lib/harness/loopback.py in a play. tests/tools/with-env loads this callback."""

from __future__ import annotations

import importlib.util
from pathlib import Path

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: loopback_only
type: aggregate
short_description: Refuse HTTP requests to other machines
description: For the tests of this checkout alone.
"""

_GUARD = Path(__file__).resolve().parents[2] / "lib/harness/loopback.py"


class CallbackModule(CallbackBase):
    """Installs the guard in Ansible's main process, from which the workers are forked."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "loopback_only"

    def __init__(self) -> None:
        super().__init__()
        spec = importlib.util.spec_from_file_location("loopback", _GUARD)  # a play does not have tests/lib on its path
        guard = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(guard)
        guard.install()
