# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The first step of applied_keys: observe a host with one call, and plan its keys."""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._base import messages, remedies
from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.errors import OwnerRefused, RotationRefused
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol import key_export_info, key_services
from ....module_utils._protocol.applied_keys import CERTIFICATES
from ..._ansible.failures import Failure
from ..._certificates import ca_lineages, due_dates, expiring_cas
from ..._custody.owners import declared_owners
from ..._state.ledger import certificate_standing, observed_standing, standing
from ..._state.vault.open import EmptyVault
from ..operations.batch_steps import Inspection
from ..provisioning import issuer_upkeep
from . import left_out, offline_cas, planned_keys, rotation_peers, undeclared_certificates
from .actions import BUSY_STEPS, NextStep
from .planned_keys import PlannedKey
from .rotation_peers import Peers
from .rotation_state import RotationState

_ServiceInspection = Inspection[key_services.UpdateReply, key_services.Row]
_ExportInspection = Inspection[None, key_export_info.Row]


def survey(state: RotationState, peers: Peers) -> None:
    """Inspect and plan the keys that the run has not stopped."""
    services = None
    exports = None
    if state.list_open():
        standing.require_in_service(state.host.vault, state.host.name)
        if state.scope.renews:
            _inspect_issuers(state)
        if not state.is_upkeep_due:  # before the host is contacted, since it may be down
            renew_crls(state, peers)
        if not state.criteria.compromised:
            _stop_departed(state)  # before the inspection, because the owner may have taken their card
        services = _attach_services(state)
        exports = _attach_exports(state)
    undeclared = undeclared_certificates.find(state)
    absent = left_out.list_absent_files(state)
    existing = _inspect_with_other_keys(state, {**undeclared, **dict.fromkeys(absent, "")})
    undeclared_certificates.report(state, undeclared, existing)
    if services:
        _read_services(state, services)
    if exports:
        _note_delivered(state, exports)
    if state.progress.is_first and state.criteria.compromised:
        _excuse_unreadable(state)
    _evaluate_refusals(state)

    if not state.progress.is_first:
        _compare_with_peers(state, peers)

    keys = state.list_open()
    unsettled = [key for key in keys if not state.progress.of(key).is_replaced]
    rows = [state.inspections.rows[key] for key in unsettled]
    if state.scope.renews:
        state.advice = planned_keys.ask_acme_servers(state.list_items(unsettled), rows, state.criteria.now)

    state.plan(keys)
    _note_cleared(state)
    offline_cas.postpone_renewals(state)
    for key in keys:
        if state.progress.is_first and not _is_affected(state, state.planned[key]):
            _exclude(state, key)
        elif _was_renewed_by_tasks(state, state.planned[key]):
            state.mark_replaced(key, "renewed")
    if state.criteria.compromised:
        _stop_departed(state)
    _check_service_files(state)
    left_out.report_upkeep(state, [key for key in absent if key in existing])


def _note_cleared(state: RotationState) -> None:
    """Keep what the vault says about the keys with services, for a restore during which it fails."""
    if state.host.vault is None:
        return
    for key in state.items.served.keys() & state.planned.keys():
        planned = state.planned[key]
        key_id, leaf = planned.row["key_id"], planned.row["leaf"]
        if key_id and not planned.plan.is_banned:
            state.cleared[key_id] = [leaf] if leaf and not planned.inspected.revocation else []


def _inspect_with_other_keys(state: RotationState, certificate_paths: dict[str, str]) -> dict[str, str]:
    """Inspect the open keys, and return from the same call the certificates of those other keys that exist."""
    if not certificate_paths:
        state.inspect(state.list_open())
        return {}
    others = state.connection.attach(CERTIFICATES, certificate_paths, [], is_stable=True)
    state.inspect(state.list_open())
    reply = others.detach() or state.connection.call(CERTIFICATES, certificate_paths, keys=[])
    return reply.relay


def _stop_departed(state: RotationState) -> None:
    """Stop the keys of owners who have left.

    That is a failure if a key was named or stolen, has services, or is a server's and needs a new certificate.
    """
    open_keys = set(state.list_open())
    items = [item for item in state.items.owned if item.location in open_keys]
    for item, person in declared_owners.find_departed(state.host.vault, items).items():
        message = declared_owners.explain_departure(item, person)
        if state.scope.renews and _is_needed(state, item):
            state.progress.fail(item.location, OwnerRefused(message.cause, message.remedy))
        else:
            messages.report(message)
        _exclude(state, item.location)


def _is_needed(state: RotationState, item: declared_owners.OwnedItem) -> bool:
    if state.params["only"] or state.criteria.compromised or item.has_services:
        return True
    return item.is_server and _needs_certificate(state, item.location)


def _needs_certificate(state: RotationState, key: str) -> bool:
    """Return whether the certificate with which a run last saw a key is due or revoked."""
    vault = state.host.vault
    if vault is None:
        return False
    certificate = observed_standing.find_key(vault, state.host.name, key).certificate
    if certificate is None:
        return False
    start = times.parse(certificate.not_before)
    end = times.parse(certificate.not_after)
    is_due = due_dates.compute_due_time(start, end, state.criteria.ahead) <= state.criteria.now
    return is_due or bool(certificate_standing.find_revoked(vault, [certificate]))


def _list_issuers(state: RotationState) -> dict[str, issuer_upkeep.IssuerOption]:
    """Return, by key, the issuers that exist."""
    issuers = {key: state.items.get_issuer(key) for key in state.items.rotated if key not in state.awaiting_ca}
    return {key: issuer for key, issuer in issuers.items() if issuer}


def _inspect_issuers(state: RotationState) -> None:
    state.issuers = issuer_upkeep.inspect(_list_issuers(state), state.host.playbook_dir, state.criteria.now)


def renew_crls(state: RotationState, peers: Peers) -> None:
    """Renew the CRLs of the CAs on the controller, in the first task of a run that is no incident."""
    if not (state.progress.is_first and state.scope.renews) or state.criteria.compromised:
        return
    host = state.host
    issuers = state.issuers
    issuer_upkeep.renew_crls(issuers, _list_issuers(state), host.vault, host.playbook_dir, host.check_mode, peers.scope)
    expiring_cas.report(issuers.advice)
    for certificate, error in issuers.errors.items():
        if not (host.check_mode and ca_lineages.has_overdue_renewal(ca_lineages.name_ca("", certificate))):
            state.progress.errors[certificate] = error
    state.progress.crls = issuers.needs_task
    for line in issuers.describe_renewals(host.check_mode):
        state.changed = True
        host.show(line)


def _attach_services(state: RotationState) -> _ServiceInspection | None:
    """Have the first call for a key's pass also report on its services, if there are any."""
    served = [item for key, item in state.items.served.items() if not state.progress.of(key).is_stopped]
    if not state.progress.is_first:
        served = [item for item in served if item["key"] in state.progress.reopened]
    if not served:
        return None
    return state.connection.attach(key_services.UPDATE, None, served, is_stable=True, predicting=True)


def _attach_exports(state: RotationState) -> _ExportInspection | None:
    """Have the run's first call also report on the keys that are delivered to their owners, if there are any."""
    exports = [item for item in state.params["exports"] if item["key"] in state.items.rotated]
    are_kept = state.scope.keeps_up and state.params["keeps_delivered"]
    if are_kept or not (state.progress.is_first and exports):
        return None
    return state.connection.attach(key_export_info.DEFAULT, None, exports, is_stable=True)


def _read_services(state: RotationState, inspection: _ServiceInspection) -> None:
    """Keep the host's report on the services. Without one, none of their keys is renewed."""
    failure = inspection.failure
    reply = inspection.detach()
    if failure and not state.scope.renews:  # their notification reports it
        state.progress.outdated = list(state.items.served)
    elif failure:
        for key in state.progress.reopened or state.items.served:
            state.progress.fail(key, Failure.of_error(failure).build_row())
    elif reply:
        state.service_rows = {row["key"]: row for row in reply.results}
        if state.progress.is_first and not reply.relay["current"]:
            state.progress.outdated = list(state.service_rows)


def _check_service_files(state: RotationState) -> None:
    """Stop the keys that are about to change, and whose copies could not be written or whose services not verified."""
    for planned in state.select(NextStep.CERTIFY, NextStep.PREPARE, NextStep.SWITCH, NextStep.DISCARD):
        row = state.service_rows.get(planned.key)
        if row and row["error"]:
            state.progress.fail(planned.key, row["error"])


def _excuse_unreadable(state: RotationState) -> None:
    """In an incident, only warn of the keys that cannot be inspected. Its own search reports any stolen one."""
    for key, progress in state.progress.keys.items():
        row = state.service_rows.get(key)
        is_served_stolen = row is not None and row["old_key_id"] in state.criteria.compromised
        if progress.error and key not in state.inspections.rows and not is_served_stolen:
            cause = f"{key} is left as it is: {progress.error['message']}"
            messages.report(Message("key-skipped-in-incident", cause, remedies.read(progress.error), place=key))
            progress.error = None
            _exclude(state, key)


def _evaluate_refusals(state: RotationState) -> None:
    """Stop the keys whose issuer's tasks have failed. Report no failure if another run has replaced the key."""
    first_key_ids = {row["key"]: row["key_id"] for row in state.progress.results}
    for key in state.list_open():
        refusal = state.progress.of(key).refusal
        if not refusal or offline_cas.is_waiting(state, key):
            continue
        if state.inspections.rows[key]["key_id"] == first_key_ids[key]:
            state.progress.fail(key, state.progress.of(key).explain_refusal())
        else:
            state.leave(key)


def _note_delivered(state: RotationState, inspection: _ExportInspection) -> None:
    failure = inspection.failure
    reply = inspection.detach()
    if failure and state.is_upkeep_due:  # a delivered key would be generated again
        raise failure
    if failure:
        cause = f"keyops_exports: delivered keys may be reported as missing: {failure.cause}"
        messages.report(Message("deliveries-not-inspected", cause, failure.remedy))
    elif reply:
        for row in reply.results:
            if row["state"] == "delivered":
                state.progress.of(row["key"]).outcome = "delivered"


def _is_affected(state: RotationState, planned: PlannedKey) -> bool:
    """Return whether the run applies to a key. In an incident, it does only if a stolen key is involved."""
    if not state.criteria.compromised:
        return True
    row = planned.row
    key_ids = [row["key_id"], row["next_key_id"], row["old_key_id"], row["other_key_id"]]
    key_ids += [old["key_id"] for old in row["old"]]
    if planned.key in state.service_rows:
        key_ids.append(state.service_rows[planned.key]["old_key_id"])
    return not state.criteria.compromised.isdisjoint(key_ids)


def _exclude(state: RotationState, key: str) -> None:
    state.progress.of(key).is_stopped = True
    state.progress.outdated = [other for other in state.progress.outdated if other != key]


def _was_renewed_by_tasks(state: RotationState, planned: PlannedKey) -> bool:
    """Return whether the tasks of the last round have installed a certificate for the key in use."""
    progress = state.progress.of(planned.key)
    if progress.asked is None or progress.is_replaced:
        return False
    stays_in_use = planned.row["state"] == "current" or progress.is_withheld or progress.postponement is not None
    return stays_in_use and state.connection.fingerprints[planned.key] != progress.asked


def must_wait(state: RotationState, peers: Peers) -> bool:
    """Return whether the run's first task must change nothing: it needs the other hosts' results, or a new vault."""
    progress = state.progress
    if not progress.is_first:
        return False
    if not peers.exist:
        _require_known_key_ids(state, peers)

    has_work = bool(state.select(*BUSY_STEPS))
    progress.requests.creates_vault = (
        has_work and isinstance(state.host.vault, EmptyVault) and not state.host.check_mode
    )
    needs_peers = not all(progress.key_ids.values()) or bool(_list_unarchived_decryption_keys(state))
    return progress.requests.creates_vault or (needs_peers and peers.exist)


def _list_unarchived_decryption_keys(state: RotationState) -> list[str]:
    """Return the IDs of the keys that were found due, and whose copies on other hosts the vault cannot know."""
    key_ids = []
    for row in state.progress.results:
        key = row["key"]
        if row["state"] != "due" or row["usage"] not in NONSIGNING or state.progress.of(key).is_stopped:
            continue
        is_in_vault = state.items.is_archived(key) and key not in state.progress.unrecorded
        item = state.items.rotated[key]
        if not (is_in_vault or item["split_shared"] or item["shared_hsm"]):
            key_ids.append(str(row["key_id"]))
    return key_ids


def _compare_with_peers(state: RotationState, peers: Peers) -> None:
    """Refuse key IDs that no host knows, and find the other hosts' copies of the due keys that are not archived."""
    _require_known_key_ids(state, peers)
    key_ids = _list_unarchived_decryption_keys(state)
    if key_ids:
        state.sharers = rotation_peers.find_sharers(key_ids, peers)
    if key_ids and peers.has_later_batches and not peers.are_sharers_in_batch():
        _refuse_uncompared(state, key_ids, peers)


def _refuse_uncompared(state: RotationState, key_ids: Collection[str], peers: Peers) -> None:
    """Stop the decryption keys that a host of a later batch may share. In the user's own play, only warn."""
    for row in state.progress.results:
        # A key that is archived in this run is in the vault by the time of a later batch, which then refuses.
        if row["key_id"] not in key_ids or state.items.is_archived(row["key"]):
            continue
        key = row["key"]
        cause = f"{key} is not archived, so it is unknown whether a host of a later batch decrypts with it too"
        remedy = "Rotate it without batches, or set split_shared: true to give this host its own key"
        if peers.has_own_serial:
            messages.report(Message("sharers-not-compared", cause, Remedy(remedy), place=key))
        else:
            state.progress.fail(key, RotationRefused(f"{cause}. {remedy}"))


def _require_known_key_ids(state: RotationState, peers: Peers) -> None:
    own_key_ids = [row["key_id"] for row in state.progress.results if row["key_id"]]
    rotation_peers.require_known_key_ids(state.progress.key_ids, own_key_ids, peers)


def show_plans(state: RotationState) -> None:
    """Print what is to be done with each key and why, once per run."""
    for key in state.list_open(state.planned):
        plan = state.planned[key].plan
        progress = state.progress.of(key)
        if plan.step is NextStep.NONE or progress.is_shown:
            continue
        progress.is_shown = True
        reasons = plan.describe_reasons() or "an earlier run has started that"
        state.host.show(escape_controls(f"{state.host.name}: {key} is to be {plan.step.value}: {reasons}"))
