# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Offer certificates to the inventory's other CAs, which may have issued them, or others for a stolen key.

Each CA recognizes its own certificates by their signatures, so no note decides where a revocation goes. Only a CA's
records may show that it has certified a stolen key, so every CA that is not offline gets a stolen key's certificates.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.errors import FileMissing, OptionError
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.ca.ca_records import KEY_COMPROMISE
from ....module_utils._protocol.issuer_types import RevocationRow
from ..._ansible.ca_inventory import CaInventory, InventoryCa
from ..._ansible.declared_cas import build_address, read_address
from ..._certificates import revocation_outcomes
from ..._certificates.revocation_offers import Offer
from ..._certificates.revocation_outcomes import Attempt, RevokedValues
from ..errands import kinds
from .run import Run


def ask(run: Run, offers: Sequence[Offer], rows: Sequence[RevocationRow]) -> list[RevocationRow]:
    """Return the issuers' ``rows`` for their ``offers``, with the answers of the other CAs."""
    by_digest = {row["digest"]: row for row in rows}
    remaining = _group_remaining(offers, by_digest)
    stolen = _list_stolen(offers)
    if not (remaining or stolen):
        return list(rows)

    sent = []
    for fields in run.remember(lambda: _list_other_cas(run, offers)):
        ca = InventoryCa(**fields)
        label = f"revoke at {ca.certificate}"
        is_asked_by_key = bool(stolen) and not ca.options.get("offline")
        for reason, texts in ({**remaining, KEY_COMPROMISE: stolen} if is_asked_by_key else remaining).items():
            errand = kinds.RevokeAtDeclaredCa(host=ca.host, label=label, ca=fields, certificates=texts, reason=reason)
            sent.append((ca, texts, is_asked_by_key and reason == KEY_COMPROMISE, run.send(errand)))
    if sent:
        run.wait()

    for ca, texts, is_asked_by_key, ticket in sent:
        result = kinds.read_revocations(ticket.answer)
        answers = revocation_outcomes.merge([Attempt(certificates=texts, result=result)])
        if is_asked_by_key:
            _report_failure(
                run, ca, result, [answer for answer in answers if _is_accepted(by_digest[answer["digest"]])]
            )
        for answer in answers:
            row = by_digest[answer["digest"]]
            by_digest[answer["digest"]] = revocation_outcomes.add_other_crls(_combine(row, answer, ca), [row, answer])
    return list(by_digest.values())


def _list_stolen(offers: Sequence[Offer]) -> list[str]:
    """Return the distinct PEM certificates whose keys are compromised."""
    stolen: list[str] = []
    for offer in offers:
        if offer.get("reason") == KEY_COMPROMISE:
            stolen += offer["certificates"]
    return list(dict.fromkeys(stolen))


def _report_failure(run: Run, ca: InventoryCa, result: RevokedValues, answers: Sequence[RevocationRow]) -> None:
    """Report a CA that has not searched its records. ``answers`` are for certificates that need nothing more."""
    failed = [answer for answer in answers if answer["state"] == "failed"]
    is_created = result.get("error_class") != FileMissing.__name__
    if failed and is_created:
        cause = f"{ca.describe()} may have certified a stolen key, but has failed: {failed[0]['problem']}"
        remedy = remedies.offer("Correct that, and run compromise for the key", "correct")
        steps = remedies.list_steps([remedies.read(failed[0]), remedy])
        run.report(Message("ca-not-asked-to-revoke", cause, Remedy(remedy.text, tuple(steps)), ca.certificate))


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
