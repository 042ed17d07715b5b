# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_certificate (_lifecycle/operations/certification.py)."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...module_utils._protocol import key_certificate as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostFailed
from .._ansible.item_origins import Origin
from .._items.declarations import Declaration
from .._lifecycle.declaration import described_items
from .._lifecycle.operations.certification import Certification, certify
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Obtain, validate and install the task's certificates."""
    return certify(Certification(task.describe_host(), task.params["keys"], task.params["presume_requests"])).report()


def run_for_role(
    declared: Sequence[Declaration],
    read_origin: Callable[[], Origin],
    task: ControllerTask[protocol.Options, Vault | None],
) -> TaskResult:
    """Do the same for the role certify, and describe the items that have no description yet.

    The role's list may have only the items' options for certificates, so it changes no description.
    """
    findings = described_items.Findings.of((item for item in declared if item.has_request), is_complete=False)
    try:
        result = run(task)
    except HostFailed as error:
        if error.result.get("results"):  # only some keys have failed
            described_items.record(task.describe_host(), findings, read_origin())
        raise
    described_items.record(task.describe_host(), findings, read_origin())
    return result
