# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of csr (_lifecycle/operations/requesting.py)."""

from __future__ import annotations

from ...module_utils._protocol import csr as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._lifecycle.operations.requesting import Requesting, request
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Write the task's CSRs."""
    return request(Requesting(task.describe_host(), task.params["keys"])).report()
