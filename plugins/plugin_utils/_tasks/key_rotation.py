# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_rotation (_lifecycle/rotation/switching.py)."""

from __future__ import annotations

from ...module_utils._protocol import key_rotation as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._lifecycle.rotation import switching
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Replace keys with the successors that are ready or, with ``state: announced``, finish earlier rotations."""
    job = switching.Switching(task.describe_host(), task.params["keys"])
    if task.params["state"] == "announced":
        return switching.finish(job).report()
    return switching.switch(job).report()
