# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the next step of a key's issuance from the checks that it has failed, or say why it cannot proceed.

- Facts alone determine the plan, so a killed run or a repeated command rotates no key twice: a command names the ID of
  the key to replace, or a time before which keys were generated or certificates were installed.
- A rotation that has started is finished, even if its reason no longer applies.
- A CA's key is replaced only if it is named, banned or revoked; its age and algorithm cause a warning.
- A defect of a key's archive is only reported: the host still has the key, so the operator chooses the remedy.
- What happens to a CA exposes no key below it, so only their certificates become due.
- A key's age comes from its records. Its file's time counts only if it has none.
- A successor that existed when its key was stolen may have been stolen with it, and is never activated.
- A successor whose certificate is less usable than the one in use waits for another (reorders.py).
- A key on a token that undeclared hosts use is not replaced, but its certificate is still renewed.
- So is that of a key whose location could not select a successor. If the key is due, the plan names what to change.
- So is that of a decryption key whose successor could not be archived, or that an unknown host may use.
- So is that of a key whose switch the host would refuse, or whose successor would be less usable (key_losses.py).
- A pair that cannot be renamed keeps its key, which fails the run only if the key itself is due. A banned key is
  replaced despite a hard link.
- Another tool's certificate stays, with its key, if its clients could reject the declared one.
- A key whose token can neither copy nor relabel gets no successor. It fails unless only its certificate is due.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from dataclasses import dataclass, replace

from ....module_utils._base import remedies
from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import (
    CertificateRefused,
    KeyLost,
    KeyopsError,
    OptionError,
    RotationRefused,
)
from ....module_utils._base.formats import clocks
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.key_rotation import HARD_LINK
from ..._certificates import absent_cas, due_reasons, placeholders, reorders
from ..._certificates.due_reasons import Check, Reason
from ..._certificates.key_facts import (
    Criteria,
    HostFacts,
    InstalledCertificate,
    KeyFacts,
    KeyOptions,
    Successor,
    SuppliedCertificate,
    VaultFacts,
)
from ..._state.ledger import presence
from ..._state.ledger.archive_defects import ArchiveDefect
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.commands import format_rotation_option
from ..declaration import unarchivable_keys
from . import key_losses
from .actions import REPLACING_STEPS, KeyPlan, NextStep

SHARING_PAGE = "docs/reference/apply.md, Keys that hosts share"
_RENEW_IN_RUNS = "Give its item a request and an issuer. Or submit its CSR to your CA, "
#: The checks with which the operator asks for another key.
_REQUESTED_REPLACEMENTS = (Check.NAMED, Check.GENERATED_BEFORE, Check.ALGORITHM)


@dataclass(frozen=True)
class _Defects:
    """What is wrong with an existing key.

    Attributes:
        of_key: The reasons to replace the key.
        of_certificate: The reasons to renew its certificate.
        is_unusable: The key is banned, or its own certificate is revoked, so it never gets another certificate.
    """

    of_key: list[Reason]
    of_certificate: list[Reason]
    is_unusable: bool


def plan_issuance(options: KeyOptions, host: HostFacts, vault: VaultFacts, criteria: Criteria) -> KeyPlan:
    """Return the state and the next step of one key."""
    if host.key_id is None:
        return _plan_delivered_key(options, criteria) if host.is_delivered else _plan_missing_key(options, host)

    key = KeyFacts(
        options,
        host.key_id,
        host.algorithm,
        host.usage,
        generated=vault.generated or host.file_time,
        is_banned=_find_ban_time(host, vault, criteria) is not None,
        archive_defect=vault.archive_defect,
        certificate=host.certificate,
    )
    reasons = due_reasons.find(key, criteria)
    plan = _choose_step(key, reasons, host, vault, criteria)
    plan = key_losses.withhold(plan, options, host, criteria.now)
    plan = _keep_foreign_certificate(plan, options, host, criteria)
    if plan.step in REPLACING_STEPS:
        return plan
    unrecoverable = due_reasons.select(reasons, due_reasons.UNRECOVERABLE)
    return plan.add_messages(*(_describe_unrecoverable(key, reason) for reason in unrecoverable))


def _keep_foreign_certificate(plan: KeyPlan, options: KeyOptions, host: HostFacts, criteria: Criteria) -> KeyPlan:
    """Return the plan without its step if foreign_certificates.py objects. Naming the key gives up surplus names."""
    certificate = host.certificate
    if certificate is None or certificate.foreign is None:
        return plan
    if plan.is_banned or certificate.revocation or host.is_switched or criteria.compromised:
        return plan
    if certificate.foreign.unrequested and plan.reasons:
        return plan.add_messages(certificate.foreign.unrequested)
    requests = [Check.NAMED, Check.INSTALLED_BEFORE] if options.is_selected else [Check.NAMED]
    is_named = bool(due_reasons.select(plan.reasons, requests))
    lost = None if is_named else certificate.foreign.lost
    objection = certificate.foreign.other_ca or lost
    if objection is None:
        return plan
    if lost and lost is not objection:  # after ``issuer: false``, which ends the first, the names are only advice
        plan = plan.add_messages(lost)
    if plan.step is NextStep.NONE:
        return plan.add_messages(objection)
    refusal = replace(objection, cause=f"{objection.cause}. It is not replaced, although {plan.describe_reasons()}")
    problem = (refusal if plan.reasons else objection).build_error(RotationRefused)
    kept = replace(plan, state="due", step=NextStep.NONE, renews_successor=False, problem=problem)
    return replace(kept, renewable_reasons=())


def _describe_unrecoverable(key: KeyFacts, reason: Reason) -> Message:
    text = f"To replace it, run {APPLY.name} with {format_rotation_option(key.key_id)}"
    remedy = offer(text, "replace_key", key_id=key.key_id)
    if key.archive_defect is ArchiveDefect.WRITTEN_OFF:
        remedy = offer(f"Run {APPLY.playbook}, which archives it for today's agents", "run", playbook="apply")
    cause = f"{key.options.key} is in use, but cannot be recovered: {reason.text}"
    remedy += ". If it needs no archive, set archive: false in its item"
    return Message("unrecoverable-key-in-use", cause, remedy, place=key.options.key, key_id=key.key_id)


def _choose_step(
    key: KeyFacts, reasons: list[Reason], host: HostFacts, vault: VaultFacts, criteria: Criteria
) -> KeyPlan:
    """Plan an existing key from the checks that it has failed. The first rule that applies decides.

    1. A key that has been switched only needs its rotation finished, and a stolen predecessor is left for removal.
    2. A certificate that the operator has supplied is installed.
    3. A key that cannot have a successor, or must not be replaced on its token, gets at most a new certificate.
    4. A rotation that has started continues.
    5. Any other key is left as it is, certified again or rotated.
    """
    options = key.options
    defects = _sort_reasons(key, reasons, host)
    plan = _build_idle_plan(key, defects, host, criteria.now)

    if host.is_switched:  # 1
        return replace(plan, state="switched", step=NextStep.FINISH)
    if host.is_predecessor and host.key_id in criteria.compromised and not host.successor:
        return KeyPlan("current", generated=key.generated)  # predecessor_plans.py has it removed
    if host.supplied and not options.can_certify and all(reason.futility for reason in defects.of_key):  # 2
        without_supplied = _choose_step(key, reasons, replace(host, supplied=None), vault, criteria)
        return _plan_supplied(without_supplied, options, host.supplied, host.certificate, criteria.now)
    location = KeyLocation.parse(options.key)
    if not location.kind.can_rename(location.text):  # 3
        return _plan_key_selected_by_id(plan, options, host, defects.of_key, defects.is_unusable, criteria)
    if host.has_fixed_name:
        return _plan_key_with_fixed_name(plan, options, host, defects.of_key)
    if vault.token_refusal:
        return _plan_key_on_shared_token(plan, options, vault.token_refusal)
    if host.successor:  # 4
        return _plan_successor(plan, options, host, host.successor, vault, criteria)
    return _plan_replaceable_key(plan, options, defects, host, vault)  # 5


def _sort_reasons(key: KeyFacts, reasons: list[Reason], host: HostFacts) -> _Defects:
    """Divide the failed checks into those of the key and those of its certificate."""
    options = key.options
    key_reasons = due_reasons.select(reasons, due_reasons.OUTDATED)
    if options.is_ca and not due_reasons.select(reasons, [Check.NAMED]):
        key_reasons = [replace(reason, futility=_explain_kept_ca_key(key.key_id)) for reason in key_reasons]
    key_reasons += due_reasons.select(reasons, due_reasons.EXPOSED)

    certificate_reasons = due_reasons.select(reasons, due_reasons.OF_CERTIFICATE)
    if host.has_other_certificate and not options.can_certify:
        text = f"{options.certificate} is the certificate of another key"
        remedy = _offer_manual_certificate(options)
        certificate_reasons.append(
            Reason(Check.UNCERTIFIED, text, futility="No service can load the two", remedy=remedy)
        )
    is_revoked = host.certificate is not None and host.certificate.revocation is RevocationCause.OWN
    return _Defects(key_reasons, certificate_reasons, is_unusable=is_revoked or key.is_banned)


def _build_idle_plan(key: KeyFacts, defects: _Defects, host: HostFacts, now: datetime.datetime) -> KeyPlan:
    """Return a plan that has the key's reasons and urgency, and no step yet."""
    has_revocation = host.certificate is not None and host.certificate.revocation is not None
    is_rejected = _is_outside_validity(host.certificate, now) or has_revocation or host.has_other_certificate
    renewable_reasons: tuple[Reason, ...] = ()
    if key.options.can_certify and not defects.is_unusable:
        renewable_reasons = tuple(reason for reason in defects.of_certificate if not reason.futility)
    return KeyPlan(
        state="current",
        reasons=(*defects.of_key, *defects.of_certificate),
        generated=key.generated,
        is_urgent=is_rejected or key.is_banned,
        is_banned=key.is_banned,
        renewable_reasons=renewable_reasons,
    )


def _plan_key_on_shared_token(plan: KeyPlan, options: KeyOptions, refusal: KeyopsError) -> KeyPlan:
    """Plan a key that must not be replaced, because undeclared hosts use its token."""
    is_requested = any(not reason.futility for reason in due_reasons.select(plan.reasons, _REQUESTED_REPLACEMENTS))
    if plan.renewable_reasons and not is_requested:
        cause = f"{refusal.cause.removesuffix('.')}. Its certificate is renewed instead, as with reuse_key: true"
        message = Message("renewed-instead-of-replaced", cause, refusal.remedy, place=options.key)
        return replace(plan, state="renew", step=NextStep.CERTIFY, messages=(message,))
    return replace(plan, state="shared", problem=refusal)


def _plan_replaceable_key(
    plan: KeyPlan, options: KeyOptions, defects: _Defects, host: HostFacts, vault: VaultFacts
) -> KeyPlan:
    """Plan a key that could have a successor, and has none yet."""
    if all(reason.futility for reason in plan.reasons):
        return _plan_without_renewal(plan, options, host)
    keeps_key = options.reuse_key or host.certificate is None or not _asks_for_new_key(defects.of_certificate)
    if keeps_key and all(reason.futility for reason in defects.of_key):
        return _plan_renewal(plan, options)
    if not plan.is_banned and may_split_shared_key(options, host.usage) and (vault.using_hosts or vault.former_hosts):
        return replace(plan, state="shared", problem=_explain_sharing(options, vault))
    if options.is_unarchivable:
        return _plan_unarchivable_key(plan, options)
    if vault.unknown_hosts and may_split_shared_key(options, host.usage) and not defects.is_unusable:
        return _plan_key_of_unknown_hosts(plan, options, vault.unknown_hosts)
    return _unless_obstructed(replace(plan, state="due", step=NextStep.PREPARE), options, host)


def _plan_unarchivable_key(plan: KeyPlan, options: KeyOptions) -> KeyPlan:
    """Plan a due key whose successor could not be archived. The run reports the problem of one that is renewed."""
    if plan.renewable_reasons:
        return replace(plan, state="renew", step=NextStep.CERTIFY)
    return replace(plan, state="due", problem=unarchivable_keys.explain_not_generated(options.key, is_successor=True))


def _plan_key_of_unknown_hosts(plan: KeyPlan, options: KeyOptions, hosts: tuple[str, ...]) -> KeyPlan:
    """Plan a due decryption key that hosts outside the inventory may still use."""
    cause, retire = presence.explain_unknown(hosts, f"{options.key} is not replaced, because it was shared with it")
    remedy = retire + ". To give this host its own key anyway, " + _offer_split(options)
    message = Message("unknown-sharer", cause, remedy, place=options.key)
    return replace(plan, state="shared", problem=message.build_error(RotationRefused))


def _asks_for_new_key(reasons: Iterable[Reason]) -> bool:
    """Return whether these reasons replace a key whose item lacks ``reuse_key``."""
    return any(not reason.futility and reason.check not in due_reasons.KEEPING_KEY for reason in reasons)


def may_split_shared_key(options: KeyOptions, usage: str | None) -> bool:
    """Return whether the plan depends on the other hosts that decrypt with this key.

    After a rotation, they could not decrypt the data that is encrypted to this host's new key.
    """
    return usage not in SIGNING and not options.split_shared


def _is_outside_validity(certificate: InstalledCertificate | None, now: datetime.datetime) -> bool:
    return certificate is not None and (certificate.end <= now or certificate.is_postdated(now))


def _find_ban_time(host: HostFacts, vault: VaultFacts, criteria: Criteria) -> datetime.datetime | None:
    """Return when the key was banned, or None. Check mode stores no ban, so a stolen key then counts as banned now."""
    if vault.banned is None and host.key_id in criteria.compromised:
        return criteria.now
    return vault.banned


def _plan_delivered_key(options: KeyOptions, criteria: Criteria) -> KeyPlan:
    """Plan a key that only its owner has. Nothing is done, so a request to renew its certificate gets a warning."""
    if criteria.renew_before is None or not options.certificate:
        return KeyPlan("missing")
    cause = f"{options.key}: keyops_renew_before does not apply to it, because the key was delivered to its owner"
    return KeyPlan("missing", messages=(Message("delivered-key-not-renewed", cause, place=options.key),))


def _plan_missing_key(options: KeyOptions, host: HostFacts) -> KeyPlan:
    """Plan a location without a key. It has a problem if anything shows that there was one."""
    if host.successor is None and host.has_public_files:
        restore = offer(f"Restore {options.key}", "restore_file", path=options.key)
        generate = _offer_generation(options.key, "start a new CA" if options.is_ca else "generate a new one")
        remove = offer(f"remove {options.key} from keyops_keys", "remove_item", key=options.key)
        remedy = restore + ", " + generate + ", or " + remove
        if options.is_ca:
            remedy += f". {absent_cas.OPTION_HINT}"
        cause = f"{options.key} is missing, but its certificate or CSR exists"
        return KeyPlan("missing", problem=KeyLost(cause, remedy))
    if host.successor is None:
        return KeyPlan("missing")
    restore = offer(f"restore {options.key}", "restore_file", path=options.key)
    generate = _offer_generation(options.key, "generate one")
    problem = KeyLost(
        f"{options.key}: a successor exists, but there is no key to replace", restore + ", or " + generate
    )
    return KeyPlan(_get_successor_state(host.successor), problem=problem)


def _offer_generation(key: str, action: str) -> Remedy:
    """Return the remedy that generates a key in place of a vanished one. That needs the item's consent."""
    text = f"{action} with 'lost: replace' in the item of {key}, for one run of {APPLY.playbook}"
    return offer(text, "set_option", key=key, option="lost", value="replace")


def _explain_kept_ca_key(key_id: str) -> str:
    return (
        "A CA's key is replaced only if it is named, because its certificates depend on it. To replace it, run "
        f"{APPLY.name} with {format_rotation_option(key_id)}"
    )


def _get_successor_state(successor: Successor) -> str:
    return "waiting" if successor.problem else "ready"


def _plan_without_renewal(plan: KeyPlan, options: KeyOptions, host: HostFacts) -> KeyPlan:
    """Plan a key that is not due, or that would gain nothing from a renewal."""
    found = [
        Message(
            "renewal-would-not-help", f"{options.key}: {reason.text}. {reason.futility}", reason.remedy, options.key
        )
        for reason in plan.reasons
    ]
    if plan.is_urgent:
        steps = tuple(remedies.list_steps(message.remedy for message in found))
        problem = CertificateRefused(". ".join(message.format() for message in found), Remedy(steps=steps))
        return replace(plan, problem=problem)
    if options.certificate and host.certificate and host.certificate.is_placeholder:
        found.append(placeholders.explain_kept(options.key, options.certificate, str(host.key_id)))
    return plan.add_messages(*found)


def _plan_key_selected_by_id(
    plan: KeyPlan,
    options: KeyOptions,
    host: HostFacts,
    key_reasons: list[Reason],
    is_unusable: bool,
    criteria: Criteria,
) -> KeyPlan:
    """Plan a key that cannot have a successor. If it is due, that fails only if it is banned, revoked or named."""
    if key_reasons:
        reasons = "; ".join(reason.text for reason in key_reasons)
        cause = f"{options.key} is due ({reasons}), but is not replaced. A successor has another ID"
        remedy = _offer_selection_by_name(options.key)
        if is_unusable or str(host.key_id).startswith(tuple(criteria.key_ids)):
            return replace(plan, problem=RotationRefused(cause, remedy))
        plan = plan.add_messages(Message("key-selected-by-id", cause, remedy, place=options.key))

    certificate_reasons = plan.reasons[len(key_reasons) :]
    if options.can_certify and any(not reason.futility for reason in certificate_reasons):
        return replace(plan, state="renew", step=NextStep.CERTIFY)
    manual = _offer_manual_certificate(options)
    futile = [
        reason if reason.futility else replace(reason, futility="The run cannot renew it", remedy=manual)
        for reason in certificate_reasons
    ]
    kept = _plan_without_renewal(replace(plan, reasons=tuple(futile)), options, host)
    return replace(kept, reasons=plan.reasons)


def _plan_key_with_fixed_name(
    plan: KeyPlan, options: KeyOptions, host: HostFacts, key_reasons: list[Reason]
) -> KeyPlan:
    """Plan a key that cannot be rotated, because its store cannot give a successor its location."""
    if host.successor:
        cause = f"{options.key}: its successor {host.successor.key_id} can never take its label"
        remedy = Remedy(f"To remove that key, give it an item of its own with state: absent, and run {APPLY.name}")
        plan = plan.add_messages(Message("successor-without-label", cause, remedy, place=options.key))

    if any(not reason.futility for reason in key_reasons):
        problem = RotationRefused(f"{host.obstacle}. The key is due: {plan.describe_reasons()}", host.obstacle_remedy)
        plan = replace(plan, state="due", problem=problem)
    elif all(reason.futility for reason in plan.reasons):
        plan = _plan_without_renewal(plan, options, host)
    else:
        plan = _plan_renewal(plan, options)
        if options.can_certify and host.certificate and not options.reuse_key and _asks_for_new_key(plan.reasons):
            cause = f"{host.obstacle}. Only its certificate is renewed; reuse_key: true ends this warning"
            plan = plan.add_messages(Message("key-with-fixed-label", cause, host.obstacle_remedy, place=options.key))
    return plan


def _offer_selection_by_name(key: str) -> Remedy:
    """Return the remedy for a due key whose URI has ``id=``."""
    by_name = KeyLocation.parse(key).kind.locate_by_name(key)
    if by_name:
        change = offer("Remove id= from its URI", "set_option", key=key, option="key", value=by_name)
    else:
        change = offer("Replace id= in its URI with object= and its label", "correct")
    return change + (
        ", in keyops_keys and for its services, and run again. On a card with "
        "fixed labels, generate a new key with the card's own tool instead"
    )


def _offer_manual_certificate(options: KeyOptions) -> Remedy:
    """Return the remedy for a key without a certificate, for which the run cannot obtain one."""
    remedy = offer("Install a certificate of this key", "certify", key=options.key)
    return remedy + ", or set request and issuer in keyops_keys"


def _plan_renewal(plan: KeyPlan, options: KeyOptions) -> KeyPlan:
    """Plan a key that stays, and needs only a certificate."""
    if options.can_certify:
        return replace(plan, state="renew", step=NextStep.CERTIFY)
    text = "and replace its certificate yourself"
    if options.next_certificate:
        text = f"save a new certificate of this key as {options.next_certificate} and run again"
    remedy = offer(text, "certify", key=options.key)
    only_expires = all(reason.check in (Check.EXPIRY, Check.CHAIN_EXPIRY) for reason in plan.reasons)
    if only_expires and not (plan.is_overdue or plan.is_urgent):
        cause = f"{options.key} is due for renewal, which no issuer does for it: {plan.describe_reasons()}"
        advice = Message("renewal-is-due", cause, _RENEW_IN_RUNS + remedy, place=options.key)
        return replace(plan, state="renew", messages=(advice,))
    problem = OptionError(
        f"{options.key} must be renewed, but lacks request or issuer in keyops_keys", _RENEW_IN_RUNS + remedy
    )
    return replace(plan, state="renew", problem=problem)


def _plan_supplied(
    plan: KeyPlan,
    options: KeyOptions,
    supplied: SuppliedCertificate,
    installed: InstalledCertificate | None,
    now: datetime.datetime,
) -> KeyPlan:
    """Plan a key for which the operator has supplied a certificate; ``plan`` is its plan without that.

    An invalid one stops the key only if that needs a certificate, and a less usable one always.
    """
    path = options.next_certificate
    problem = supplied.problem
    if installed and installed.is_postdated(now):
        installed = None  # every valid certificate is older
    if not problem and installed and supplied.not_before and supplied.not_before < installed.not_before:
        problem = f"{path}: it is older than the installed certificate"
    if not problem:
        reasons = (*plan.reasons, Reason(Check.RENEWAL_REQUESTED, f"{path} has a new certificate"))
        return replace(plan, state="renew", step=NextStep.CERTIFY, reasons=reasons, problem=None, messages=())

    cause = f"{options.key} keeps its certificate, because the next one is unusable: {problem}"
    if plan.problem is None and not supplied.is_less_usable:
        remedy = supplied.remedy + offer("Replace or remove that file", "remove_file", path=str(path))
        return plan.add_messages(Message("unusable-supplied-certificate", cause, remedy, place=options.key))
    remedy = offer("Save a valid certificate of this key there, and run again", "certify", key=options.key)
    return replace(plan, problem=CertificateRefused(cause, supplied.remedy + remedy))


def _plan_successor(
    plan: KeyPlan, options: KeyOptions, host: HostFacts, successor: Successor, vault: VaultFacts, criteria: Criteria
) -> KeyPlan:
    """Plan a key whose rotation has started."""
    plan = replace(plan, state=_get_successor_state(successor))
    objection = _find_objection(options, host, successor, vault, criteria)
    if objection:
        cause = f"{options.key}: its successor {successor.key_id} is not used, because {objection}"
        return replace(
            plan, step=NextStep.DISCARD, messages=(Message("successor-discarded", cause, place=options.key),)
        )
    if successor.needs_revocation:
        return replace(
            plan, problem=CertificateRefused(f"{successor.problem}. The old key stays in use", successor.remedy)
        )
    if successor.has_clock_conflict:
        return replace(plan, problem=CertificateRefused(str(successor.problem), successor.remedy))

    has_other_issuer = bool(successor.issuer_id and options.issuer_id and successor.issuer_id != options.issuer_id)
    step = NextStep.PREPARE if successor.problem or has_other_issuer else NextStep.SWITCH
    renews_successor = has_other_issuer or _is_reorder_due(plan, successor, criteria)
    return _unless_obstructed(replace(plan, step=step, renews_successor=renews_successor), options, host)


def _is_reorder_due(plan: KeyPlan, successor: Successor, criteria: Criteria) -> bool:
    """Return whether a successor whose certificate was refused as less usable gets another now."""
    if successor.refused is None:
        return False
    if any(reason.is_overdue or reason.check is Check.NAMED for reason in plan.reasons):
        return True
    requested = max(filter(None, (criteria.renew_before, criteria.before)), default=None)
    return reorders.is_due(successor.refused, successor.refusal_count, criteria.now, requested)


def _find_objection(
    options: KeyOptions, host: HostFacts, successor: Successor, vault: VaultFacts, criteria: Criteria
) -> str | None:
    """Return why a successor must never be activated, or None."""
    if successor.key_id in criteria.fresh_key_ids or successor.key_id == host.key_id:
        return None
    if vault.is_successor_banned or successor.key_id in criteria.compromised:
        return "it is banned as compromised"
    if vault.is_successor_departed:
        return "it was generated for a person who has left"

    banned = _find_ban_time(host, vault, criteria)
    generated = vault.successor_generated or successor.file_time
    if generated and clocks.is_future(generated, criteria.now):
        generated = None  # a wrong clock has dated it
    if banned and not vault.is_successor_fresh and (generated is None or generated <= banned):
        return (
            "it is older than the ban and may have been stolen too. If it has a certificate, add its ID to "
            "keyops_compromised_keys and run the playbook compromise, which revokes that"
        )
    # Without the option, an unfinished successor can be completed only with the algorithm of the key in use.
    wanted = options.algorithm or (host.algorithm if successor.problem else None)
    if wanted and successor.algorithm not in (None, wanted):
        return f"its algorithm is {successor.algorithm}, and {wanted} is wanted"
    return None


def _unless_obstructed(plan: KeyPlan, options: KeyOptions, host: HostFacts) -> KeyPlan:
    """Return the plan, without its rotation if the host would refuse the switch: nothing is spent on a successor."""
    if host.obstacle is None or (plan.is_banned and host.rename_obstacle == HARD_LINK):
        return plan
    is_key_due = any(not reason.futility for reason in due_reasons.select(plan.reasons, due_reasons.OUTDATED))
    can_keep_key = plan.renewable_reasons and host.can_renew_despite_obstacle and host.rename_obstacle
    if is_key_due or host.successor or not can_keep_key:
        return replace(plan, step=NextStep.NONE, problem=RotationRefused(host.obstacle, host.obstacle_remedy))
    cause = f"{options.key} gets a new certificate for its present key, as with reuse_key: true. {host.obstacle}"
    advice = Message("renewed-instead-of-replaced", cause, host.obstacle_remedy, place=options.key)
    return replace(plan, state="renew", step=NextStep.CERTIFY).add_messages(advice)


def _offer_split(options: KeyOptions) -> Remedy:
    return offer("set split_shared: true", "set_option", key=options.key, option="split_shared", value="true")


def _explain_sharing(options: KeyOptions, vault: VaultFacts) -> RotationRefused:
    """Return the refusal to give this host a decryption key of its own."""
    remedy = _offer_split(options)
    if vault.former_hosts:
        return RotationRefused(
            f"{options.key} was shared with {', '.join(vault.former_hosts)}, which now has a new key",
            f"To share again, recover that key to this host ({SHARING_PAGE}). To give this host its own key, " + remedy,
        )
    return RotationRefused(
        f"{options.key} is also in use on {', '.join(vault.using_hosts)}, and rotating it would give each host its own "
        "key",
        "To allow that, " + remedy + f"; otherwise see {SHARING_PAGE}",
    )
