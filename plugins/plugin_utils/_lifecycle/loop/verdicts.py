# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step EVALUATE: end the work on the keys that have no other move, and say what remains wrong with them.

A plan's problem removes no move. It is reported only here, because a plan may change while the run proceeds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import cast

from ....module_utils._base import algorithms, messages, remedies
from ....module_utils._base.errors import CertificateRefused, IssuerRefused, KeyopsError, RotationRefused, ServiceError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import build_successor_name
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.rotation import rotation_files
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.key_certificate import HeldRow
from ..._certificates import absent_cas, due_reasons, held_orders
from ..._custody.archive import lost_keys
from ..provisioning import unnamed_servers
from ..rotation import rotation_rows
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from . import facts, left_out, order_records, shared_keys, sightings, unrenewed_keys
from .details import Details
from .history import Event, Move, Place, Step
from .world import World


@dataclass(frozen=True)
class _Verdict:
    problem: KeyopsError | None = None
    details: Details = field(default_factory=Details)


def evaluate(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Stop these keys."""
    generated = world.history.list_generated()
    events = []
    for move in moves:
        planned = world.planned.get(move.key)
        verdict = _Verdict()
        if planned and world.scope.renews and not world.scope.only_rescues:
            verdict = _evaluate(world, planned, facts.is_new(world, planned, generated))
            if planned.row["key_id"]:
                verdict.details["not_after"] = world.inspections.rows[move.key]["not_after"]
        elif planned and not world.scope.renews:
            left_out.report_renewal(world, planned)
        error = verdict.problem.build_row() if verdict.problem else None
        events.append(Event(move, error=error, stops=True, details=verdict.details))
    if world.scope.renews and not world.scope.only_rescues:
        order_records.update(world, events)
    yield from events


def leave(key: str) -> Event:
    """Report a key that a concurrent run has changed, and return the event that stops it."""
    cause = f"another run has changed {key} meanwhile, so this run leaves it to that one"
    messages.report(Message("overtaken-by-another-run", cause, place=key))
    return Event(Move(key, Step.EVALUATE), stops=True, details=Details(outcome="overtaken", is_excused=True))


def _evaluate(world: World, planned: PlannedKey, is_new: bool) -> _Verdict:
    """Return the verdict of the first rule that applies."""
    key = planned.key
    plan = planned.plan
    details = world.history.read(key)
    if planned.row["key_id"] is None:
        return _evaluate_missing(world, planned)
    messages.report(*planned.messages)
    _report_unannounced_renewal(world, planned)
    if failed := world.history.find_failed_renewal(key):
        return _evaluate_failure(world, planned, failed)
    if plan.problem and (plan.is_urgent or not is_new):
        return _Verdict(plan.problem)
    if plan.step is NextStep.FINISH:
        return _evaluate_unfinished_switch(world, planned)

    renewals = [event for event in world.history.of(key, Step.PROVIDE, Step.ORDER) if event.move.level]
    held = renewals[-1].details.get("held") if renewals else None
    if held and held_orders.is_pending(held):
        return _evaluate_held_request(world, planned, held)
    if "postponement" in details:
        problem = shared_keys.evaluate_postponement(world, planned, Message.load(details["postponement"]))
        return _Verdict(problem, Details(outcome="waiting"))
    if plan.step is NextStep.NONE:
        unrenewed_keys.report_idle(world, planned, is_new)
        return _Verdict()
    if plan.step is NextStep.DISCARD:
        return _evaluate_kept_successor(planned)
    if is_new or not renewals:
        return _Verdict()
    return _evaluate_lacking_certificate(world, planned, renewals[-1])


def _evaluate_missing(world: World, planned: PlannedKey) -> _Verdict:
    """Judge a location without a key. The pass has dealt with it, unless the run generates no keys."""
    if world.history.of(planned.key, Step.PROVIDE):
        return _Verdict()
    messages.report(*planned.messages)
    if planned.inspected.is_delivered:
        return _Verdict()
    advice = lost_keys.advise_merge(world.host.vault)
    if planned.plan.problem:
        return _Verdict(lost_keys.prepend_advice(advice, planned.plan.problem) if advice else planned.plan.problem)
    remedy = Remedy(f"Generate it with {APPLY.playbook}", advice.steps)
    messages.report(Message("key-not-generated-yet", f"{advice.text}{planned.key} does not exist", remedy, planned.key))
    return _Verdict()


def _report_unannounced_renewal(world: World, planned: PlannedKey) -> None:
    """Report a TLS server that was renewed in this run or an earlier one, and whose item names no service."""
    if world.is_incident or not facts.is_unannounced(world, planned.key):  # an incident must be able to end
        return
    is_predicted = world.host.check_mode and world.history.read(planned.key).get("outcome") in ("renewed", "rotated")
    if is_predicted or (planned.row["has_replaced"] and planned.row["state"] != "switched"):
        messages.report(unnamed_servers.explain(planned.key))


def report_unknown_server(world: World, planned: PlannedKey) -> Details:
    """Report if nothing has told a key's server of its switch, and return that for the report of an incident."""
    if not facts.is_unannounced(world, planned.key):
        return Details()
    doubt = unnamed_servers.explain(planned.key, planned.replaces_stolen_key)
    messages.report(doubt)
    return Details(doubt=doubt.dump())


def _evaluate_failure(world: World, planned: PlannedKey, failed: Event) -> _Verdict:
    """Decide whether the failure of a key's renewal is only advice."""
    key = planned.key
    error = cast(ErrorRow, failed.error)
    excused = _Verdict(details=Details(is_excused=True))
    if failed.move.step is Step.ORDER:
        known = [
            event.key_id
            for event in world.history.of(key)
            if event.move.place is Place.IN_USE or event.move.step is Step.SWITCH
        ]
        if planned.row["key_id"] not in known:
            return _Verdict(details=leave(key).details)
        if absent_cas.NEEDED in error["message"] and _postpone_for_offline_ca(world, planned):
            return excused
    if planned.plan.is_optional and planned.row["order"] and failed.move.step in (Step.PROVIDE, Step.ORDER):
        cause = f"{key} keeps its valid certificate, because an order after an edit of its issuer has failed"
        remedy = Remedy("Correct the issuer, or wait for the next order", remedies.read(error).steps)
        messages.report(Message("renewal-is-due", escape_controls(f"{cause}: {error['message']}"), remedy, key))
        return excused
    return _Verdict()


def _postpone_for_offline_ca(world: World, planned: PlannedKey) -> bool:
    """Report a key that waits for an offline CA. Return False instead if it is named or lacks a usable certificate."""
    key = planned.key
    plan = planned.plan
    row = planned.row
    criteria = world.criteria
    is_named = str(row["key_id"]).startswith(tuple(criteria.key_ids))
    is_requested = is_named or (criteria.before is not None and plan.step is not NextStep.CERTIFY)
    is_renewal_requested = bool(due_reasons.select(plan.reasons, [due_reasons.Check.INSTALLED_BEFORE]))
    if is_requested or is_renewal_requested or plan.is_urgent or not row["not_after"]:
        return False
    cause = f"the certificate of {key} is due, and expires at {row['not_after']}. Its offline CA is needed now"
    remedy = absent_cas.offer_ceremony(world.host.inventory)
    if plan.is_overdue:
        cause = escape_controls(f"{world.host.name}: {cause}")
        messages.report(Message("overdue-offline-ca", cause, remedy, place=key.partition("?")[0]))
    else:
        messages.report(Message("renewal-awaits-offline-ca", escape_controls(cause), remedy, place=key))
    return True


def _evaluate_unfinished_switch(world: World, planned: PlannedKey) -> _Verdict:
    """Say why the old key stays. Later runs ask again whether the services have the new one."""
    key = planned.key
    confirmation = facts.read_confirmation(world, planned)
    if confirmation == "stopped":  # the old key can be restored if a service rejects the new one when it starts
        cause = f"{key}: its services are stopped, so the old key stays until they have run with the new one"
        messages.report(Message("stopped-service-keeps-old-key", cause, place=key))
        is_activated = any(
            event.move.place is Place.SUCCESSOR for event in world.history.of(key, Step.AGREE, Step.SWITCH)
        )
        return _Verdict(details=Details(outcome="rotated" if is_activated else "unobserved"))
    if confirmation == "doubtful":
        return _Verdict(details={**report_unknown_server(world, planned), "outcome": "unconfirmed"})
    if confirmation == "none" and world.host.check_mode:
        return _Verdict(details=Details(outcome="unobserved"))
    if confirmation == "none":
        remedy = offer("see the warnings above, and run again", "repeat")
        return _Verdict(ServiceError(f"{key}: its services were not notified of the new key", remedy))
    return _Verdict()


def _evaluate_held_request(world: World, planned: PlannedKey, held: HeldRow) -> _Verdict:
    """Let a key wait for the CA's approval of its request, or fail it if it cannot."""
    plan = planned.plan
    cause = ""
    if world.is_incident or plan.is_banned:
        cause = "the compromised key stays in use until then"
    elif world.host.check_mode:  # the CA was not asked, and may have approved the request
        cause = ""
    elif planned.row["not_after"] is None:
        cause = "its services have no certificate" if planned.key in world.items.served else ""
    elif plan.is_urgent or facts.is_overdue(planned):
        cause = plan.describe_reasons()
    if cause:
        return _Verdict(held_orders.explain_urgency(held, cause), Details(awaited_request=held["reference"]))
    return _Verdict(details=Details(outcome="waiting"))


def _evaluate_kept_successor(planned: PlannedKey) -> _Verdict:
    """Judge a key whose unusable successor the host has kept and named. That is a failure if the key cannot wait."""
    if not planned.plan.is_urgent:
        return _Verdict(details=Details(outcome="waiting"))
    row = planned.row
    kept = removal_reasons.explain_kept(row["next"], str(row["next_key_id"]), is_ca=False)
    remedy = offer(kept.remedy.text, "remove_file", path=row["next"])
    return _Verdict(
        RotationRefused(f"It is not replaced, although {planned.plan.describe_reasons()}. {kept.cause}", remedy)
    )


def _evaluate_lacking_certificate(world: World, planned: PlannedKey, latest: Event) -> _Verdict:
    """Judge a key whose ``latest`` move has left it, or its successor, without the certificate that it needs."""
    plan = planned.plan
    row = planned.row
    if latest.is_predicted and world.items.needs_operator(planned.key):
        return _evaluate_predicted_successor(world, planned)
    if latest.move.step is Step.ORDER:
        successor_problem = None if plan.step is NextStep.CERTIFY else row["problem"]
        problem = successor_problem or f"{planned.inspected.item['certificate']} is unchanged"
        remedy = rotation_rows.get_problem_remedy(row)
        if not rotation_rows.awaits_next_order(row):
            remedy += offer("Get a valid certificate from the CA and run again", "repeat")
        return _Verdict(
            IssuerRefused(f"Its issuer left no usable certificate: {problem}. The old key stays in use", remedy)
        )

    if "verdict" in row or plan.is_urgent:
        cause = f"There is no usable certificate: {row['problem']}. The old key stays in use"
        if plan.is_urgent:
            cause += f", although {plan.describe_reasons()}"
        remedy = rotation_rows.get_problem_remedy(row)
        if not rotation_rows.awaits_next_order(row):
            remedy += _offer_certification("Get a valid certificate and run again", planned)
        return _Verdict(CertificateRefused(cause, remedy))

    remedy = _offer_certification("Save the CA's reply to its CSR there, and run again", planned)
    if sightings.is_rolled_back(world, row):
        cause = f"Its last change was rolled back, and its successor waits: {row['problem']}"
        return _Verdict(CertificateRefused(cause, remedy))
    instruction = escape_controls(
        f"{world.host.name}: the successor of {planned.key} waits: {row['problem']}. {remedy}"
    )
    world.host.show(instruction)
    unrenewed_keys.report_waiting(world, planned, remedy)
    return _Verdict(details=Details(outcome="waiting", instruction=instruction, remedies=list(remedy.steps)))


def _evaluate_predicted_successor(world: World, planned: PlannedKey) -> _Verdict:
    """Judge in check mode a key whose successor would need a certificate from the operator."""
    plan = planned.plan
    if plan.is_urgent:
        remedy = offer("Run this without --check, and then get a certificate for the successor's CSR", "repeat")
        cause = f"The old key would stay in use, although {plan.describe_reasons()}, because it has no issuer"
        return _Verdict(CertificateRefused(cause, remedy))
    remedy = offer("Run this without --check, and have your CA answer the CSR that it writes", "repeat")
    unrenewed_keys.report_waiting(world, planned, remedy)
    return _Verdict(details=Details(outcome="waiting"))


def _offer_certification(text: str, planned: PlannedKey) -> Remedy:
    """Return the remedy for a successor that needs a certificate from the operator."""
    item = planned.inspected.item
    if not item["request"]:
        # Not offered to programs: only a person can choose the subject.
        return Remedy(
            "Its item has no request, so it has no CSR. Add request, or save a certificate there; then run again"
        )
    request = build_successor_name(rotation_files.build_base_path(item, "request"))
    text += f". The CSR to submit is {request}"
    if algorithms.cannot_sign(item["algorithm"] or planned.row["algorithm"] or ""):
        text += ". This key cannot sign its CSR, which most CAs refuse; the issuer authority certifies such keys"
    certificate = build_successor_name(rotation_files.build_base_path(item, "certificate"))
    return offer(text, "certify", request=request, certificate=certificate)
