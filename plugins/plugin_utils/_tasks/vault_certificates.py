# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of vault_certificates."""

from __future__ import annotations

from ...module_utils._protocol import vault_certificates as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._certificates import pki_engine
from .._state.vault.servers.server import Server


def run(task: ControllerTask[protocol.Options, Server]) -> TaskResult:
    """Have the task's CSRs signed by the PKI secrets engine of an OpenBao or HashiCorp Vault server."""
    return pki_engine.sign(task.vault, task.params, task.check_mode)
