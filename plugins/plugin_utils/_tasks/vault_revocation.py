# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of vault_revocation."""

from __future__ import annotations

from ...module_utils._protocol import vault_revocation as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._certificates import pki_revocation
from .._state.vault.servers.server import Server


def run(task: ControllerTask[protocol.Options, Server]) -> TaskResult:
    """Revoke the certificates that the PKI engine has issued, and return the outcome for each certificate."""
    return pki_revocation.revoke(task.vault, task.params["mount"], task.params["certificates"], task.check_mode)
