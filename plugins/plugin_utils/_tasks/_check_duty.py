# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of _check_duty."""

from __future__ import annotations

from ...module_utils._protocol._check_duty import Options
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask


def run(task: ControllerTask[Options]) -> TaskResult:
    """Raise VaultForbidden if the task's credential lacks a right of the duty."""
    task.vault.require_duty(task.params["duty"])
    return {"changed": False}
