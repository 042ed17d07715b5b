# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan one key: all that a run will do with it. ``plan_key`` is pure, and does not know which playbook runs.

It applies two lists of checks. Those of the *issuance* (``Check`` in due_reasons.py) say why a key or its certificate
is due, and lead to one next step (issuance_steps.py). Those of the *upkeep*, below, apply in every state.

| the key                                       | upkeep                     | next step                     |
|-----------------------------------------------|----------------------------|-------------------------------|
| is new                                        | GENERATE, ARCHIVE, REQUEST |                               |
| has vanished                                  | REPORT_LOSS                |                               |
| has vanished, was banned or has lost: replace | GENERATE, ARCHIVE, REQUEST |                               |
| the same, but a successor remains             | GENERATE, ARCHIVE          | those of the successor        |
| was delivered to its owner, and removed       |                            |                               |
| has state: absent                             | REMOVE                     |                               |
| is not due, or has no certificate yet         | PROTECT, ARCHIVE, REQUEST  |                               |
| stays, and its certificate is due             | PROTECT, ARCHIVE           | CERTIFY                       |
| is due or banned, or has a successor          | PROTECT, ARCHIVE           | PREPARE, SWITCH or DISCARD    |
| has replaced its predecessor                  | PROTECT, ARCHIVE, REQUEST  | FINISH                        |
| is due, and cannot proceed                    | PROTECT, ARCHIVE           | none; the plan has a problem  |

Each key that is to exist also has SERVE. A next step orders a certificate with the item's present names, so REQUEST
would order a second one. A key is planned again after each step, so a due key goes from PREPARE to SWITCH and FINISH.

A run's ``Scope`` (actions.py) removes the actions that it does not allow. Without renewals, no key counts as due.
predecessor_plans.py plans the old keys.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace

from ..._certificates.due_reasons import Check
from ..._certificates.key_facts import Criteria, HostFacts, KeyOptions, VaultFacts
from . import actions, issuance_steps
from .actions import KeyPlan, NextStep, Scope, Upkeep, UpkeepStep

_UpkeepCheck = Callable[[KeyPlan, KeyOptions, HostFacts, VaultFacts], Upkeep | None]


def plan_key(
    options: KeyOptions, host: HostFacts, vault: VaultFacts, criteria: Criteria, scope: Scope = actions.ROTATE
) -> KeyPlan:
    """Return the state of one key, and the actions that the run takes for it."""
    plan = issuance_steps.plan_issuance(options, host, vault, criteria)
    if host.is_delivered:
        return plan
    if host.key_id is None:
        return _plan_missing_key(plan, options, host, vault, scope) if scope.keeps_up else plan

    if not scope.renews:
        plan = replace(plan, step=NextStep.NONE, problem=None, messages=(), withheld=None)
    elif scope.allows(UpkeepStep.REQUEST) and _lacks_only_certificate(plan):
        plan = replace(plan, step=NextStep.NONE, is_first=True)
    found = [upkeep for check in _UPKEEP_CHECKS if (upkeep := check(plan, options, host, vault))]
    return replace(
        plan,
        upkeep=tuple(upkeep for upkeep in found if scope.allows(upkeep.step)),
        left_out=tuple(upkeep for upkeep in found if upkeep.finding and not scope.allows(upkeep.step)),
    )


def plan_unexamined_item(is_absent: bool, is_pattern: bool, scope: Scope) -> tuple[UpkeepStep, ...]:
    """Return the upkeep of an item for which the observation has no key.

    That is an item with ``state: absent`` or ``match``, or one whose key could not be inspected. The operations then
    replace that key for ``regenerate``, or name the cause.
    """
    steps: Iterable[UpkeepStep] = (UpkeepStep.GENERATE, *_AFTER_GENERATION)
    if is_absent:
        steps = [UpkeepStep.REMOVE]
    elif is_pattern:
        steps = [UpkeepStep.ARCHIVE]
    return tuple(filter(scope.allows, steps))


def _plan_missing_key(plan: KeyPlan, options: KeyOptions, host: HostFacts, vault: VaultFacts, scope: Scope) -> KeyPlan:
    """Plan a location without a key. Only the generation knows whether the vault expects an archived key there."""
    is_requested = options.replaces_lost or (options.is_always_regenerated and scope.allows(UpkeepStep.REGENERATE))
    # The CSR of a staged key is that of the new key, and no trace of a former one.
    may_generate = plan.problem is None or is_requested or vault.was_banned or host.is_staged
    if may_generate:
        plan = replace(plan, problem=None)
        first = Upkeep(UpkeepStep.GENERATE, "it does not exist")
    else:
        first = Upkeep(UpkeepStep.REPORT_LOSS)
    further: Iterable[UpkeepStep] = _AFTER_GENERATION
    if may_generate and host.successor and scope.renews:
        # A switch needs a key to replace. The run then goes on with the successor, so only that needs a certificate.
        further = [UpkeepStep.ARCHIVE]
    return replace(plan, upkeep=(first, *map(Upkeep, further)), is_first=True)


def _lacks_only_certificate(plan: KeyPlan) -> bool:
    return plan.step is NextStep.CERTIFY and all(reason.check is Check.UNCERTIFIED for reason in plan.reasons)


def _check_permissions(plan: KeyPlan, _options: KeyOptions, host: HostFacts, _vault: VaultFacts) -> Upkeep | None:
    """A key that is on its way out is touched only for a known difference, and a banned one not at all."""
    finding = "its file lacks the mode, owner, group or passphrase of its item" if host.has_other_protection else ""
    if plan.may_not_match_item and (plan.is_banned or not finding):
        return None
    return Upkeep(UpkeepStep.PROTECT, finding)


def _check_archive(plan: KeyPlan, options: KeyOptions, host: HostFacts, vault: VaultFacts) -> Upkeep | None:
    """The issuance archives a key itself before it replaces it."""
    if not options.is_archived or plan.step in actions.REPLACING_STEPS:
        return None
    is_unarchived = plan.step is NextStep.NONE and not (vault.has_record or host.has_receipt)
    return Upkeep(UpkeepStep.ARCHIVE, "it is not archived" if is_unarchived else "")


def _check_request(plan: KeyPlan, _options: KeyOptions, host: HostFacts, _vault: VaultFacts) -> Upkeep | None:
    """The CSR and the certificate must have the item's names, unless a next step is to order them."""
    if plan.is_first:
        return Upkeep(UpkeepStep.REQUEST, "it has no certificate")
    orders_nothing = plan.step is NextStep.NONE or (plan.step is NextStep.FINISH and not plan.reasons)
    if plan.problem or not orders_nothing:
        return None
    return Upkeep(UpkeepStep.REQUEST, host.request_difference)


def _check_services(plan: KeyPlan, _options: KeyOptions, host: HostFacts, _vault: VaultFacts) -> Upkeep | None:
    """The copies of the certificate must be current, and the services must have loaded the files."""
    is_outdated = host.has_outdated_services and plan.step is NextStep.NONE
    return Upkeep(UpkeepStep.SERVE, "its copies or services are out of date" if is_outdated else "")


_UPKEEP_CHECKS: tuple[_UpkeepCheck, ...] = (_check_permissions, _check_archive, _check_request, _check_services)
_AFTER_GENERATION = (UpkeepStep.ARCHIVE, UpkeepStep.REQUEST, UpkeepStep.SERVE)
