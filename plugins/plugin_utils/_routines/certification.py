# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Obtain and install the certificates whose issuers need errands: a CA on a host or a token, the user's tasks, or DNS.

Every key that can be served is served. Each of the others gets its own problem.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, MutableMapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._errors import HostError, IssuerRefused
from ...module_utils._protocol.key_certificate import HeldRow
from .._certificates import issuers
from .._certificates.issuer_kinds.tasks_issuer import TasksIssuer
from .._declaration import declared_keys
from .._errands import kinds, problems
from .._errands.errand import Answer
from .._errands.problems import Problem
from .._items import declarations
from .run import Run, Ticket

#: An item of key_certificate's return value ``waiting``.
Row = Mapping[str, Any]


@dataclass(frozen=True)
class WaitingCsr:
    """A CSR that waits for its issuer.

    Attributes:
        item: Its key, as an item of ``keyops_keys``.
        position: The index, in the role's ``__keyops_items``, of the item that has its issuer.
    """

    row: Row
    item: Mapping[str, Any] = field(repr=False)
    position: int


@dataclass(frozen=True)
class _Order:
    """A waiting CSR with its item of key_certificate."""

    csr: WaitingCsr
    options: Mapping[str, Any] = field(repr=False)

    @property
    def key(self) -> str:
        return str(self.csr.row["key"])


#: Returns the options of provisioned_keys that add the certificates of these CSRs to the archive records.
DescribeRecords = Callable[[Sequence[WaitingCsr]], Mapping[str, Any]]


class Certification:
    """The certificates of one host.

    Attributes:
        certified: The keys that have got a certificate.
        held: By key, its request that the CA holds for approval or has denied.
        problems: By key, the first problem of each that has failed.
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
        self.held: dict[str, HeldRow] = {}
        self.problems: dict[str, Problem] = {}
        self._run = run
        self._default_issuer = default_issuer
        self._describe_records = describe_records
        self._creates_cas = creates_cas

    def obtain(self, csrs: Sequence[WaitingCsr]) -> None:
        """Have these CSRs signed, and install the certificates.

        The own CAs come first, all at once, and then one issuer after the other: the user's tasks may log in with a
        certificate of an earlier issuer, and two ACME servers may expect different records under the same name.
        """
        self.held.update({csr.row["key"]: csr.row["held"] for csr in csrs if csr.row["held"]})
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

    def build_problem(self) -> Problem | None:
        """Return one problem that names each key that has failed, or None."""
        keys_by_cause: dict[str, list[str]] = {}
        for key, problem in self.problems.items():
            keys_by_cause.setdefault(problem["msg"], []).append(key)
        described = []
        for keys in keys_by_cause.values():
            opening = "" if keys[0] in self.certified else "No certificate for "
            described.append(problems.add_context(self.problems[keys[0]], f"{opening}{', '.join(keys)}"))
        if not described:
            return None
        return problems.read({"error_class": IssuerRefused.__name__, **problems.build_result(described)})

    def update_rows(self, rows: Iterable[MutableMapping[str, Any]], csrs: Iterable[WaitingCsr]) -> None:
        """Put the CAs' latest answers in the rows of key_certificate for which these CSRs have waited."""
        # A staged key waits under another path than that of its item.
        paths = {csr.row.get("declared_key", csr.row["key"]): csr.row["key"] for csr in csrs}
        for row in rows:
            if row["key"] in paths:
                row["held"] = self.held.get(paths[row["key"]])

    def list_causes(self) -> dict[str, str]:
        """Return, by key, why it has failed."""
        return {key: problem["msg"] for key, problem in self.problems.items()}

    def _group_by_issuer(self, csrs: Sequence[WaitingCsr]) -> list[tuple[issuers.IssuerGroup, list[_Order]]]:
        declared = declarations.read([csr.item for csr in csrs])
        declared_keys.require_valid(declared)
        by_certificate = {csr.row["certificate"]: csr for csr in csrs}
        groups = []
        for group in issuers.group_by_issuer(declared, self._default_issuer, passphrases=True):
            orders = [_Order(by_certificate[item["certificate"]], item) for item in group["certificates"]]
            groups.append((group, orders))
        return groups

    def _send_to_ca(self, order: _Order, settings: Any) -> Ticket[Any]:
        row = order.csr.row
        errand = kinds.SignCsr(
            host=str(settings.get("host") or ""),
            label=f"sign with {settings['certificate']}",
            batch=row["batch"],
            position=order.csr.position,
            csr=row["request"],
            is_renewal=bool(row.get("is_renewal")),
            may_be_declared=self._creates_cas,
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
        problem = answer.problem
        if isinstance(ticket.errand, kinds.SignCsr):
            if problem is None:
                return self._read_row(order, answer)
            context = f"the CA on {ticket.errand.host or 'the controller'} cannot sign"
            problem = problems.add_context(problem, context, HostError)
        if problem is None:
            return {}  # the user's tasks have left the certificate in a file
        self._fail(order.key, problem)
        return None

    def _read_row(self, order: _Order, answer: Answer[Any]) -> Mapping[str, Any] | None:
        """Return a row of signed_certificates or acme_certificates if it has a certificate, or record why not."""
        row: Mapping[str, Any] = answer.reply or {}
        if row.get("issued"):
            return row
        problem = answer.problem or problems.read(row)
        self._fail(order.key, problems.reword(problem, row.get("error") or problem["msg"]))
        return None

    def _fail(self, key: str, problem: Problem) -> None:
        self.problems.setdefault(key, problem)

    def _ask_acme_server(self, settings: Any, orders: Sequence[_Order]) -> None:
        """Order certificates with DNS-01, install them, and withdraw the challenges."""
        run = self._run
        wanted = [{"request": order.csr.row["request"], "replaces": order.options.get("replaces")} for order in orders]
        path = str(settings.get("dns_tasks") or "")
        ticket = run.send(kinds.OrderWithDns(path=path, position=orders[0].csr.position, orders=wanted))
        run.wait()
        reply = ticket.answer.reply or kinds.DnsOrders(orders=[], records=[], results=[])
        rows = reply["results"] or [{}] * len(orders)
        answers = [Answer(row, ticket.answer.problem) for row in rows]
        self._install([(order, self._read_row(order, answer)) for order, answer in zip(orders, answers, strict=True)])

        if reply["records"]:
            variables = {"keyops_dns_challenge": {"state": "absent", "records": reply["records"]}}
            withdrawn = run.send(kinds.WithdrawChallenges(path=path, variables=variables))
            run.wait()
            if withdrawn.answer.problem:
                for order in orders:
                    self._fail(order.key, withdrawn.answer.problem)

    def _install(self, replies: Sequence[tuple[_Order, Mapping[str, Any] | None]]) -> None:
        """Validate and install the certificates that were issued, and add them to the archive records."""
        issued = [(order, reply) for order, reply in replies if reply is not None]
        if not issued:
            return
        options: dict[str, Any] = {"key_owner": self._run.play.host}  # required, but used only for records
        options.update(self._describe_records([order.csr for order, _reply in issued]))
        options["certify"] = [{**order.options, **reply} for order, reply in issued]
        result = self._run.call("provisioned_keys", options, duty="archiver")

        rows = result.get("certified", {}).get("results") or []
        self.certified += [row["key"] for row in rows if row["changed"]]
        failure = problems.read(result)
        for row in rows:
            self.held.pop(row["key"], None)
            if row["held"]:
                self.held[row["key"]] = row["held"]
            if row["error"]:
                self._fail(row["key"], problems.reword(failure, row["error"]["message"]))
        if result.get("failed") and not rows:
            for order, _reply in issued:
                self._fail(order.key, failure)
        elif result.get("archived", {}).get("msg"):
            for item in options["archive"]:
                self._fail(item["key"], problems.reword(failure, result["archived"]["msg"]))
