# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of _create_vault."""

from __future__ import annotations

from ...module_utils._protocol._create_vault import Options, Result
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.vault.open import EmptyVault, open_vault


def run(task: ControllerTask[Options]) -> TaskResult:
    """Create the task's SQLite vault if it is missing. An existing vault is never changed."""
    _backend, _space, path = task.vault.address.partition(" ")
    is_missing = isinstance(task.vault, EmptyVault)
    if is_missing:
        open_vault({"path": path, "create": True}, task.check_mode).close()
    return dict(Result(changed=is_missing, path=path))
