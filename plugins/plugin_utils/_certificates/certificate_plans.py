# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan what key_certificate does for each item: keep its certificate, install a new one, or refuse the new one."""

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
    """The plan for one item of ``keys``.

    Attributes:
        item: The item's options.
        seen: The files that the host has reported.
        asked: The host's CSR. It is None in check mode if a real run would have created it.
        before: The host's current certificate, if any.
        problem: Why the item needs a new certificate; empty if the current one is kept.
        after: The validated new certificate, if any.
        refusal: Why the issued certificate is not installed.
        refused: The issued certificate, if it is refused and readable.
        note: The host's note of this refusal, or of an earlier one that still applies.
        warnings: Warnings for the user.
        replaced: The path of the host's backup of the replaced certificate, if any.
        reply: The issuer's reply, if it was called in this task.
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
        """Whether the item needs a new certificate, and none was refused for its current CSR."""
        return bool(self.problem) and self.refusal is None

    @property
    def issuer(self) -> dict[str, Any]:
        """The item's issuer; empty if it has none."""
        return self.item["issuer"] or {}

    @property
    def order(self) -> OrderItem:
        """The order to submit to the issuer. The CSR can be missing only in check mode, which calls no issuer."""
        csr_pem = self.asked.pem if self.asked else ""
        return {"request": csr_pem, "replaces": self.item["replaces"]}


def make(item: KeyItem, inspection: LookRow, check_mode: bool, presume_requests: bool) -> Plan:
    """Decide whether an item keeps its certificate or needs a new one, before any issuer is called.

    Raises:
        OptionError, FileMissing: The CSR differs from the item, or nothing can supply a missing certificate.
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
    """Validate the newly issued certificate, if there is one, and return the plan with it or with its refusal."""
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
    """Return the result row for an item's new or current certificate. It omits a CSR with a challenge password."""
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
    """Return the diff from the current certificate to the new one, or to the CSR if none is issued yet."""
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
