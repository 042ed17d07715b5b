# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Perform the writes of archiving.py, in their order. The numbers are its steps.

Check mode writes nothing. What is stored for each archive is in archive_storage.py.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.record import Record
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.common import RecoveryGroupOptions
from ..._ansible import agent_doubts, run_notes
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import (
    late_registration,
    lost_keys,
    new_archives,
    portions,
    refusal_records,
)
from ..._custody.archive.archive_decisions import (
    ArchiveDecision,
)
from ..._custody.archive.archive_plans import Facts, TaskPlan
from ..._custody.archive.keys_in_vault import KeysInVault
from ..._custody.membership import absence_recording
from ..._state.ledger.entries import ca_chains, file_form_notes, key_holders, token_users
from ..._state.log import event_log
from .archive_job import Archiving, HostReport, Reply
from .archive_storage import ArchiveStorage


def record_absent_agents(host: ManagedHost, settings: RecoveryGroupOptions, revisions: Iterable[Record] = ()) -> None:
    """Record in the key archive which recovery agents are unavailable, except in check mode.

    These are the agents whom the inventory marks as having lost their keys, and those whom ``revisions`` (archive
    records) list, but the inventory no longer does.
    """
    groups = settings["recovery_groups"] or []
    if not host.check_mode and not agent_doubts.find(groups):
        absence_recording.record_absent(host.required_vault, groups, revisions)


def register_other_keys(job: Archiving, report: HostReport) -> None:
    """Register the signing keys in the host's other files that the vault lacks, with one call."""
    keys = [key for key in report.reply.relay.get("signing_keys", ()) if key["key"] in job.other_files]
    if not keys or job.host.check_mode:
        return
    keys = late_registration.select_unknown(job.host.required_vault, keys)
    if not keys:
        return
    items: list[protocol.KeyItem] = []
    for key in keys:
        passphrase = job.other_files[key["key"]]
        options = (report.keys.items or job.patterns)[0]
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


def record_findings(job: Archiving, facts: Facts, plan: TaskPlan, event_detail: str) -> None:
    """Record the agents who have left, log the refused keys, and register those that sign (4)."""
    host = job.host
    if host.check_mode:
        return
    if plan.compared_revisions:
        record_absent_agents(host, job.settings, plan.compared_revisions)
    refusal_records.log_refusals(host.required_vault, host.log, plan.to_log, event_detail)
    if plan.to_register:
        items = [facts.keys.items[decision.index] for decision in plan.to_register]
        request = protocol.ProveRequest(key_ids=[decision.key_id for decision in plan.to_register])
        reply = job.sealer.prove(request, items)
        refusal_records.register_signing_keys(host.required_vault, host.log, plan.to_register, reply["proofs"])


def store(
    job: Archiving, report: HostReport, in_vault: KeysInVault, plan: TaskPlan, storage: ArchiveStorage, batch_size: int
) -> dict[str, Record]:
    """Store the archives and then the keys' locations (5 to 9); return the new records by key ID."""
    host = job.host
    if plan.to_seal:
        event_log.require_not_migrated(host.required_vault)
    if host.check_mode:
        return {}

    _store_chains(job, report.reply, plan)
    revised = [decision for decision in plan.to_seal if decision.revision and not decision.needs_proof]
    written = storage.add_certificates(revised)
    written.update(storage.join([decision for decision in plan.to_seal if decision.needs_proof]))

    unrecorded = {decision.index: decision for decision in plan.located}
    unsealed = [decision for decision in plan.to_seal if not decision.revision]
    batches = list(portions.split(unsealed, storage.items, batch_size))
    for batch in batches:
        written.update(storage.seal(batch))
        if batch is not batches[-1]:
            # If the run is cut off, the stored matches may be pruned before the next.
            indexes = [decision.index for decision in batch if storage.items[decision.index].get("_matched_by")]
            matches = [unrecorded.pop(index) for index in indexes if index in unrecorded]
            lost_keys.record_locations(host.required_vault, host.name, _map_locations(matches), report.expected)
            _record_forms(host, batch, report.reply)

    _record_locations(host, list(unrecorded.values()), in_vault, report.expected)  # 9
    _record_forms(host, plan.decisions, report.reply)
    return written


def _store_chains(job: Archiving, reply: Reply, plan: TaskPlan) -> None:
    """Store the chains of the keys that get a record. An import stores all, because its files are deleted next."""
    ca_certificates = reply.relay.get("ca_certificates")
    decisions = [decision for decision in plan.decisions if not decision.refusal] if job.owners else plan.to_seal
    if ca_certificates and decisions:
        certificates = [certificate for decision in decisions for certificate in decision.certificates]
        decoded = map(canonical.decode_base64, ca_certificates)
        ca_chains.add_from(job.host.required_vault, job.host.name, certificates, decoded)


def _record_locations(
    host: ManagedHost,
    located: Sequence[ArchiveDecision],
    in_vault: KeysInVault,
    expected: lost_keys.ExpectedKeys,
) -> None:
    """Record in the vault that the archived keys are expected at their locations on this host."""
    key_ids_by_location = _map_locations(located)
    token_users.record(host.vault, host.name, key_ids_by_location)

    # A key that this run has sealed or revised has a record that names this host.
    unchanged_ids = [decision.key_id for decision in located if decision.state == "archived"]
    revisions_by_key = {key_id: in_vault.list_valid(key_id) for key_id in unchanged_ids}
    key_holders.record_holder(host.required_vault, host.name, revisions_by_key)
    if len(unchanged_ids) < len(located):  # a run that archives nothing stays cheap
        _index_hosts(host)
    lost_keys.record_locations(host.required_vault, host.name, key_ids_by_location, expected)


def _map_locations(decisions: Iterable[ArchiveDecision]) -> dict[str, str]:
    """Return the keys' IDs by location."""
    return {new_archives.get_location(decision.row): decision.key_id for decision in decisions}


def _index_hosts(host: ManagedHost) -> None:
    """Have one worker of the run index the inventory's new hosts. If it fails, readers ask them until the next run."""
    if run_notes.claim(f"index of {' '.join(host.all_names)} in {host.required_vault.address}"):
        key_holders.index_hosts(host.required_vault, host.all_names)


def _record_forms(host: ManagedHost, decisions: Iterable[ArchiveDecision], reply: Reply) -> None:
    """Note how the files of these keys are encoded, except for the keys that are not archived."""
    reported = reply.relay.get("forms", {})
    archived_ids = [decision.key_id for decision in decisions if decision.state in ("seal", "archived")]
    forms = {key_id: reported[key_id] for key_id in archived_ids if key_id in reported}
    file_form_notes.record(host.required_vault, host.name, forms)
