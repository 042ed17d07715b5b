# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_certificate.

1. The host sends its requests and certificates. A request that asks for something else than the task says goes to no
   issuer: otherwise the host would choose the names in its certificate.
2. A valid certificate of the key is kept, unless this collection installed it and the CSR has changed since. Where
   somebody else's differs from the CSR, or the issuer has changed, a warning says so.
3. An item's issuer is called if it runs on the controller (issuing.py). The CSRs for other issuers are returned.
4. A new certificate is judged (issued.py, and the policy), and only then put in its place. If it is refused, the old
   state stays, the other keys get theirs, and with a vault an event says so.
5. A refused certificate is kept on the host, and not ordered again until the CSR or the issuer changes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import refused_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyExists, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_certificate as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    HostFailed,
    HostReply,
    checked_form,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import host_claims
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import certificate_plans, issuers, issuing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.certificate_plans import Plan
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import Issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states, key_notes

_SEEN = {"request": str, "certificate": str, "digest": str, "issued": str, "newer": bool}
_SEEN.update(asked=str, issuer_id=str, key_id=str, foreign_key=bool, refused=dict)
_NOTE = {"path": str, **refused_replies.FIELDS}


def run(task: ControllerTask[protocol.Options], seen: HostReply[None, protocol.LookRow] | None = None) -> TaskResult:
    """The whole process; returns the task's result.

    Args:
        seen: what the host has just answered in step 1.

    Raises:
        OptionError: a request says something else than the task, or nothing was issued for a key that needs it.
        HostFailed: an issuer has failed, or what it issued is refused; all other certificates are installed.
    """
    host_states.require_in_service(task.vault, task.host)
    rows = _check_seen(seen or task.call(protocol.LOOK, None), len(task.params["keys"]))  # 1
    plans = [_plan(task, item, row) for item, row in zip(task.params["keys"], rows)]  # 2
    bans.refuse(task.vault, {plan.item["certificate"]: plan.asked.content.key_id for plan in plans if plan.asked})
    around = issuing.Surroundings(task.vault, task.playbook_dir, task.call)
    # An issuer that is called here reports its own mistakes.
    uncalled = (plan.issuer for plan in plans if _needs_issuer(plan))
    uncalled = (issuer for issuer in uncalled if task.check_mode or issuers.needs_tasks(issuer))
    around.warnings.extend({text for issuer in uncalled for text in issuers.list_remarks(issuer, task.hosts)})
    if not task.check_mode:
        plans = _call_issuers(plans, around)  # 3
    plans = [certificate_plans.validate(plan, task.policy) for plan in plans]  # 4
    is_new = any(plan.refusal and not plan.note for plan in plans)
    if not task.check_mode:
        if task.vault is not None:  # first: the vault must know all that were issued
            replies = filter(None, (plan.after or plan.refused for plan in plans))
            known = (key_notes.parse_certificate(task.host, reply.facts.der) for reply in replies)
            key_notes.add_certificates(task.vault, filter(None, known))
        plans = _write(task, plans)
    result = _make_result(task, plans, around.warnings)
    if failures := [*_describe_unissued(plans), *_describe_refused(task, plans, is_new)]:
        message = ". ".join(text for text, dummy in failures)
        raise HostFailed({**result, "failed": True, "msg": message, "error_class": failures[0][1]})
    return result


def _check_seen(reply: HostReply[None, protocol.LookRow], count: int) -> list[protocol.LookRow]:
    with checked_form("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, _SEEN, "a row")
            canonical.check_fields(row["refused"], _NOTE, "a refusal")
        if len(reply.results) != count:
            raise FormatError("the rows do not match the task")
    return list(reply.results)


def _plan(task: ControllerTask[protocol.Options], item: protocol.KeyItem, seen: protocol.LookRow) -> Plan:
    try:
        plan = certificate_plans.make(item, seen, task.check_mode, task.params["presume_requests"])
        if plan.asked and plan.before and plan.before.facts.key_id != plan.asked.content.key_id and not seen["asked"]:
            return replace(plan, warnings=tuple(_check_displaced(task, item, plan.before)))
    except KeyopsError as error:
        raise type(error)(f"{item['certificate']}: {error}") from error
    return plan


def _check_displaced(task: ControllerTask[protocol.Options], item: protocol.KeyItem, other: Issued) -> list[str]:
    """Somebody else's valid certificate of another key is replaced only if that key was this item's.

    Otherwise the path of the key or of the certificate is probably mistyped. Without a vault, nobody can tell.
    """
    what = f"a valid certificate of another key ({other.facts.key_id[:16]}...), which this collection did not install"
    if task.vault is None or not item["key"] or key_bundles.is_wanted(item):
        return [f"{item['certificate']}: it replaces {what}; that one is kept in the state directory"]
    if not host_claims.was_at(task.vault, task.host, other.facts.key_id, item["key"]):
        raise KeyExists(f"it is {what}, so it is kept. Correct key or certificate, or remove the file to get a new one")
    return []


def _needs_issuer(plan: Plan) -> bool:
    return plan.is_missing and bool(plan.issuer) and not plan.item["issued"]


def _call_issuers(plans: Sequence[Plan], around: issuing.Surroundings) -> list[Plan]:
    """The plans with the replies; each issuer gets all its CSRs at once."""
    left = [plan for plan in plans if _needs_issuer(plan) and not issuers.needs_tasks(plan.issuer)]
    replies: dict[str, issuing.Reply] = {}
    while left:
        issuer = left[0].issuer
        own = [plan for plan in left if plan.issuer == issuer]
        answered = issuing.submit(issuer, [plan.order for plan in own], around)
        replies.update(zip((plan.item["certificate"] for plan in own), answered))
        left = [plan for plan in left if plan.item["certificate"] not in replies]
    return [replace(plan, reply=replies.get(plan.item["certificate"])) for plan in plans]


def _write(task: ControllerTask[protocol.Options], plans: Sequence[Plan]) -> list[Plan]:
    """The plans, with where the host keeps what was replaced or refused."""
    wanted: list[protocol.NewCertificate] = [
        {
            "path": plan.item["certificate"],
            "content": plan.after.pem,
            "digest": plan.seen["digest"],
            "asked": plan.asked.digest,
        }
        for plan in plans
        if plan.after and plan.asked
    ]
    # What was handed over in a file is used up, or refused for good.
    judged = [plan for plan in plans if plan.seen["issued"] and (plan.after or plan.refusal)]
    handed = [plan.item["certificate"] + protocol.HANDED_OVER for plan in judged]
    refused: list[protocol.RefusedCertificate] = [
        {
            "path": plan.item["certificate"],
            "content": plan.refused.pem,
            "serial": plan.refused.shown["serial"],
            "order": plan.asked.identify_order(plan.item),
            "problem": str(plan.refusal),
        }
        for plan in plans
        if plan.refused and plan.asked
    ]
    if not (wanted or handed or refused):
        return list(plans)
    reply = task.call(protocol.WRITE, protocol.WriteRequest(write=wanted, remove=handed, refused=refused))
    with checked_form("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, {"path": str, "replaced": str}, "a row")
        canonical.check_fields(reply.relay, {one["path"]: dict for one in refused}, "the refusals")
        for note in reply.relay.values():
            canonical.check_fields(note, _NOTE, "a refusal")
    kept = {row["path"]: row["replaced"] or None for row in reply.results}
    return [
        replace(plan, replaced=kept.get(path), note=reply.relay.get(path, plan.note))
        for plan in plans
        for path in [plan.item["certificate"]]
    ]


def _explain_note(note: protocol.RefusalNote | None) -> str:
    if note is None:
        return ""
    serial = describe.make_printable(note["serial"])
    reply = describe.make_printable(note["reply"])
    path = describe.make_printable(note["path"])
    return f" (serial number {serial}, kept in {reply}; no other is ordered until you remove {path})"


def _describe_unissued(plans: Sequence[Plan]) -> list[tuple[str, str]]:
    """Message and error class for each reason why an issuer returned no certificate."""
    keys: dict[tuple[str, str], list[str]] = {}
    for plan in plans:
        if plan.reply and plan.reply.error:
            keys.setdefault((plan.reply.error, plan.reply.error_class), []).append(
                plan.item["key"] or plan.item["path"]
            )
    return [(f"No certificate for {', '.join(names)}: {error}", name) for (error, name), names in keys.items()]


def _describe_refused(
    task: ControllerTask[protocol.Options], plans: Sequence[Plan], is_new: bool
) -> list[tuple[str, str]]:
    """Message and error class of the refused certificates, if any; new refusals are also an event."""
    refused = [plan for plan in plans if plan.refusal]
    if not refused:
        return []
    messages = [f"{plan.item['certificate']}: {plan.refusal}{_explain_note(plan.note)}" for plan in refused]
    if is_new and task.vault is not None and not task.check_mode:
        key_ids = [plan.asked.content.key_id if plan.asked else "" for plan in refused]
        keys = host_claims.list_event_keys(task.vault, task.host, list(zip(key_ids, messages)))
        task.log.write("certify", "refused", keys, "a certificate that was issued is not used")
    message = (
        f"the issued certificate was rejected, and the existing files are unchanged: {'; '.join(messages)}. Have it "
        "revoked, and correct the issuer's configuration"
    )
    return [(message, type(refused[0].refusal).__name__)]


def _make_result(task: ControllerTask[protocol.Options], plans: Sequence[Plan], warnings: Sequence[str]) -> TaskResult:
    rows = [certificate_plans.make_row(plan, task.check_mode) for plan in plans]
    scope = "" if task.lockstep else task.host
    waiting: list[protocol.WaitingRow] = [
        {**row, "batch": issuers.name_batch(plan.issuer, scope)}
        for plan, row in zip(plans, rows)
        if _needs_issuer(plan) and plan.reply is None and not task.check_mode
    ]
    return {
        "changed": any(row["changed"] for row in rows),
        "results": rows,
        **({"waiting": waiting} if waiting else {}),
        "diff": [certificate_plans.make_difference(plan) for plan, row in zip(plans, rows) if row["changed"]],
        "warnings": [*warnings, *(text for plan in plans for text in plan.warnings)],
    }
