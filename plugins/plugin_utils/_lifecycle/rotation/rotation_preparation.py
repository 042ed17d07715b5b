# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The preparation in applied_keys: generate, archive and certify successors, and renew certificates.

What can be known beforehand is checked first, in check mode too.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import IssuerRefused, KeyopsError
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import csr, key_archive, key_certificate, private_key
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_certificate import WaitingRow
from ....module_utils._protocol.step import AnyStep
from ..._ansible.host_reply import HostFailed
from ..._certificates import task_files
from ..._custody.archive import lost_keys
from ..._custody.owners import certified_names, declared_owners, former_owners
from ..._state.ledger import freeze_standing
from ..declaration.module_items import ModuleLists
from ..operations import archiving
from ..provisioning import first_certificates, item_mistakes
from ..provisioning.pass_results import PassOutcome
from ..provisioning.provisioning_pass import PassSettings, ProvisioningPass
from . import pending_orders, rotation_rows, rotation_steps, unrenewed_keys
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState

#: The modules whose operations call the host, in their order, and their steps.
_STEPS_BY_MODULE: dict[str, Collection[AnyStep]] = {
    "private_key": private_key.STEPS,
    "key_archive": key_archive.STEPS,
    "csr": csr.STEPS,
    "key_certificate": key_certificate.STEPS,
}
#: These refusals concern one key for good, so another successor would be archived.
_LASTING_REFUSALS = ("DestroyedRefused", "FrozenRefused", "SigningCertificateRefused", "SigningRegisterRefused")


def prepare(state: RotationState) -> None:
    """Prepare the successors, and renew the certificates of the keys that stay.

    A successor that is ready takes part too, since its CSR may have changed in the inventory.
    """
    _stop_takeovers(state)
    lists = {}
    for key in state.select(NextStep.CERTIFY, NextStep.PREPARE, NextStep.SWITCH):
        if state.progress.of(key.key).asked:
            _evaluate_tasks(state, key)
        elif key.key not in state.prepared:
            lists[key.key] = rotation_steps.build_lists(state, key)
    ready = [key.key for key in state.select(NextStep.SWITCH)]
    check_before_spending(state, lists, ready)
    keys = state.list_open(lists)
    if not keys:
        return

    planned = [state.planned[key] for key in keys]
    for key in planned:
        state.progress.of(key.key).is_optional = key.plan.is_optional
        if key.plan.withheld:
            messages.report(key.plan.withheld)
            state.progress.of(key.key).is_withheld = True
    state.prepared.update(keys)
    _correct_locations(state, planned)
    items = _concatenate([lists[key] for key in keys])
    abandoned = _find_abandoned_successors(state, planned)
    items["private_key"] = [
        {**item, "lost": "replace"} if item["key"] in abandoned else item for item in items["private_key"]
    ]
    old_items = state.items.list_outgoing_items(planned)

    last_module = [module for module in _STEPS_BY_MODULE if items[module]][-1]
    state.begin_step(keys, _STEPS_BY_MODULE[last_module])
    rotation_steps.attach_archive_facts(state, old_items, is_stable=True)
    outcome = _provision(state, items)
    for part in outcome.list_all():
        state.absorb(part)
    if outcome.fatal:
        raise HostFailed(outcome.fatal.build_result())
    _record_outcome(state, planned, outcome)

    # If an old key is refused, its successor is the remedy.
    rotation_steps.archive(state, old_items, skips_refused=True)
    state.end_step(keys)
    _renew_withheld(state, [key.key for key in planned if key.plan.step is not NextStep.CERTIFY])


def _renew_withheld(state: RotationState, replaced_keys: Collection[str]) -> None:
    """Renew the due certificates of the keys that stay after all, because their new successors show a loss."""
    withheld = [key.key for key in state.select(NextStep.CERTIFY) if key.plan.withheld and key.key in replaced_keys]
    for key in withheld:
        state.withdraw_order(key)
        state.progress.of(key).asked = None
        state.prepared.discard(key)
    if withheld:
        prepare(state)


def _stop_takeovers(state: RotationState) -> None:
    """Stop the keys that would be certified for another person, and those whose successors would.

    A certificate that a service uses, or that keeps its addresses, is still renewed; the run then fails at its end.
    """
    key_ids = {key.key: key.row["key_id"] for key in state.select(NextStep.CERTIFY)}
    key_ids.update({key.key: key.row["next_key_id"] for key in state.select(NextStep.PREPARE, NextStep.SWITCH)})
    existing = {key: key_id for key, key_id in key_ids.items() if key_id and key_id not in state.criteria.fresh_key_ids}
    takeovers = former_owners.find_takeovers(state.host.vault, state.host.name, existing, state.items.owned)
    for item in state.items.owned:
        takeover = takeovers.get(item.location)
        if takeover is None:
            continue
        planned = state.planned[item.location]
        if item.is_server or item.has_services or _keeps_addresses(state, planned):
            messages.report(takeover.describe())
        elif planned.plan.step is NextStep.CERTIFY:
            state.progress.fail(item.location, takeover.explain())
        else:
            state.progress.fail(item.location, takeover.explain_successor())


def _keeps_addresses(state: RotationState, key: PlannedKey) -> bool:
    requested = declared_owners.read_requested_names(state.items.get_declaration(key.key), has_owner=True).addresses
    leaf = key.row["leaf"]
    return bool(requested and leaf and requested == certified_names.read_certificate(bytes.fromhex(leaf)).addresses)


def _provision(state: RotationState, items: ModuleLists) -> PassOutcome:
    """Generate, archive and certify these items in one pass."""
    settings = PassSettings(
        state.items.archive_settings if items["key_archive"] else state.items.given_archive_settings,
        state.build_placement(),
        is_rotation=True,
        criteria=state.criteria,
    )
    return ProvisioningPass(state.host, state.connection, items, settings).run()


def _concatenate(lists: Sequence[ModuleLists]) -> ModuleLists:
    items: ModuleLists = {module: [] for module in (*_STEPS_BY_MODULE, "key_services")}
    for key_lists in lists:
        for module, module_items in key_lists.items():
            items[module] += module_items
    return items


def _evaluate_tasks(state: RotationState, key: PlannedKey) -> None:
    """Stop a key for which the tasks of an earlier round have provided no usable certificate."""
    if state.is_waiting_for_issuer(key.key) or key.plan.step is NextStep.SWITCH:
        return
    if pending_orders.stop_if_pending(state, key):
        return
    successor_problem = None if key.plan.step is NextStep.CERTIFY else key.row["problem"]
    problem = successor_problem or f"{key.inspected.item['certificate']} is unchanged"
    message = f"Its issuer left no usable certificate: {problem}. The old key stays in use"
    remedy = rotation_rows.get_problem_remedy(key.row)
    if not rotation_rows.awaits_next_order(key.row):
        remedy += offer("Get a valid certificate from the CA and run again", "repeat")
    state.progress.fail(key.key, IssuerRefused(message, remedy))


def check_before_spending(state: RotationState, lists: Mapping[str, ModuleLists], ready: Collection[str] = ()) -> None:
    """Stop the keys whose items, issuer, recovery groups or task files are known to be unusable.

    Args:
        ready: The keys whose successors have their certificates.
    """
    orders = []
    owners = {}
    for key, key_lists in lists.items():
        # A successor that is ready needs no issuer; key_certificate checks that if its CSR has changed.
        if key not in ready:
            for item in key_lists.get("key_certificate", ()):
                orders.append(item)
                owners[item["key"]] = key
    first_orders = [item for item in orders if _is_first_certificate(state, owners[item["key"]])]
    errors = first_certificates.find_policy_refusals(first_orders, state.host.policy, state.host.playbook_dir)
    errors.update(
        first_certificates.find_issuer_errors(orders, state.host.policy, state.host.playbook_dir, decrypt=True)
    )
    errors.update(first_certificates.find_unsupported_keys(orders, _concatenate(list(lists.values()))))
    state.fail_all(errors, owners)
    stopped = {owners[successor] for successor in errors}
    for key, key_lists in lists.items():
        if key not in ready and key not in stopped:
            mistakes = item_mistakes.find(key_lists, state.host.policy)
            state.fail_all(mistakes, dict.fromkeys(mistakes, key))

    archived = [key for key in lists if lists[key].get("key_archive")]
    _require(state, archived, lambda: archiving.require_usable(state.host, state.items.archive_settings))
    notify_tasks = state.params["notify_tasks"]
    if notify_tasks:
        _require(state, lists, partial(task_files.check_task_file, notify_tasks, "keyops_rotation_notify"))


def _is_first_certificate(state: RotationState, key: str) -> bool:
    """Return whether a key's successor gets its item's first certificate, outside the response to a compromise.

    key_certificate takes every successor's certificate for a renewal. It decides itself for a key that stays.
    """
    planned = state.planned[key]
    if state.criteria.compromised or planned.plan.step is NextStep.CERTIFY:
        return False
    return planned.row["not_after"] is None and planned.row["other_key_id"] is None


def _require(state: RotationState, keys: Collection[str], check: Callable[[], None]) -> None:
    """Run a check that these keys depend on, if there are any, and stop them if it fails."""
    if not keys:
        return
    try:
        check()
    except KeyopsError as error:
        for key in keys:
            state.progress.fail(key, error)


def _correct_locations(state: RotationState, planned: Collection[PlannedKey]) -> None:
    """Note where the keys are that the vault still expects at a successor's path, so that none is reported as lost.

    A run that was killed or overtaken between a switch and its notes leaves that, and so does a restored vault.
    """
    if state.host.vault is None:
        return
    successors = [key.row["next"] for key in planned]
    expected = lost_keys.find_expected_keys(state.host, successors)
    moved = {}
    for key in planned:
        locations = {old["key_id"]: old["key"] for old in key.row["old"]}
        key_id = key.row["key_id"] or ""
        locations[key_id] = KeyLocation.of_item(key.inspected.item).locate_key_in_use(key_id)
        expected_id = expected.in_task.get(key.row["next"])
        if expected_id in locations:
            moved[locations[expected_id]] = expected_id
    if moved and state.host.check_mode:
        state.vacated += [location for location, key_id in expected.on_host.items() if key_id in moved.values()]
    elif moved:
        lost_keys.record_locations(state.host.vault, state.host.name, moved, expected)


def _find_abandoned_successors(state: RotationState, planned: Collection[PlannedKey]) -> set[str]:
    """Return the locations of the frozen successors that the operator has moved away, as their error asks.

    They were never in use and cannot be recovered, so they are not reported as lost.
    """
    vault = state.host.vault
    if vault is None:
        return set()
    vacant = [key.row["next"] for key in planned if key.row["next_key_id"] is None]
    expected = lost_keys.find_expected_keys(state.host, vacant, state.build_placement()).in_task
    frozen = freeze_standing.find_frozen(vault, expected.values())
    return {location for location, key_id in expected.items() if key_id in frozen}


def _record_outcome(state: RotationState, planned: Sequence[PlannedKey], outcome: PassOutcome) -> None:
    """Record which keys have failed or are renewed, and which wait for an issuer's tasks."""
    progress = state.progress
    owners = {}
    for key in planned:
        owners[key.key] = key.key
        owners[key.row["next"]] = key.key
    for location, error in outcome.errors.items():
        key_location = owners.get(location, location)
        progress.fail(key_location, error if location == key_location else _explain_barred_successor(location, error))
    for row in outcome.generated.rows:
        if row["action"] == "created" and row["key_id"]:
            progress.fresh_key_ids.append(row["key_id"])

    for certified in outcome.certificate_rows:
        progress.of(owners[str(certified["key"])]).held = certified["held"]
    for waiting in outcome.waiting:
        key = state.planned[owners[str(waiting["key"])]]
        replaces = key.inspected.advice.get("renewal_id")
        order: WaitingRow = {**waiting, "declared_key": key.key, "renew": key.plan.needs_order, "replaces": replaces}
        progress.requests.waiting.append(order)
        progress.of(key.key).asked = state.connection.fingerprints[key.key]

    for key in planned:
        if progress.of(key.key).asked or pending_orders.stop_if_pending(state, key):
            continue
        if key.plan.step is NextStep.CERTIFY:
            state.mark_replaced(key.key, "renewed")
        elif state.host.check_mode:
            _predict_outcome(state, key, outcome)


def _explain_barred_successor(location: str, error: ErrorRow) -> ErrorRow:
    """Return a successor's error, with the way out if it shows that this key can never be archived."""
    if error["class"] not in _LASTING_REFUSALS or KeyLocation.parse(location).file is None:
        return error
    remedy = offer("move it to another directory", "move_file", path=location)
    cause = f"{error['message'].rstrip('.')}. This is a successor that is not in use yet"
    message = remedies.format_line(cause, remedy + ", and run again")
    return {
        "class": error["class"],
        "message": message,
        "remedies": remedies.list_steps([remedies.read(error), remedy]),
    }


def _predict_outcome(state: RotationState, key: PlannedKey, outcome: PassOutcome) -> None:
    """Record in check mode what would become of a key that is being rotated.

    A successor that keeps its CSR, and waits for the operator or for its next order, gets no outcome here: its
    inspection is still valid, so ``rotation_results.request_tasks`` treats it as in a real run.
    """
    if key.plan.step is NextStep.SWITCH:
        if key.key not in state.progress.shared:  # otherwise that depends on the other hosts
            state.mark_replaced(key.key, "rotated")
        return
    gets_csr = any(row["changed"] for row in outcome.request_rows if row["key"] == key.row["next"])
    is_prepared = key.row["next_key_id"] is not None and not gets_csr
    gets_certificate = any(row["changed"] for row in outcome.certificate_rows if row["key"] == key.row["next"])
    stays_refused = "verdict" in key.row and key.row["verdict"].is_less_usable and not gets_certificate
    if is_prepared and (stays_refused or state.needs_operator(key.key)):
        return
    state.predict_rotation(key.key)
    if state.progress.of(key.key).outcome == "waiting":
        remedy = offer("Run this without --check, and have your CA answer the CSR that it writes", "repeat")
        unrenewed_keys.report_waiting(state, key, remedy)
