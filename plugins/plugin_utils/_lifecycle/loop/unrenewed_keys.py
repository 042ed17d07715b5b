# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the problems of the declared keys that a run leaves as they are, although they need a person by now.

A plan's own messages are advice, because a plan may change while the run proceeds. These functions are called once the
run has nothing more to do for a key. An incident reports none of this, so that it can end.
"""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base import messages, remedies
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible import late_warnings, run_notes
from ..._certificates.due_reasons import Check
from ..._state.ledger import observed_standing
from ..rotation.actions import NextStep
from ..rotation.planned_keys import PlannedKey
from .world import World

#: The checks that only the operator's own input fails.
_REQUESTED = (Check.GENERATED_BEFORE, Check.ALGORITHM, Check.INSTALLED_BEFORE)
#: The advice that explains why a due key stays.
_OBSTACLES = ("renewal-would-not-help", "key-selected-by-id")


def report_left_out(world: World, key: PlannedKey, finding: str) -> None:
    """Report an overdue key of a run without renewals. A later call that renews takes that over."""
    remedy = offer(f"Run {APPLY.playbook}, and schedule it", "run", playbook="apply")
    message = Message("renewal-overdue", f"{key.key} is overdue for renewal: {finding}", remedy, key.key)
    late_warnings.report_unless_noted(_name_attempt(world, key.key), message, world.host.name)


def note_attempts(world: World, planned: Iterable[PlannedKey]) -> None:
    """Note the overdue keys that a run with renewals has planned."""
    for key in planned:
        if key.plan.is_overdue:
            run_notes.add(_name_attempt(world, key.key), "planned")


def report_waiting(world: World, key: PlannedKey, remedy: Remedy) -> None:
    """Report a key whose successor waits for a certificate from the operator, if it is overdue."""
    if key.plan.is_overdue and not world.criteria.compromised:
        obstacle = key.row["problem"] or "it needs a certificate"  # in check mode, there may be no successor yet
        cause = f"{key.key} is overdue: {key.plan.describe_reasons()}. Its successor waits: {obstacle}"
        messages.report(Message("renewal-overdue", escape_controls(cause), remedy, key.key))


def report_idle(world: World, key: PlannedKey, is_new: bool) -> None:
    """Report a key without a next step, if it is overdue or was asked for."""
    if world.is_incident or (is_new and world.host.check_mode):
        return
    problem = _explain_unrenewed(key)
    topic = f"renewal of {key.key} on {world.host.name}"
    if problem is None:
        if is_new:
            run_notes.add(topic, "done")
    elif not world.has_role:
        messages.report(problem)
    else:  # the run may yet renew it, if its CA has changed
        late_warnings.report_unless_noted(topic, problem, world.host.name)


def report_missing_certificates(world: World) -> None:
    """Report the keys whose items ask for a certificate that they lack, and that no issuer will provide."""
    if world.criteria.compromised:
        return
    for location in world.list_open(world.planned):
        key = world.planned[location]
        options = key.inspected.options
        will_exist = bool(key.row["key_id"]) or (world.scope.provides and not key.inspected.is_delivered)
        lacks_certificate = bool(options.certificate) and will_exist and not key.row["leaf"]
        has_other_work = key.plan.step is not NextStep.NONE or key.plan.problem is not None
        is_explained = has_other_work and (world.scope.renews or not key.row["key_id"])
        if not lacks_certificate or options.can_certify or is_explained:
            continue
        cause = f"{key.key}: {options.certificate} has no certificate of this key"
        if _has_had_certificate(world, key):
            remedy = offer("Install a certificate of the key", "certify", key=key.key) + ", or set request and issuer"
            messages.report(Message("certificate-lost", f"{cause}, although the key has had one", remedy, key.key))
        elif world.items.get_declaration(key.key).choose_issuer(world.params["issuer"]) is not False:
            messages.report(_explain_missing_issuer(key, cause))


def _has_had_certificate(world: World, key: PlannedKey) -> bool:
    if world.host.vault is None or not key.row["key_id"]:
        return False
    observed = observed_standing.find_key(world.host.vault, world.host.name, key.key)
    return key.row["key_id"] == (observed.certificate.key_id if observed.certificate else observed.certified_key)


def _explain_missing_issuer(key: PlannedKey, cause: str) -> Message:
    lacking = "issuer" if key.inspected.item["request"] else "request"
    text = "Set keyops_issuer or the item's issuer" if key.inspected.item["request"] else "Give it purpose and names"
    by_hand = offer("set issuer: false in its item", "set_option", key=key.key, option="issuer", value="false")
    remedy = f"{text}. To obtain the certificate yourself, " + by_hand
    return Message("certificate-not-installed", f"{cause}, and its item has no {lacking}", remedy, key.key)


def _explain_unrenewed(key: PlannedKey) -> Message | None:
    plan = key.plan
    obstacles = [message for message in plan.messages if message.id in _OBSTACLES]
    causes = [message.cause for message in obstacles]
    offered = [message.remedy for message in obstacles]
    if plan.problem:  # it fails only the next run, because this one has renewed the certificate
        causes.append(plan.problem.cause)
        offered.append(plan.problem.remedy)
    if not causes:
        return None

    cause = ". ".join(text.removesuffix(".") for text in causes)
    if plan.is_overdue:
        return Message("renewal-overdue", f"{cause}. It is overdue", _join(offered), key.key)
    is_ca = key.inspected.options.is_ca or key.row["usage"] == "certificate_signing"  # it changes only if it is named
    if not is_ca and any(reason.check in _REQUESTED for reason in plan.reasons):
        return Message("requested-renewal-not-done", cause, _join(offered), key.key)
    return None


def _join(offered: Iterable[Remedy]) -> Remedy:
    distinct = [remedy for remedy in dict.fromkeys(offered) if remedy.text]
    return Remedy(". ".join(remedy.text for remedy in distinct), tuple(remedies.list_steps(distinct)))


def _name_attempt(world: World, key: str) -> str:
    return f"attempt to renew {key} on {world.host.name}"
