# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_compromise. The playbook calls it before and after each of its steps.

1. The stolen keys are those that the operator names, and those whose possession a compromised host has *proven*. A
   host's unproven claim selects no key, unless the inventory declares that it shares the key (shared_hsm_keys.py).
2. The host is taken out of service, and the keys are banned: first those in its notes, then those that a search of the
   vault's history finds. A key ID that neither the vault nor a host has may be mistyped, and is not banned.
3. The certificates of these keys that the hosts' searches found are recorded, and the revocable ones are returned.
4. Revocations are recorded, and the report is written from the open obligations (_state/ledger/obligations.py).
5. Once the members have been given the new CRLs, the report is written again with each ``crl_file`` that lacks them.

With ``departed_owner``, _workflows/incidents/departure.py takes the place of steps 1 to 3. With
``unused_certificates``, unused_revocation.py does.

The vault has all the state, so every call can be repeated. In check mode, new objects go to a copy in memory.
The calls of one playbook share an index of the history, so that they read it once.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import cast

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import AlgorithmUnavailable, FormatError, OptionError, StateError
from ...module_utils._base.fs import safe_files
from ...module_utils._base.locations import spellings
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.keys import certificate_parts
from ...module_utils._pki.statements.codec import check_reason
from ...module_utils._pki.usage import certificate_reading
from ...module_utils._protocol import key_compromise as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible import run_files
from .._ansible.controller_task import ControllerTask
from .._certificates import absent_cas, lost_records
from .._custody.archive import short_ids
from .._custody.membership.roster import build_roster
from .._custody.owners.declared_owners import OwnedItem
from .._custody.recoverability import assessment, explanations
from .._custody.recoverability.survey import Survey, read_partial_survey
from .._oversight.host_survey import reading
from .._oversight.host_survey.survey import HostSurvey
from .._oversight.status import incident_steps
from .._state.ledger import (
    ca_notes,
    holders,
    holdings,
    key_managers,
    known_keys,
    member_crls,
    obligations,
    owner_spellings,
    proven_keys,
    signing_register,
    slot_notes,
    standing,
    unfinished_incidents,
    unwanted_requests,
)
from .._state.ledger.commands import format_option
from .._state.ledger.entries import bans, host_states, key_notes
from .._state.ledger.entries.key_notes import KnownCertificate
from .._state.ledger.history_index import HistoryIndex
from .._state.ledger.key_evidence import KeyEvidence
from .._state.ledger.obligations import Kind, Obligation
from .._state.log import event_log, known_heads
from .._state.vault.predicted import PredictedVault
from .._workflows.incidents import (
    certificates_of_stolen_cas,
    compromise_report,
    compromise_steps,
    failed_replacements,
    host_keys,
    recorded_copies,
    recorded_obligations,
    revocations,
    shared_hsm_keys,
    stale_crl_files,
    stolen_copies,
    stolen_disk_keys,
    unsearched_holders,
    unused_revocation,
)
from .._workflows.incidents.departure import Departure, resolve_owner
from .._workflows.incidents.stale_crl_files import Members
from .._workflows.incidents.stolen_copies import FleetCopies


def run(
    task: ControllerTask[protocol.Options],
    owned: Sequence[OwnedItem] = (),
    members: Members | None = None,
    of_other_vaults: Sequence[OwnedItem] = (),
) -> TaskResult:
    """Ban stolen keys, take a compromised host out of service, and report what must be revoked and replaced.

    Args:
        owned: The inventory's items, which only a departure needs.
        members: What the variables of the hosts with a ``crl_file`` show.
        of_other_vaults: The items that ``owned`` lacks, because their hosts use another vault.
    """
    members = members or Members()
    params = task.params
    _check_options(params)
    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, outcome="the task was refused")
    if task.check_mode:
        task = replace(task, vault=PredictedVault.of(task.vault))
    if params["departed_owner"]:
        return _run_departure(task, params["departed_owner"], owned, of_other_vaults, members)
    if params["unused_certificates"]:
        return _run_unused(task, members)
    task.vault.require_every_read()  # only the two cases above run as the archiver
    build_roster(params["recovery_groups"])  # refuses invalid groups before anything changes

    step = params.get("_playbook_step")
    index_name = f"index of the history of {task.vault.address}"
    is_continued = step not in (None, protocol.FIRST_STEP)
    history = HistoryIndex(task.vault, run_files.read(index_name) if is_continued else None)
    result = _run_theft(task, history, members)
    if step:
        try:
            run_files.write(index_name, history.sections)
        except StateError as error:  # a full disk must not stop an incident
            cause = f"the next step may read the vault's history again, because {error.cause}"
            messages.report(Message("history-index-not-kept", cause, error.remedy))
    return result


def _run_theft(task: ControllerTask[protocol.Options], history: HistoryIndex, members: Members) -> TaskResult:
    """Perform steps 1 to 5."""
    params = task.params
    given_certificates, named_key_ids = _read_named_keys(task)

    host_key_ids: set[str] = set()
    changed = False
    if params["host"]:
        host_key_ids, changed = _isolate_host(task, history, named_key_ids)  # 1, 2

    fleet = host_keys.list_in_service(task.vault, params["fleet"])
    searches = _read_searches(task, fleet)

    unknown = _find_unknown_key_ids(task, named_key_ids, given_certificates, searches)
    key_ids = (named_key_ids - unknown) | host_key_ids
    changed |= _ban_keys(task, key_ids, host_key_ids)

    managers = key_managers.read_plays(task.vault, fleet, task.list_key_locations)
    copies = _find_copies(task, searches, key_ids, managers)
    _excuse_offline_cas(task, history, key_ids | unknown, copies)
    found_certificates = chain.from_iterable(
        host_keys.list_certificates(search, key_ids) for search in searches.values()
    )
    key_notes.add_certificates(task.vault, [*given_certificates, *found_certificates])  # 3

    survey = _survey_stolen_keys(task, history, key_ids)
    undecided = _list_undecided_keys(task, history, key_ids)
    evidence = KeyEvidence(task.vault, key_ids, survey.archives)
    on_tokens = unsearched_holders.list_on_tokens(evidence, searches, managers, task.inventory)
    unsearched_holders.assume_in_use(on_tokens, copies)
    revoked = _record_revocations(task, history, survey, key_ids, copies)  # 4
    files = recorded_copies.find_files(task.vault, survey.archives, key_ids, fleet)
    old_hsm_keys = _find_old_hsm_keys(task, searches, undecided)
    ca_key_ids = revoked.ca_key_ids | signing_register.find_claimed_ca_keys(task.vault, key_ids)
    crl_files = _find_crl_files(task, revoked, members)
    disks = stolen_disk_keys.evaluate(task.vault, survey, key_ids, searches)

    still_open = list(compromise_steps.list_for_key_ids(unknown, undecided))
    still_open += _list_for_hosts(task, survey, key_ids, unknown, copies)
    still_open += _list_for_agents_and_rebuilding(task, survey, key_ids)
    still_open += compromise_steps.list_for_old_hsm_keys(old_hsm_keys)
    still_open += recorded_copies.list_unreadable(copies)
    # The reported host is searched only once it is rebuilt, and its services then have no stolen key.
    not_rebuilt = {host: search for host, search in searches.items() if host != params["host"]}
    still_open += recorded_copies.list_for_services_of_plays(evidence, files, not_rebuilt, managers, task.inventory)
    still_open += revoked.list_obligations(Kind.REVOKE_STOLEN_KEY)
    still_open += lost_records.list_obligations()
    still_open += _list_for_crl_files(task, crl_files, members)  # 5
    if params["found"] is not None:
        still_open += disks.obligations
    still_open += _list_for_requests(task, key_ids, copies)
    if _is_reporting(task):
        still_open += _list_for_other_vaults(task, fleet, searches, key_ids)
        still_open += certificates_of_stolen_cas.list_obligations(task.vault, ca_key_ids, managers, task.inventory)
    if params.get("_playbook_step") in protocol.REPORTING_STEPS:
        still_open += on_tokens
        still_open += _list_from_vault(task, survey, key_ids, copies, still_open)

    sections = _list_sections(task, survey, key_ids, undecided, old_hsm_keys, copies, revoked, disks)
    advice = [
        *_list_advice(task, survey, key_ids, ca_key_ids, copies, revoked),
        *stale_crl_files.list_advice(crl_files, members),
    ]
    devices = stolen_disk_keys.list_devices(survey, key_ids)
    return {
        "changed": changed or bool(revoked.newly_revoked),
        "key_ids": sorted(key_ids | unknown),
        "recoverable": sorted(_find_recoverable(survey, key_ids)),
        "fleet": fleet,
        "affected_hosts": _list_affected_hosts(task, key_ids, copies, devices),
        "devices": devices,
        "volumes": stolen_disk_keys.list_devices_to_search(survey, key_ids),
        "_files": recorded_copies.list_files_to_search(files, managers),
        "to_revoke": revoked.to_revoke,
        "to_confirm": revoked.to_confirm,
        "revocation_reason": "keyCompromise",
        "_just_revoked": sorted(revoked.newly_revoked),
        **_report_obligations(task, still_open, crl_files),
        "lines": _finish_report(task, sections, still_open, advice),
    }


def _find_copies(
    task: ControllerTask[protocol.Options],
    searches: Mapping[str, HostSurvey],
    key_ids: Collection[str],
    managers: Mapping[str, key_managers.KeyManagers],
) -> FleetCopies:
    """Sort the locations of each searched host. The vault stands in for the files that a host cannot read."""
    with_unreadable = [host for host, search in searches.items() if any(key.key_id is None for key in search.keys)]
    last_seen = holdings.find_last_seen_files(task.vault, with_unreadable)
    return {
        host: stolen_copies.find(search, key_ids, managers[host], last_seen.get(host))
        for host, search in searches.items()
    }


def _read_named_keys(task: ControllerTask[protocol.Options]) -> tuple[list[KnownCertificate], set[str]]:
    """Return the certificate that the operator has given, if any, and the IDs of all keys that they have named."""
    certificates = _read_certificate(task.params["certificate"])
    _refuse_successor(task, certificates)
    key_ids = {_require_key_id(task, key_id) for key_id in task.params["key_ids"]}
    return certificates, key_ids.union(certificate.key_id for certificate in certificates)


def _is_reporting(task: ControllerTask[protocol.Options]) -> bool:
    """Return whether the task follows the playbook's replacements and revocations, or is the user's own."""
    return task.params.get("_playbook_step") in (None, *protocol.REPORTING_STEPS)


def _survey_stolen_keys(task: ControllerTask[protocol.Options], history: HistoryIndex, key_ids: set[str]) -> Survey:
    """Assess the stolen keys' archives. The survey has all agents and, if a disk key is stolen, all hosts' slots."""
    groups = task.params["recovery_groups"]
    samples = set() if groups else history.list_agent_samples()
    survey = read_partial_survey(task.vault, groups, key_ids | samples)
    if not stolen_disk_keys.list_devices(survey, key_ids):
        return survey
    all_notes = slot_notes.read(task.vault, history.list_disk_hosts())
    return replace(survey, slot_notes={**all_notes, **survey.slot_notes})


def _read_searches(task: ControllerTask[protocol.Options], fleet: Sequence[str]) -> dict[str, HostSurvey]:
    """Return the survey of each host, except for those of other vaults that the operator has left out."""
    found = task.params["found"]
    if found is None:
        return {}
    included = [host for host in fleet if host in found or not task.uses_other_vault(host)]
    return {host: reading.read_searched_host(host, found.get(host)) for host in included}


def _list_for_other_vaults(
    task: ControllerTask[protocol.Options], fleet: Sequence[str], searched: Collection[str], key_ids: set[str]
) -> list[Obligation]:
    """Return the obligations for the hosts whose keys are, or may be, in another vault than the task's."""
    steps = []
    if task.params["found"] is not None:
        steps += unsearched_holders.list_of_other_vaults([host for host in fleet if host not in searched])
    host = task.params["host"]
    if host and host in task.hosts:
        steps += host_keys.list_if_no_keys_known(task.vault, host, key_ids, task.list_key_locations(host))
    return steps


def _excuse_offline_cas(
    task: ControllerTask[protocol.Options], history: HistoryIndex, key_ids: set[str], copies: stolen_copies.FleetCopies
) -> None:
    """Only warn of an offline CA's absent host or token, if the vault knows its keys and none of them is stolen."""
    for host, found in copies.items():
        if absent_cas.is_unreachable((task.params["found"] or {}).get(host)) and task.is_offline_host(host):
            proven = history.list_proven(host)
            has_only_other_keys = bool(proven) and key_ids.isdisjoint(proven)
            if has_only_other_keys and absent_cas.may_host_stay_absent(task.vault, host, task.is_offline, key_ids):
                found.problem = None
                cause = f"{host} was not searched for copies, because its CA is offline"
                messages.report(Message("offline-ca-not-searched", cause))

        for location in list(found.unseen_in_use):  # the report still lists it as unchecked
            is_known = task.is_offline(host, location.path) and absent_cas.read_copy(task.vault, host, location.path)
            if is_known and absent_cas.may_stay_absent(task.vault, host, location.path, key_ids):
                found.unseen_in_use.remove(location)


def _find_left_out(task: ControllerTask[protocol.Options], hosts: Iterable[str]) -> set[str]:
    """Return the hosts that the run did not try to search. An unreachable host has a result, which says so."""
    return set(hosts).difference(task.params["found"] or ())


def _read_failures(task: ControllerTask[protocol.Options], copies: FleetCopies) -> dict[str, str]:
    """Return, by host, the error from replacing its keys, which is passed together with its search.

    A host that the user's own task has ended counts only if it was last seen with a stolen key.
    """
    found = task.params["found"] or {}
    failures = {}
    for host, on_host in copies.items():
        result = found.get(host)
        if not isinstance(result, Mapping):
            continue
        if result.get("failure"):
            failures[host] = " ".join(str(result["failure"]).split())[:500]
        elif result.get("_is_ended") and (on_host.in_use or on_host.others):
            failures[host] = failed_replacements.ENDED_BY_OWN_TASK
    return failures


def _read_awaited_requests(task: ControllerTask[protocol.Options], hosts: Iterable[str]) -> dict[str, dict[str, str]]:
    """Return, by host and key, the requests of the hosts whose rotation only waits for a CA's approval."""
    found = task.params["found"] or {}
    awaited = {}
    for host in hosts:
        result = found.get(host)
        references = result.get("awaited_requests") if isinstance(result, Mapping) else None
        if references and isinstance(references, Mapping):
            awaited[host] = dict(references)
    return awaited


def _read_doubts(task: ControllerTask[protocol.Options], host: str) -> list[Message]:
    """Return why a host's services may still use a stolen key that was replaced."""
    result = (task.params["found"] or {}).get(host)
    doubts = result.get("doubts") if isinstance(result, Mapping) else None
    return [Message.load(row) for row in doubts.values()] if isinstance(doubts, Mapping) else []


def _read_failed_keys(task: ControllerTask[protocol.Options], host: str) -> list[str]:
    """Return the keys whose replacement has failed; none if the host has not failed, or not only for some keys."""
    result = (task.params["found"] or {}).get(host)
    keys = result.get("failed_keys") if isinstance(result, Mapping) else None
    return list(map(str, keys)) if isinstance(keys, list) else []


def _may_have_failed(task: ControllerTask[protocol.Options], host: str, location: str) -> bool:
    """Return whether the failure of a host may concern the key at a location."""
    failed = _read_failed_keys(task, host)
    unconfirmed = [*failed, *(doubt.place for doubt in _read_doubts(task, host))]
    return not failed or spellings.choose(location, unconfirmed) is not None


def _run_departure(
    task: ControllerTask[protocol.Options],
    owner: str,
    owned: Sequence[OwnedItem],
    of_other_vaults: Sequence[OwnedItem],
    members: Members,
) -> TaskResult:
    """Record that an owner has left or returned."""
    resolved = resolve_owner(task.vault, owner, owned, task.hosts)
    name = owner_spellings.normalize(resolved.name)
    given = owner_spellings.normalize(owner)
    address = "" if given == name else given
    departure = Departure(task.vault, task.log, name, task.params, task.check_mode, task.inventory, address)
    outcome = departure.cancel() if task.params["returned"] else departure.record(owned, task.hosts)
    crl_files = _find_crl_files(task, outcome.revoked, members)
    still_open = outcome.revoked.list_obligations(Kind.FINISH_DEPARTURE)
    still_open += lost_records.list_obligations()
    still_open += _list_for_crl_files(task, crl_files, members)
    if task.params.get("_playbook_step") in protocol.REPORTING_STEPS:
        still_open += unsearched_holders.list_for_departure(KeyEvidence(task.vault, outcome.key_ids), task.hosts)
    if not task.params["returned"]:
        still_open += unsearched_holders.list_items_of_other_vaults(of_other_vaults, {name, given})
    requests = unwanted_requests.find_of_keys(task.vault, task.hosts, outcome.key_ids)
    remaining = unwanted_requests.close_reported(task.vault, requests, task.params["revoked_by_hand"])
    still_open += unwanted_requests.list_obligations(remaining)

    advice = [*outcome.manual_steps, *(message.format() for message in resolved.advice)]
    advice += stale_crl_files.list_advice(crl_files, members)
    if outcome.copies:
        advice.append("Remove the keys that may still be on hosts, as described above.")
    if of_other_vaults:
        option = format_option("keyops_vault_of", of_other_vaults[0].host)
        advice.append(
            f"Some hosts use another vault. If that has keys of this person, repeat the command with {option}"
        )
    lines = _finish_report(task, outcome.sections, still_open, advice)
    return _build_result_without_theft(task, outcome.changed, outcome.revoked, still_open, crl_files, lines)


def _run_unused(task: ControllerTask[protocol.Options], members: Members) -> TaskResult:
    """Return the unused certificates to revoke, and record their revocations."""
    params = task.params
    revoked = unused_revocation.record(task.vault, task.log, params["unused_certificates"], params, task.check_mode)
    crl_files = _find_crl_files(task, revoked, members)
    still_open = revoked.list_obligations(Kind.REVOKE_RETIRED_KEY)
    still_open += lost_records.list_obligations()
    still_open += _list_for_crl_files(task, crl_files, members)
    advice = stale_crl_files.list_advice(crl_files, members)
    lines = _finish_report(task, [*revoked.list_sections(task.check_mode)], still_open, advice)
    return _build_result_without_theft(task, bool(revoked.newly_revoked), revoked, still_open, crl_files, lines)


def _build_result_without_theft(
    task: ControllerTask[protocol.Options],
    changed: bool,
    revoked: revocations.RevocationStatus,
    still_open: Sequence[Obligation],
    crl_files: Sequence[member_crls.CrlFile],
    lines: list[str],
) -> TaskResult:
    """Return a result that names no key and no host, so that the playbook searches and replaces nothing."""
    return {
        "changed": changed,
        "key_ids": [],
        "recoverable": [],
        "fleet": [],
        "affected_hosts": [],
        "devices": {},
        "volumes": {},
        "_files": {},
        "to_revoke": revoked.to_revoke,
        "to_confirm": revoked.to_confirm,
        "revocation_reason": "cessationOfOperation",
        "_just_revoked": sorted(revoked.newly_revoked),
        **_report_obligations(task, still_open, crl_files),
        "lines": lines,
    }


def _find_crl_files(
    task: ControllerTask[protocol.Options], revoked: revocations.RevocationStatus, members: Members
) -> list[member_crls.CrlFile]:
    """Return each ``crl_file`` that must have one of the revocations."""
    just_revoked = {*revoked.newly_revoked, *(task.params.get("_just_revoked") or ())}
    return member_crls.find_affected(task.vault, task.hosts, revoked.entries, just_revoked, members.read_serials)


def _list_for_crl_files(
    task: ControllerTask[protocol.Options], files: Sequence[member_crls.CrlFile], members: Members
) -> list[Obligation]:
    is_distributed = task.params.get("_playbook_step") == protocol.LAST_STEP
    return stale_crl_files.list_obligations(
        task.vault, files, members, task.list_key_locations, task.inventory, is_distributed
    )


def _list_from_vault(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    copies: FleetCopies,
    found: Sequence[Obligation],
) -> list[Obligation]:
    """Return what the vault shows for the stolen keys, and the run's own obligations in ``found`` do not cover."""
    hosts = set(host_keys.list_in_service(task.vault, {*task.hosts, "localhost"}))
    recorded = unfinished_incidents.find_for_stolen_keys(task.vault, survey.archives, key_ids, hosts)
    keys_in_use = stolen_copies.collect_used_ids(copies)
    evidence = KeyEvidence(task.vault, key_ids, survey.archives)
    steps = list(recorded_obligations.list_for_theft(recorded, found, keys_in_use, lambda host: host in copies))

    left_out = [host for host in evidence.certified if host in hosts and host not in copies]
    steps += unsearched_holders.list_left_out(evidence, left_out)
    return steps + unsearched_holders.list_for_theft(evidence, {*task.hosts, *copies})


def _report_obligations(
    task: ControllerTask[protocol.Options], still_open: Sequence[Obligation], crl_files: Sequence[member_crls.CrlFile]
) -> TaskResult:
    """Report the problems of a step that reports, and return the results that decide how the playbook ends."""
    if _is_reporting(task) and not task.check_mode:
        messages.report(*obligations.list_problems(still_open))
    return {
        "left": obligations.list_left(still_open),
        **remedies.build_member(obligation.remedy for obligation in still_open),
        "_closing_hosts": _list_closing_hosts(task, still_open, bool(crl_files)),
        "_has_crl_files": bool(crl_files),
    }


def _list_closing_hosts(
    task: ControllerTask[protocol.Options], still_open: Sequence[Obligation], has_crl_files: bool
) -> list[str]:
    """Return the hosts of the playbook's last play, which fails localhost if work remains.

    Ansible ends the run when all hosts of a play fail. If the user's later plays may do all the remaining work, the
    play therefore gets a second host, which does not fail. Whether a ``crl_file`` remains is only known in that play.
    """
    may_fail = has_crl_files or bool(obligations.list_left(still_open))
    if may_fail and obligations.allow_later_plays(still_open):
        fleet = [host for host in task.params.get("_within_limit") or () if host != "localhost"]
        return ["localhost", *fleet[:1]]
    return ["localhost"]


def _check_options(params: protocol.Options) -> None:
    """Raise an error if the options name nothing as compromised, or the reason or the report's path is invalid."""
    check_reason(params["reason"])
    is_theft = bool(params["key_ids"] or params["certificate"] or params["host"])
    if not (is_theft or params["departed_owner"] or params["unused_certificates"]):
        raise OptionError(
            "specify what is compromised: key_ids, certificate or host; or else departed_owner or unused_certificates"
        )
    if params["unused_certificates"] and (is_theft or params["departed_owner"]):
        raise OptionError("unused_certificates: it excludes key_ids, certificate, host and departed_owner")
    if is_theft and params["departed_owner"]:
        raise OptionError("departed_owner: it excludes key_ids, certificate and host; report a theft in another run")
    if params["returned"] and not params["departed_owner"]:
        raise OptionError("returned: it requires departed_owner")
    if params["rebuilt"] and not params["host"]:
        raise OptionError("rebuilt: it requires host")
    if params["dest"]:
        compromise_report.check_destination(os.path.abspath(params["dest"]))


def _require_key_id(task: ControllerTask[protocol.Options], value: str) -> str:
    """Return a full key ID, or raise OptionError. A path selects no key: the file may hold its successor by now."""
    if "/" in value or value.endswith((".key", ".pem")):
        raise OptionError(
            f"keyops_compromised_keys (the option key_ids) takes key IDs, and {value[:80]!r} is a path. Instead, set "
            "keyops_compromised_certificate (the option certificate) to a copy of the key's certificate on the "
            "controller"
        )
    return short_ids.require_full_key_id(task.vault, value, "key_ids")


def _read_certificate(path: str | None) -> list[KnownCertificate]:
    """Return a list with the stolen key's certificate from a file; an empty list without a path.

    Of several certificates, exactly one must be an end-entity certificate, so that a chain never bans its CA.
    """
    if not path:
        return []
    try:
        content = safe_files.read_file(os.path.abspath(path), follow_links=True)
        parts = certificate_reading.parse(content, path)
    except FormatError as error:
        raise OptionError(f"certificate: {error.cause}", error.remedy) from error

    certificates = [part for part in parts if part.kind == certificate_parts.CERTIFICATE]
    candidates = certificates
    if len(certificates) > 1:
        candidates = [certificate for certificate in certificates if not certificate.is_authority]
    if len(candidates) != 1:
        raise OptionError(
            f"certificate: {path} has {len(certificates)} certificates; specify a file with only the certificate of "
            "the stolen key"
        )
    return [KnownCertificate(candidates[0].key_id, "", candidates[0].der)]


def _refuse_successor(task: ControllerTask[protocol.Options], given_certificates: list[KnownCertificate]) -> None:
    """Raise OptionError if the certificate reported as compromised belongs to the new key that replaced a stolen key.

    This happens if the operator repeats the command with the same path after the certificate file was renewed.
    """
    if not given_certificates:
        return
    key_id = given_certificates[0].key_id
    banned = standing.list_banned(task.vault)
    if key_id in banned:
        return

    for rotation in KeyEvidence(task.vault, banned).replacements:
        if rotation.successor == key_id:
            raise OptionError(
                f"certificate: {task.params['certificate']} belongs to the key that replaced a stolen key, so nothing "
                "was banned. To continue with the stolen key, use "
                f"{format_option('keyops_compromised_keys', rotation.key_id)} "
                f"instead. Only if the new key is stolen too, use {format_option('keyops_compromised_keys', key_id)}"
            )


def _log_compromise(task: ControllerTask[protocol.Options], keys: Collection[tuple[str, str]], detail: str) -> None:
    """Write a compromise event to the event log, except in check mode; ``keys`` has pairs of key ID and detail."""
    if not task.check_mode:
        task.log.write("compromise", "alarm", keys, detail)


def _require_same_incident(host: str, rebuilt: standing.HostState, reason: str) -> None:
    """Raise OptionError if a host is declared rebuilt again for another reason, which suggests a new incident."""
    if reason in (rebuilt.reason, rebuilt.compromise_reason):
        return
    remedy = offer("run this without rebuilt first", "repeat", keyops_rebuilt="false")
    raise OptionError(
        f"rebuilt: {host} was already rebuilt on {rebuilt.created[:10]}, and its later keys are not banned",
        "For a new incident, " + remedy + f". To continue the earlier one, give its reason: {rebuilt.reason!r}",
    )


def _isolate_host(
    task: ControllerTask[protocol.Options], history: HistoryIndex, named_key_ids: set[str]
) -> tuple[set[str], bool]:
    """Record in the central key archive that a host is compromised or, with the option ``rebuilt``, reinstalled since.

    ``named_key_ids`` are the keys that the operator has named as stolen.

    Returns:
        The IDs of the host's stolen keys, and whether the vault has changed.
    """
    host = cast(str, task.params["host"])  # run calls this only with a host
    reason = task.params["reason"]
    is_rebuilt = task.params["rebuilt"]
    vault = task.vault
    previous = standing.read_host(vault, host)

    if is_rebuilt and previous.state not in (host_states.COMPROMISED, host_states.REBUILT):
        remedy = offer("run this without it first", "repeat", keyops_rebuilt="false")
        raise OptionError(f"rebuilt: {host} was not reported as compromised", remedy)
    if previous.is_rebuilt:
        if is_rebuilt:
            # The keys that the host got after it was rebuilt are not part of this incident.
            proven = history.list_proven(host)
            banned = standing.find_banned(vault, proven)
            if proven.difference(banned):
                _require_same_incident(host, previous, reason)
            return standing.list_banned_with_host(vault, host) | banned, False
        if previous.reason == reason:
            remedy = offer("Add rebuilt to continue", "repeat", keyops_rebuilt="true")
            raise OptionError(
                f"host: {host} has since been rebuilt", remedy + "; for a new incident, give another reason"
            )

    changed = False
    if not is_rebuilt:
        changed = _ban_noted_keys(task, host, named_key_ids)

    key_ids = standing.list_banned_with_host(vault, host) | history.list_proven(host)
    key_ids.update(shared_hsm_keys.find(vault, history, host, task.hosts, task.read_shared_keys))
    host_keys.require_known_host(host, task.hosts, bool(key_ids or previous.state), "host")
    if is_rebuilt:
        undecided = _list_undecided_keys(task, history, key_ids | named_key_ids)
        if undecided:
            cause = f"rebuilt: {host} has used keys that are neither banned nor spared"
            raise OptionError(cause, compromise_steps.explain_undecided(undecided))
        _ban_keys(task, key_ids, key_ids)  # an interrupted run may not have banned them
        _record_host_state(task, host, host_states.REBUILT, previous.reason)
        changed = True
    else:
        changed |= _take_out_of_service(task, host)
    holdings.release_all(vault, host)
    return key_ids, changed


def _ban_noted_keys(task: ControllerTask[protocol.Options], host: str, named_key_ids: set[str]) -> bool:
    """Take a host out of service and ban its current keys, which needs no history. Return whether either was new."""
    noted = proven_keys.find_noted(task.vault, host, named_key_ids)
    if not noted and host not in task.hosts:
        return False  # only the history shows whether the name is mistyped
    was_in_service = _take_out_of_service(task, host)
    has_new_bans = _ban_keys(task, noted, noted)
    return was_in_service or has_new_bans


def _take_out_of_service(task: ControllerTask[protocol.Options], host: str) -> bool:
    """Record that a host is compromised, unless it is out of service already. Return whether it was in service."""
    if standing.read_host(task.vault, host).is_out_of_service:
        return False
    _record_host_state(task, host, host_states.COMPROMISED, task.params["reason"])
    return True


def _record_host_state(task: ControllerTask[protocol.Options], host: str, state: str, incident_reason: str) -> None:
    _log_compromise(task, [], f"host {host} is {state}: {task.params['reason']}")
    with task.log.refusals_recorded("compromise", []):
        host_states.add(task.vault, host, state, incident_reason)


def _list_undecided_keys(task: ControllerTask[protocol.Options], history: HistoryIndex, key_ids: set[str]) -> list[str]:
    """Return the IDs of the keys that the operator must still declare as stolen or not.

    The compromised host had these keys on a token, or had their certificates, but never proved their possession.
    """
    host = task.params["host"]
    if not host or standing.read_host(task.vault, host).is_rebuilt:
        return []
    claimed = {certificate.key_id for certificate in holdings.list_certificates(task.vault, host)}
    claimed |= history.list_claimed_on_tokens(host)
    claimed -= {*key_ids, *task.params["spared"]}
    return sorted(claimed - standing.find_banned(task.vault, claimed))


def _find_old_hsm_keys(
    task: ControllerTask[protocol.Options], searches: Mapping[str, HostSurvey], undecided: Collection[str]
) -> dict[str, str]:
    """Return, by key ID, the HSM of each other key that the compromised host could use, unless it is spared."""
    host = task.params["host"]
    if not host:
        return {}
    hsms = shared_hsm_keys.find_old_keys(task.vault, host, searches, task.read_shared_keys)
    if not hsms or standing.read_host(task.vault, host).is_rebuilt:
        return {}
    omitted = {*undecided, *task.params["spared"]}
    return {key_id: hsm for key_id, hsm in hsms.items() if key_id not in omitted}


def _find_unknown_key_ids(
    task: ControllerTask[protocol.Options],
    named_key_ids: set[str],
    given_certificates: list[KnownCertificate],
    searches: Mapping[str, HostSurvey],
) -> set[str]:
    """Return the key IDs that the operator named as stolen, but that may be mistyped.

    These match nothing in the central archive, in the hosts' search results or in the given certificate.
    """
    unknown = known_keys.find_unknown(task.vault, named_key_ids)
    unknown -= {certificate.key_id for certificate in given_certificates}
    for search in searches.values():
        unknown -= {key.key_id for key in search.keys}
    return unknown


def _ban_keys(task: ControllerTask[protocol.Options], key_ids: set[str], host_key_ids: Collection[str]) -> bool:
    """Add stolen keys to the central list of keys that must not be used, log that, and return whether any was new.

    Args:
        host_key_ids: The keys that were stolen from the compromised host, whose name is stored with them.
    """
    new_key_ids = sorted(key_ids - standing.find_banned(task.vault, key_ids))
    if not new_key_ids:
        return False

    _log_compromise(task, [(key_id, "banned") for key_id in new_key_ids], task.params["reason"])
    host = task.params["host"] or ""
    hosts = {}
    for key_id in new_key_ids:
        hosts[key_id] = host if key_id in host_key_ids else ""
    bans.add(task.vault, hosts, task.params["reason"])
    return True


def _record_revocations(
    task: ControllerTask[protocol.Options],
    history: HistoryIndex,
    survey: Survey,
    key_ids: set[str],
    copies: FleetCopies,
) -> revocations.RevocationStatus:
    """Record the certificates that the options report as revoked; return the stolen keys' certificates by status.

    The status is whether a certificate is revoked or still to be revoked. Revocation is postponed while the key is in
    use, except with the option ``revoke_first``. Check mode presumes that the run replaces the keys of its own items.
    ``survey`` describes their archives, and ``copies`` has the stolen keys on each host. What a stolen CA key has
    certified counts as revoked at once.
    """
    params = task.params
    keys_in_use = set()
    if not params["revoke_first"]:
        keys_in_use = stolen_copies.collect_used_ids(copies, presumes_rotation=task.check_mode)

    certificates = revocations.read_certificates(task.vault, survey, key_ids, ())
    encoded = [certificate.der for certificate in certificates]
    ca_notes.record_stolen(task.vault, key_ids, encoded, history.list_ca_certificates)
    status = revocations.group_by_status(
        task.vault, certificates, params["revoked"], params["revoked_by_hand"], keys_in_use
    )
    if status.newly_revoked:
        _log_compromise(task, revocations.list_event_keys(certificates, status), params["reason"])
        revocations.record(task.vault, certificates, status)
    return status


def _list_affected_hosts(
    task: ControllerTask[protocol.Options],
    key_ids: set[str],
    copies: FleetCopies,
    disk_hosts: Collection[str],
) -> list[str]:
    """Return the searched hosts that have a stolen key, or had one: a service may use it although its file is gone."""
    if not copies:
        return []
    former_hosts = set(holders.list_past_users(KeyEvidence(task.vault, key_ids)))
    if host_keys.list_in_service(task.vault, former_hosts - {"", *task.hosts}):
        former_hosts.update(copies)  # a host that the inventory lacks may have been renamed to any of these
    former_hosts.update(disk_hosts)

    affected = []
    for host, on_host in copies.items():
        if on_host.in_use or on_host.others or (host in former_hosts and not on_host.problem):
            affected.append(host)
    return affected


def _list_for_hosts(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    unknown: set[str],
    copies: FleetCopies,
) -> list[Obligation]:
    """Return the obligations that the search and the replacement have left on the hosts.

    ``key_ids`` are the stolen keys, ``unknown`` the given key IDs that match no key, and ``copies`` the stolen keys on
    each host.
    """
    awaited = _read_awaited_requests(task, copies)
    left_out = _find_left_out(task, copies)
    only_copies = _find_only_copies(survey, copies)
    steps = list(compromise_steps.list_for_hosts(copies, left_out, only_copies, awaited, task.inventory))
    steps += compromise_steps.list_for_approvals(awaited)
    failed = [name for name in _read_failures(task, copies) if name not in awaited]
    steps += compromise_steps.list_for_failures(failed)
    for host in copies:
        steps = compromise_steps.add_for_services(steps, host, _read_doubts(task, host))
        steps = compromise_steps.omit_predecessors(steps, host, _read_failed_keys(task, host))
    steps += compromise_steps.list_for_unreadable_keys(copies)
    if any(host_copies.needing_library for host_copies in copies.values()):
        algorithms = None if unknown else _collect_algorithms(task, survey, key_ids, copies)
        steps += compromise_steps.list_for_unavailable_algorithms(copies, algorithms)
    return steps


def _list_for_agents_and_rebuilding(
    task: ControllerTask[protocol.Options], survey: Survey, key_ids: set[str]
) -> list[Obligation]:
    """Return the vault's obligations for recovery agents and for the compromised host, with their remedies."""
    agents = unfinished_incidents.find_for_agents(incident_steps.name_agents(survey), key_ids)
    steps = compromise_steps.explain_stolen_agents(agents)

    host = task.params["host"]
    states = {host: standing.read_host(task.vault, host)} if host else {}
    for obligation in unfinished_incidents.find_for_compromised_hosts(states):
        unrecoverable = (key_ids & survey.keys.keys()) - _find_recoverable(survey, key_ids)
        needed = [survey.keys[key_id].key for key_id in sorted(unrecoverable)]
        names = [explanations.format_key_name(key) for key in needed if not key.is_destroyed]
        steps.append(replace(obligation, remedy=compromise_steps.explain_rebuilding(obligation.host, names)))
    return steps


def _collect_algorithms(
    task: ControllerTask[protocol.Options], survey: Survey, key_ids: set[str], copies: FleetCopies
) -> set[str]:
    """Return the algorithms that the signing register, the archive, certificates and hosts show for these keys."""
    algorithms = known_keys.list_algorithms(task.vault, survey.archives, key_ids)
    found = stolen_copies.list_in_use(copies) + stolen_copies.list_others(copies)
    return algorithms | {key.algorithm for key in found if key.algorithm}


def _find_only_copies(survey: Survey, copies: FleetCopies) -> set[str]:
    """Return the IDs of stolen keys on hosts that may be needed to decrypt data, and that nobody can recover."""
    keys = stolen_copies.list_in_use(copies) + stolen_copies.list_others(copies)
    found = {key.key_id for key in keys if key.reason_to_keep}
    return found - _find_recoverable(survey, found)


def _find_recoverable(survey: Survey, key_ids: set[str]) -> set[str]:
    """Return the IDs of the given keys that the recovery agents can recover, not counting agents recorded as absent."""
    roster = survey.roster.treat_absent_as_lost()
    recoverable = set()
    for key_id in key_ids & survey.keys.keys():
        if assessment.assess(survey.keys[key_id].key, roster).is_recoverable:
            recoverable.add(key_id)
    return recoverable


def _list_sections(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    undecided: list[str],
    old_hsm_keys: Mapping[str, str],
    copies: FleetCopies,
    revoked: revocations.RevocationStatus,
    disks: stolen_disk_keys.DiskOutcome,
) -> list[compromise_report.Section]:
    """Return the sections of the report on a key compromise, up to what is left to do."""
    host = task.params["host"]
    check_mode = task.check_mode
    of_plays = stolen_copies.list_in_use_by_plays(copies)
    of_items = [key for key in stolen_copies.list_in_use(copies) if key not in of_plays]
    copies_in_use = compromise_report.describe_copies(of_items)
    failure_by_host = _read_failures(task, copies)
    replaced = []
    unconfirmed = []
    for rotation in KeyEvidence(task.vault, key_ids).replacements:
        description = f"{rotation.host}:{rotation.location} (key {rotation.key_id[:16]})"
        on_host = copies.get(rotation.host, stolen_copies.HostCopies())
        if on_host.uses_at(rotation.location, rotation.key_id):
            continue
        if on_host.may_have_copy_at(rotation.location):
            continue  # a backup may have brought the stolen key back
        has_failed = rotation.host in failure_by_host and _may_have_failed(task, rotation.host, rotation.location)
        if on_host.problem or has_failed:
            unconfirmed.append(description)
        else:
            replaced.append(description)

    on_hsms = [f"{key_id} on {hsm}" for key_id, hsm in old_hsm_keys.items()]
    failures = [f"{name}: {failure}" for name, failure in failure_by_host.items()]
    left_out = _find_left_out(task, copies)
    tried = {name: on_host for name, on_host in copies.items() if name not in left_out}
    unreached = [f"{name}: {on_host.problem}" for name, on_host in tried.items() if on_host.problem]
    unchecked = list(compromise_report.list_unchecked(copies))

    sections: list[compromise_report.Section] = [
        ("Would be banned" if check_mode else "Banned", sorted(key_ids)),
        (f"NOT banned: {host} used them, but the vault does not record them as its keys", undecided),
        (f"NOT banned: old keys on a shared HSM that {host} could use", on_hsms),
    ]
    if host:
        sections.append(("WARNING", host_keys.describe_if_no_keys_known(task.vault, host, key_ids)))
        sections.append(("Void", [f"the recovery requests that {host} has made so far"]))
    sections += [
        ("Replaced", replaced + disks.replaced),
        ("Would be replaced" if check_mode else "NOT replaced", copies_in_use + disks.in_use),
        ("In use until your own play replaces them", compromise_report.describe_copies(of_plays)),
        ("Disk keys that this run does NOT replace", disks.others),
        ("Switched, but a service may still use the stolen key", unconfirmed),
        (compromise_report.FAILURES, failures),
        ("Other copies", compromise_report.describe_copies(stolen_copies.list_others(copies))),
        *revoked.list_sections(check_mode),
        (compromise_report.NOT_REACHED, unreached),
        (compromise_report.LEFT_OUT, sorted(left_out)),
        ("Not checked", unchecked),
        ("Exposed", list(compromise_report.describe_exposure(survey, key_ids))),
    ]
    return sections


def _list_advice(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    ca_key_ids: set[str],
    copies: FleetCopies,
    revoked: revocations.RevocationStatus,
) -> list[str]:
    """Return the steps that the run cannot verify, and that therefore do not fail it."""
    advice = compromise_report.list_steps_for_senders(survey, key_ids)
    advice += compromise_report.list_steps_for_people(_list_origins(task, survey, key_ids))
    advice += compromise_report.list_steps_for_cas(ca_key_ids)
    advice += compromise_report.list_steps_for_trust(revoked)
    if any(on_host.unchecked for on_host in copies.values()):
        advice.append(compromise_report.CHECK_BY_HAND)
    return advice


def _list_origins(task: ControllerTask[protocol.Options], survey: Survey, key_ids: set[str]) -> list[str]:
    """Return the locations at which these keys were archived or registered."""
    evidence = KeyEvidence(task.vault, key_ids, survey.archives)
    try:
        proofs = evidence.proofs
    except AlgorithmUnavailable:  # this controller cannot verify a signing key's proof, which must not fail a report
        proofs = evidence.archive_proofs
    return [proof.location for proof in proofs]


def _list_for_requests(
    task: ControllerTask[protocol.Options], key_ids: set[str], copies: FleetCopies
) -> list[Obligation]:
    """Return an obligation for each request that a CA holds for a stolen key, or for an abandoned successor."""
    affected = {rotation.host for rotation in KeyEvidence(task.vault, key_ids).replacements}
    affected.update(key.host for key in stolen_copies.list_in_use(copies))
    if task.params["host"]:
        affected.add(task.params["host"])
    requests = unwanted_requests.find_after_theft(task.vault, task.hosts, key_ids, affected)
    remaining = unwanted_requests.close_reported(task.vault, requests, task.params["revoked_by_hand"])
    return unwanted_requests.list_obligations(remaining)


def _finish_report(
    task: ControllerTask[protocol.Options],
    sections: list[compromise_report.Section],
    still_open: Sequence[Obligation],
    advice: Sequence[str],
) -> list[str]:
    """Return the lines of a report with what is left to do. Except in check mode, write them to ``dest``.

    With ``dest``, the returned lines are for the screen, so long lists of hosts are shortened.
    """
    closing = compromise_report.list_closing_sections(still_open, advice, task.check_mode)
    sections = [("Reason", [task.params["reason"]]), *sections, *closing]
    lines = compromise_report.format_sections(sections)
    if not task.params["dest"]:
        return lines

    if not task.check_mode:
        content = "".join(f"{line}\n" for line in lines).encode()
        safe_files.replace(safe_files.NewFile(os.path.abspath(task.params["dest"]), content))
    hint = "without --check, the report lists all" if task.check_mode else "the report lists all"
    return compromise_report.format_sections(compromise_report.shorten_host_lists(sections, hint))
