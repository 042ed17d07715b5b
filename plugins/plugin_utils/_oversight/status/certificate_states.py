# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the certificates and CAs that runs have recorded in the vault. What none has seen is ``unknown``."""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.formats import times
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.archive_status import CaRow, CertificateSummary, HeldRequestRow, InstalledRow
from ....module_utils._protocol.revoked_certificates import CaDates
from ..._certificates import absent_cas, due_dates, due_reasons, engine_dates
from ..._certificates.key_facts import Criteria, InstalledCertificate, KeyFacts
from ..._state.ledger import certificates_in_use, known_cas, member_crls, standing, vanished_keys
from ..._state.ledger.certificates_in_use import CertificateInUse
from ..._state.ledger.entries import ca_copies, observed_cas, observed_keys
from ..._state.ledger.entries.observed_keys import Certificate, ObservedKey
from ..._state.ledger.held_request import HeldRequest
from ..._state.ledger.observed_standing import WITHDRAWN, NotedStates
from ..._state.ledger.vanished_keys import FormerCertificate
from ..._state.vault.contract import Vault
from . import key_sightings
from .undeclared_items import InventoryItems, ManagedKey

#: The states of certificates, grouped as the summary lists them.
IN_TIME = ("valid", "due")
OVERDUE = ("overdue", "expired")
UNUSABLE = ("banned", "revoked", "replaced")
UNKNOWN = "unknown"
#: The services rejected a new key or certificate, and the restored one is neither overdue nor unusable.
ROLLED_BACK = "rolled_back"
STATES = (*IN_TIME, *OVERDUE, *UNUSABLE, ROLLED_BACK, UNKNOWN, WITHDRAWN)
_MAX_EXAMPLES = 3


@dataclass(frozen=True)
class CertificateReport:
    """The recorded certificates.

    Attributes:
        rows: All of them, in the order of their expiry.
        undeclared: Those that need attention, and whose keys no item declares, each with its key's manager.
        actionable: The summary without these, and without the CRLs that only they need. Playbooks can act on it.
        former: The certificates of vanished keys that are still valid.
        expired_crls: By host and key, when a CRL in its ``crl_file`` has expired.
        refused: The keys whose next certificate the last run has refused.
    """

    rows: list[InstalledRow]
    summary: CertificateSummary
    undeclared: list[tuple[InstalledRow, ManagedKey]]
    actionable: CertificateSummary
    former: Sequence[FormerCertificate] = ()
    expired_crls: Mapping[tuple[str, str], str] = field(default_factory=dict)
    refused: Sequence[ManagedKey] = ()


@dataclass
class _RecordedKeys:
    """The rows of the hosts' keys, and the groups of them that a report names.

    Attributes:
        issued: Those with a certificate from a CA.
        unchecked: Those that have services and no ``verify``.
        refused: Those whose next certificate the last run has refused.
        requests: By host and key, the requests that a CA holds.
        unrecorded: The hosts in service for which no key is recorded.
    """

    rows: list[InstalledRow] = field(default_factory=list)
    issued: list[InstalledRow] = field(default_factory=list)
    former_ca: list[InstalledRow] = field(default_factory=list)
    outdated_crls: list[InstalledRow] = field(default_factory=list)
    expired_crls: dict[tuple[str, str], str] = field(default_factory=dict)
    unchecked: list[InstalledRow] = field(default_factory=list)
    refused: list[InstalledRow] = field(default_factory=list)
    requests: dict[tuple[str, str], HeldRequest] = field(default_factory=dict)
    unrecorded: list[str] = field(default_factory=list)


def read_report(
    vault: Vault,
    hosts: Collection[str],
    events: Iterable[Event] = (),
    delivered: Sequence[CertificateInUse] = (),
    items: InventoryItems | None = None,
) -> CertificateReport:
    """Evaluate what the vault has about the certificates of these hosts.

    1. Read the hosts' keys, and evaluate each.
    2. Read the requests that CAs hold, and the dates of the CAs.
    3. Summarize them twice: in full, and without the keys that no item declares.
    4. Add the valid certificates of the keys that have vanished.

    Args:
        events: At least the log's recoveries.
        delivered: Further certificates, whose CAs are reported too.
        items: What the inventory declares. Without it, every key counts as declared.
    """
    items = items or InventoryItems()
    now = times.now()
    keys_by_host = observed_keys.read_all(vault, hosts)
    noted = NotedStates(vault, keys_by_host)
    keys = _read_keys(vault, keys_by_host, noted, events, items, now)  # 1
    held = _describe_requests(vault, keys.requests)  # 2
    cas = describe_cas(vault, [*certificates_in_use.list_on_hosts(keys_by_host, noted), *delivered])
    report = _build_report(vault, keys, held, cas, delivered, items)  # 3
    in_service = {host: observed for host, observed in keys_by_host.items() if host not in noted.out_of_service}
    former = vanished_keys.find_certificates(vault, in_service)  # 4
    return replace(report, former=former, expired_crls=keys.expired_crls)


def _read_keys(
    vault: Vault,
    keys_by_host: Mapping[str, observed_keys.ObservedKeys],
    noted: NotedStates,
    events: Iterable[Event],
    items: InventoryItems,
    now: datetime.datetime,
) -> _RecordedKeys:
    """Return a row for each recorded key, in the order of expiry, and the groups to which the rows belong."""
    crls = member_crls.CurrentCrls(vault, keys_by_host)
    sightings = key_sightings.find(vault, keys_by_host, events)
    found = _RecordedKeys(unrecorded=_list_unrecorded_hosts(keys_by_host, noted))
    for host, keys in sorted(keys_by_host.items()):
        for key, observed in sorted(keys.items()):
            state = _choose_state(observed, noted.find_state(host, observed), now)
            row = _describe(host, key, observed, state, sightings.get((host, key)) if state == UNKNOWN else None)
            found.rows.append(row)
            if observed.held and (state != WITHDRAWN or host in noted.out_of_service):
                found.requests[host, key] = observed.held
            if state == WITHDRAWN:
                continue
            if observed.certificate and not observed.certificate.is_self_signed:
                found.issued.append(row)
            if observed.has_former_ca and state in IN_TIME:
                found.former_ca.append(row)
            if observed.has_refused_successor and state in IN_TIME:
                found.refused.append(row)
            if crls.is_lacking(observed, now):
                found.outdated_crls.append(row)
            if expiry := member_crls.find_expiry(observed, now):
                found.expired_crls[host, key] = expiry
            if observed.has_services and items.is_unchecked(host, key):
                found.unchecked.append(row)
    found.rows.sort(key=lambda row: row["expires"] or "")
    return found


def _list_unrecorded_hosts(keys_by_host: Mapping[str, observed_keys.ObservedKeys], noted: NotedStates) -> list[str]:
    """Return the managed hosts in service for which no key is recorded."""
    keyless = sorted(host for host, keys in keys_by_host.items() if not keys)
    return [host for host in keyless if host != "localhost" and host not in noted.out_of_service]


def _choose_state(observed: ObservedKey, noted_state: str | None, now: datetime.datetime) -> str:
    """Return a key's state. ``noted_state`` is the one that follows from the vault's notes, such as a ban."""
    state = noted_state or _evaluate_dates(observed, now)
    if observed.is_rolled_back and state in (*IN_TIME, UNKNOWN):
        return ROLLED_BACK
    return state


def _build_report(
    vault: Vault,
    keys: _RecordedKeys,
    held: list[HeldRequestRow],
    cas: list[CaRow],
    delivered: Sequence[CertificateInUse],
    items: InventoryItems,
) -> CertificateReport:
    """Summarize all keys, and separately those on which playbooks can act."""
    summary = _summarize(keys, cas, held)

    unrenewed_cas = _find_unrenewed_cas(cas, keys.issued, delivered, items)
    troubled = [*keys.former_ca, *keys.outdated_crls, *filter(_needs_playbook, keys.rows)]
    troubled += [row for row in keys.issued if row["issuer"] in unrenewed_cas]
    undeclared = {_name(row): row for row in troubled if not items.declares(*_name(row))}

    def select_declared(selected: Iterable[InstalledRow]) -> list[InstalledRow]:
        return [row for row in selected if _name(row) not in undeclared]

    declared = _RecordedKeys(
        rows=select_declared(keys.rows),
        former_ca=select_declared(keys.former_ca),
        outdated_crls=select_declared(keys.outdated_crls),
        unrecorded=keys.unrecorded,
    )
    renewed_cas = [ca for ca in cas if ca["name"] not in unrenewed_cas]
    managed = list(zip(undeclared.values(), items.find_managers(vault, undeclared)))
    refused = items.find_managers(vault, [_name(row) for row in keys.refused])
    return CertificateReport(keys.rows, summary, managed, _summarize(declared, renewed_cas, held), refused=refused)


def _name(row: InstalledRow) -> tuple[str, str]:
    return row["host"], row["key"]


def _needs_playbook(row: InstalledRow) -> bool:
    """Return whether a key needs rotate or provision. A lost key can be requested without its item."""
    if row["state"] == WITHDRAWN or row["requested"]:
        return False
    return row["state"] not in IN_TIME or row["unverified"]


def _find_unrenewed_cas(
    cas: Iterable[CaRow], issued: Iterable[InstalledRow], delivered: Iterable[CertificateInUse], items: InventoryItems
) -> set[str]:
    """Return the names of the CAs whose CRLs are overdue, and that only undeclared keys use."""
    overdue = {ca["name"] for ca in cas if ca["crl_state"] in OVERDUE and not ca["mount"]}
    overdue -= {certificate.cas.issuer for certificate in delivered}
    for row in issued:
        if row["issuer"] in overdue and items.declares(*_name(row)):
            overdue.discard(str(row["issuer"]))
    return overdue


def _describe_requests(vault: Vault, requests: Mapping[tuple[str, str], HeldRequest]) -> list[HeldRequestRow]:
    """Describe held requests, given by host and key. Those of a retired host were in the report of its retirement."""
    if not requests:
        return []
    states = standing.read_hosts(vault, {host for host, _key in requests})
    banned = standing.find_banned(vault, [request.key_id for request in requests.values()])
    rows = []
    for (host, key), request in requests.items():
        if not states[host].is_retired:
            rows += request.describe(host, key, is_stolen=request.key_id in banned or states[host].is_compromised)
    return rows


def _parse_dates(certificate: Certificate) -> InstalledCertificate:
    chain_not_after = times.parse(certificate.chain_not_after) if certificate.chain_not_after else None
    return InstalledCertificate(
        times.parse(certificate.not_before), times.parse(certificate.not_after), chain_not_after
    )


def _evaluate_dates(observed: ObservedKey, now: datetime.datetime) -> str:
    if observed.certificate is None:
        return UNKNOWN
    dates = _parse_dates(observed.certificate)
    if dates.end <= now:
        return "expired"
    criteria = Criteria(now, due_dates.read_ahead(observed.ahead, now))
    reasons = due_reasons.find(KeyFacts(certificate=dates), criteria)
    if any(reason.is_overdue for reason in reasons):
        return "overdue"
    return "due" if reasons else "valid"


def _describe(
    host: str, key: str, observed: ObservedKey, state: str, sighting: key_sightings.Sighting | None
) -> InstalledRow:
    row = InstalledRow(
        host=host,
        key=key,
        key_id=None,
        issuer=None,
        expires=None,
        state=state,
        unverified=False,
        uncertified=False,
        recovered=False,
        seen=None,
        requested=None,
    )
    if sighting and sighting.is_lost:
        row["requested"] = sighting.requested
    elif sighting and sighting.seen:
        row["seen"] = sighting.seen
        row["recovered"] = sighting.is_recovered
        row["uncertified"] = not sighting.is_recovered
    if observed.certificate:
        row["key_id"] = observed.certificate.key_id
        row["issuer"] = observed.certificate.issuer
        row["expires"] = times.format_time(_parse_dates(observed.certificate).end)
        row["unverified"] = observed.is_pending and state != WITHDRAWN
    return row


def describe_cas(vault: Vault, certificates: Iterable[CertificateInUse]) -> list[CaRow]:
    """Describe the issuers of these certificates, beginning with those whose dates are known."""
    now = times.now()
    by_ca: dict[tuple[str, str], list[InstalledCertificate]] = {}
    for certificate in certificates:
        cas = certificate.cas
        period = InstalledCertificate(times.parse(cas.not_before), times.parse(cas.not_after), None)
        by_ca.setdefault((cas.issuer, cas.ca_id), []).append(period)
    dates_by_id = observed_cas.read_all(vault, {ca_id for _name, ca_id in by_ca if ca_id})
    mounts_by_id = {}
    if len(dates_by_id) < len(by_ca):
        for mount, current in engine_dates.read_all(vault).items():
            dates_by_id[current["id"]] = current
            mounts_by_id[current["id"]] = mount

    offline = known_cas.find_offline(vault) if by_ca else {}

    rows = []
    for (name, ca_id), issued in sorted(by_ca.items()):
        row = CaRow(
            name=name,
            certificate_count=len(issued),
            expires=None,
            state=UNKNOWN,
            crl_expires=None,
            crl_state=UNKNOWN,
            needed_from=None,
            mount=mounts_by_id.get(ca_id),
        )
        dates = dates_by_id.get(ca_id)
        if dates:
            row["expires"] = dates["not_after"]
            row["state"] = _evaluate_ca(dates, issued, now)
            row["crl_expires"] = dates["next_update"] or None
            row["crl_state"] = _evaluate_crl(dates, now, is_engine=ca_id in mounts_by_id)
        if ca_id in offline:
            _add_offline_dates(row, offline[ca_id], issued, now)
        rows.append(row)
    return sorted(rows, key=lambda row: row["state"] == UNKNOWN)


def _add_offline_dates(
    row: CaRow, copy: ca_copies.CaCopy, issued: Iterable[InstalledCertificate], now: datetime.datetime
) -> None:
    """Complete an offline CA's row from its copy, which every use of the CA updates."""
    due_times = [times.parse(absent_cas.find_due_time(copy))]
    for dates in issued:
        due_times.append(due_dates.compute_due_time(dates.not_before, dates.not_after, due_dates.DEFAULT_AHEAD))
    row["needed_from"] = times.format_time(min(due_times))
    if row["state"] == UNKNOWN:
        row["expires"] = copy.not_after
        row["state"] = "expired" if times.parse(copy.not_after) <= now else "valid"
    row["crl_expires"] = copy.next_update or None
    row["crl_state"] = "none"
    if copy.next_update:
        row["crl_state"] = "expired" if times.parse(copy.next_update) <= now else "valid"


def _evaluate_ca(dates: CaDates, issued: Iterable[InstalledCertificate], now: datetime.datetime) -> str:
    """Return a CA's state. It is due when rotations warn of its expiry."""
    if times.parse(dates["not_after"]) <= now:
        return "expired"
    lifetime = max(period.not_after - period.not_before for period in issued)
    return "due" if (times.parse(dates["notice"]) - now).days < lifetime.days else "valid"


def _evaluate_crl(dates: CaDates, now: datetime.datetime, is_engine: bool) -> str:
    if not dates["next_update"]:
        return "none"
    end = times.parse(dates["next_update"])
    if end <= now:
        return "expired"
    if is_engine:  # it has its own schedule
        return "valid"
    overdue_time = due_dates.compute_overdue_time(times.parse(dates["this_update"]), end, due_dates.DEFAULT_AHEAD)
    return "overdue" if overdue_time <= now else "valid"


def _summarize(keys: _RecordedKeys, cas: list[CaRow], held: list[HeldRequestRow]) -> CertificateSummary:
    rows = keys.rows

    def select(states: Collection[str]) -> list[InstalledRow]:
        return [row for row in rows if row["state"] in states][:_MAX_EXAMPLES]

    unverified = [row for row in rows if row["unverified"]]
    uncertified = [row for row in rows if row["uncertified"]]
    recovered = [row for row in rows if row["recovered"]]
    requested = [row for row in rows if row["requested"]]
    unseen = [row for row in rows if row["state"] == UNKNOWN and not row["seen"] and not row["requested"]]
    found = Counter(row["state"] for row in rows)
    counts = {state: found[state] for state in STATES}
    counts["unverified"] = len(unverified)
    counts["uncertified"] = len(uncertified)
    counts["recovered"] = len(recovered)
    counts["requested"] = len(requested)
    return CertificateSummary(
        counts=counts,
        next_to_expire=select(IN_TIME),
        overdue=select(OVERDUE),
        unusable=select(UNUSABLE),
        rolled_back=select([ROLLED_BACK]),
        unknown=[*unseen, *requested, *uncertified, *recovered][:_MAX_EXAMPLES],
        uncertified=uncertified[:_MAX_EXAMPLES],
        recovered=recovered[:_MAX_EXAMPLES],
        requested=requested[:_MAX_EXAMPLES],
        unverified=unverified[:_MAX_EXAMPLES],
        unchecked=keys.unchecked,
        former_ca=keys.former_ca,
        outdated_crls=keys.outdated_crls,
        held_requests=held,
        cas=cas,
        unrecorded_hosts=keys.unrecorded,
    )
