# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of key_archive (docs/formats.md; the host side is module_utils/_tasks/key_archive.py).

Read (archive_reading.py, with the checks of archive_checks.py):

1. The host reports its keys, their usage evidence and any refusals, including the keys' predecessors if the task asks
   for them, and the matches of its patterns (matched_keys.py). A key of one of the agents is an error.
2. Read the vault's facts about these keys (keys_in_vault.py), and check that its log still has the heads that the
   host's receipts name. A vault that has lost the end of its log, or another vault, causes a warning.

Plan (archive_plans.py, which is pure):

3. Decide for each key (archive_decisions.py), and then for the task: whether a refusal stops it, and which keys are
   sealed and located. Destructions and allowed groups are read only for the keys that a draft would seal.

Write (archive_writing.py; steps 5 to 8 run in batches; a key with only a new certificate gets a record and an event):

4. Log the refusals. A key that is refused for an explicit signing usage is added to the signing register, so that no
   later task archives it with other evidence.
5. The host seals the keys that are not archived, and answers the possession challenges. Digests and answers are
   verified. The keys' CA chains are stored before that.
6. Store the sealed keys and shares, and then the records.
7. Check the signing register again. Registering a signing key also writes first and checks afterwards, so at least one
   of the two detects the other. A conflict freezes the key and raises an alarm.
8. Log one event for these keys. The host stores the receipts, with the head of the log.
9. Record in the vault which archived key is expected at which location, in which form, and on which hosts.
10. A key that is expected on the host and is missing is lost. The other keys are archived, and then the task fails
    (lost_keys.py).

Two writes do not depend on the plan, and must precede it. Lost agents are recorded first, because groups without a
quorum end the task. The signing keys in the host's other files are registered before step 2, so that it refuses a copy
of such a key, or a key that was converted from one.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

from ....module_utils._base import messages, remedies
from ....module_utils._base.algorithms import is_kem
from ....module_utils._base.errors import (
    KeyopsError,
    OptionError,
    PolicyRefused,
    PostQuantumLayerRefused,
    RecoveryGroupError,
    Refusal,
)
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._custody.sealing.groups import parse_groups
from ....module_utils._pki.usage import vouched_certificates
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol import private_key
from ....module_utils._protocol.common import RecoveryGroupOptions
from ..._ansible import agent_doubts
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import (
    age_identities,
    archive_plans,
    archive_results,
    layered_archives,
    lost_keys,
    matched_keys,
)
from ..._custody.archive.archive_plans import TaskPlan, build_sealing_error
from ..._custody.archive.archive_results import Archived
from ..._custody.membership import allowed_groups
from . import archive_checks, archive_reading, archive_writing
from .archive_checks import read_groups, refuse_agent_keys
from .archive_job import Agents, Archiving, HostReport, Reply
from .archive_storage import ArchiveStorage

__all__ = [
    "CHUNK",
    "Archiving",
    "archive",
    "find_unarchivable",
    "predict_refusal",
    "read_groups",
    "refuse_agent_keys",
    "require_allowed_groups",
    "require_usable",
]

#: The number of keys that one call to the host seals. Each call searches the keys' directories again, and takes about
#: 0.4 s by itself; about 7 kB are returned for each key. A matched RSA key counts as several (portions.py).
CHUNK = 256


def require_usable(host: ManagedHost, settings: protocol.ArchiveSettings) -> None:
    """Check the vault and the recovery groups first, so that no key is generated that could not be archived."""
    if host.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    vouched_certificates.parse(settings["vouched_certificates"])
    archive_writing.record_absent_agents(host, settings)
    read_groups(settings)


def require_allowed_groups(host: ManagedHost, settings: RecoveryGroupOptions, usage: str) -> None:
    """Raise PolicyRefused if the policy forbids these recovery groups for a key of this usage."""
    groups, _recipients, missing_layers = read_groups(settings)
    archive_checks.check_policy(host, settings, [usage], groups, missing_layers)


def find_unarchivable(
    host: ManagedHost,
    settings: protocol.ArchiveSettings,
    new_keys: Sequence[private_key.KeyItem],
    items: Sequence[protocol.KeyItem],
) -> dict[str, KeyopsError]:
    """Return, by location, the refusal to generate each of ``new_keys`` that ``archive`` would refuse among ``items``.

    These are all of the controller's refusals that do not depend on the key. The host checks its own before it
    generates a key (module_utils/_lifecycle/archiving/examined_keys.py, ``check_future_key``).
    """
    archived = {item["key"]: item for item in items}
    new_keys = [key for key in new_keys if key["key"] in archived]
    if not new_keys:
        return {}
    try:
        agents = Agents(*read_groups(settings))
    except RecoveryGroupError as error:
        return {key["key"]: error for key in new_keys}
    group_refusal = predict_refusal(host, settings)

    refusals: dict[str, KeyopsError] = {}
    for key in new_keys:
        location = key["key"]
        try:
            _check_new_key(host, settings, agents, key, archived[location])
        except (OptionError, Refusal) as error:
            cause = f"{location} was not generated, because it could not be archived: {error.cause}"
            refusals[location] = type(error)(cause, error.remedy)
        if group_refusal and location not in refusals:
            cause = f"{location} was not generated. {group_refusal.cause}"
            refusals[location] = build_sealing_error(replace(group_refusal, cause=cause))
    return refusals


def _check_new_key(
    host: ManagedHost,
    settings: protocol.ArchiveSettings,
    agents: Agents,
    key: private_key.KeyItem,
    item: protocol.KeyItem,
) -> None:
    """Raise what ``archive`` would hold against a key's options, usage or algorithm."""
    archive_checks.check_options(settings, [item])
    archive_checks.check_policy(host, settings, [key["usage"]], agents.groups, agents.missing_layers)

    # With on_refusal: skip, the operator wants a key whose archive the policy forbids to stay without one.
    find_policy_refusal = archive_checks.build_policy_check(host) if settings["on_refusal"] == "fail" else None
    if find_policy_refusal and (refusal := find_policy_refusal(key["usage"])):
        raise PolicyRefused(refusal["message"], remedies.read(refusal))
    if is_kem(key["algorithm"] or "") and (refusal := layered_archives.find_refusal(agents.groups, agents.recipients)):
        raise PostQuantumLayerRefused(refusal["message"], remedies.read(refusal))


def predict_refusal(host: ManagedHost, settings: RecoveryGroupOptions) -> Message | None:
    """Return why no new key would be sealed in this vault or to these groups, or None."""
    if host.vault is None:
        return None
    options = settings["recovery_groups"] or []
    try:
        groups = parse_groups(options, 1, None)
    except RecoveryGroupError:  # require_usable reports that for the keys that need the groups
        return None
    doubt = host.vault.evidence.other_vault or agent_doubts.find(options)
    return doubt or allowed_groups.predict_refusal(host.vault, groups, host.inventory)


def archive(job: Archiving, facts: Reply | None = None) -> Archived:
    """Have the host seal its eligible keys, and store them in the vault. The numbers are the steps of this module.

    Args:
        facts: The host's report on these keys, if the caller has just received it.
    """
    with _observe_messages() as reported:
        archive_checks.check_options(job.settings, [*job.items, *job.patterns])
        archive_writing.record_absent_agents(job.host, job.settings)
        agents = Agents(*read_groups(job.settings))

        report = archive_reading.read_host(job, agents, facts)  # 1
        if report is None:
            return Archived()
        archive_writing.register_other_keys(job, report)
        known = archive_reading.read_facts(job, agents, report)  # 2

        draft = archive_plans.draft_decisions(known)  # 3
        obstacles = archive_reading.read_obstacles(job, known, draft)
        plan = archive_plans.plan_task(known, draft, obstacles, job.settings["on_refusal"])
        locations = archive_reading.check_locations(job, report, known.in_vault, plan)
        plan = archive_plans.omit_locations(plan, locations.displaced)

        messages.report(*plan.problems)
        event_detail = _summarize(reported)
        messages.report(*map(archive_results.describe_refused_predecessor, plan.refused_predecessors))
        archive_writing.record_findings(job, known, plan, event_detail)  # 4
        if plan.stops:
            return archive_results.build_refused_outcome(plan.decisions, plan.refused)
        if plan.refused and not plan.must_fail and not job.owners:
            messages.report(archive_results.describe_skipped(plan.refused))

        evaluated_files = report.reply.relay.get("opened", [])
        storage = ArchiveStorage(
            job.host, job.sealer, agents, known.keys.items, evaluated_files, _summarize(reported), job.generated_ids
        )
        messages.report(*locations.warnings)
        written = archive_writing.store(job, report, known.in_vault, plan, storage, CHUNK)  # 5 to 9
        return _report_failures(job, report, plan, _build_outcome(job.host, report, plan, written))  # 10


@contextlib.contextmanager
def _observe_messages() -> Iterator[Sequence[Message]]:
    """Yield the growing list of a block's messages, which the event log summarizes, and report them at its end."""
    held: list[Message] = []
    try:
        with messages.hold() as held:
            yield held
    finally:
        messages.report(*held)


def _summarize(reported: Sequence[Message]) -> str:
    """Summarize messages for the event log. Their text comes from the host, so only a short excerpt is kept."""
    if not reported:
        return ""
    return f"{len(set(reported))} warnings, first: {reported[0].cause[:200]}"


def _build_outcome(host: ManagedHost, report: HostReport, plan: TaskPlan, written: dict[str, Record]) -> Archived:
    """Return a row for each key, and the recipients of the age identities, if the task has any."""
    outcome = archive_results.build_outcome(plan.decisions, written)
    if not any(row["container"] == "age" for row in report.keys.rows):
        return outcome
    not_in_use = report.reply.relay.get("not_in_use", [])
    recipients = age_identities.list_recipients(host.required_vault, plan.decisions, written, not_in_use)
    return replace(outcome, recipients=recipients)


def _report_failures(job: Archiving, report: HostReport, plan: TaskPlan, outcome: Archived) -> Archived:
    """Return the outcome with the failure for refused or lost keys, and with the report on the patterns."""
    if plan.must_fail:
        outcome = replace(outcome, failure=archive_results.describe_refused_identities(plan.refused))
    else:
        expected = report.expected.merge_receipts(lost_keys.read_expected_by_receipts(report.reply))
        outcome = lost_keys.fail_if_any(job.host, "archive", expected.find_lost(outcome.rows), outcome)
    if not job.patterns:
        return outcome
    pattern_facts = report.reply.relay.get("patterns", [])
    if job.requires_directories:
        matched_keys.report_missing_directories(job.patterns, pattern_facts)
    fails_on_refusal = job.settings["on_refusal"] == "fail"
    return matched_keys.report(outcome, job.patterns, pattern_facts, report.expected.on_host, fails_on_refusal)
