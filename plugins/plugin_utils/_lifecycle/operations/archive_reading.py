# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what archiving.py plans from. The numbers are its steps.

Nothing in this file changes a host or the vault, except that the event log records a refusal of the host's report.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys import key_patterns
from ....module_utils._protocol import key_archive as protocol
from ..._ansible import agent_doubts
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import (
    archive_plans,
    displaced_keys,
    keys_in_vault,
    lost_keys,
    new_archives,
    overwritten_keys,
    vault_guard,
)
from ..._custody.archive.archive_decisions import (
    ArchiveDecision,
    ArchiveSpec,
    is_unextractable,
    list_to_seal,
)
from ..._custody.archive.archive_plans import Facts, Obstacles, ReportedKeys, TaskPlan
from ..._custody.archive.keys_in_vault import KeysInVault
from ..._custody.membership import allowed_groups, new_agents
from ..._custody.owners import former_owners
from ..._state.ledger import (
    destroyed_archives,
    location_notes,
    prefetching,
    standing,
)
from ..._state.ledger.decisions import find_approved_for_destruction
from . import archive_checks, former_names, replaced_hosts
from .archive_job import Agents, Archiving, HostReport, Reply


@dataclass(frozen=True)
class LocationCheck:
    """How the keys to locate differ from those that the vault expects.

    Attributes:
        displaced: The locations at which a former key is back. The vault keeps expecting the later key there, so that
            archiving does not hide its loss from the next provisioning.
        warnings: The messages about these and other differences, which are not reported yet.
    """

    displaced: Collection[str] = ()
    warnings: Sequence[Message] = ()


# --- 1: the host ---


def read_host(job: Archiving, agents: Agents, received: Reply | None) -> HostReport | None:
    """Return the host's checked report, or None if the job has only banned keys that are gone.

    Args:
        received: The host's reply for the job's items, if the caller has it already.
    """
    host = job.host
    expected = _read_expected_keys(job)
    with host.log.refusals_recorded("archive", []):
        if not job.owners:  # an import declares no usages
            usages = [item["usage"] for item in (*job.items, *job.patterns)]
            archive_checks.check_policy(host, job.settings, usages, agents.groups, agents.missing_layers)

        # The reply refers to the items by index, so the host reports again after some are left out.
        while True:
            reply = _ask_host(job, expected) if received is None else received
            messages.report(*reply.messages)
            banned, deleted = _find_deleted_banned(job, reply, expected)
            job = _omit(job, banned, deleted)
            if not deleted:
                break
            if not job.items and not job.patterns:
                return None
            locations = [item["key"] for item in job.items]
            expected = lost_keys.select_expected_keys(expected.on_host, locations, job.placement.other_locations)
            received = None

        reply = replace(reply, results=archive_plans.presume_new_keys(job.items, reply.results, job.new_keys))
        violations = archive_checks.check_reported_keys(job, agents, reply.results)
    messages.report(*agents.missing_layers, *violations)

    keys = archive_plans.list_keys(job.items, job.patterns, reply.results, reply.relay, job.absent)
    archive_checks.refuse_agent_keys(keys.rows[len(reply.results) :], agents.groups, agents.recipients)
    return HostReport(reply, keys, expected)


def _read_expected_keys(job: Archiving) -> lost_keys.ExpectedKeys:
    """Return the archived keys that the vault expects on the host, which must be in service."""
    host = job.host
    prefetching.fetch_host(host.required_vault, host.name)
    standing.require_in_service(host.vault, host.name)
    return lost_keys.find_expected_keys(host, [item["key"] for item in job.items], job.placement)


def _ask_host(job: Archiving, expected: lost_keys.ExpectedKeys) -> Reply:
    """Have the host report on the job's keys, its patterns and its other files."""
    host = job.host
    locations = [*(item["key"] for item in job.items), *job.placement.reserved_locations]
    kept = [location for location in locations if location not in job.new_keys]
    reserved = lost_keys.find_reserved(host, kept, job.placement)
    request = protocol.FactsRequest(belongs=sorted(expected.in_task), reserved=reserved)
    if job.other_files:
        request["other_files"] = list(job.other_files)
    if job.generated_ids:
        request["generated"] = sorted(job.generated_ids)
    if job.patterns:
        request["unmatched"] = list(job.placement.reserved_locations)
    return host.connection.call(protocol.FACTS, request, False, keys=[*job.items, *job.patterns])


def _find_deleted_banned(
    job: Archiving, reply: Reply, expected: lost_keys.ExpectedKeys
) -> tuple[Collection[str], Collection[str]]:
    """Return the locations of the banned keys that are gone, and those of the items that miss only such keys."""
    further = [entry["row"] for entry in (*reply.relay.get("identities", ()), *reply.relay.get("predecessors", ()))]
    missing = [row["key"] for row in (*reply.results, *further) if row["lost"]]
    if not missing:
        return (), ()
    expected = expected.merge_receipts(lost_keys.read_expected_by_receipts(reply))
    banned = expected.mark_banned(job.host.vault, missing).banned
    emptied = {_locate_file(location) for location in banned}
    emptied -= {_locate_file(location) for location in expected.in_task.keys() & set(missing) - banned}

    deleted = {row["key"] for row in reply.results if row["lost"] and _locate_file(row["key"]) in emptied}
    return banned, deleted.difference(job.new_keys)


def _locate_file(location: str) -> str:
    return location_notes.normalize(KeyLocation.parse(location).declared_key)


def _omit(job: Archiving, banned: Collection[str], deleted: Collection[str]) -> Archiving:
    """Return the job without the results of ``_find_deleted_banned``, and report each item that it loses."""
    for key in sorted(deleted):
        messages.report(Message("banned-key-deleted", f"{key}: its banned key is gone", place=key))
    items = [item for item in job.items if item["key"] not in deleted]
    return replace(job, items=items, absent={*job.absent, *banned})


# --- 2: the vault ---


def read_facts(job: Archiving, agents: Agents, report: HostReport) -> Facts:
    """Return the reported keys with their archives and owners, and what every archive must be like."""
    in_vault = _read_archives(job.host, report)
    spec = _read_spec(job, agents, report.keys.rows, in_vault)
    keys, owners = _read_owners(job, report.keys, in_vault)
    encoded_by_key = report.reply.relay["certificates"]
    certificates = {key_id: _decode_certificates(encoded) for key_id, encoded in encoded_by_key.items()}
    return Facts(keys, owners, certificates, in_vault, spec)


def _read_archives(host: ManagedHost, report: HostReport) -> KeysInVault:
    """Return the vault's facts about the keys, and report if its log lacks a head that a receipt names."""
    in_vault = keys_in_vault.read(host.required_vault, _read_public_keys(report.keys.rows))
    heads = report.reply.relay.get("heads", [])
    if not in_vault.list_latest():
        vault_guard.require_known_receipts(host.required_vault, heads, host.name, host.inventory)
    vault_guard.report_lost_heads(host.required_vault, heads)
    return in_vault


def _read_public_keys(rows: Iterable[protocol.FactsRow]) -> dict[str, bytes]:
    """Return the DER public key of each existing key, by key ID."""
    return {row["key_id"]: canonical.decode_base64(row["public_key"] or "") for row in rows if row["key_id"]}


def _decode_certificates(encoded_certificates: Sequence[str]) -> tuple[bytes, ...]:
    """Decode base64 certificates, and sort them."""
    return tuple(sorted(canonical.decode_base64(encoded) for encoded in encoded_certificates))


def _read_spec(job: Archiving, agents: Agents, rows: Iterable[protocol.FactsRow], in_vault: KeysInVault) -> ArchiveSpec:
    """Return what every archive must be like, and report each agent whose handover is not complete."""
    host = job.host
    options = job.settings["recovery_groups"] or []
    unconfirmed = new_agents.read_unconfirmed(host.required_vault, agents.groups, options, in_vault)
    return ArchiveSpec(
        key_owner=job.settings["key_owner"],
        groups=agents.groups,
        find_policy_refusal=archive_checks.build_policy_check(host),
        host=host.name,
        declined_handovers=unconfirmed.declined,
        layered_ids=agents.recipients.keys(),
        unrecoverable_key_ids=unconfirmed.unrecoverable_key_ids,
        shared_locations=_list_shared_locations(host, rows),
    )


def _list_shared_locations(host: ManagedHost, rows: Iterable[protocol.FactsRow]) -> list[str]:
    """Return the locations of the unextractable keys that the host declares with ``shared_hsm``."""
    locations = [row["key"] for row in rows if is_unextractable(row)]
    if not locations:
        return []
    identities = {key.identity for key in host.read_shared_keys(host.name)}
    return [location for location in locations if KeyLocation.parse(location).identity_in_use in identities]


def _read_owners(job: Archiving, keys: ReportedKeys, in_vault: KeysInVault) -> tuple[ReportedKeys, list[str | None]]:
    """Return the keys with the items that their records are built from, and the owner that each record must name."""
    if job.owners:
        return keys, [job.owners[str(row["key_id"])] for row in keys.rows]
    host = job.host
    default_owner = job.settings["key_owner"]
    owned = former_owners.keep(host.required_vault, host.name, keys.items, keys.rows, in_vault, default_owner)
    messages.report(*owned.advice)
    if job.reports_takeovers:
        messages.report(*(takeover.describe() for takeover in owned.takeovers))
    return replace(keys, items=owned.items), [item["key_owner"] for item in owned.items]


# --- 3: what only some decisions make it necessary to read ---


def read_obstacles(job: Archiving, facts: Facts, draft: Sequence[ArchiveDecision]) -> Obstacles:
    """Return what stands against sealing the keys that are due according to ``draft``. An idle run reads nothing."""
    host = job.host
    vault = host.required_vault
    in_vault = facts.in_vault
    options = job.settings["recovery_groups"] or []
    being_destroyed = _find_being_destroyed(job, draft, in_vault)
    doubt = vault.evidence.other_vault or agent_doubts.find(options)
    find_refusal = cache(partial(allowed_groups.find_refusal, vault, facts.spec.groups, inventory=host.inventory))

    refusals = {}
    for decision in draft:
        if decision.state != "seal" or decision.revision or decision.key_id in being_destroyed:
            continue
        revisions = in_vault.list_valid(decision.key_id) if decision.row["key_id"] else ()
        refusal = doubt or find_refusal(allowed_groups.list_current(revisions, host.name))
        if refusal and refusal.id == allowed_groups.PENDING:
            refusal = new_agents.review_pending(refusal, decision.key_id, in_vault, options)
        elif refusal and refusal.id == allowed_groups.UNRECORDED:
            refusal = new_agents.review_unrecorded(refusal, decision, in_vault, host.name, options)
        if refusal:
            refusals[decision.index] = refusal
    return Obstacles(being_destroyed, doubt, refusals)


def _find_being_destroyed(
    job: Archiving, decisions: Iterable[ArchiveDecision], in_vault: KeysInVault
) -> frozenset[str]:
    """Return the IDs of the keys that would be archived again although their destruction is approved and has begun.

    Only keys that are due to be archived again are looked up, so that other runs need no further requests.
    """
    due_ids = [decision.key_id for decision in list_to_seal(decisions) if in_vault.list_valid(decision.key_id)]
    vault = job.host.required_vault
    marked = destroyed_archives.find_marked(vault, [*due_ids, *job.certified_ids])
    if not marked:
        return frozenset()
    try:
        return frozenset(find_approved_for_destruction(vault, marked))
    except vault.tolerated_refusal:
        # An archiver cannot read whether a hold has stopped the destruction, and a held key must stay recoverable.
        return frozenset()


def check_locations(job: Archiving, report: HostReport, in_vault: KeysInVault, plan: TaskPlan) -> LocationCheck:
    """Compare the keys with those that the vault expects at their locations, unless the task stops."""
    if plan.stops:
        return LocationCheck()
    host = job.host
    with messages.hold() as warnings:
        displaced = _find_displaced(host, plan.located, in_vault, report.expected)
        if not job.owners:
            _report_overwritten(job, report)
        if not report.expected.on_host and not job.owners:
            replaced_hosts.report(host, plan.decisions)
    return LocationCheck(displaced, warnings)


def _find_displaced(
    host: ManagedHost, located: Iterable[ArchiveDecision], in_vault: KeysInVault, expected: lost_keys.ExpectedKeys
) -> Collection[str]:
    """Return the locations at which a former key is back; report those, and a former name of the host."""
    known = [decision for decision in located if in_vault.list_valid(decision.key_id)]
    key_ids = {new_archives.get_location(decision.row): decision.key_id for decision in known}
    found = [
        displaced_keys.FoundKey(KeyLocation.parse(key), key_id, is_accepted=True) for key, key_id in key_ids.items()
    ]
    displaced = displaced_keys.find(host, found, expected.in_task)
    messages.report(*(displacement.explain_loss(host) for displacement in displaced.values()))
    former_names.report(host, key_ids, expected.on_host.values())
    return displaced.keys()


def _report_overwritten(job: Archiving, report: HostReport) -> None:
    """Report each declared key that an unknown key has overwritten. A wildcard's matches have their own message."""
    rows = report.keys.rows
    named = {pattern.text for pattern in key_patterns.list_patterns(job.patterns)}
    matches = {row["key"] for row in rows if row["key"] in named}
    watched = {row["key"] for row in rows[: report.keys.declared_count]}.union(matches).difference(job.settled)
    found = {row["key"]: row["key_id"] for row in rows if row["key_id"] and row["key"] in watched}

    expected = report.expected
    former = [*expected.in_task.items(), *((key, expected.on_host[key]) for key in matches if key in expected.on_host)]
    if expected.superseded:
        noted_at = spellings.match(found, expected.on_host)
        declared_as = {noted: key for key, noted in noted_at.items()}
        former += [
            (declared_as[noted], key_id) for key_id, noted in expected.superseded.items() if noted in declared_as
        ]
    present_ids = {row["key_id"] for row in rows}
    gone = {key_id: location for location, key_id in former if key_id not in present_ids}
    overwritten_keys.report(job.host, found, gone, matches)
