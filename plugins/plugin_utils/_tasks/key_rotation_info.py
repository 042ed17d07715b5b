# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_rotation_info: report which keys are due for rotation, and why.

Read: the host describes its keys with their successors, predecessors and certificates; the vault supplies the age of
each key, and an ACME server the time to renew a certificate. Decide: see key_plans.py. Nothing is written.

applied_keys plans with the same functions.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import KeyopsError
from ...module_utils._base.formats import age_locations, times
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._protocol import key_rotation_info as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.key_rotation import INSPECT, InspectionReply, InspectionRow
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostReply
from .._ansible.managed_host import Placement
from .._certificates import due_dates
from .._certificates.key_facts import Criteria
from .._custody.archive import lost_keys, short_ids
from .._lifecycle.rotation import kept_predecessors, planned_keys, rotation_rows
from .._lifecycle.rotation.planned_keys import InspectedKey, PlannedKey
from .._state.ledger import differences, known_keys, location_notes, standing
from .._state.ledger.commands import format_command
from .._state.vault.contract import Vault
from .._state.vault.open import EmptyVault, explain_missing

if TYPE_CHECKING:
    from .._policy.policy_rules import Policy


_Task = ControllerTask[protocol.CriteriaOptions, Vault | None]
_InspectionReply = HostReply[InspectionReply, InspectionRow]


def run(task: ControllerTask[protocol.Options, Vault | None]) -> TaskResult:
    """Report which keys are due for rotation, which old keys are due for removal, and which keys are lost."""
    criteria = read_criteria(task)
    standing.require_in_service(task.vault, task.host)
    items = task.params["keys"]
    reply = task.call(INSPECT, None)
    rows = rotation_rows.check_inspection_rows(items, task.policy, reply)
    require_vault(task, rows)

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
    loss = explain_lost(task, find_lost(task, reply, planned))
    result["lost"] = str(loss) if loss else None
    offered = [key.reported_remedy for key in planned]
    if loss:
        offered.append(loss.remedy)
    if steps := remedies.list_steps(offered):
        result["remedies"] = steps
    result["key_ids"] = find_known_key_ids(task, reply, sorted(criteria.key_ids))
    return result


def require_vault(task: _Task, rows: Iterable[InspectionRow]) -> None:
    """Raise VaultUnavailable if the vault does not exist, although it should: its path is then mistyped.

    It may be missing only if all keys are unarchived and from other programs.
    """
    if isinstance(task.vault, EmptyVault) and not all(row["foreign"] and not row["archived"] for row in rows):
        raise explain_missing(task.vault.address.partition(" ")[2], format_command(task.inventory, "vault"))


def find_known_key_ids(task: _Task, reply: _InspectionReply, key_ids: Sequence[str]) -> dict[str, bool]:
    """Return, for each of ``key_ids``, whether the host's validated reply or the vault mentions that key.

    A key that a rotation has already replaced counts too, so that the command to rotate it can be repeated.
    """
    known_ids = set()
    for row in reply.results:
        known_ids.add(row["key_id"])
        known_ids.update(old["key_id"] for old in row["old"])
    replaced_ids = reply.relay.get("replaced") if isinstance(reply.relay, dict) else None
    if isinstance(replaced_ids, list):
        known_ids.update(str(key_id) for key_id in replaced_ids)

    for length in {len(key_id) for key_id in key_ids}:  # an ID that the vault lacks may be short
        known_ids |= {key_id[:length] for key_id in known_ids if key_id}

    unknown_ids = [key_id for key_id in key_ids if key_id not in known_ids]
    if unknown_ids and task.vault is not None:
        known_ids |= known_keys.find_archived_or_registered(task.vault, unknown_ids)
    return {key_id: key_id in known_ids for key_id in key_ids}


def find_lost(task: _Task, reply: _InspectionReply, planned: Sequence[PlannedKey]) -> dict[str, str]:
    """Return, by key location, the IDs of the archived keys that are missing from the host."""
    missing = [key.key for key in planned if key.row["key_id"] is None and not key.inspected.is_delivered]
    receipted = lost_keys.read_expected_by_receipts(reply)
    lost = {location: key_id for location, key_id in receipted.items() if location in missing}
    if missing and task.vault is not None:
        declared = [key.key for key in planned]
        expected = lost_keys.find_expected_keys(task.describe_host(), missing, Placement(other_locations=declared))
        lost.update(expected.in_task)
    for key in planned:
        if KeyLocation.of_item(key.inspected.item).capabilities.holds_key_history:
            lost.update(_find_lost_identities(task, key, receipted))
    return differences.select_lost(task.vault, lost)


def _find_lost_identities(task: _Task, key: PlannedKey, receipted: dict[str, str]) -> dict[str, str]:
    """Return, by location, the IDs of the archived identities that an age identity file lacks."""
    expected = dict(receipted)
    if task.vault is not None:
        expected.update(lost_keys.find_expected_keys(task.describe_host(), [key.key]).in_task)
    identities = age_locations.select(expected, [location_notes.normalize(key.key)])
    present = {old["key_id"] for old in key.row["old"]} | {key.row["key_id"]}
    return {location: key_id for location, key_id in identities.items() if key_id not in present}


def explain_lost(task: _Task, lost: dict[str, str]) -> KeyopsError | None:
    """Return the error that names the lost keys and the command to recover them, or None if there is none."""
    if not lost:
        return None
    error = lost_keys.explain_loss(task.vault, task.host, task.inventory, lost)
    return lost_keys.prepend_advice(lost_keys.advise_merge(task.vault), error)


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
