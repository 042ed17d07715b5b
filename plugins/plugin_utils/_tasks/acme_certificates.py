# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of acme_certificates."""

from __future__ import annotations

from ...module_utils._protocol import acme_certificates as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._certificates.acme import acme_steps


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Complete the ACME orders whose challenges are published, and return their certificates."""
    return acme_steps.complete_orders(task.params["acme"], task.params["orders"], task.check_mode)
