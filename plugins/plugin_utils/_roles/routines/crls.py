# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have the CAs renew the CRLs that a host's certificates need, and those that it has delivered."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import asdict
from functools import partial
from typing import Any

from ....module_utils._base.errors import HostError
from ....module_utils._base.messages import Message
from ..._ansible.ca_inventory import InventoryCa
from ..._ansible.failures import Failure
from ..._ansible.module_calls import CallResult
from ..._certificates import ca_dependants, crl_renewals
from ..._certificates.issuer_kinds import registry
from ..._lifecycle.trust import delivered_crls
from ..._state.ledger import presence
from ..._tasks import key_services
from ..errands import calls, kinds
from .run import Run, Ticket

#: By the position of an item or entry that has it, each issuer.
Issuers = Mapping[int, Mapping[str, Any]]
#: An errand, with the opening of a message for its failure.
Renewal = tuple[str, Ticket[Any]]
_Search = tuple[str, Ticket[calls.NeededCrlValues]]


def ask_issuers(
    run: Run, issuers: Issuers, dependants: Mapping[str, ca_dependants.Dependant], lists_revoked: bool = False
) -> list[Renewal]:
    """Send an errand to each CA on a host or a token."""
    sent: list[Renewal] = []
    for renewal in crl_renewals.select(issuers):
        settings: calls.CaSettings = registry.load(issuers[renewal["key_index"]]).settings
        host = str(settings.get("host") or "")
        certificate = settings.get("certificate")
        errand = kinds.RenewCrl(
            host=host,
            label=f"CRL of {certificate}",
            batch=f"CRL {run.scope} {renewal['ca']}",
            position=renewal["key_index"],
            days=renewal["days"],
            dependants=dependants,
            lists_revoked=lists_revoked,
            publishes_crl=renewal["publishes_crl"],
            crls_name=kinds.name_renewed_crls(run.scope, renewal["ca"]),
        )
        sent.append((_describe_failure(host, certificate), run.send(errand)))
    return sent


def list_failures(renewals: Iterable[Renewal]) -> list[Failure]:
    """Return the failures of the errands that are answered."""
    found = []
    for context, ticket in renewals:
        if ticket.answer.failure:
            found.append(ticket.answer.failure.add_context(context, HostError))
    return found


def renew_for_people(run: Run, entries: Iterable[object] | None, default_issuer: object) -> list[Failure]:
    """Renew the CRLs that a station's people need, and return the failures."""
    issuers = {}
    for position, entry in enumerate(entries or [{}]):
        issuer = (entry.get("issuer") or default_issuer) if isinstance(entry, Mapping) else None
        if isinstance(issuer, Mapping):
            issuers[position] = issuer
    return renew_delivered(run, issuers, has_people=True, has_exports=False)


def renew_delivered(run: Run, issuers: Issuers, has_people: bool, has_exports: bool) -> list[Failure]:
    """Renew the CRLs that the host's delivered certificates need, and return the failures.

    A CA's failure is only a warning, unless a CRL that is used stays due. The arguments are those of a ``Station``.
    """
    station = delivered_crls.Station(run.play, run.scope, issuers, has_people, has_exports)
    entry = partial(key_services.run_as_station, station)
    result = run.call(calls.PLAN_CRLS, calls.KeysOptions(keys=[]), "archiver", entry=entry)
    if result.failure:
        return [result.failure.add_context("the CRLs of delivered certificates were not renewed")]
    plan = result.values
    if not plan["has_delivered"]:
        return []

    own = ask_issuers(run, issuers, {}, lists_revoked=has_people)
    searches = [_ask_declared(run, InventoryCa(**ca), list(plan["due"])) for ca in plan["cas"]]
    run.wait()

    found = [*map(Failure.read, plan["failures"]), *list_failures([*own, *searches])]
    distinct = {failure.message: failure for failure in found}
    if distinct and _is_used_crl_due(run, plan["due"], searches):
        return list(distinct.values())
    unneeded = [Message("unused-crl-not-renewed", failure.message, failure.remedy) for failure in distinct.values()]
    run.report(*(unneeded or _list_missing_cas(run, plan, searches)))
    return []


def _is_used_crl_due(run: Run, due: Mapping[str, str], searches: Iterable[_Search]) -> bool:
    """Return whether a due CRL that no CA has renewed may be in use. Warn if only unknown hosts use one."""
    remaining = set(due)
    for _context, ticket in searches:
        if ticket.answer.reply and not ticket.answer.failure:
            remaining.difference_update(ticket.answer.reply["ca_ids"])
    if not remaining:
        return False
    used = _list_used(run)
    if used.failure or not remaining.isdisjoint(used.values["ca_ids"]):
        return True
    for ca_id, hosts in used.values["unknown_users"].items():
        if ca_id in remaining:
            consequence = f"Keys there need {due[ca_id]}, which is due and was not renewed"
            run.report(Message("due-crl-of-unknown-host", *presence.explain_unknown(hosts, consequence)))
    return False


def _list_used(run: Run) -> CallResult[delivered_crls.UsedCrls]:
    return run.call(calls.LIST_USED_CRLS, calls.KeysOptions(keys=[]), "archiver", entry=key_services.list_used_crls)


def _ask_declared(run: Run, ca: InventoryCa, needed: list[str]) -> _Search:
    label = f"CRL of {ca.certificate}"
    batch = f"needed CRL {run.scope} {ca.name}"
    errand = kinds.RenewNeededCrl(host=ca.host, label=label, batch=batch, ca=asdict(ca), needed=needed)
    return _describe_failure(ca.host, ca.certificate), run.send(errand)


def _describe_failure(host: str, certificate: object) -> str:
    return f"the CA {certificate} on {host or 'the controller'} cannot renew its CRL"


def _list_missing_cas(run: Run, plan: delivered_crls.CrlPlan, searches: Iterable[_Search]) -> list[Message]:
    """Return a message for each due CRL whose key no CA that has answered has, and one for each absent CA.

    It is a problem if the CRL is overdue, and may be in use.
    """
    replies = [ticket.answer.reply for _context, ticket in searches if ticket.answer.reply]
    found = {ca_id for reply in replies for ca_id in reply["ca_ids"]}
    missing = {ca_id: crl for ca_id, crl in plan["due"].items() if ca_id not in found}
    overdue = missing.keys() & plan["overdue"]
    if overdue:
        used = _list_used(run)
        if not used.failure:
            overdue.intersection_update(used.values["ca_ids"])

    reports = []
    for ca_id, crl in missing.items():
        state = "overdue" if ca_id in overdue else "due"
        cause = (
            f"Delivered certificates need {crl}, which is {state}, but no declared CA that has answered has that key"
        )
        if ca_id in overdue:
            reports.append(Message("overdue-crl-without-ca", cause, place=ca_id))
        else:
            reports.append(Message("due-crl-without-ca", cause))
    if missing:
        reports += [Message("due-crl-without-ca", reply["absence"]) for reply in replies if reply["absence"]]
    return reports
