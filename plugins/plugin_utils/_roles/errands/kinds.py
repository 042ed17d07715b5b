# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The errands of the collection's roles, with their replies.

``perform`` runs a public module within the errand's task. It imports what only that task needs, because the main
process loads this file in every run.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import HostError
from ....module_utils._base.messages import Message
from ..._ansible import declared_cas, run_files, run_notes
from ..._ansible.ca_inventory import InventoryCa
from ..._ansible.failures import Failure
from ..._ansible.module_calls import CallResult
from ..._certificates import ca_dependants
from ..._certificates.published_crls.publications import Publication
from . import calls
from .errand import CHANGES, Answer, CaErrand, HostErrand, Supplies

if TYPE_CHECKING:
    from ....module_utils._protocol import acme_order
    from ....module_utils._protocol.issuer_types import IssuedRow
    from ..._certificates.published_crls.publishing import CaCrls, Written
    from ..._certificates.revocation_offers import Offer
    from ..._certificates.revocation_outcomes import RevokedValues

#: The settings of the issuer ``authority`` that are options of revoked_certificates.
_CA_SETTINGS = ("key", "key_passphrase", "key_pin", "certificate", "records", "crl_days", "offline")
#: Those that are options of signed_certificates.
_SIGNING_SETTINGS = (*_CA_SETTINGS, "days", "extensions", "crl_url", "ca_issuers_url", "ocsp_url")
#: The topic of the run's notes with the issuer of a CRL that an errand to a declared CA has had signed.
SIGNED_CRLS = "CRLs of declared CAs"


def _select_settings(supplies: Supplies, names: Sequence[str]) -> dict[str, Any]:
    """Return some settings of the errand's CA, and the vault, as options of a module."""
    settings = supplies.issuer["authority"]
    options = {name: settings[name] for name in names if name in settings}
    return {**options, **supplies.select_vault()}


@dataclass(frozen=True, kw_only=True)
class SignCsr(CaErrand["IssuedRow"]):
    """Have a CA sign a CSR. The reply is its row of signed_certificates, which may be a refusal.

    Attributes:
        may_be_declared: Whether the run should have created the CA if the inventory declares it.
        lacks_vault: Whether the vault does not answer.
    """

    csr: str
    is_renewal: bool
    may_be_declared: bool
    lacks_vault: bool = False

    @classmethod
    def perform(cls, errands: Sequence[SignCsr], supplies: Supplies) -> Sequence[Answer[IssuedRow]]:
        from ..._certificates import revocation_notes
        from ..._tasks import signed_certificates

        play = supplies.play
        csrs = list(dict.fromkeys(errand.csr for errand in errands))
        options = calls.SigningOptions(
            requests=csrs,
            renewals=[errand.csr for errand in errands if errand.is_renewal],
            possession_verified=True,  # key_certificate has challenged each key that cannot sign
            on_refusal="skip",
        )
        settings = _select_settings(supplies, _SIGNING_SETTINGS)
        if "policy" in supplies.options:
            settings["policy"] = supplies.options["policy"]
        entry = partial(signed_certificates.run_at_declared_ca, play) if errands[0].may_be_declared else None
        lacks_vault = errands[0].lacks_vault
        if lacks_vault:
            settings.pop("vault", None)
        with revocation_notes.withhold_crls(lacks_vault):
            result = supplies.call(calls.SIGN, options, settings, entry, fails_if_unreachable=True)

        rows = dict(zip(csrs, result.values.get("results") or (), strict=False))
        failure = result.failure or Failure()
        return [Answer(rows[errand.csr]) if errand.csr in rows else Answer(failure=failure) for errand in errands]


@dataclass(frozen=True, kw_only=True)
class RenewCrl(CaErrand[None]):
    """Have a CA sign a new CRL if one is due. Its reply also shows the run whether the CA has changed.

    Attributes:
        days: The validity period of the CA's certificates.
        dependants: The host's keys that may be due if a CA has changed.
        lists_revoked: Whether the reply must also show what the CA has revoked.
        publishes_crl: Whether an issuer with this CA has a ``crl_url``.
        crls_name: The name of the run's file in which ``ReadCrls`` then finds the CA's CRLs.
    """

    has_common_answer: ClassVar[bool] = True

    days: object
    dependants: Mapping[str, ca_dependants.Dependant]
    lists_revoked: bool = False
    publishes_crl: bool = False
    crls_name: str = ""

    @classmethod
    def perform(cls, errands: Sequence[RenewCrl], supplies: Supplies) -> Sequence[Answer[None]]:
        from ..._tasks import revoked_certificates

        options = calls.CrlOptions(days=errands[0].days, create_crl=False)
        lists_revoked = any(errand.lists_revoked for errand in errands)
        publishes_crl = any(errand.publishes_crl for errand in errands)
        entry = partial(
            revoked_certificates.renew_for_issuers, lists_revoked=lists_revoked, publishes_crl=publishes_crl
        )
        result = supplies.call(calls.UPDATE_CRL, options, _select_settings(supplies, _CA_SETTINGS), entry)
        if publishes_crl and not result.failure:
            crls_name = next(errand.crls_name for errand in errands if errand.publishes_crl)
            run_files.write(crls_name, result.raw.get("full_copy", {}))  # an absent CA has returned none
        return [Answer(failure=result.failure)]

    def is_news(self, answer: Answer[None]) -> bool:
        return bool(answer.failure or any(map(ca_dependants.has_news, self.dependants.values())))


def name_renewed_crls(scope: str, ca_name: str) -> str:
    """Return the name of the run's file with what a CA has answered to ``RenewCrl``."""
    return f"renewed CRLs {scope} {ca_name}"


@dataclass(frozen=True, kw_only=True)
class ReadCrls(CaErrand["CaCrls"]):
    """Read the CRLs that a CA's URL must serve. The CA is not called if its answer to ``RenewCrl`` still holds.

    Attributes:
        publication: The fields of a ``Publication``.
        crls_name: As in ``RenewCrl``.
    """

    publication: Mapping[str, Any]
    crls_name: str

    @classmethod
    def perform(cls, errands: Sequence[ReadCrls], supplies: Supplies) -> Sequence[Answer[CaCrls]]:
        from ..._certificates.published_crls import publishing
        from ..._tasks import revoked_certificates

        publication = Publication(**errands[0].publication)
        known = None if run_notes.read(CHANGES) else run_files.read(errands[0].crls_name)
        entry = partial(revoked_certificates.read_crls, publication, known)
        settings = {**publication.ca, **supplies.select_vault()}
        result = supplies.call(calls.READ_CRLS, calls.CrlOptions(), settings, entry)
        if result.failure:
            return [Answer(failure=result.failure)] * len(errands)
        crls = publishing.CaCrls(expected=result.values["expected"], signers=result.values["signers"])
        return [Answer(crls)] * len(errands)


@dataclass(frozen=True, kw_only=True)
class WriteCrls(CaErrand["Written"]):
    """Write a CA's CRLs to its ``crl_directory``. ``host`` is that of the directory.

    Attributes:
        publication: The fields of a ``Publication``.
    """

    publication: Mapping[str, Any]
    crls: CaCrls

    @classmethod
    def perform(cls, errands: Sequence[WriteCrls], supplies: Supplies) -> Sequence[Answer[Written]]:
        from ..._certificates.published_crls import publishing
        from ..._tasks import revoked_certificates

        publication = Publication(**errands[0].publication)
        entry = partial(revoked_certificates.write_crls, publication, errands[0].crls)
        settings = {**publication.ca, **supplies.select_vault()}
        result = supplies.call(calls.WRITE_CRLS, calls.CrlOptions(), settings, entry)
        if result.failure:
            return [Answer(failure=result.failure)] * len(errands)
        written = publishing.Written(changed_urls=result.values["changed_urls"], failures=result.values["failures"])
        return [Answer(written)] * len(errands)


def describe_revocations(result: CallResult[RevokedValues]) -> RevokedValues:
    """Return what an issuer has answered, even after a failure, without its list of all revoked serial numbers."""
    return {
        "results": result.values.get("results") or [],
        "crl": result.values.get("crl", ""),
        "msg": result.failure.message if result.failure else "",
        "error_class": result.failure.error_class if result.failure else "",
    }


def read_revocations(answer: Answer[RevokedValues]) -> RevokedValues:
    """Return the reply of an errand that revokes, or else why it has none."""
    return answer.reply or {"msg": answer.failure.message if answer.failure else ""}


@dataclass(frozen=True, kw_only=True)
class RevokeCertificates(CaErrand["RevokedValues"]):
    """Have a CA revoke certificates."""

    certificates: Sequence[str]
    reason: str | None

    @classmethod
    def perform(cls, errands: Sequence[RevokeCertificates], supplies: Supplies) -> Sequence[Answer[RevokedValues]]:
        [errand] = errands
        options = calls.CrlOptions(certificates=errand.certificates)
        if errand.reason:
            options["reason"] = errand.reason
        result = supplies.call(calls.UPDATE_CRL, options, _select_settings(supplies, _CA_SETTINGS))
        return [Answer(describe_revocations(result))]


@dataclass(frozen=True, kw_only=True)
class _DeclaredCaErrand[ReplyT](CaErrand[ReplyT]):
    """An errand to any CA of the inventory, which need not be an issuer.

    Attributes:
        ca: The fields of an ``InventoryCa``, which lead to its secrets in the variables of any host.
    """

    ca: Mapping[str, Any]

    def _prepare(self, supplies: Supplies) -> tuple[InventoryCa, dict[str, object]]:
        """Return the CA, and its public settings with the vault."""
        ca = InventoryCa(**self.ca)
        settings = {name: value for name, value in ca.options.items() if value not in (None, "")}
        return ca, {**settings, **supplies.select_vault()}

    def note_change(self) -> None:
        """Also have the CA's CRLs published, since the sender need not have it as an issuer."""
        super().note_change()
        ca = InventoryCa(**self.ca)
        for target in ca.crl_targets:
            issuer = declared_cas.build_issuer({**ca.options, "host": ca.host, **target})
            run_notes.add(SIGNED_CRLS, json.dumps({"id": secrets.token_hex(8), "issuer": issuer}))


@dataclass(frozen=True, kw_only=True)
class RevokeAtDeclaredCa(_DeclaredCaErrand["RevokedValues"]):
    """Have a CA revoke those of some certificates that it has issued."""

    certificates: Sequence[str]
    reason: str

    @classmethod
    def perform(cls, errands: Sequence[RevokeAtDeclaredCa], supplies: Supplies) -> Sequence[Answer[RevokedValues]]:
        from ..._tasks import revoked_certificates

        [errand] = errands
        ca, settings = errand._prepare(supplies)
        options = calls.CrlOptions(certificates=errand.certificates, reason=errand.reason)
        entry = partial(revoked_certificates.revoke_at_declared_ca, supplies.play, ca)
        return [Answer(describe_revocations(supplies.call(calls.UPDATE_CRL, options, settings, entry)))]


@dataclass(frozen=True, kw_only=True)
class ReadTrust(_DeclaredCaErrand[Mapping[str, Any]]):
    """Read a CA's certificates and CRLs for its members. The reply has the fields of a ``CaReport``.

    Attributes:
        renews: Whether the CA first signs the CRLs that are due.
    """

    has_common_answer: ClassVar[bool] = True

    renews: bool

    @classmethod
    def perform(cls, errands: Sequence[ReadTrust], supplies: Supplies) -> Sequence[Answer[Mapping[str, Any]]]:
        from ..._tasks import revoked_certificates

        ca, settings = errands[0]._prepare(supplies)
        entry = partial(revoked_certificates.report_to_members, supplies.play, ca, errands[0].renews)
        result = supplies.call(calls.READ_TRUST, calls.CrlOptions(), settings, entry)
        return [Answer(result.values.get("report"), result.failure)]


@dataclass(frozen=True, kw_only=True)
class RenewNeededCrl(_DeclaredCaErrand[calls.NeededCrlValues]):
    """Have a CA renew its CRLs if it has one of some keys.

    Attributes:
        needed: The identifiers of those keys.
    """

    needed: Sequence[str]

    @classmethod
    def perform(cls, errands: Sequence[RenewNeededCrl], supplies: Supplies) -> Sequence[Answer[calls.NeededCrlValues]]:
        from ..._tasks import revoked_certificates

        ca, settings = errands[0]._prepare(supplies)
        needed = {ca_id for errand in errands for ca_id in errand.needed}
        options = calls.CrlOptions(create_crl=False, days=1)  # with any number of days, the CA reports its dates
        entry = partial(revoked_certificates.renew_if_needed, supplies.play, ca, needed)
        result = supplies.call(calls.RENEW_NEEDED_CRL, options, settings, entry)
        reply = calls.NeededCrlValues(ca_ids=result.values.get("ca_ids", []), absence=result.values.get("absence", ""))
        return [Answer(reply, result.failure)] * len(errands)


@dataclass(frozen=True, kw_only=True)
class FindCaCertificate(CaErrand[bool]):
    """Check that a CA's certificate exists, since check mode submits no CSR that would show it."""

    has_common_answer: ClassVar[bool] = True

    path: str

    @classmethod
    def perform(cls, errands: Sequence[FindCaCertificate], supplies: Supplies) -> Sequence[Answer[bool]]:
        result = supplies.play.stat(errands[0].path)
        failure = Failure.find(result)
        return [Answer(failure is None and result["stat"]["exists"], failure)]


def _describe_issuer_failure(message: str) -> str:
    if message:
        return f"a task of the issuer failed: {message}"
    return "a task of the issuer failed; see its output above"


@dataclass(frozen=True, kw_only=True)
class _UserTasks(HostErrand[Any]):
    """Run a task file of the user.

    Attributes:
        path: That file.
        variables: Its documented variable, by name.
    """

    task_file: ClassVar[str] = "run_user_tasks.yml"
    #: Such tasks may use a CA or a DNS record that two hosts cannot change at once.
    is_exclusive: ClassVar[bool] = True

    path: str
    variables: Mapping[str, Any]

    def describe_failure(self, message: str) -> str:
        return _describe_issuer_failure(message)


@dataclass(frozen=True, kw_only=True)
class RunIssuerTasks(_UserTasks):
    """Run the user's tasks that leave one certificate in a file on the host."""


class DnsOrders(TypedDict):
    """The ACME orders of one host at one server."""

    #: The rows of acme_order.
    orders: list[acme_order.Row]
    #: The TXT records to publish, and later to withdraw.
    records: list[acme_order.Challenge]
    #: The rows of acme_certificates; empty unless it has run.
    results: list[IssuedRow]


@dataclass(frozen=True, kw_only=True)
class OrderWithDns(HostErrand[DnsOrders]):
    """Create ACME orders, have the user's tasks publish their challenges, and complete the orders.

    Attributes:
        path: The issuer's ``dns_tasks``.
        orders: That option of acme_order.
    """

    task_file: ClassVar[str] = "order_with_dns.yml"
    #: A host orders only after the previous one is validated, so that the server can reuse those authorizations.
    is_exclusive: ClassVar[bool] = True
    succeeds_silently: ClassVar[bool] = False

    path: str
    orders: Sequence[acme_order.OrderItem]

    @classmethod
    def perform(cls, errands: Sequence[OrderWithDns], supplies: Supplies) -> Sequence[Answer[DnsOrders]]:
        """Create the orders in the errand's first task, and complete them in its second."""
        [errand] = errands
        if supplies.earlier_reply is None:
            return [errand._create_orders(supplies)]
        reply: DnsOrders = supplies.earlier_reply
        options = calls.AcmeOptions(acme=supplies.issuer["acme"], orders=reply["orders"])
        result = supplies.call(calls.COMPLETE_ORDERS, options, {})
        reply["results"] = result.values.get("results") or []
        return [Answer(reply, result.failure)]

    def describe_failure(self, message: str) -> str:
        return f"the challenges were not published: {_describe_issuer_failure(message)}"

    def _create_orders(self, supplies: Supplies) -> Answer[DnsOrders]:
        options = calls.AcmeOptions(acme=supplies.issuer["acme"], orders=self.orders)
        result = supplies.call(calls.CREATE_ORDERS, options, {})
        if not result.changed:  # otherwise acme_certificates reports the orders that were refused
            return Answer(failure=result.failure or Failure())
        records: list[acme_order.Challenge] = []
        for row in result.values["results"]:
            records += [record for record in row["challenges"] if record not in records]
        return Answer(DnsOrders(orders=result.values["results"], records=records, results=[]))


@dataclass(frozen=True, kw_only=True)
class WithdrawChallenges(_UserTasks):
    """Remove DNS challenges."""

    def describe_failure(self, message: str) -> str:
        cause = super().describe_failure(message)
        return f"its ACME challenges are still published; remove them from the DNS, and correct dns_tasks ({cause})"


class CertificateToRevoke(TypedDict):
    """The variable ``keyops_to_revoke``."""

    certificate: str
    serial: str
    reason: str


@dataclass(frozen=True, kw_only=True)
class RunRevocationTasks(HostErrand[None]):
    """Run the user's tasks that revoke one certificate, on the controller. ``perform`` follows if they succeed.

    Attributes:
        path: The task file.
    """

    task_file: ClassVar[str] = "run_revocation_tasks.yml"
    is_exclusive: ClassVar[bool] = True
    succeeds_silently: ClassVar[bool] = False
    #: Hosts that are retired together may share a certificate, and a CA may refuse to revoke it twice.
    has_common_answer: ClassVar[bool] = True

    path: str
    to_revoke: CertificateToRevoke

    @classmethod
    def perform(cls, errands: Sequence[RunRevocationTasks], supplies: Supplies) -> Sequence[Answer[None]]:
        """Note the revocation at once, so that a run that is interrupted later does not repeat it."""
        from ..._tasks import issuer_revocation

        [errand] = errands
        offer: Offer = {
            "issuer": supplies.issuer,
            "certificates": [errand.to_revoke["certificate"]],
            "reason": errand.to_revoke["reason"],
        }
        result = supplies.call(calls.REVOKE_AT_ISSUER, offer, supplies.select_vault(), issuer_revocation.record_revoked)
        if result.failure:
            cause = f"a certificate was revoked, but the vault does not note that yet: {result.failure.message}"
            messages.report(Message("revocation-by-tasks-not-noted", cause, result.failure.remedy))
        return [Answer()]

    def describe_failure(self, message: str) -> str:
        # The task's stderr may have secrets, and the report is a file that is passed on.
        cause = f" ({message})" if message else ""
        return f"a task of issuer.tasks.revoke failed{cause}; see that task in Ansible's output"


@dataclass(frozen=True, kw_only=True)
class Notify(HostErrand[None]):
    """Run the tasks of ``keyops_rotation_notify``, and the play's handlers.

    Attributes:
        switched: The variable ``keyops_switched``.
    """

    task_file: ClassVar[str] = "run_notification.yml"

    switched: Sequence[Mapping[str, Any]]
    runs_handlers: bool

    def describe_failure(self, message: str) -> str:
        return f"keyops_rotation_notify or a handler failed ({message or 'see above'})"


def explain_silence(runner: str) -> Failure:
    """Return the failure of an errand whose task has failed without an answer."""
    message = f"{runner} was to submit the request to the CA, but has failed. Correct its error, or run without it"
    return Failure.of_error(HostError(message))
