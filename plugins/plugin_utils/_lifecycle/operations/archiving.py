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
added to the signing register, so that no later task archives it with other evidence.

Write (steps 3 to 6 run in batches; a key that only has a new certificate gets just a record and an event):

3. The host seals the keys that are not archived, and answers the possession challenges. Digests and answers are
   verified.
4. Store the sealed keys and shares, and then the records. A key without a record is not archived, so a killed run
   leaves only unreferenced objects.
5. Check the signing register again. Registering a signing key also writes first and checks afterwards, so at least one
   of the two detects the other. A conflict freezes the key and raises an alarm.
6. Log one event for these keys. The host stores the receipts, with the head of the log.
7. Record in the vault which archived key is expected at which location, and on which hosts (key_holders.py).
8. A key that is expected on the host and is missing is lost. The other keys are archived, and then the task fails
   (lost_keys.py).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from ....module_utils._base.errors import OptionError, RecoveryGroupError, VaultForbidden
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedy_rows import offer
from ....module_utils._custody.sealing.groups import parse_groups, require_quorum
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._lifecycle.archiving import rotated_keys
from ....module_utils._pki.disks.locations import is_disk
from ....module_utils._pki.keys import possession
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.challenge import Challenge
from ....module_utils._protocol.common import ErrorRow, RecoveryGroupOptions
from ....module_utils._stores.age import item_options as age_options
from ..._ansible import run_notes
from ..._ansible.host_reply import HostReply
from ..._ansible.managed_host import KeyJob, ManagedHost, Placement
from ..._custody.archive import (
    age_identities,
    archive_results,
    displaced_keys,
    keys_in_vault,
    late_registration,
    lost_keys,
    matched_keys,
    new_archives,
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
    predict_new_key,
)
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.keys_in_vault import KeysInVault
from ..._custody.archive.sealer import Sealer
from ..._custody.membership import absence_recording, new_agents
from ..._custody.owners import former_owners
from ..._items.typed_values import refuse_surrounding_whitespace
from ..._state.ledger import destroyed_archives, prefetching, records, signing_conflicts, standing, stored_shares
from ..._state.ledger.decisions import find_approved_for_destruction
from ..._state.ledger.entries import key_holders, token_users
from ..._state.log import event_log
from . import former_names, replaced_hosts

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ....module_utils._custody.sealing.post_quantum_layer import KemRecipient

#: The number of keys that one call to the host seals. Each call searches the keys' directories again, and takes about
#: 0.4 s by itself; about 7 kB are returned for each key.
CHUNK = 256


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
        optional: By the location of a key that need not exist yet, the warning if it does not.
        patterns: The items with ``match``, which are not among ``items``.
    """

    settings: protocol.ArchiveSettings = field(repr=False)
    placement: Placement
    sealer: Sealer
    owners: Mapping[str, str] | None = None
    new_keys: Collection[str] = ()
    certified_ids: Collection[str] = ()
    absent: Collection[str] = ()
    other_files: Mapping[str, str | None] = field(default_factory=dict, repr=False)
    optional: Mapping[str, str] = field(default_factory=dict)
    patterns: Sequence[protocol.KeyItem] = field(default=(), repr=False)


def require_usable(host: ManagedHost, settings: RecoveryGroupOptions) -> None:
    """Check the vault and the recovery groups first, so that no key is generated that could not be archived."""
    if host.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    _record_absent_agents(host, settings)
    read_groups(settings)


def require_allowed_groups(host: ManagedHost, settings: RecoveryGroupOptions, usage: str) -> None:
    """Raise PolicyRefused if the policy forbids these recovery groups for a key of this usage."""
    groups, _recipients, layer_warnings = read_groups(settings)
    _check_policy(host, settings, [usage], groups, layer_warnings)


def archive(job: Archiving, facts: HostReply[protocol.FactsReply, protocol.FactsRow] | None = None) -> Archived:
    """Have the host seal its eligible keys, and store them in the vault.

    Args:
        facts: The host's report on these keys, if the caller has just received it.
    """
    host = job.host
    settings = job.settings
    placement = job.placement
    for item in job.items:
        age_options.check(item)
        if is_disk(item["place"] or ""):  # its recovery would look for a disk key in it
            remedy = offer("give the key's future path", "correct")
            raise OptionError(f"place: only disk keys have a location that begins with luks:; {remedy}")
    # Keys that are already archived for such an owner can still be requested.
    item_owners = [item["key_owner"] for item in (*job.items, *job.patterns)]
    refuse_surrounding_whitespace([settings["key_owner"], *item_owners], "key_owner")
    _record_absent_agents(host, settings)
    groups, recipients, layer_warnings = read_groups(settings)
    if placement.expected is None:
        prefetching.fetch_host(host.required_vault, host.name)
    standing.require_in_service(host.vault, host.name)
    locations = [item["key"] for item in job.items]
    expected = lost_keys.find_expected_keys(
        host.vault, host.name, locations, placement.expected, placement.other_locations
    )

    with host.log.refusals_recorded("archive", []):
        if not job.owners:  # an import declares no usages
            declared_usages = [item["usage"] for item in (*job.items, *job.patterns)]
            _check_policy(host, settings, declared_usages, groups, layer_warnings)
        reply = facts
        if reply is None:
            kept = [
                location for location in (*locations, *placement.reserved_locations) if location not in job.new_keys
            ]
            reserved = lost_keys.find_reserved(host.vault, host.name, kept, expected.on_host)
            request = protocol.FactsRequest(belongs=sorted(expected.in_task), reserved=reserved)
            if job.other_files:
                request["other_files"] = list(job.other_files)
            if job.optional:
                request["optional"] = list(job.optional)
            if job.patterns:
                request["unmatched"] = list(placement.reserved_locations)
            reply = host.connection.call(protocol.FACTS, request, False, keys=[*job.items, *job.patterns])  # 1
        missing = {row["key"] for row in reply.results if not (row["key_id"] or row["lost"])}.intersection(job.optional)
        if missing:
            return _archive_without(job, missing)
        if job.new_keys:
            reply = replace(reply, results=_presume_new_keys(job.items, reply.results, job.new_keys))
        refuse_agent_keys(reply.results, groups, recipients)
        usages = [row["usage"] for row in reply.results if not row.get("refusal")]
        policy_warnings = _check_policy(host, settings, usages, groups, layer_warnings)

    job, rows = _add_further_keys(job, reply.results, reply.relay.get("identities", ()))
    declared_count = len(rows)
    pattern_facts = reply.relay.get("patterns", [])
    matches = matched_keys.list_keys(job.patterns, pattern_facts)
    job = replace(job, items=[*job.items, *(item for item, _row in matches)])
    rows += [row for _item, row in matches]
    listed_count = len(rows)
    job, rows = _add_further_keys(job, rows, reply.relay.get("predecessors", ()))
    refuse_agent_keys(rows[len(reply.results) :], groups, recipients)

    register_warnings = _register_other_keys(job, reply.relay.get("signing_keys", ()))
    vault_facts = keys_in_vault.read(host.required_vault, _read_public_keys(rows))  # 2
    heads = reply.relay.get("heads", [])
    if not vault_facts.list_latest():
        vault_guard.require_known_receipts(host.required_vault, heads, host.name, host.inventory)
    _record_absent_agents(host, settings, vault_facts.list_latest())
    log_warnings = vault_guard.warn_of_lost_heads(host.required_vault, heads)
    warnings = [*reply.warnings, *layer_warnings, *log_warnings, *policy_warnings, *register_warnings]

    certificates = {key_id: _decode_certificates(encoded) for key_id, encoded in reply.relay["certificates"].items()}
    unconfirmed = new_agents.read_unconfirmed(
        host.required_vault, groups, settings["recovery_groups"] or [], vault_facts
    )
    warnings += unconfirmed.warnings
    spec = ArchiveSpec(
        settings["key_owner"],
        groups,
        _build_policy_check(host),
        host.name,
        unconfirmed.declined,
        recipients.keys(),
        unconfirmed.unrecoverable_key_ids,
        _list_shared_locations(host, rows),
    )
    if job.owners:
        key_owners: list[str | None] = [job.owners[str(row["key_id"])] for row in rows]
    else:
        owned = former_owners.keep(host.required_vault, host.name, job.items, rows, vault_facts, settings["key_owner"])
        job = replace(job, items=owned.items)
        warnings += owned.warnings
        key_owners = [item["key_owner"] for item in owned.items]
    decisions = decide(rows, certificates, vault_facts, spec, key_owners)
    being_destroyed = _find_being_destroyed(job, decisions, vault_facts)
    if being_destroyed:
        vault_facts = replace(vault_facts, destroyed=vault_facts.destroyed | being_destroyed)
        decisions = decide(rows, certificates, vault_facts, spec, key_owners)
    warnings += [problem.warning for problem in list_invalid_records(decisions, vault_facts)]

    refusal_warnings = _record_refusals(job, decisions, listed_count, vault_facts, _summarize_warnings(warnings))
    warnings += refusal_warnings
    refused = _list_refused(decisions[:declared_count])
    must_fail = bool(refused) and settings["on_refusal"] == "fail"
    # A refused key does not keep the other keys of its file out of the archive.
    refused_locations = [KeyLocation.of_item(job.items[decision.index]) for decision in refused]
    if must_fail and not all(location.capabilities.holds_key_history for location in refused_locations):
        return archive_results.build_refused_outcome(decisions, refused).add_warnings(warnings)
    if refused and not job.owners and not must_fail:
        warnings.append(archive_results.describe_skipped(refused))

    pending = list_to_seal(decisions)
    if pending:
        event_log.require_not_migrated(host.required_vault)
    located = [decision for decision in decisions if decision.row["key_id"] and _is_expected_at_location(decision)]
    displaced, location_warnings = _compare_locations(host, located, vault_facts, expected)
    if not expected.on_host and not job.owners:
        location_warnings += replaced_hosts.list_warnings(host, decisions)
    written: dict[str, Record] = {}
    if not host.check_mode:
        written = _store_archives(
            job, groups, recipients, pending, _summarize_warnings(warnings), reply.relay.get("opened", [])
        )
        located = [decision for decision in located if decision.row["key"] not in displaced]
        warnings += _record_locations(host, located, vault_facts, expected)  # 7
    warnings += location_warnings

    outcome = archive_results.build_outcome(decisions, written).add_warnings(warnings)
    if any(row["container"] == "age" for row in rows):
        not_in_use = reply.relay.get("not_in_use", [])
        outcome = replace(
            outcome, recipients=age_identities.list_recipients(host.required_vault, decisions, written, not_in_use)
        )
    if must_fail:
        outcome = replace(outcome, failure=archive_results.describe_refused_identities(refused))
    else:
        expected = expected.merge_receipts(lost_keys.read_expected_by_receipts(reply))
        outcome = lost_keys.fail_if_any(host, "archive", expected.find_lost(outcome.rows), outcome)  # 8
    if not job.patterns:
        return outcome
    return matched_keys.report(outcome, job.patterns, pattern_facts, expected.on_host, settings["on_refusal"] == "fail")


def _list_shared_locations(host: ManagedHost, rows: Iterable[protocol.FactsRow]) -> list[str]:
    """Return the locations of the unextractable keys that the host declares with ``shared_hsm``."""
    locations = [row["key"] for row in rows if is_unextractable(row)]
    if not locations:
        return []
    identities = {key.identity for key in host.read_shared_keys(host.name)}
    return [location for location in locations if KeyLocation.parse(location).identity_in_use in identities]


def _register_other_keys(job: Archiving, reported: Iterable[protocol.SigningKeyFacts]) -> list[str]:
    """Register the signing keys in the host's other files that the vault lacks, with one call; return warnings."""
    keys = [key for key in reported if key["key"] in job.other_files]
    if not keys or job.host.check_mode:
        return []
    keys = late_registration.select_unknown(job.host.required_vault, keys)
    if not keys:
        return []
    items: list[protocol.KeyItem] = []
    for key in keys:
        passphrase = job.other_files[key["key"]]
        options = (job.items or job.patterns)[0]
        items.append(
            {**options, "key": key["key"], "passphrase": passphrase, "format": None, "pin": None, "match": None}
        )
    reply = job.sealer.prove(protocol.ProveRequest(key_ids=[key["key_id"] for key in keys]), items)
    return late_registration.register(job.host, keys, reply["proofs"])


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
    marked = destroyed_archives.find_marked(job.host.required_vault, [*due_ids, *job.certified_ids])
    if not marked:
        return frozenset()
    try:
        return frozenset(find_approved_for_destruction(job.host.required_vault, marked))
    except VaultForbidden:
        # An archiver cannot read whether a hold has stopped the destruction, and a held key must stay recoverable.
        return frozenset()


def _archive_without(job: Archiving, missing: Collection[str]) -> Archived:
    """Archive the other keys than some optional ones that do not exist, and warn of these."""
    items = [item for item in job.items if item["key"] not in missing]
    outcome = archive(replace(job, items=items, optional={})) if items or job.patterns else Archived()
    return replace(outcome, warnings=[*outcome.warnings, *(job.optional[key] for key in sorted(missing))])


def _presume_new_keys(
    items: Sequence[protocol.KeyItem], rows: Sequence[protocol.FactsRow], new_keys: Collection[str]
) -> list[protocol.FactsRow]:
    """Return the host's rows, with a new key in place of each lost or existing one that a real run would replace."""
    presumed = list(rows)
    for index, item in enumerate(items):
        if item["key"] in new_keys:
            presumed[index] = predict_new_key(item["key"], item["usage"])
    return presumed


def _compare_locations(
    host: ManagedHost, located: Iterable[ArchiveDecision], vault_facts: KeysInVault, expected: lost_keys.ExpectedKeys
) -> tuple[Collection[str], list[str]]:
    """Return the locations at which a former key is back, and warnings of those and of a former name of the host.

    The vault keeps expecting the later key there, so that archiving does not hide its loss from the next provisioning.
    """
    known = [decision for decision in located if vault_facts.list_valid(decision.key_id)]
    key_ids = {new_archives.get_location(decision.row): decision.key_id for decision in known}
    found = [
        displaced_keys.FoundKey(KeyLocation.parse(key), key_id, is_accepted=True) for key, key_id in key_ids.items()
    ]
    displaced = displaced_keys.find(host, found, expected.in_task)
    warnings = [displacement.explain_loss(host) for displacement in displaced.values()]
    warnings += former_names.list_warnings(host, key_ids, expected.on_host.values())
    return displaced.keys(), warnings


def _record_locations(
    host: ManagedHost,
    located: Sequence[ArchiveDecision],
    vault_facts: KeysInVault,
    expected: lost_keys.ExpectedKeys,
) -> list[str]:
    """Record in the vault that the archived keys are expected at their locations on this host; return warnings."""
    key_ids_by_location = {new_archives.get_location(decision.row): decision.key_id for decision in located}

    token_users.record(host.vault, host.name, key_ids_by_location)

    # A key that this run has sealed or revised has a record that names this host.
    unchanged_ids = [decision.key_id for decision in located if decision.state == "archived"]
    revisions_by_key = {key_id: vault_facts.list_valid(key_id) for key_id in unchanged_ids}
    try:
        key_holders.record_holder(host.required_vault, host.name, revisions_by_key)
        if len(unchanged_ids) < len(located):  # a run that archives nothing stays cheap
            _index_hosts(host)
    except VaultForbidden:
        return [lost_keys.FORBIDDEN_WARNING]
    return lost_keys.record_locations(host.required_vault, host.name, key_ids_by_location, expected)


def _index_hosts(host: ManagedHost) -> None:
    """Have one worker of the run index the inventory's new hosts. If it fails, readers ask them until the next run."""
    if run_notes.claim(f"index of {' '.join(host.all_names)} in {host.required_vault.address}"):
        key_holders.index_hosts(host.required_vault, host.all_names)


def _record_absent_agents(host: ManagedHost, settings: RecoveryGroupOptions, revisions: Iterable[Record] = ()) -> None:
    """Record in the key archive which recovery agents are unavailable, except in check mode.

    These are the agents whom the inventory marks as having lost their keys, and those whom ``revisions`` (archive
    records) list, but the inventory no longer does.
    """
    if not host.check_mode:
        absence_recording.record_absent(host.required_vault, settings["recovery_groups"] or [], revisions)


def _add_further_keys(
    job: Archiving,
    rows: Sequence[protocol.FactsRow],
    further: Iterable[protocol.Predecessor],
) -> tuple[Archiving, list[protocol.FactsRow]]:
    """Add predecessors or further age identities, except the ``absent`` ones, to the keys that the task archives.

    Return a copy of the job whose items include them, and the host's description of each key in that list.
    """
    items = list(job.items)
    rows = list(rows)
    for predecessor in further:
        if predecessor["row"]["key"] in job.absent:
            continue
        current_item = job.items[predecessor["index"]]
        items.append(
            rotated_keys.build_predecessor_item(current_item, predecessor["row"]["key"], predecessor["certificate"])
        )
        rows.append(predecessor["row"])
    return replace(job, items=items), rows


def _store_archives(
    job: Archiving,
    groups: tuple[RecoveryGroup, ...],
    recipients: Mapping[str, KemRecipient],
    decisions: list[ArchiveDecision],
    event_detail: str,
    evaluated_files: list[str],
) -> dict[str, Record]:
    """Archive private keys in batches, or only add the new certificates of archived ones; return new records by key ID.

    Args:
        groups: The groups of recovery agents who can decrypt the keys.
        recipients: The agents' post-quantum public keys, by agent ID.
        decisions: The planned action for each key.
        event_detail: Text for the event log.
        evaluated_files: The digests of the PKCS#12 files that the host has examined.
    """
    with_new_certificates = [decision for decision in decisions if decision.revision and not decision.needs_proof]
    written = _add_certificates(job, with_new_certificates, event_detail)
    unproven = [decision for decision in decisions if decision.needs_proof]
    if unproven:
        written.update(_join_archives(job, unproven, event_detail, evaluated_files))

    unsealed = [decision for decision in decisions if not decision.revision]
    for start in range(0, len(unsealed), CHUNK):
        batch = unsealed[start : start + CHUNK]
        batch_records = _seal_and_store_batch(job, groups, recipients, batch, event_detail, evaluated_files)
        written.update(batch_records)
    return written


def _seal_and_store_batch(
    job: Archiving,
    groups: tuple[RecoveryGroup, ...],
    recipients: Mapping[str, KemRecipient],
    batch: list[ArchiveDecision],
    event_detail: str,
    evaluated_files: list[str],
) -> dict[str, Record]:
    """Have the host encrypt a batch of private keys, store them in the central archive, and confirm that to the host.

    Return the new archive records by key ID.

    Args:
        recipients: By agent ID, the recovery agents whose secret shares get post-quantum encryption.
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
        sealed = new_archives.read_sealed_keys(reply["sealed"], expected_answers, owners, groups)

    objects = {}
    for sealed_key in sealed.values():
        objects.update(new_archives.build_vault_objects(sealed_key))
    host.required_vault.create(stored_shares.add_layers(objects, recipients))  # 4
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


def read_groups(params: RecoveryGroupOptions) -> tuple[tuple[RecoveryGroup, ...], dict[str, KemRecipient], list[str]]:
    """Validate the recovery groups; return them, their agents' post-quantum keys by agent ID, and warnings.

    Raises:
        RecoveryGroupError: Nothing can be archived to these groups.
    """
    now = times.now()
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], now)
    options = params["recovery_groups"] or []
    require_quorum(options)
    recipients, warnings = stored_shares.read_recipients(options, groups, now)
    return groups, recipients, warnings


def _decode_certificates(encoded_certificates: Sequence[str]) -> tuple[bytes, ...]:
    """Decode base64 certificates, and sort them."""
    return tuple(sorted(canonical.decode_base64(encoded) for encoded in encoded_certificates))


def _is_expected_at_location(decision: ArchiveDecision) -> bool:
    """Return whether a key is archived, or about to be, and must be reported as lost if it disappears."""
    return decision.state in ("archived", "seal") and new_archives.can_be_lost(decision.row)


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
    layer_warnings: list[str],
) -> list[str]:
    """Check the recovery groups against the task's policy, and return its warnings or raise PolicyRefused.

    Args:
        usages: The usage of each key, or None if it is unknown.
        layer_warnings: The warnings about secret shares that cannot get post-quantum encryption.
    """
    if host.policy is None:
        return []
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import policy_enforcement

    options = settings["recovery_groups"] or []
    return policy_enforcement.check_recovery_groups(host.policy, options, usages, groups, layer_warnings)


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


def _summarize_warnings(warnings: list[str]) -> str:
    """Summarize warnings for the event log. Their text comes from the host, so only a short excerpt is kept."""
    if not warnings:
        return ""
    return f"{len(warnings)} warnings, first: {warnings[0][:200]}"


def _list_refused(decisions: Iterable[ArchiveDecision]) -> list[ArchiveDecision]:
    """Return those of the per-key decisions which say that the key must not be archived."""
    return [decision for decision in decisions if decision.state == "refused"]


def _record_refusals(
    job: Archiving,
    decisions: Sequence[ArchiveDecision],
    listed_count: int,
    vault_facts: KeysInVault,
    event_detail: str,
) -> list[str]:
    """Log the keys that must not be archived, add those that sign to the list of known signing keys; return warnings.

    Args:
        listed_count: The number of ``decisions`` for keys that the task lists. The rest are for old, rotated keys.
        vault_facts: What the central archive already stores about the keys.
        event_detail: Text for the event log.
    """
    host = job.host
    refused = _list_refused(decisions[:listed_count])
    refused_old = _list_refused(decisions[listed_count:])
    warnings = [archive_results.describe_refused_predecessor(decision) for decision in refused_old]
    if host.check_mode:
        return warnings

    # An old key stays for years, and its refusal would fill the log.
    old_with_alarm = [decision for decision in refused_old if decision.is_alarm]
    refusal_records.log_refusals(host.required_vault, host.log, refused + old_with_alarm, event_detail)

    signing_keys = list_to_register(decisions, vault_facts)
    if not signing_keys:
        return warnings
    items = [job.items[decision.index] for decision in signing_keys]
    request = protocol.ProveRequest(key_ids=[decision.key_id for decision in signing_keys])
    reply = job.sealer.prove(request, items)
    proof_warnings = refusal_records.register_signing_keys(host.required_vault, host.log, signing_keys, reply["proofs"])
    return warnings + proof_warnings
