# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of acme_revocation."""

from __future__ import annotations

from ...module_utils._protocol import acme_revocation as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._certificates.acme import acme_revoking


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Revoke the certificates that the ACME server has issued, and return the outcome for each certificate."""
    params = task.params
    return acme_revoking.revoke(params["acme"], params["certificates"], params["reason"], task.check_mode)
