# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Offer the certificates that no issuer has revoked to the inventory's other CAs, one of which may have issued them.

Each CA recognizes its own certificates by their signatures, so no note decides where a revocation goes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._protocol.issuer_types import RevocationRow
from ..._ansible.ca_inventory import CaInventory, InventoryCa
from ..._ansible.declared_cas import build_address, read_address
from ..._certificates import revocation_outcomes
from ..._certificates.revocation_offers import Offer
from ..._certificates.revocation_outcomes import Attempt
from ..errands import kinds
from .run import Run


def ask(run: Run, offers: Sequence[Offer], rows: Sequence[RevocationRow]) -> list[RevocationRow]:
    """Return the issuers' ``rows`` for their ``offers``, with the answers of the other CAs."""
    by_digest = {row["digest"]: row for row in rows}
    remaining = _group_remaining(offers, by_digest)
    if not remaining:
        return list(rows)

    sent = []
    for fields in run.remember(lambda: _list_other_cas(run, offers)):
        ca = InventoryCa(**fields)
        label = f"revoke at {ca.certificate}"
        for reason, texts in remaining.items():
            errand = kinds.RevokeAtDeclaredCa(host=ca.host, label=label, ca=fields, certificates=texts, reason=reason)
            sent.append((ca, texts, run.send(errand)))
    if sent:
        run.wait()

    for ca, texts, ticket in sent:
        attempt = Attempt(certificates=texts, result=kinds.read_revocations(ticket.answer))
        for answer in revocation_outcomes.merge([attempt]):
            by_digest[answer["digest"]] = _combine(by_digest[answer["digest"]], answer, ca)
    return list(by_digest.values())


def _is_accepted(row: RevocationRow) -> bool:
    """Return whether a CA has recognized a certificate, and recorded its revocation."""
    return row["state"] == "revoked" or bool(row.get("recorded"))


def _group_remaining(offers: Sequence[Offer], rows: Mapping[str, RevocationRow]) -> dict[str, list[str]]:
    """Return, by reason, the PEM certificates that no issuer has accepted. ``rows`` is by digest."""
    reasons = {}
    for offer in offers:
        reasons.update(dict.fromkeys(offer["certificates"], offer.get("reason") or "cessationOfOperation"))

    remaining: dict[str, list[str]] = {}
    for text, reason in reasons.items():
        digest = canonical.hash_bytes(revocation_outcomes.read_leaf(text))
        if not _is_accepted(rows[digest]):
            remaining.setdefault(reason, []).append(text)
    return remaining


def _list_other_cas(run: Run, offers: Sequence[Offer]) -> list[dict[str, Any]]:
    """Return the fields of each CA of the inventory that has not been asked."""
    asked = set()
    for offer in offers:
        address = read_address(offer["issuer"])
        if address is not None:
            asked.add(address)
    try:
        inventory = CaInventory(run.play.templar, run.play.variables, is_local=False)
        declared = inventory.list_all(run.scope)
    except OptionError as error:
        run.report(
            Message("ca-not-asked-to-revoke", f"only the issuers were asked to revoke: {error.cause}", error.remedy)
        )
        return []
    for reason in inventory.skipped:
        run.report(Message("ca-not-asked-to-revoke", f"no revocation was sent to {reason}"))

    others = []
    for ca in declared:
        # The item of a CA on the controller may belong to a host with a local connection.
        addresses = {build_address(host, ca.options["key"]) for host in (ca.host, None)}
        if asked.isdisjoint(addresses):
            others.append(asdict(ca))
    return others


def _combine(row: RevocationRow, answer: RevocationRow, ca: InventoryCa) -> RevocationRow:
    """Add a further CA's answer to a row. A failure changes no state, since that CA may be unrelated."""
    if _is_accepted(row) or answer["state"] == "unknown":
        return row
    if _is_accepted(answer):
        return answer
    problems = [row["problem"], f"{ca.describe()} may have issued it, but has failed: {answer['problem']}"]
    steps = remedies.list_steps(map(remedies.read, (row, answer)))
    return {**row, "problem": "; ".join(filter(None, problems)), "remedies": steps}
