# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_rotation_info: report which keys are due for rotation, and why.

Read: the host describes its keys with their successors, predecessors and certificates; the vault supplies the age of
each key, and an ACME server the time to renew a certificate. Decide: see issuance_steps.py. Nothing is written.

applied_keys plans with the same functions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...module_utils._base import messages, remedies
from ...module_utils._base.formats import times
from ...module_utils._protocol import key_rotation_info as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.key_rotation import INSPECT
from .._ansible.controller_task import ControllerTask
from .._certificates import due_dates
from .._certificates.key_facts import Criteria
from .._custody.archive import short_ids
from .._lifecycle.rotation import kept_predecessors, planned_keys, rotation_rows, vault_findings
from .._lifecycle.rotation.planned_keys import InspectedKey
from .._state.ledger import standing
from .._state.vault.contract import Vault

if TYPE_CHECKING:
    from .._policy.policy_rules import Policy


_Task = ControllerTask[protocol.CriteriaOptions, Vault | None]


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Report which keys are due for rotation, which old keys are due for removal, and which keys are lost."""
    criteria = read_criteria(task)
    standing.require_in_service(task.vault, task.host)
    host = task.describe_host()
    items = task.params["keys"]
    reply = task.call(INSPECT, None)
    rows = rotation_rows.check_inspection_rows(items, task.policy, reply)
    vault_findings.require_vault(host, rows)

    advice = planned_keys.ask_acme_servers(items, rows, criteria.now)
    inspected = []
    for item, row in zip(items, rows):
        inspected.append(
            InspectedKey(item, planned_keys.build_options(item, row["usage"]), row, advice.get(row["key"], {}))
        )
    planned = planned_keys.plan_all(
        inspected,
        criteria,
        task.vault,
        task.host,
        task.hosts,
        task.read_shared_keys,
        task.is_issuer,
        read_trusted_roots=task.read_trusted_roots,
    )

    for key in planned:
        messages.report(*key.messages)
    kept_predecessors.keep_unrecoverable(
        task.vault,
        task.params["recovery_groups"],
        task.read_inventory_groups,
        task.inventory,
        planned,
        criteria.compromised,
    )

    result = {**reply.raw, "changed": False, "results": [key.build_result_row() for key in planned]}
    loss = vault_findings.explain_lost(host, vault_findings.find_lost(host, reply, planned))
    result["lost"] = str(loss) if loss else None
    offered = [key.reported_remedy for key in planned]
    if loss:
        offered.append(loss.remedy)
    if steps := remedies.list_steps(offered):
        result["remedies"] = steps
    result["key_ids"] = vault_findings.find_known_key_ids(host, reply, sorted(criteria.key_ids))
    return result


def read_criteria(task: _Task) -> Criteria:
    """Validate and return the options that determine when keys are rotated and removed.

    Raises:
        OptionError, PolicyError: An option or the policy is invalid.
    """
    params = task.params
    before = due_dates.read_before(params["before"]) if params["before"] else None
    now = times.now()
    keep = params["keep"] or ""
    if keep:
        due_dates.check_period("keep", keep)
    return Criteria(
        now=now,
        ahead=due_dates.read_ahead(params["ahead"], now),
        key_ids=frozenset(short_ids.expand_live_key_id(task.vault, key_id, "key_ids") for key_id in params["key_ids"]),
        before=before,
        keep=keep,
        policy=_read_policy(task),
    )


def _read_policy(task: _Task) -> Policy | None:
    """Load the task's policy, or return None if it has none."""
    if task.policy is None:
        return None
    # Not at the top: loading the policy code costs about 50 ms per run.
    from .._policy import policy_loading

    return policy_loading.load_policy(task.policy)
