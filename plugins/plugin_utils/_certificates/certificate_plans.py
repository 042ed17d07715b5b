# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What key_certificate does with each item: keep its certificate, install a new one, or refuse that."""

from __future__ import annotations

from collections.abc import Mapping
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
        csr_pem = self.asked.pem if self.asked else ""
        return {"request": csr_pem, "replaces": self.item["replaces"]}


def make(item: KeyItem, inspection: LookRow, check_mode: bool, presume_requests: bool) -> Plan:
    """The plan before any issuer is called.

    Raises:
        OptionError, FileMissing: the CSR differs from the item, or nothing can supply a missing certificate.
    """
    if item["issuer"] is not None:
        issuers.check(item["issuer"], str(item["key"]))
    # With an issuer, a file from the user's tasks is left from an earlier run, and may be for another CSR.
    if check_mode or item["issuer"]:
        inspection = {**inspection, "issued": ""}

    csr = read_asked(item, inspection, check_mode, presume_requests)
    current, problem = judge_kept(csr, inspection, item)
    warnings: tuple[str, ...] = ()
    if csr and current and not problem:
        warnings = tuple(list_remarks(item, inspection, csr, current))
    plan = Plan(item, inspection, csr, current, problem, warnings=warnings)
    if not problem:
        return plan

    if item["issued"] or inspection["issued"]:
        if csr is None:
            raise FileMissing(f"path: there is no CSR at {item['path']}; create it with csr first")
        return plan

    refusal_note = inspection["refused"]
    if csr and refusal_note["order"] == csr.identify_order(item):
        refusal = CertificateRefused(describe.make_printable(refusal_note["problem"]))
        return replace(plan, refusal=refusal, note=refusal_note)
    if not (check_mode or item["issuer"]):
        raise OptionError(
            f"issued: {problem}, and no issuer has supplied a new certificate; pass it in this option, or have your "
            f"tasks write it to {item['certificate']}{HANDED_OVER}"
        )
    return plan


def validate(plan: Plan, policy: object) -> Plan:
    """The plan with the new certificate, if there is one, or with its refusal."""
    item = plan.item
    csr = plan.asked
    reply = plan.reply
    if reply is None:
        reply = Reply(item["issued"] or plan.seen["issued"], item["issued_by"])
    if not (plan.is_missing and csr and reply.issued):
        return plan

    certificate = None
    try:
        certificate = issued.read(reply.issued, csr.content.key_id)
        terms = issued.Terms(csr.content, csr.usage, policy, reply.issued_by, days=item["days"])
        warnings = issued.validate(certificate, terms, item["certificate"])
    except Refusal as error:
        return replace(plan, refusal=error, refused=certificate)
    return replace(plan, after=certificate, warnings=plan.warnings + tuple(warnings))


def make_row(plan: Plan, check_mode: bool) -> Row:
    """An item of the results."""
    certificate = plan.after or plan.before
    summary = _describe(certificate) if certificate else _NO_CERTIFICATE
    row: Row = {
        "key": plan.item["key"],
        "path": plan.item["path"],
        "certificate": plan.item["certificate"],
        "changed": plan.is_missing if check_mode else plan.after is not None,
        "problem": plan.problem or None,
        "replaced": plan.replaced,
        "key_id": None,
        "usage": plan.item["usage"],
        "request": None,
        **summary,
    }
    if plan.asked:
        row["key_id"] = plan.asked.content.key_id
        row["usage"] = plan.asked.usage
        if plan.asked.content.challenge_password is None:
            row["request"] = plan.asked.pem
    return row


def _describe(certificate: Issued) -> CertificateSummary:
    description = certificate.shown
    return {
        "subject": description["subject"],
        "issuer": description["issuer"],
        "serial": description["serial"],
        "not_before": description["not_before"],
        "not_after": description["not_after"],
        "key_usage": description["key_usage"],
        "extended_key_usage": description["extended_key_usage"],
    }


def make_difference(plan: Plan) -> Diff:
    """An item of the diff."""
    path = plan.item["certificate"]
    before = _describe(plan.before) if plan.before else ""

    after: Mapping[str, object]
    if plan.after:
        after = _describe(plan.after)
    elif plan.asked:
        after = plan.asked.content.facts()
    else:
        after = {"key_id": "of a key that is not generated yet"}
    return {"before_header": path, "after_header": path, "before": before, "after": after}
