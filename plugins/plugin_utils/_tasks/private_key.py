# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of private_key (_lifecycle/operations/generation.py)."""

from __future__ import annotations

from ...module_utils._protocol import private_key as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.managed_host import ManagedHost, Placement
from .._custody.archive import presealing
from .._lifecycle.operations.generation import Generation, generate
from .._lifecycle.removal import delivery_evidence, retirement_evidence
from .._lifecycle.removal.derived_removals import DerivedRemoval
from .._state.vault.contract import Vault


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Generate, keep, replace or remove the task's keys."""
    host = task.describe_host()
    retirement = task.params.get("_retirement")
    groups = task.params["recovery_groups"] or []
    key_owner = task.params["key_owner"]
    locations = [item["key"] for item in task.params["keys"] if item["through_memory"]]
    owners = dict.fromkeys(locations, key_owner) if key_owner else {}
    job = Generation(
        host,
        task.params["keys"],
        groups,
        Placement(),
        retiring=retirement["hosts"] if retirement else (),
        derived=_collect_evidence(host, task.params),
        presealing=presealing.build(groups, owners),
    )
    return generate(job).report()


def _collect_evidence(host: ManagedHost, params: protocol.Options) -> dict[str, DerivedRemoval] | None:
    """Return the removals of a delivery or a retirement, by location; None if the operator has written the items."""
    exports = params.get("_exports")
    if exports is not None:
        return delivery_evidence.collect(host, exports)
    retirement = params.get("_retirement")
    if retirement is not None:
        waived = {item["key"] for item in params["keys"] if item["destroy_unarchived"]}
        return retirement_evidence.collect(host, retirement["results"], waived)
    return None
