# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the plan of a merge: as data, as summary lines, and as messages."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.vault_merge import OmittedRow, RestoredRow
from ..ledger import standing
from ..ledger.commands import format_assignment, format_option
from ..ledger.merge import Plan
from ..ledger.merging.diverged_orders import DivergedOrders
from ..ledger.merging.outcomes import Reason
from ..ledger.merging.trust import Origin
from ..log import acceptances
from ..vault import carried
from ..vault.contract import Vault

#: The number of objects that a message names. The result names all.
_MAX_NAMED = 5

_EXPLANATIONS = {
    Reason.UNTRUSTED: "the copy is not trusted",
    Reason.REJECTED: "verification failed",
    Reason.UNKNOWN_SIGNER: "no record or recovery group has the signer",
    Reason.COLLISION: "the vault has another revision with the same number",
    Reason.DIVERGED: "the vault lacks the revisions",
    Reason.DESTROYED: "destroyed or retired by a decision",
    Reason.REVIVED: "destroyed in the copy, but still in the vault",
    Reason.SIGNING_KEY: "the vault has registered the key as a signing key",
    Reason.DEPOSIT: "a deposit has the shares of only one group",
    Reason.SUPERSEDED: "the vault has later information",
    Reason.REPEAT: "start it again if it is still needed",
    Reason.LOCAL: "it describes only the copy",
    Reason.UNKNOWN: "this release does not read it",
}


def list_restored(plan: Plan) -> list[RestoredRow]:
    """Return the number of restored objects of each kind."""
    return [{"kind": kind.name, "count": len(found)} for kind, found in plan.restored.items()]


def list_omitted(plan: Plan) -> list[OmittedRow]:
    """Return the paths of all objects that are only named, by kind and reason."""
    return [
        {"kind": kind.name if kind else "unknown", "reason": reason.value, "paths": found}
        for (kind, reason), found in plan.omitted.items()
    ]


def summarize(plan: Plan, is_trusted: bool, check_mode: bool) -> Iterator[str]:
    """Yield a line for each incident, and for the other objects of each kind."""
    restored = "Would be restored" if check_mode else "Restored"
    for incident in plan.incidents:
        yield f"{restored if is_trusted else 'NOT restored'}: {incident}"
    for kind, found in plan.restored.items():
        if is_trusted and not kind.is_incident:
            yield f"{restored}: {kind.noun} ({len(found)})"
    for (omitted_kind, reason), found in plan.omitted.items():
        if omitted_kind and omitted_kind.is_incident and reason is Reason.UNTRUSTED:
            continue
        noun = omitted_kind.noun if omitted_kind else "unknown object"
        yield escape_controls(f"NOT restored: {noun} ({len(found)}), such as {found[0]}: {_EXPLANATIONS[reason]}")


def describe_rejected(plan: Plan) -> tuple[list[str], Remedy]:
    """Return the result ``left`` for the objects that failed verification, and the remedy that it contains."""
    rejected = plan.list_omitted(Reason.REJECTED)
    if not rejected:
        return [], Remedy()
    problem = f"{len(rejected)} statement(s) in the copy were not merged, such as {rejected[0]}"
    remedy = offer(
        "Add the successor to keyops_recovery_groups and run merge again; if there is none, find out who changed the "
        "copy.",
        "investigate",
    )
    return [f"{problem}: no known agent has signed them. {remedy}"], remedy


def describe_omissions(plan: Plan, origin: Origin) -> Iterator[Message]:
    """Yield a message for each omission about which the operator must do something."""
    yield from _describe_statements(plan)
    yield from _describe_archives(plan)
    if unknown := plan.list_omitted(Reason.UNKNOWN):
        remedy = offer("Keep the copy, and merge it with the release that wrote it", "correct")
        yield Message("merge-leaves-keys-out", f"this release cannot merge {_name(unknown)}", remedy)
    if untrusted := plan.list_omitted(Reason.UNTRUSTED):
        yield _explain_distrust(untrusted, plan.incidents, origin)


def describe_signing_keys(plan: Plan, vault: Vault, frozen_ids: Collection[str]) -> Iterator[Message]:
    """Yield a message for each key that one side has archived and the other knows to sign, until that key is banned.

    Args:
        frozen_ids: The vault's archived keys that the copy has registered.
    """
    key_ids = {path.split("/")[1] for path in _select(plan, Reason.SIGNING_KEY, paths.RECORDS)}.union(frozen_ids)
    for key_id in sorted(key_ids.difference(standing.find_banned(vault, key_ids))):
        cause = f"ALARM: the copy has an archive of the registered signing key {key_id}, which was not restored"
        if key_id in frozen_ids:
            cause = f"ALARM: the vault has an archive of {key_id}, which is frozen, since the copy shows that it signs"
        text = f"Run compromise with {format_assignment('keyops_compromised_keys', key_id)} and keyops_reason"
        remedy = offer(text, "run", playbook="compromise", keyops_compromised_keys=key_id, keyops_reason="REASON")
        yield Message("copy-has-signing-keys", cause, remedy, key_id=key_id)


def describe_orders(people: Iterable[DivergedOrders]) -> Iterator[Message]:
    """Yield a message for each order of the playbook people that must be repeated, or must not."""
    for person in people:
        name = escape_controls(person.person_id)
        if person.incomplete:
            cause = f"{name}: the copy has keys that the order for a lost device has NOT revoked"
            remedy = (
                f"Run people at once with {format_assignment('keyops_people_lost_device', name)} "
                f"and the same keyops_reason, {person.incomplete.reason!r}"
            )
            yield Message("merged-keys-not-revoked", cause, offer(remedy, "correct"), place=name)
        for order in person.forgotten:
            cause = (
                f"{name}: the order keyops_people_{order.kind.value} with the reason {order.reason!r} is only in the "
                "copy. A repetition counts as a new order, which also applies to the keys that were delivered since"
            )
            if person.was_revoking:
                remedy = "Repeat it nevertheless, because the copy had not finished this person's revocations"
                yield Message("unfinished-order-not-merged", cause, offer(remedy, "correct"), place=name)
            else:
                remedy = (
                    "Do not repeat it. If a device still lacks keys, order keyops_people_add_device with a new reason"
                )
                yield Message("finished-order-not-merged", cause, Remedy(remedy), place=name)


def _describe_statements(plan: Plan) -> Iterator[Message]:
    if unsigned := _select(plan, Reason.REJECTED, carried.AGENTS_PREFIXES):
        cause = f"{len(unsigned)} statements were not merged, such as {unsigned[0]}: no known agent has signed them"
        yield Message("invalid-statements-not-merged", cause)
    if unverified := plan.list_omitted(Reason.UNKNOWN_SIGNER):
        yield Message(
            "unknown-signer-not-merged",
            f"{len(unverified)} statement(s) were not merged, such as {unverified[0]}: no record or recovery group has "
            "the signer. Those of an abandoned change of agents are not needed",
        )
    if diverged := plan.list_omitted(Reason.DIVERGED):
        repeat = offer("Run the playbook agents to repeat the change", "run", playbook="agents")
        yield Message(
            "agent-change-not-merged",
            f"{len(diverged)} statement(s) of a change of agents were not merged, such as {min(diverged)}: they depend "
            "on revisions that the vault lacks",
            repeat + ", and keep the copy until it is complete",
        )
    if destroyed := _select(plan, Reason.DESTROYED, carried.AGENTS_PREFIXES):
        cause = f"{len(destroyed)} statements were skipped: a decision has destroyed them in the vault"
        yield Message("destroyed-statements-not-merged", cause)


def _describe_archives(plan: Plan) -> Iterator[Message]:
    if collisions := _select(plan, Reason.COLLISION, paths.RECORDS):
        yield Message(
            "colliding-revisions-not-merged",
            f"{len(collisions)} revision(s) were not restored, because the vault has used their numbers again: "
            f"{_name(collisions)}",
        )
    if deposited := _select(plan, Reason.DEPOSIT, paths.RECORDS):
        yield Message(
            "merge-leaves-keys-out",
            f"{len(deposited)} revision(s) are only in the deposit, which has the shares of only one group: "
            f"{_name(deposited)}",
            "Keep the deposit, and " + offer("run the playbook apply", "run", playbook="apply"),
        )
    if revived := plan.list_omitted(Reason.REVIVED):
        yield Message(
            "destruction-not-merged",
            f"{len(revived)} sealed key(s) or share(s) are destroyed in the copy, but are in the vault, such as "
            f"{revived[0]}. A merge destroys nothing",
            offer("repeat the decisions, with the playbooks decide and agents", "investigate"),
        )


def _explain_distrust(untrusted: Sequence[str], incidents: Sequence[str], origin: Origin) -> Message:
    problem = f"{len(untrusted)} object(s) are only in the copy, and were not restored, such as {untrusted[0]}"
    if incidents:
        problem = (
            f"{len(incidents)} note(s) about incidents are only in the copy, and were not restored: "
            f"{_name(incidents)} ({len(untrusted)} object(s) in all)"
        )

    variable = f"keyops_{origin.option}"
    text = f"repeat this command with {format_option(variable, 'REASON')}"
    if origin.option == acceptances.ROLLBACK and not origin.is_rollback_known:
        restore = offer(
            f"{text} on a controller that has seen its events, or with XDG_STATE_HOME set to an empty directory: this "
            "controller knows of no rollback",
            "correct",
        )
    else:
        restore = offer(text, "repeat", **{variable: "REASON"})
    source = "this vault's newer file" if origin.option == acceptances.ROLLBACK else "the vault that this one replaces"
    otherwise = "Otherwise find out who changed the copy, and repeat only the runs that your own records confirm."
    cause = f"{problem}. They cannot be verified, and a ban is permanent"
    remedy = f"If the copy is {source} and has stayed in your custody, " + restore + f". {otherwise}"
    return Message("merge-leaves-keys-out", cause, remedy)


def _select(plan: Plan, reason: Reason, prefixes: str | tuple[str, ...]) -> list[str]:
    return [path for path in plan.list_omitted(reason) if path.startswith(prefixes)]


def _name(items: Sequence[str]) -> str:
    return join_first(items, _MAX_NAMED)
