# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_certificate (_lifecycle/operations/certification.py)."""

from __future__ import annotations

from ...module_utils._protocol import key_certificate as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._lifecycle.operations.certification import Certification, certify
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Obtain, validate and install the task's certificates."""
    return certify(Certification(task.describe_host(), task.params["keys"], task.params["presume_requests"])).report()
