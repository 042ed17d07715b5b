# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_certificate.

1. The host sends its requests and certificates. A request that asks for something else than the task says goes to no
   issuer: otherwise the host would choose the names in its certificate.
2. A valid certificate of the key is kept, unless this collection installed it and the CSR has changed since. Where
   somebody else's differs from the CSR, or the issuer has changed, a warning says so.
3. A new certificate is judged (issued.py, and the policy), and only then put in its place. If it is refused, the old
   state stays, the other keys get theirs, and with a vault an event says so.
4. A refused certificate is kept on the host, and not ordered again until the CSR or the issuer changes.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    CertificateRefused,
    FileMissing,
    FormatError,
    KeyExists,
    KeyopsError,
    OptionError,
    Refusal,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify import refused_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify.key_certificate import HANDED_OVER
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, checked_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import host_claims
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import Issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.present_certificates import (
    Asked,
    judge_kept,
    list_remarks,
    read_asked,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states, key_notes

_SEEN = {"request": str, "certificate": str, "digest": str, "issued": str, "newer": bool}
_SEEN.update(asked=str, issuer_id=str, key_id=str, foreign_key=bool, refused=dict)
_NOTE = {"path": str, **refused_replies.FIELDS}
_FACTS = ("subject", "issuer", "serial", "not_before", "not_after", "key_usage", "extended_key_usage")


@dataclass(frozen=True)
class _Plan:
    """One item of ``keys``.

    Attributes:
        item, seen: the options, and what the host has.
        asked: None in check mode, when the same run would have made the request.
        before: the host's present certificate, or None.
        problem: why there is no certificate to keep; empty when there is one.
        after: the one that takes its place, or None.
        refusal: why what was issued does not.
        refused: what was issued, if it is refused and can be read.
        note: the host's note of that refusal, or of an earlier one that still applies.
        warnings: for the user.
        replaced: where the host keeps ``before`` now, or None.
    """

    item: dict
    seen: dict = field(repr=False)
    asked: Asked | None
    before: Issued | None
    problem: str
    after: Issued | None = None
    refusal: Refusal | None = None
    refused: Issued | None = None
    note: dict | None = None
    warnings: tuple[str, ...] = ()
    replaced: str | None = None


def run(task: ControllerTask) -> dict:
    """The whole process; returns the task's result.

    Raises:
        OptionError: a request says something else than the task, or nothing was issued for a key that needs it.
        HostFailed: CertificateRefused or PolicyRefused: what was issued is not used; all others are in their places.
    """
    host_states.require_in_service(task.vault, task.host)
    plans = [_plan(task, item, seen) for item, seen in zip(task.params["keys"], _look(task))]
    is_new = any(plan.refusal and not plan.note for plan in plans)
    bans.refuse(task.vault, {plan.item["certificate"]: plan.asked.content.key_id for plan in plans if plan.asked})
    if task.vault is not None and not task.check_mode:  # first: the vault must know all that were issued
        replies = filter(None, (plan.after or plan.refused for plan in plans))
        known = (key_notes.parse_certificate(task.host, reply.facts.der) for reply in replies)
        key_notes.add_certificates(task.vault, filter(None, known))
    if not task.check_mode:
        plans = _write(task, plans)
    if refused := [(plan, plan.refusal) for plan in plans if plan.refusal]:
        _refuse(task, refused, plans, is_new)
    return {
        "changed": any(plan.problem for plan in plans),
        "results": [_make_row(plan) for plan in plans],
        "diff": [_make_difference(plan) for plan in plans if plan.problem],
        "warnings": [text for plan in plans for text in plan.warnings],
    }


def _look(task: ControllerTask) -> list[dict]:
    """What the host has, a row per item.

    Raises:
        FormatError: it answers something else.
    """
    reply = task.call("look")
    with checked_form("its certificates"):
        for row in reply.results:
            canonical.check_fields(row, _SEEN, "a row")
            canonical.check_fields(row["refused"], _NOTE, "a refusal")
        if len(reply.results) != len(task.params["keys"]):
            raise FormatError("the rows are not those of the task")
    return list(reply.results)


def _plan(task: ControllerTask, item: dict, seen: dict) -> _Plan:
    try:
        asked = read_asked(item, seen, task.check_mode, task.params["presume_requests"])
        before, problem = judge_kept(asked, seen, item)
        remarks: Iterable[str] = list_remarks(item, seen, asked, before) if asked and before and not problem else ()
        if asked and before and before.facts.key_id != asked.content.key_id and not seen["asked"]:
            remarks = _check_displaced(task, item, before)
        plan = _Plan(item, seen, asked, before, problem, warnings=tuple(remarks))
        answer = item["issued"] or ("" if task.check_mode else seen["issued"])
        if problem and not answer and asked and seen["refused"]["order"] == asked.identify_order(item):  # 4
            refusal = CertificateRefused(describe.make_printable(seen["refused"]["problem"]))
            return replace(plan, refusal=refusal, note=seen["refused"])
        if not problem or not answer:
            if problem and not task.check_mode:
                raise OptionError(
                    f"issued: {problem}, and no issuer has given another; give its text, or have your tasks put it to "
                    f"{item['certificate']}{HANDED_OVER}"
                )
            return plan
        if asked is None:
            raise FileMissing(f"path: there is no request at {item['path']}; make it with csr first")
    except KeyopsError as error:
        raise type(error)(f"{item['certificate']}: {error}") from error
    return _judge(task, plan, asked, answer)


def _check_displaced(task: ControllerTask, item: dict, other: Issued) -> list[str]:
    """Somebody else's valid certificate of another key is replaced only if that key was this item's.

    Otherwise the path of the key or of the certificate is probably mistyped. Without a vault, nobody can tell.
    """
    what = f"a valid certificate of another key ({other.facts.key_id[:16]}...), which this collection did not install"
    if task.vault is None or not item["key"] or key_bundles.is_wanted(item):
        return [f"{item['certificate']}: it replaces {what}; that one is kept in the state directory"]
    if not host_claims.was_at(task.vault, task.host, other.facts.key_id, item["key"]):
        raise KeyExists(f"it is {what}, so it stays. Correct key or certificate, or remove the file to get a new one")
    return []


def _judge(task: ControllerTask, plan: _Plan, asked: Asked, answer: str) -> _Plan:
    place, after = plan.item["certificate"], None
    try:
        after = issued.read(answer, asked.content.key_id)
        terms = issued.Terms(asked.content, asked.usage, task.policy, plan.item["issued_by"], days=plan.item["days"])
        warnings = issued.validate(after, terms, place)
    except Refusal as error:
        return _Plan(plan.item, plan.seen, asked, plan.before, plan.problem, refusal=error, refused=after)
    return _Plan(plan.item, plan.seen, asked, plan.before, plan.problem, after, warnings=tuple(warnings))


def _write(task: ControllerTask, plans: Sequence[_Plan]) -> list[_Plan]:
    """The plans, with where the host keeps what was replaced or refused."""
    wanted = [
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
    handed = [plan.item["certificate"] + HANDED_OVER for plan in judged]
    refused = [
        {
            **{"path": plan.item["certificate"], "content": plan.refused.pem, "serial": plan.refused.shown["serial"]},
            **{"order": plan.asked.identify_order(plan.item), "problem": str(plan.refusal)},
        }
        for plan in plans
        if plan.refused and plan.asked
    ]
    if not (wanted or handed or refused):
        return list(plans)
    reply = task.call("write", {"write": wanted, "remove": handed, "refused": refused})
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


def _explain_note(note: dict | None) -> str:
    if note is None:
        return ""
    serial, reply, path = (describe.make_printable(note[name]) for name in ("serial", "reply", "path"))
    return f" (serial number {serial}, kept in {reply}; no other is ordered until you remove {path})"


def _refuse(
    task: ControllerTask, refused: Sequence[tuple[_Plan, Refusal]], plans: Sequence[_Plan], is_new: bool
) -> None:
    """Raise the first refusal, with the others' messages."""
    messages = [f"{plan.item['certificate']}: {refusal}{_explain_note(plan.note)}" for plan, refusal in refused]
    if is_new and task.vault is not None and not task.check_mode:
        key_ids = [plan.asked.content.key_id if plan.asked else "" for plan, dummy in refused]
        keys = host_claims.list_event_keys(task.vault, task.host, list(zip(key_ids, messages)))
        task.log.write("certify", "refused", keys, "a certificate that was issued is not used")
    message = (
        f"what was issued is not used, and the old state stays: {'; '.join(messages)}. Have it revoked, and the "
        "issuer's rules corrected"
    )
    failure = {"failed": True, "msg": message, "error_class": type(refused[0][1]).__name__}
    rows, warnings = [_make_row(plan) for plan in plans], [text for plan in plans for text in plan.warnings]
    raise HostFailed({**failure, "changed": any(row["changed"] for row in rows), "results": rows, "warnings": warnings})


def _make_row(plan: _Plan) -> dict:
    shown = plan.after or plan.before
    return {
        "key": plan.item["key"],
        "path": plan.item["path"],
        "certificate": plan.item["certificate"],
        "changed": bool(plan.problem) and not plan.refusal,
        "problem": plan.problem or None,
        "replaced": plan.replaced,
        "key_id": plan.asked.content.key_id if plan.asked else None,
        "usage": plan.asked.usage if plan.asked else plan.item["usage"],
        "request": plan.asked.pem if plan.asked and plan.asked.content.challenge_password is None else None,
        **(_describe(shown) if shown else dict.fromkeys(_FACTS)),
    }


def _describe(issue: Issued) -> dict:
    return {name: issue.shown[name] for name in _FACTS}


def _make_difference(plan: _Plan) -> dict:
    place = plan.item["certificate"]
    before, after = (_describe(issue) if issue else "" for issue in (plan.before, plan.after))
    asked = plan.asked.content.facts() if plan.asked else {"key_id": "of a key that is not made yet"}
    return {"before_header": place, "after_header": place, "before": before, "after": after or asked}
