# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of key_archive (docs/formats.md; the host side is module_utils/_tasks/key_archive.py).

Read:

1. The host reports its keys, their usage evidence and any refusals, including the keys' predecessors if the task asks
   for them, and the matches of its patterns (matched_keys.py). A key of one of the agents is an error.
2. Read the vault's facts about these keys (keys_in_vault.py), and check that its log still has the heads that the
   host's receipts name. A vault that has lost the end of its log, or another vault, causes a warning.

Decide: archive_decisions.py determines what happens to each key. A key that is refused for an explicit signing usage is
added to the signing register, so that no later task archives it with other evidence. archive_plans.py then
determines what follows for the whole task: whether a refusal stops it, and which keys are sealed and located.

Write (steps 3 to 6 run in batches; a key that only has a new certificate gets just a record and an event):

3. The host seals the keys that are not archived, and answers the possession challenges. Digests and answers are
   verified.
4. Store the CA chains, the sealed keys and shares, and then the records. A key without a record is not archived, so a
   killed run leaves only unreferenced objects.
5. Check the signing register again. Registering a signing key also writes first and checks afterwards, so at least one
   of the two detects the other. A conflict freezes the key and raises an alarm.
6. Log one event for these keys. The host stores the receipts, with the head of the log.
7. Record in the vault which archived key is expected at which location, in which form, and on which hosts.
8. A key that is expected on the host and is missing is lost. The other keys are archived, and then the task fails
   (lost_keys.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import TYPE_CHECKING

from ....module_utils._base import messages
from ....module_utils._base.errors import ArchiveRefusal, OptionError, RecoveryGroupError, RecoveryGroupRefused
from ....module_utils._base.formats import canonical, key_file_formats, times
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._custody.sealing.groups import parse_groups, require_quorum
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.keys import possession
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.usage import vouched_certificates
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.challenge import Challenge
from ....module_utils._protocol.common import ErrorRow, RecoveryGroupOptions
from ....module_utils._stores.age import item_options as age_options
from ..._ansible import agent_doubts, run_notes
from ..._ansible.host_reply import HostReply
from ..._ansible.managed_host import KeyJob, ManagedHost, Placement
from ..._custody.archive import (
    age_identities,
    archive_plans,
    archive_results,
    displaced_keys,
    keys_in_vault,
    late_registration,
    lost_keys,
    matched_keys,
    new_archives,
    overwritten_keys,
    portions,
    refusal_records,
    vault_guard,
)
from ..._custody.archive.archive_decisions import (
    ArchiveDecision,
    ArchiveSpec,
    decide,
    is_unextractable,
    list_invalid_records,
    list_to_register,
    list_to_seal,
    withhold_sealing,
)
from ..._custody.archive.archive_plans import ReportedKeys, TaskPlan
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.keys_in_vault import KeysInVault
from ..._custody.archive.sealer import Sealer
from ..._custody.membership import absence_recording, allowed_groups, new_agents
from ..._custody.owners import former_owners
from ..._items.typed_values import refuse_surrounding_whitespace
from ..._state.ledger import (
    destroyed_archives,
    location_notes,
    prefetching,
    records,
    signing_conflicts,
    standing,
    stored_shares,
)
from ..._state.ledger.decisions import find_approved_for_destruction
from ..._state.ledger.entries import ca_chains, file_form_notes, key_holders, token_users
from ..._state.log import event_log
from . import former_names, replaced_hosts

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ....module_utils._custody.sealing.post_quantum_layer import KemRecipient

#: The number of keys that one call to the host seals. Each call searches the keys' directories again, and takes about
#: 0.4 s by itself; about 7 kB are returned for each key. A matched RSA key counts as several (portions.py).
CHUNK = 256

_Reply = HostReply[protocol.FactsReply, protocol.FactsRow]


@dataclass(frozen=True)
class Archiving(KeyJob[protocol.KeyItem]):
    """The keys to archive.

    Attributes:
        owners: The owners by key ID, which replace the option ``key_owner``. A caller that passes them reports refusals
            itself.
        new_keys: In check mode, the locations at which a real run would have generated a key.
        certified_ids: In check mode, the IDs of the keys for which a real run would have installed a certificate.
        absent: The locations of the age identities that this run has removed or given up, or would have.
        other_files: The host's other declared key files, with their passphrases. Unknown signing keys are registered.
        patterns: The items with ``match``, which are not among ``items``.
        reports_takeovers: Whether a key that stays another person's is a problem, because no other step replaces or
            refuses it.
    """

    settings: protocol.ArchiveSettings = field(repr=False)
    placement: Placement
    sealer: Sealer
    owners: Mapping[str, str] | None = None
    new_keys: Collection[str] = ()
    certified_ids: Collection[str] = ()
    absent: Collection[str] = ()
    other_files: Mapping[str, str | None] = field(default_factory=dict, repr=False)
    patterns: Sequence[protocol.KeyItem] = field(default=(), repr=False)
    reports_takeovers: bool = False


@dataclass(frozen=True)
class _Agents:
    """The validated recovery groups, their agents' post-quantum keys by agent ID, and why that layer is missing."""

    groups: tuple[RecoveryGroup, ...]
    recipients: Mapping[str, KemRecipient]
    missing_layers: list[Message]


@dataclass(frozen=True)
class _Facts:
    """What steps 1 and 2 have read from the options, the host and the vault."""

    agents: _Agents
    expected: lost_keys.ExpectedKeys
    reply: _Reply = field(repr=False)
    keys: ReportedKeys
    in_vault: KeysInVault


@dataclass(frozen=True)
class _Decided:
    """The decision for each key.

    Attributes:
        items: The keys' items, with the owners that their records must name.
        facts: What the decisions rest on. An archive whose destruction has begun counts as destroyed.
    """

    decisions: list[ArchiveDecision]
    items: Sequence[protocol.KeyItem] = field(repr=False)
    facts: _Facts


def require_usable(host: ManagedHost, settings: protocol.ArchiveSettings) -> None:
    """Check the vault and the recovery groups first, so that no key is generated that could not be archived."""
    if host.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    vouched_certificates.parse(settings["vouched_certificates"])
    _record_absent_agents(host, settings)
    read_groups(settings)


def require_allowed_groups(host: ManagedHost, settings: RecoveryGroupOptions, usage: str) -> None:
    """Raise PolicyRefused if the policy forbids these recovery groups for a key of this usage."""
    groups, _recipients, missing_layers = read_groups(settings)
    _check_policy(host, settings, [usage], groups, missing_layers)


def predict_refusal(host: ManagedHost, settings: RecoveryGroupOptions) -> Message | None:
    """Return why a new key would not be sealed, so that it is not generated; or None."""
    if host.vault is None:
        return None
    options = settings["recovery_groups"] or []
    try:
        groups = parse_groups(options, 1, None)
    except RecoveryGroupError:  # require_usable reports that for the keys that need the groups
        return None
    doubt = host.vault.evidence.other_vault or agent_doubts.find(options)
    return doubt or allowed_groups.predict_refusal(host.vault, groups, host.inventory)


def build_sealing_error(refusal: Message) -> ArchiveRefusal:
    """Return the error for a key that is not sealed. Only a doubt about the vault can be accepted."""
    if refusal.id == "host-has-another-vault":
        return refusal.build_acceptable_error(ArchiveRefusal)
    return refusal.build_error(RecoveryGroupRefused)


def archive(job: Archiving, facts: _Reply | None = None) -> Archived:
    """Have the host seal its eligible keys, and store them in the vault. The numbers are the steps of this module.

    Args:
        facts: The host's report on these keys, if the caller has just received it.
    """
    with _observe_messages() as reported:
        return _archive(job, facts, reported)


@contextlib.contextmanager
def _observe_messages() -> Iterator[Sequence[Message]]:
    """Yield the growing list of a block's messages, which the event log summarizes, and report them at its end."""
    held: list[Message] = []
    try:
        with messages.hold() as held:
            yield held
    finally:
        messages.report(*held)


def _archive(job: Archiving, facts: _Reply | None, reported: Sequence[Message]) -> Archived:
    host = job.host
    _check_options(job)
    _record_absent_agents(host, job.settings)
    agents = _Agents(*read_groups(job.settings))
    expected = _read_expected_keys(job)

    with host.log.refusals_recorded("archive", []):
        reply = _ask_host(job, agents, expected, facts)  # 1
        messages.report(*reply.messages)
        job, deleted = _omit_deleted_banned(job, reply, expected)
        if deleted:
            return _archive_without(job, deleted)
        reply = replace(reply, results=archive_plans.presume_new_keys(job.items, reply.results, job.new_keys))
        violations = _check_reported_keys(job, agents, reply.results)
    messages.report(*agents.missing_layers, *violations)
    keys = archive_plans.list_keys(job.items, job.patterns, reply.results, reply.relay, job.absent)
    refuse_agent_keys(keys.rows[len(reply.results) :], agents.groups, agents.recipients)
    job = replace(job, items=keys.items)
    _register_other_keys(job, reply.relay.get("signing_keys", ()))

    in_vault = _read_vault(job, keys.rows, reply)  # 2

    decided = _decide(job, _Facts(agents, expected, reply, keys, in_vault))
    job = replace(job, items=decided.items)
    _record_refusals(job, decided, _summarize(reported))
    plan = archive_plans.plan_task(keys, decided.decisions, job.settings["on_refusal"])
    if plan.stops:
        return archive_results.build_refused_outcome(plan.decisions, plan.refused)
    if plan.refused and not plan.must_fail and not job.owners:
        messages.report(archive_results.describe_skipped(plan.refused))

    written = _write(job, decided.facts, plan, _summarize(reported))  # 3 to 7
    outcome = archive_results.build_outcome(plan.decisions, written)
    outcome = _add_age_recipients(host, decided, written, outcome)
    return _report_failures(job, decided.facts, plan, outcome)  # 8


def _check_options(job: Archiving) -> None:
    """Raise OptionError for an item or an owner that cannot be archived, or an invalid vouched certificate."""
    vouched_certificates.parse(job.settings["vouched_certificates"])
    for item in (*job.items, *job.patterns):
        key_file_formats.check_declared(item)
        age_options.check(item)
        if is_disk(item["place"] or ""):  # its recovery would look for a disk key in it
            remedy = offer("give the key's future path", "correct")
            raise OptionError("place: only disk keys have a location that begins with 'luks:'", remedy)
    # Keys that are already archived for such an owner can still be requested.
    item_owners = [item["key_owner"] for item in (*job.items, *job.patterns)]
    refuse_surrounding_whitespace([job.settings["key_owner"], *item_owners], "key_owner")


def _read_expected_keys(job: Archiving) -> lost_keys.ExpectedKeys:
    """Return the archived keys that the vault expects on the host, which must be in service."""
    host = job.host
    placement = job.placement
    if placement.expected is None:
        prefetching.fetch_host(host.required_vault, host.name)
    standing.require_in_service(host.vault, host.name)
    locations = [item["key"] for item in job.items]
    return lost_keys.find_expected_keys(host.vault, host.name, locations, placement.expected, placement.other_locations)


def _ask_host(job: Archiving, agents: _Agents, expected: lost_keys.ExpectedKeys, received: _Reply | None) -> _Reply:
    """Check the declared usages against the policy, and return the host's report, unless it is already ``received``."""
    host = job.host
    items = [*job.items, *job.patterns]
    if not job.owners:  # an import declares no usages
        _check_policy(host, job.settings, [item["usage"] for item in items], agents.groups, agents.missing_layers)
    if received is not None:
        return received

    locations = [*(item["key"] for item in job.items), *job.placement.reserved_locations]
    kept = [location for location in locations if location not in job.new_keys]
    reserved = lost_keys.find_reserved(host.vault, host.name, kept, expected.on_host)
    request = protocol.FactsRequest(belongs=sorted(expected.in_task), reserved=reserved)
    if job.other_files:
        request["other_files"] = list(job.other_files)
    if job.patterns:
        request["unmatched"] = list(job.placement.reserved_locations)
    return host.connection.call(protocol.FACTS, request, False, keys=items)


def _check_reported_keys(job: Archiving, agents: _Agents, rows: Sequence[protocol.FactsRow]) -> list[Message]:
    """Refuse an agent's own key, and groups that the policy forbids for the keys' usages; return other violations."""
    refuse_agent_keys(rows, agents.groups, agents.recipients)
    usages = [row["usage"] for row in rows if not row.get("refusal")]
    return _check_policy(job.host, job.settings, usages, agents.groups, agents.missing_layers)


def _read_vault(job: Archiving, rows: Iterable[protocol.FactsRow], reply: _Reply) -> KeysInVault:
    """Return the vault's facts about the keys, and report if its log lacks a head that a receipt names."""
    host = job.host
    in_vault = keys_in_vault.read(host.required_vault, _read_public_keys(rows))
    heads = reply.relay.get("heads", [])
    if not in_vault.list_latest():
        vault_guard.require_known_receipts(host.required_vault, heads, host.name, host.inventory)
    vault_guard.report_lost_heads(host.required_vault, heads)
    return in_vault


def _decide(job: Archiving, facts: _Facts) -> _Decided:
    """Read the handovers, owners and destructions that concern the keys, and have ``decide`` evaluate each key."""
    host = job.host
    rows = facts.keys.rows
    in_vault = facts.in_vault
    encoded_by_key = facts.reply.relay["certificates"]
    certificates = {key_id: _decode_certificates(encoded) for key_id, encoded in encoded_by_key.items()}
    spec = _read_spec(job, facts)
    items = job.items
    if job.owners:
        key_owners: list[str | None] = [job.owners[str(row["key_id"])] for row in rows]
    else:
        owned = former_owners.keep(host.required_vault, host.name, items, rows, in_vault, job.settings["key_owner"])
        items = owned.items
        messages.report(*owned.advice)
        if job.reports_takeovers:
            for takeover in owned.takeovers:
                messages.report(takeover.describe())
        key_owners = [item["key_owner"] for item in items]

    decisions = decide(rows, certificates, in_vault, spec, key_owners)
    being_destroyed = _find_being_destroyed(job, decisions, in_vault)
    if being_destroyed:
        in_vault = replace(in_vault, destroyed=in_vault.destroyed | being_destroyed)
        decisions = decide(rows, certificates, in_vault, spec, key_owners)
    decisions = _refuse_doubtful_sealing(job, spec.groups, decisions, in_vault)
    messages.report(*(problem.describe() for problem in list_invalid_records(decisions, in_vault)))
    return _Decided(decisions, items, replace(facts, in_vault=in_vault))


def _refuse_doubtful_sealing(
    job: Archiving, groups: Sequence[RecoveryGroup], decisions: list[ArchiveDecision], in_vault: KeysInVault
) -> list[ArchiveDecision]:
    """Return the decisions without any sealing to agents (allowed_groups.py) or in a vault that may be wrong.

    Unless the groups are refused, the agents who are in the keys' records and not in the groups are recorded as absent.
    """
    host = job.host
    doubt = host.required_vault.evidence.other_vault or agent_doubts.find(job.settings["recovery_groups"] or [])
    problems = [doubt] if doubt else []
    find_refusal = cache(partial(allowed_groups.find_refusal, host.required_vault, groups, inventory=host.inventory))

    allowed = []
    for decision in decisions:
        refusal = None
        if decision.state == "seal" and not decision.revision:
            revisions = in_vault.list_valid(decision.key_id) if decision.row["key_id"] else ()
            refusal = doubt or find_refusal(allowed_groups.list_current(revisions, host.name))
        if refusal and refusal.id == allowed_groups.PENDING:
            options = job.settings["recovery_groups"] or []
            refusal = new_agents.review_pending(refusal, decision.key_id, in_vault, options)
        if refusal is None:
            allowed.append(decision)
            continue
        allowed.append(withhold_sealing(decision, in_vault, host.name, build_sealing_error(refusal)))
        if allowed[-1].state != "refused" or job.settings["on_refusal"] != "fail":  # otherwise the task fails
            problems.append(refusal)

    for problem in dict.fromkeys(problems):
        messages.report(problem)
    if allowed == decisions:
        _record_absent_agents(host, job.settings, in_vault.list_latest())
    return allowed


def _read_spec(job: Archiving, facts: _Facts) -> ArchiveSpec:
    """Return what every archive must be like, and report each agent whose handover is not complete."""
    host = job.host
    groups = facts.agents.groups
    unconfirmed = new_agents.read_unconfirmed(
        host.required_vault, groups, job.settings["recovery_groups"] or [], facts.in_vault
    )
    return ArchiveSpec(
        key_owner=job.settings["key_owner"],
        groups=groups,
        find_policy_refusal=_build_policy_check(host),
        host=host.name,
        declined_handovers=unconfirmed.declined,
        layered_ids=facts.agents.recipients.keys(),
        unrecoverable_key_ids=unconfirmed.unrecoverable_key_ids,
        shared_locations=_list_shared_locations(host, facts.keys.rows),
    )


def _write(job: Archiving, facts: _Facts, plan: TaskPlan, event_detail: str) -> dict[str, Record]:
    """Store the archives and then the keys' locations, except in check mode; return the new records by key ID."""
    host = job.host
    if plan.to_seal:
        event_log.require_not_migrated(host.required_vault)
    displaced = _compare_locations(host, plan.located, facts.in_vault, facts.expected)
    if not job.owners:
        _report_overwritten(host, facts)
    if not facts.expected.on_host and not job.owners:
        replaced_hosts.report(host, plan.decisions)
    if host.check_mode:
        return {}

    opened = facts.reply.relay.get("opened", [])
    located = [decision for decision in plan.located if decision.row["key"] not in displaced]
    unrecorded = {decision.index: decision for decision in located}

    def record_matches(batch: list[ArchiveDecision]) -> None:
        """Record the locations of stored matches now: if the run is cut off, they may be pruned before the next."""
        indexes = [decision.index for decision in batch if job.items[decision.index].get("_matched_by")]
        matches = [unrecorded.pop(index) for index in indexes if index in unrecorded]
        key_ids = {new_archives.get_location(decision.row): decision.key_id for decision in matches}
        lost_keys.record_locations(host.required_vault, host.name, key_ids, facts.expected)
        _record_forms(host, batch, facts.reply)

    _store_chains(job, facts, plan)
    written = _store_archives(job, facts.agents, plan.to_seal, event_detail, opened, record_matches)  # 3 to 6
    located = list(unrecorded.values())
    _record_locations(host, located, facts.in_vault, facts.expected)  # 7
    _record_forms(host, plan.decisions, facts.reply)
    return written


def _store_chains(job: Archiving, facts: _Facts, plan: TaskPlan) -> None:
    """Store the chains of the keys that get a record. An import stores all, because its files are deleted next."""
    ca_certificates = facts.reply.relay.get("ca_certificates")
    decisions = [decision for decision in plan.decisions if not decision.refusal] if job.owners else plan.to_seal
    if ca_certificates and decisions:
        certificates = [certificate for decision in decisions for certificate in decision.certificates]
        decoded = map(canonical.decode_base64, ca_certificates)
        ca_chains.add_from(job.host.required_vault, job.host.name, certificates, decoded)


def _record_forms(host: ManagedHost, decisions: Iterable[ArchiveDecision], reply: _Reply) -> None:
    """Note how the DER files and keystores of these keys are encoded, except for the keys that are not archived."""
    reported = reply.relay.get("forms", {})
    archived_ids = [decision.key_id for decision in decisions if decision.state in ("seal", "archived")]
    forms = {key_id: reported[key_id] for key_id in archived_ids if key_id in reported}
    file_form_notes.record(host.required_vault, host.name, forms)


def _add_age_recipients(
    host: ManagedHost, decided: _Decided, written: Mapping[str, Record], outcome: Archived
) -> Archived:
    """Return the outcome with the recipients of the age identities, if the task has any."""
    if not any(row["container"] == "age" for row in decided.facts.keys.rows):
        return outcome
    not_in_use = decided.facts.reply.relay.get("not_in_use", [])
    recipients = age_identities.list_recipients(host.required_vault, decided.decisions, written, not_in_use)
    return replace(outcome, recipients=recipients)


def _report_failures(job: Archiving, facts: _Facts, plan: TaskPlan, outcome: Archived) -> Archived:
    """Return the outcome with the failure for refused or lost keys, and with the report on the patterns."""
    if plan.must_fail:
        outcome = replace(outcome, failure=archive_results.describe_refused_identities(plan.refused))
    else:
        expected = facts.expected.merge_receipts(lost_keys.read_expected_by_receipts(facts.reply))
        outcome = lost_keys.fail_if_any(job.host, "archive", expected.find_lost(outcome.rows), outcome)
    if not job.patterns:
        return outcome
    pattern_facts = facts.reply.relay.get("patterns", [])
    fails_on_refusal = job.settings["on_refusal"] == "fail"
    return matched_keys.report(outcome, job.patterns, pattern_facts, facts.expected.on_host, fails_on_refusal)


def _list_shared_locations(host: ManagedHost, rows: Iterable[protocol.FactsRow]) -> list[str]:
    """Return the locations of the unextractable keys that the host declares with ``shared_hsm``."""
    locations = [row["key"] for row in rows if is_unextractable(row)]
    if not locations:
        return []
    identities = {key.identity for key in host.read_shared_keys(host.name)}
    return [location for location in locations if KeyLocation.parse(location).identity_in_use in identities]


def _register_other_keys(job: Archiving, reported: Iterable[protocol.SigningKeyFacts]) -> None:
    """Register the signing keys in the host's other files that the vault lacks, with one call."""
    keys = [key for key in reported if key["key"] in job.other_files]
    if not keys or job.host.check_mode:
        return
    keys = late_registration.select_unknown(job.host.required_vault, keys)
    if not keys:
        return
    items: list[protocol.KeyItem] = []
    for key in keys:
        passphrase = job.other_files[key["key"]]
        options = (job.items or job.patterns)[0]
        items.append(
            {
                **options,
                "key": key["key"],
                "passphrase": passphrase,
                "format": None,
                "pin": None,
                "match": None,
                "_matched_by": None,
            }
        )
    reply = job.sealer.prove(protocol.ProveRequest(key_ids=[key["key_id"] for key in keys]), items)
    late_registration.register(job.host, keys, reply["proofs"])


def _read_public_keys(rows: Iterable[protocol.FactsRow]) -> dict[str, bytes]:
    """Return the DER public key of each existing key, by key ID."""
    return {row["key_id"]: canonical.decode_base64(row["public_key"] or "") for row in rows if row["key_id"]}


def _find_being_destroyed(
    job: Archiving,
    decisions: Iterable[ArchiveDecision],
    vault_facts: KeysInVault,
) -> frozenset[str]:
    """Return the IDs of the keys that would be archived again although their destruction is approved and has begun.

    Only keys that are due to be archived again are looked up, so that other runs need no further requests.
    """
    due_ids = [decision.key_id for decision in list_to_seal(decisions) if vault_facts.list_valid(decision.key_id)]
    vault = job.host.required_vault
    marked = destroyed_archives.find_marked(vault, [*due_ids, *job.certified_ids])
    if not marked:
        return frozenset()
    try:
        return frozenset(find_approved_for_destruction(vault, marked))
    except vault.tolerated_refusal:
        # An archiver cannot read whether a hold has stopped the destruction, and a held key must stay recoverable.
        return frozenset()


def _omit_deleted_banned(job: Archiving, reply: _Reply, expected: lost_keys.ExpectedKeys) -> tuple[Archiving, set[str]]:
    """Return the job without the banned identities that are gone, and the items that only miss banned keys."""
    further = [entry["row"] for entry in (*reply.relay.get("identities", ()), *reply.relay.get("predecessors", ()))]
    missing = [row["key"] for row in (*reply.results, *further) if row["lost"]]
    if not missing:
        return job, set()
    expected = expected.merge_receipts(lost_keys.read_expected_by_receipts(reply))
    banned = expected.mark_banned(job.host.vault, missing).banned
    emptied = {_locate_file(location) for location in banned}
    emptied -= {_locate_file(location) for location in expected.in_task.keys() & set(missing) - banned}

    deleted = {row["key"] for row in reply.results if row["lost"] and _locate_file(row["key"]) in emptied}
    return replace(job, absent={*job.absent, *banned}), deleted.difference(job.new_keys)


def _locate_file(location: str) -> str:
    return location_notes.normalize(KeyLocation.parse(location).declared_key)


def _archive_without(job: Archiving, deleted: Collection[str]) -> Archived:
    """Report the items whose banned keys are gone, and archive the other keys."""
    for key in sorted(deleted):
        messages.report(Message("banned-key-deleted", f"{key}: its banned key is gone", place=key))
    items = [item for item in job.items if item["key"] not in deleted]
    return archive(replace(job, items=items)) if items or job.patterns else Archived()


def _compare_locations(
    host: ManagedHost, located: Iterable[ArchiveDecision], vault_facts: KeysInVault, expected: lost_keys.ExpectedKeys
) -> Collection[str]:
    """Return the locations at which a former key is back; report those, and a former name of the host.

    The vault keeps expecting the later key there, so that archiving does not hide its loss from the next provisioning.
    """
    known = [decision for decision in located if vault_facts.list_valid(decision.key_id)]
    key_ids = {new_archives.get_location(decision.row): decision.key_id for decision in known}
    found = [
        displaced_keys.FoundKey(KeyLocation.parse(key), key_id, is_accepted=True) for key, key_id in key_ids.items()
    ]
    displaced = displaced_keys.find(host, found, expected.in_task)
    messages.report(*(displacement.explain_loss(host) for displacement in displaced.values()))
    former_names.report(host, key_ids, expected.on_host.values())
    return displaced.keys()


def _report_overwritten(host: ManagedHost, facts: _Facts) -> None:
    """Report each declared key that an unknown key has overwritten. Matches have their own message."""
    declared = facts.keys.rows[: facts.keys.declared_count]
    found = {row["key"]: row["key_id"] for row in declared if row["key_id"]}
    present_ids = {row["key_id"] for row in facts.keys.rows}
    gone = {location: key_id for location, key_id in facts.expected.in_task.items() if key_id not in present_ids}
    overwritten_keys.report(host, found, gone)


def _record_locations(
    host: ManagedHost,
    located: Sequence[ArchiveDecision],
    vault_facts: KeysInVault,
    expected: lost_keys.ExpectedKeys,
) -> None:
    """Record in the vault that the archived keys are expected at their locations on this host."""
    key_ids_by_location = {new_archives.get_location(decision.row): decision.key_id for decision in located}

    token_users.record(host.vault, host.name, key_ids_by_location)

    # A key that this run has sealed or revised has a record that names this host.
    unchanged_ids = [decision.key_id for decision in located if decision.state == "archived"]
    revisions_by_key = {key_id: vault_facts.list_valid(key_id) for key_id in unchanged_ids}
    key_holders.record_holder(host.required_vault, host.name, revisions_by_key)
    if len(unchanged_ids) < len(located):  # a run that archives nothing stays cheap
        _index_hosts(host)
    lost_keys.record_locations(host.required_vault, host.name, key_ids_by_location, expected)


def _index_hosts(host: ManagedHost) -> None:
    """Have one worker of the run index the inventory's new hosts. If it fails, readers ask them until the next run."""
    if run_notes.claim(f"index of {' '.join(host.all_names)} in {host.required_vault.address}"):
        key_holders.index_hosts(host.required_vault, host.all_names)


def _record_absent_agents(host: ManagedHost, settings: RecoveryGroupOptions, revisions: Iterable[Record] = ()) -> None:
    """Record in the key archive which recovery agents are unavailable, except in check mode.

    These are the agents whom the inventory marks as having lost their keys, and those whom ``revisions`` (archive
    records) list, but the inventory no longer does.
    """
    groups = settings["recovery_groups"] or []
    if not host.check_mode and not agent_doubts.find(groups):
        absence_recording.record_absent(host.required_vault, groups, revisions)


def _store_archives(
    job: Archiving,
    agents: _Agents,
    decisions: list[ArchiveDecision],
    event_detail: str,
    evaluated_files: list[str],
    record_progress: Callable[[list[ArchiveDecision]], None],
) -> dict[str, Record]:
    """Archive private keys in batches, or only add the new certificates of archived ones; return new records by key ID.

    Args:
        decisions: The planned action for each key.
        event_detail: Text for the event log.
        evaluated_files: The digests of the PKCS#12 files that the host has examined.
        record_progress: Called with each stored batch but the last.
    """
    with_new_certificates = [decision for decision in decisions if decision.revision and not decision.needs_proof]
    written = _add_certificates(job, with_new_certificates, event_detail)
    unproven = [decision for decision in decisions if decision.needs_proof]
    if unproven:
        written.update(_join_archives(job, unproven, event_detail, evaluated_files))

    unsealed = [decision for decision in decisions if not decision.revision]
    batches = list(portions.split(unsealed, job.items, CHUNK))
    for batch in batches:
        batch_records = _seal_and_store_batch(job, agents, batch, event_detail, evaluated_files)
        written.update(batch_records)
        if batch is not batches[-1]:
            record_progress(batch)
    return written


def _seal_and_store_batch(
    job: Archiving,
    agents: _Agents,
    batch: list[ArchiveDecision],
    event_detail: str,
    evaluated_files: list[str],
) -> dict[str, Record]:
    """Have the host encrypt a batch of private keys, store them in the central archive, and confirm that to the host.

    Return the new archive records by key ID.

    Args:
        event_detail: Text for the event log.
        evaluated_files: The digests of the PKCS#12 files whose certificates the host has evaluated, for all keys.
    """
    host = job.host
    challenges, expected_answers = _generate_challenges(batch)
    owners = {decision.key_id: decision.key_owner for decision in batch}

    with host.log.refusals_recorded("archive", [decision.key_id for decision in batch]):
        items = [job.items[decision.index] for decision in batch]
        request = protocol.SealRequest(challenges=challenges, opened=evaluated_files)
        reply = job.sealer.seal(request, items)  # 3
        sealed = new_archives.read_sealed_keys(reply["sealed"], expected_answers, owners, agents.groups)

    objects = {}
    for sealed_key in sealed.values():
        objects.update(new_archives.build_vault_objects(sealed_key))
    host.required_vault.create(stored_shares.add_layers(objects, agents.recipients))  # 4
    new_records = new_archives.build_records(host.name, items, batch, sealed)
    written, head = _add_records(host, new_records, event_detail)

    receipts = [new_archives.build_receipt(written[decision.key_id], head, decision.row) for decision in batch]
    job.sealer.store_receipts(receipts)  # 6
    return written


def _join_archives(
    job: Archiving, decisions: list[ArchiveDecision], event_detail: str, evaluated_files: list[str]
) -> dict[str, Record]:
    """Give a host that proves possession its own revisions and receipts of existing archives; return the revisions."""
    host = job.host
    challenges, expected_answers = _generate_challenges(decisions)
    items = [job.items[decision.index] for decision in decisions]
    with host.log.refusals_recorded("archive", list(challenges)):
        request = protocol.SealRequest(challenges=challenges, opened=evaluated_files, answers_only=True)
        answers = job.sealer.seal(request, items).get("answers", {})
        for key_id, expected in expected_answers.items():
            possession.check_answer(expected, answers.get(key_id, ""))

    revisions = map(new_archives.build_revision_with_certificates, items, decisions)
    written, head = _add_records(host, [replace(revision, host=host.name) for revision in revisions], event_detail)
    receipts = [new_archives.build_receipt(written[decision.key_id], head, decision.row) for decision in decisions]
    job.sealer.store_receipts(receipts)
    return written


def _generate_challenges(decisions: Iterable[ArchiveDecision]) -> tuple[dict[str, Challenge], dict[str, str]]:
    """Return a possession challenge for each key, and the correct answers, both by key ID."""
    challenges = {}
    answers = {}
    for decision in decisions:
        public_key = canonical.decode_base64(decision.facts["public_key"])
        challenges[decision.key_id], answers[decision.key_id] = possession.generate_challenge(
            public_key, decision.key_id
        )
    return challenges, answers


def _add_certificates(job: Archiving, decisions: list[ArchiveDecision], event_detail: str) -> dict[str, Record]:
    """Add archive record revisions with the keys' new certificates, and return them by key ID.

    The encrypted keys and secret shares do not change, so the host's archive receipts stay valid.
    """
    if not decisions:
        return {}
    new_records = []
    for decision in decisions:
        item = job.items[decision.index]
        new_records.append(new_archives.build_revision_with_certificates(item, decision))
    written, _head = _add_records(job.host, new_records, event_detail)
    return written


def _add_records(host: ManagedHost, new_records: list[Record], event_detail: str) -> tuple[dict[str, Record], Head]:
    """Store the metadata records of archived keys, and log one event with the text ``event_detail``.

    Signing keys must not be archived, so an alarm is stored for any key that was meanwhile listed as one.

    Returns:
        The records with their revision numbers, by key ID; and the event's number and digest.
    """
    written = records.add_many(host.required_vault, new_records)
    signing_conflicts.require_not_registered(host.required_vault, host.log, written)  # 5

    archived = [(key_id, f"record {revision.number}") for key_id, revision in written.items()]
    head = host.log.write("archive", "success", archived, event_detail, new_keys=True)
    return written, head


def read_groups(
    params: RecoveryGroupOptions,
) -> tuple[tuple[RecoveryGroup, ...], dict[str, KemRecipient], list[Message]]:
    """Validate the recovery groups; return them, their post-quantum keys by agent ID, and why these are unusable.

    Raises:
        RecoveryGroupError: Nothing can be archived to these groups.
    """
    now = times.now()
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], now)
    options = params["recovery_groups"] or []
    require_quorum(options)
    recipients, missing_layers = stored_shares.read_recipients(options, groups, now)
    return groups, recipients, missing_layers


def _decode_certificates(encoded_certificates: Sequence[str]) -> tuple[bytes, ...]:
    """Decode base64 certificates, and sort them."""
    return tuple(sorted(canonical.decode_base64(encoded) for encoded in encoded_certificates))


def _build_policy_check(
    host: ManagedHost,
) -> Callable[[str | None], ErrorRow | None] | None:
    """Return a function that checks whether the policy allows archiving keys of a usage, or None without a policy.

    The function takes the key usage, and returns an error's class and message if it is forbidden, or else None.
    """
    if host.policy is None:
        return None
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import policy_enforcement

    return policy_enforcement.build_archive_check(host.policy)


def _check_policy(
    host: ManagedHost,
    settings: RecoveryGroupOptions,
    usages: list[str | None],
    groups: tuple[RecoveryGroup, ...],
    missing_layers: list[Message],
) -> list[Message]:
    """Check the recovery groups against the task's policy, and raise PolicyRefused or return the unenforced violations.

    Args:
        usages: The usage of each key, or None if it is unknown.
        missing_layers: Why secret shares cannot get post-quantum encryption.
    """
    if host.policy is None:
        return []
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import policy_enforcement

    options = settings["recovery_groups"] or []
    reasons = [message.format() for message in missing_layers]
    return policy_enforcement.check_recovery_groups(host.policy, options, usages, groups, reasons)


def refuse_agent_keys(
    rows: Sequence[protocol.FactsRow], groups: tuple[RecoveryGroup, ...], recipients: Mapping[str, KemRecipient]
) -> None:
    """Raise RecoveryGroupError if a key belongs to a recovery agent, who would need that very key to recover it."""
    for group in groups:
        for agent in group.agents:
            purposes = {agent.agent_id: "encryption", agent.signer_id: "signing"}
            if agent.wrapping_certificate:
                purposes[key_id_of_certificate(agent.wrapping_certificate)] = "wrapping"
            if agent.agent_id in recipients:
                purposes[canonical.hash_bytes(recipients[agent.agent_id].public_key)] = "post-quantum"

            for row in rows:
                if row["key_id"] in purposes:
                    raise RecoveryGroupError(
                        f"keys: {row['key']} is the {purposes[row['key_id']]} key of the agent {agent.name!r} in the "
                        f"recovery group {group.name!r}, and an agent's own key is never archived to their group. "
                        "Remove it from keys, or archive it to a group without this agent."
                    )


def _summarize(reported: Sequence[Message]) -> str:
    """Summarize messages for the event log. Their text comes from the host, so only a short excerpt is kept."""
    if not reported:
        return ""
    return f"{len(set(reported))} warnings, first: {reported[0].cause[:200]}"


def _record_refusals(job: Archiving, decided: _Decided, event_detail: str) -> None:
    """Log the keys that must not be archived, and add those that sign to the list of known signing keys.

    Args:
        event_detail: Text for the event log.
    """
    host = job.host
    decisions = decided.decisions
    listed_count = decided.facts.keys.listed_count
    refused = archive_plans.list_refused(decisions[:listed_count])
    refused_old = archive_plans.list_refused(decisions[listed_count:])
    messages.report(*map(archive_results.describe_refused_predecessor, refused_old))
    if host.check_mode:
        return

    # An old key stays for years, and its refusal would fill the log.
    old_with_alarm = [decision for decision in refused_old if decision.is_alarm]
    refusal_records.log_refusals(host.required_vault, host.log, refused + old_with_alarm, event_detail)

    signing_keys = list_to_register(decisions, decided.facts.in_vault)
    if not signing_keys:
        return
    items = [job.items[decision.index] for decision in signing_keys]
    request = protocol.ProveRequest(key_ids=[decision.key_id for decision in signing_keys])
    reply = job.sealer.prove(request, items)
    refusal_records.register_signing_keys(host.required_vault, host.log, signing_keys, reply["proofs"])
