# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obtain and install the certificates whose issuers need errands: a CA on a host or a token, the user's tasks, or DNS.

Every key that can be served is served. Each of the others gets its own failure.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base.errors import HostError, IssuerRefused
from ....module_utils._protocol.acme_order import OrderItem
from ....module_utils._protocol.issuer_types import IssuedRow
from ....module_utils._protocol.key_certificate import HeldRow, Row, WaitingRow, get_declared_key
from ..._ansible.failures import Failure
from ..._certificates import held_orders, issuers
from ..._certificates.issuer_kinds.tasks_issuer import TasksIssuer
from ..._items import declarations
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys
from ..errands import calls, kinds
from ..errands.errand import Answer
from .run import Run, Ticket


@dataclass(frozen=True)
class WaitingCsr:
    """A CSR that waits for its issuer.

    Attributes:
        item: Its key, as an item of ``keyops_keys``.
        position: The index, in the role's ``__keyops_items``, of the item that has its issuer.
    """

    row: WaitingRow
    item: Mapping[str, Any] = field(repr=False)
    position: int

    @property
    def key(self) -> str:
        return str(self.row["key"])


@dataclass(frozen=True)
class _Order:
    """A waiting CSR with its item of key_certificate."""

    csr: WaitingCsr
    options: Mapping[str, Any] = field(repr=False)

    @property
    def key(self) -> str:
        return self.csr.key


#: Returns the options of applied_keys that add the certificates of these CSRs to the archive records.
DescribeRecords = Callable[[Sequence[WaitingCsr]], calls.ApplyOptions]


class Certification:
    """The certificates of one host.

    Attributes:
        certified: The keys that have got a certificate.
        expiry_times: By key, when that certificate expires.
        held: By key, its request that the CA holds for approval or has denied.
        failures: By key, the first failure of each that has failed.
    """

    def __init__(
        self,
        run: Run,
        default_issuer: object,
        describe_records: DescribeRecords = lambda _csrs: {},
        creates_cas: bool = False,
    ) -> None:
        """Prepare to certify keys. ``creates_cas`` is true if the run also provisions the CAs that are declared."""
        self.certified: list[str] = []
        self.expiry_times: dict[str, str | None] = {}
        self.held: dict[str, HeldRow] = {}
        self.failures: dict[str, Failure] = {}
        self._run = run
        self._default_issuer = default_issuer
        self._describe_records = describe_records
        self._creates_cas = creates_cas

    def obtain(self, csrs: Sequence[WaitingCsr]) -> None:
        """Have these CSRs signed, and install the certificates.

        The own CAs come first, all at once, and then one issuer after the other: the user's tasks may log in with a
        certificate of an earlier issuer, and two ACME servers may expect different records under the same name.
        """
        self.held.update({csr.key: csr.row["held"] for csr in csrs if csr.row["held"]})
        groups = self._group_by_issuer(csrs)
        tickets: list[tuple[_Order, Ticket[Any]]] = []
        for group, orders in groups:
            if group["kind"] == "authority":
                tickets += [(order, self._send_to_ca(order, group["settings"])) for order in orders]
        self._await_certificates(tickets)

        for group, orders in groups:
            if group["kind"] == "acme":
                self._ask_acme_server(group["settings"], orders)
            elif group["kind"] != "authority":
                path = TasksIssuer(group["settings"]).certify_path
                self._await_certificates([(order, self._send_to_tasks(order, path)) for order in orders])

    def build_failure(self) -> Failure | None:
        """Return one failure that names each key that has failed, or None."""
        keys_by_cause: dict[str, list[str]] = {}
        for key, failure in self.failures.items():
            keys_by_cause.setdefault(failure.message, []).append(key)
        described = []
        for keys in keys_by_cause.values():
            opening = "" if keys[0] in self.certified else "No certificate for "
            described.append(self.failures[keys[0]].add_context(f"{opening}{', '.join(keys)}"))
        joined = Failure.join(described)
        return replace(joined, error_class=joined.error_class or IssuerRefused.__name__) if joined else None

    def update_rows(self, rows: Iterable[Row], csrs: Iterable[WaitingCsr]) -> None:
        """Put the CAs' latest answers in the rows of key_certificate for which these CSRs have waited."""
        # A staged key waits under another path than that of its item.
        paths = {get_declared_key(csr.row): csr.key for csr in csrs}
        for row in rows:
            if row["key"] in paths:
                row["held"] = self.held.get(paths[row["key"]])

    def list_urgent_requests(self, rows: Iterable[Row], declared: Sequence[Declaration]) -> list[Failure]:
        """Return a failure for each key that cannot wait for the CA's approval. ``rows`` must be updated."""
        if self._run.play.check_mode:  # the CA was not asked, and may have approved them
            return []
        served = {item.key for item in declared if item.has_services}
        found = {}
        for row in rows:
            if error := held_orders.find_urgency(row, row["key"] in served):
                found[row["key"]] = replace(Failure.of_error(error), key=row["key"] or "")
        return list(found.values())

    def _group_by_issuer(self, csrs: Sequence[WaitingCsr]) -> list[tuple[issuers.IssuerGroup, list[_Order]]]:
        declared = declarations.read([csr.item for csr in csrs])
        declared_keys.require_valid(declared)
        by_certificate = {csr.row["certificate"]: csr for csr in csrs}
        groups = []
        for group in issuers.group_by_issuer(declared, self._default_issuer):
            orders = [_Order(by_certificate[item["certificate"]], item) for item in group["certificates"]]
            groups.append((group, orders))
        return groups

    def _send_to_ca(self, order: _Order, settings: calls.CaSettings) -> Ticket[Any]:
        row = order.csr.row
        errand = kinds.SignCsr(
            host=str(settings.get("host") or ""),
            label=f"sign with {settings['certificate']}",
            batch=f"{row['batch']} without vault" if self._run.lacks_vault else row["batch"],
            position=order.csr.position,
            csr=row["request"] or "",
            is_renewal=bool(row.get("is_renewal")),
            may_be_declared=self._creates_cas,
            lacks_vault=self._run.lacks_vault,
        )
        return self._run.send(errand)

    def _send_to_tasks(self, order: _Order, path: object) -> Ticket[Any]:
        row = order.csr.row
        to_certify = {
            "key": row["key"],
            "key_id": row["key_id"],
            "usage": row["usage"],
            "request": row["path"],
            "certificate": row["issued_path"],
            "reference": row["held"]["reference"] if row["held"] else "",
        }
        return self._run.send(kinds.RunIssuerTasks(path=str(path), variables={"keyops_to_certify": to_certify}))

    def _await_certificates(self, tickets: Sequence[tuple[_Order, Ticket[Any]]]) -> None:
        """Wait for these errands, and install the certificates that they have obtained."""
        if tickets:
            self._run.wait()
            self._install([(order, self._read_answer(order, ticket)) for order, ticket in tickets])

    def _read_answer(self, order: _Order, ticket: Ticket[Any]) -> Mapping[str, Any] | None:
        """Return what the issuer adds to an item of key_certificate. Record its refusal, and return None for that."""
        answer = ticket.answer
        failure = answer.failure
        if isinstance(ticket.errand, kinds.SignCsr):
            if failure is None:
                return self._read_row(order, answer)
            failure = failure.add_context(f"the CA on {ticket.errand.host or 'the controller'} cannot sign", HostError)
        if failure is None:
            return {}  # the user's tasks have left the certificate in a file
        self._fail(order.key, failure)
        return None

    def _read_row(self, order: _Order, answer: Answer[IssuedRow]) -> IssuedRow | None:
        """Return a row of signed_certificates or acme_certificates if it has a certificate, or record why not."""
        row = answer.reply or IssuedRow(issued=None)
        if row.get("issued"):
            return row
        failure = answer.failure or Failure()
        self._fail(order.key, replace(failure, remedies=row.get("remedies") or failure.remedies), row.get("error"))
        return None

    def _fail(self, key: str, failure: Failure, own_message: str | None = None) -> None:
        """Keep a key's first failure. ``own_message`` is its part of a failure of several keys."""
        self.failures.setdefault(key, replace(failure, key=key, message=own_message or failure.message))

    def _ask_acme_server(self, settings: Any, orders: Sequence[_Order]) -> None:
        """Order certificates with DNS-01, install them, and withdraw the challenges."""
        run = self._run
        wanted = [
            OrderItem(
                request=order.csr.row["request"] or "",
                replaces=order.options.get("replaces"),
                urgent=order.csr.row.get("urgent", False),
            )
            for order in orders
        ]
        path = str(settings.get("dns_tasks") or "")
        ticket = run.send(kinds.OrderWithDns(path=path, position=orders[0].csr.position, orders=wanted))
        run.wait()
        reply = ticket.answer.reply or kinds.DnsOrders(orders=[], records=[], results=[])
        rows = reply["results"] or [IssuedRow(issued=None)] * len(orders)
        answers = [Answer(row, ticket.answer.failure) for row in rows]
        self._install([(order, self._read_row(order, answer)) for order, answer in zip(orders, answers, strict=True)])

        if reply["records"]:
            variables = {"keyops_dns_challenge": {"state": "absent", "records": reply["records"]}}
            withdrawn = run.send(kinds.WithdrawChallenges(path=path, variables=variables))
            run.wait()
            if withdrawn.answer.failure:
                for order in orders:
                    self._fail(order.key, withdrawn.answer.failure)

    def _install(self, replies: Sequence[tuple[_Order, Mapping[str, Any] | None]]) -> None:
        """Validate and install the certificates that were issued, and add them to the archive records."""
        issued = [(order, reply) for order, reply in replies if reply is not None]
        if not issued:
            return
        options = self._describe_records([order.csr for order, _reply in issued])
        options["certify"] = [{**order.options, **reply} for order, reply in issued]
        result = self._run.call(calls.APPLY, options, duty="archiver")

        failure = result.failure or Failure()
        rows: list[Row] = result.values.get("certified", {}).get("results", [])
        for row in rows:
            key = str(row["key"])
            if row["changed"]:
                self.certified.append(key)
                self.expiry_times[key] = row["not_after"]
            self.held.pop(key, None)
            if row["held"]:
                self.held[key] = row["held"]
            if row["error"]:
                self._fail(key, failure, row["error"]["message"])

        archive_failure = Failure.find(result.values.get("archived", {}))
        if result.failure and not rows:
            for order, _reply in issued:
                self._fail(order.key, failure)
        elif archive_failure:
            for item in options["archive"]:
                self._fail(item["key"], failure, archive_failure.message)
