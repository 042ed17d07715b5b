# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask issuers to revoke certificates. An issuer's failure is in the rows of its certificates, and fails no host."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import TypedDict

from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._pki.keys import certificate_parts, pem
from ....module_utils._protocol.common import TaskResult
from ....module_utils._protocol.issuer_types import RevocationRow
from ..._ansible.failures import Failure
from ..._certificates import revocation_outcomes
from ..._certificates.issuer_kinds.tasks_issuer import TasksIssuer
from ..._certificates.published_crls import publications
from ..._certificates.revocation_offers import Offer
from ..._certificates.revocation_outcomes import Attempt, RevokedValues
from ..errands import calls, kinds
from . import former_issuers, published_crls
from .routine import Routine
from .run import Run, Ticket


class Inputs(TypedDict, total=False):
    """The variables of the file revoke.yml in the role certify."""

    #: For each issuer, the options of issuer_revocation.
    offers: list[Offer]
    #: The vault with which a CA compares its records, if that is not the archiver's.
    vault: object


class Revoke(Routine[Inputs]):
    """Revoke certificates, and publish and check the CRLs. The result has one row for each distinct certificate."""

    name = "revoke"

    def __init__(self, run: Run, inputs: Inputs) -> None:
        super().__init__(run, inputs)
        self._rows: Sequence[RevocationRow] = []

    def proceed(self) -> None:
        offers = list(enumerate(self.inputs["offers"]))
        vault = {"vault": self.inputs["vault"]} if "vault" in self.inputs else {}
        self._rows = ask_issuers(self.run, offers, vault)

        wanted = publications.list_distinct(offer["issuer"] for _position, offer in offers)
        found = published_crls.maintain(self.run, wanted, vault)
        stale_crls = [message.dump() for message in found if message.id == "stale-published-crl"]
        if stale_crls:
            self._rows = [{**row, "stale_crls": stale_crls} for row in self._rows]

    def build_result(self) -> TaskResult:
        return {"revoked": self._rows}


def ask_issuers(run: Run, offers: Sequence[tuple[int, Offer]], vault: Mapping[str, object]) -> list[RevocationRow]:
    """Ask each issuer in ``offers`` to revoke its certificates, and then the other CAs. Return the merged rows.

    Args:
        offers: Each with the index, in the role's ``__keyops_items``, of an item that has its issuer.
        vault: The option ``vault``; if empty, the archiver's is used.
    """
    attempts: list[Attempt] = []
    tickets: list[tuple[Attempt, Ticket[RevokedValues]]] = []
    task_tickets: list[tuple[RevocationRow, Ticket[None]]] = []
    for position, offer in offers:
        if not offer["certificates"]:
            continue
        options: Offer = {"reason": "cessationOfOperation", **offer}
        result = run.call(calls.REVOKE_AT_ISSUER, options, duty=None if vault else "archiver", settings=vault)
        waits_for = result.values.get("waiting")
        attempt = Attempt(certificates=offer["certificates"], result=kinds.describe_revocations(result))
        attempts.append(attempt)
        if waits_for == "pki":
            attempt["result"] = _revoke_at_engine(run, offer)
        elif waits_for == "authority":
            tickets.append((attempt, _send_to_ca(run, position, offer)))
        elif waits_for == "tasks":
            issuer = TasksIssuer(offer["issuer"]["tasks"])
            if _is_ambiguous(issuer, offers):
                _leave_to_operator(issuer, attempt["result"]["results"])
            else:
                task_tickets += _send_to_tasks(run, position, issuer, options, attempt["result"]["results"])

    if tickets or task_tickets:
        run.wait()
    for attempt, ticket in tickets:
        attempt["result"] = kinds.read_revocations(ticket.answer)
    for row, task_ticket in task_tickets:
        _apply_answer(row, task_ticket.answer.failure)
    rows = revocation_outcomes.merge(attempts)
    return former_issuers.ask(run, [offer for _position, offer in offers], rows)


def _revoke_at_engine(run: Run, offer: Offer) -> RevokedValues:
    """Revoke at a PKI engine on the server of ``keyops_vault``."""
    settings = offer["issuer"]["pki"]
    options = calls.EngineOptions(certificates=offer["certificates"])
    if "mount" in settings:
        options["mount"] = settings["mount"]
    return kinds.describe_revocations(run.call(calls.REVOKE_AT_ENGINE, options, duty="archiver"))


def _send_to_ca(run: Run, position: int, offer: Offer) -> Ticket[RevokedValues]:
    settings: calls.CaSettings = offer["issuer"]["authority"]
    errand = kinds.RevokeCertificates(
        host=str(settings.get("host") or ""),
        label=f"revoke at {settings.get('certificate')}",
        position=position,
        certificates=list(offer["certificates"]),
        reason=offer.get("reason"),
    )
    return run.send(errand)


def _is_ambiguous(issuer: TasksIssuer, offers: Sequence[tuple[int, Offer]]) -> bool:
    """Return whether another issuer in ``offers`` has the same identifier in the vault's notes as this one."""
    for _position, offer in offers:
        other = offer["issuer"]
        if isinstance(other, Mapping) and issuer.may_be_mistaken_for(TasksIssuer(other.get("tasks"))):
            return True
    return False


def _leave_to_operator(issuer: TasksIssuer, rows: Sequence[RevocationRow]) -> None:
    """Change the rows that wait for an ambiguous issuer's tasks to ``unknown``."""
    name = os.path.basename(issuer.certify_path)
    for row in rows:
        if row["state"] == "failed":
            row["state"] = "unknown"
            row["problem"] = f"several issuers have a task file named {name}, so the vault cannot tell them apart"


def _send_to_tasks(
    run: Run, position: int, issuer: TasksIssuer, offer: Offer, rows: Sequence[RevocationRow]
) -> list[tuple[RevocationRow, Ticket[None]]]:
    """Send an errand for each certificate that waits for the user's tasks, and return it with its row."""
    tickets = []
    for text, row in zip(offer["certificates"], rows, strict=True):
        if row["state"] != "failed":
            continue
        der = revocation_outcomes.read_leaf(text)
        serial = SerialNumber.decode(certificate_parts.read(der, tolerant=True).fields[0].body)
        errand = kinds.RunRevocationTasks(
            batch=f"revoke {row['digest']}",
            position=position,
            path=issuer.revoke_path,
            to_revoke={
                "certificate": pem.write("CERTIFICATE", der).decode(),
                "serial": serial.format_for_ca(),
                "reason": offer["reason"],
            },
        )
        tickets.append((row, run.send(errand)))
    return tickets


def _apply_answer(row: RevocationRow, failure: Failure | None) -> None:
    """Put the outcome of the user's tasks into a certificate's row."""
    if failure:
        row["problem"] = failure.message
    else:
        row["state"] = "revoked"
        row["changed"] = True
        row["problem"] = None
