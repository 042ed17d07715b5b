# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What key_certificate does with each item: keep its certificate, install a new one, or refuse that."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    CertificateRefused,
    FileMissing,
    OptionError,
    Refusal,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import OrderItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_certificate import (
    HANDED_OVER,
    CertificateSummary,
    KeyItem,
    LookRow,
    RefusalNote,
    Row,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued, issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issued import Issued
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuing import Reply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.present_certificates import (
    Asked,
    judge_kept,
    list_remarks,
    read_asked,
)

_NO_CERTIFICATE = CertificateSummary(
    subject=None, issuer=None, serial=None, not_before=None, not_after=None, key_usage=None, extended_key_usage=None
)


@dataclass(frozen=True)
class Plan:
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
        reply: what the item's issuer answered in this task, or None.
    """

    item: KeyItem
    seen: LookRow = field(repr=False)
    asked: Asked | None
    before: Issued | None
    problem: str
    after: Issued | None = None
    refusal: Refusal | None = None
    refused: Issued | None = None
    note: RefusalNote | None = None
    warnings: tuple[str, ...] = ()
    replaced: str | None = None
    reply: Reply | None = field(default=None, repr=False)

    @property
    def is_missing(self) -> bool:
        """Whether it needs a certificate, and none was refused for its present CSR."""
        return bool(self.problem) and self.refusal is None

    @property
    def issuer(self) -> dict[str, Any]:
        """The item's issuer; empty if it has none."""
        return self.item["issuer"] or {}

    @property
    def order(self) -> OrderItem:
        """What its issuer gets. The CSR can be missing only in check mode, which calls no issuer."""
        return {"request": self.asked.pem if self.asked else "", "replaces": self.item["replaces"]}


def make(item: KeyItem, seen: LookRow, check_mode: bool, presumes: bool) -> Plan:
    """The plan before any issuer is called.

    Raises:
        OptionError, FileMissing: the CSR differs from the item, or nothing can supply a missing certificate.
    """
    if item["issuer"] is not None:
        issuers.check(item["issuer"], str(item["key"]))
    # With an issuer, a file that was handed over is left from an earlier run, perhaps for another CSR.
    seen = {**seen, "issued": ""} if check_mode or item["issuer"] else seen
    asked = read_asked(item, seen, check_mode, presumes)
    before, problem = judge_kept(asked, seen, item)
    remarks = list_remarks(item, seen, asked, before) if asked and before and not problem else ()
    plan = Plan(item, seen, asked, before, problem, warnings=tuple(remarks))
    if not problem:
        return plan
    if item["issued"] or seen["issued"]:
        if asked is None:
            raise FileMissing(f"path: there is no CSR at {item['path']}; create it with csr first")
    elif asked and seen["refused"]["order"] == asked.identify_order(item):
        refusal = CertificateRefused(describe.make_printable(seen["refused"]["problem"]))
        return replace(plan, refusal=refusal, note=seen["refused"])
    elif not (check_mode or item["issuer"]):
        raise OptionError(
            f"issued: {problem}, and no issuer has supplied a new certificate; pass it in this option, or have your "
            f"tasks write it to {item['certificate']}{HANDED_OVER}"
        )
    return plan


def validate(plan: Plan, policy: object) -> Plan:
    """The plan with the new certificate, if there is one, or with its refusal."""
    item = plan.item
    asked = plan.asked
    after = None
    reply = plan.reply or Reply(item["issued"] or plan.seen["issued"], item["issued_by"])
    if not (plan.is_missing and asked and reply.issued):
        return plan
    try:
        after = issued.read(reply.issued, asked.content.key_id)
        terms = issued.Terms(asked.content, asked.usage, policy, reply.issued_by, days=item["days"])
        warnings = issued.validate(after, terms, item["certificate"])
    except Refusal as error:
        return replace(plan, refusal=error, refused=after)
    return replace(plan, after=after, warnings=(*plan.warnings, *warnings))


def make_row(plan: Plan, check_mode: bool) -> Row:
    """An item of the results."""
    shown = plan.after or plan.before
    summary = _describe(shown) if shown else _NO_CERTIFICATE
    return {
        "key": plan.item["key"],
        "path": plan.item["path"],
        "certificate": plan.item["certificate"],
        "changed": plan.is_missing if check_mode else plan.after is not None,
        "problem": plan.problem or None,
        "replaced": plan.replaced,
        "key_id": plan.asked.content.key_id if plan.asked else None,
        "usage": plan.asked.usage if plan.asked else plan.item["usage"],
        "request": plan.asked.pem if plan.asked and plan.asked.content.challenge_password is None else None,
        **summary,
    }


def _describe(issue: Issued) -> CertificateSummary:
    return {
        "subject": issue.shown["subject"],
        "issuer": issue.shown["issuer"],
        "serial": issue.shown["serial"],
        "not_before": issue.shown["not_before"],
        "not_after": issue.shown["not_after"],
        "key_usage": issue.shown["key_usage"],
        "extended_key_usage": issue.shown["extended_key_usage"],
    }


def make_difference(plan: Plan) -> Diff:
    """An item of the diff."""
    place = plan.item["certificate"]
    before, after = (_describe(issue) if issue else "" for issue in (plan.before, plan.after))
    asked = plan.asked.content.facts() if plan.asked else {"key_id": "of a key that is not generated yet"}
    return {"before_header": place, "after_header": place, "before": before, "after": after or asked}
