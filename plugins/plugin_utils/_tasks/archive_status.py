# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the status of an archive from the vault and the inventory, without contacting hosts or changing the vault."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import ObjectNotFound, OptionError, StateError
from ...module_utils._base.formats import times
from ...module_utils._base.fs import safe_files
from ...module_utils._base.fs.draft_files import NewFile
from ...module_utils._base.messages import Message
from ...module_utils._protocol import archive_status as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import short_ids
from .._custody.recoverability.assessment import Recoverability
from .._custody.recoverability.collector import pause_garbage_collector
from .._custody.recoverability.survey import Survey, read_survey
from .._oversight.audit import (
    accepted_findings,
    delivery_findings,
    incident_findings,
    missing_records,
    overwrite_findings,
    status_findings,
)
from .._oversight.status import (
    activity,
    certificate_states,
    deliveries,
    incident_steps,
    key_lookup,
    screen,
    status_data,
    volume_states,
)
from .._oversight.status.undeclared_items import InventoryItems
from .._state.log import event_index, event_log, known_heads

_STATUS_FILE_PREFIX = f'{{"format": "{status_data.FORMAT}"'.encode()


@pause_garbage_collector()
def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Report which archived keys are recoverable and what to do next, or describe the keys that a search finds.

    The task's option ``find`` has the search text, and ``dest`` the path of a JSON file for the report.

    Raises:
        OptionError: There are archived keys but no recovery groups, or ``dest`` exists and is not a status file.
        ObjectNotFound: No key matches ``find``.
    """
    task.vault.require_every_read()
    with task.vault.scanning(stores_contents=not task.check_mode):
        return _report(task)


def _report(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Read the status, write it to ``dest``, and return the module's result."""
    find = task.params["find"]
    dest = task.params["dest"]
    hosts = frozenset([*task.hosts, "localhost"])
    today = times.now().date()
    acceptances = accepted_findings.read_acceptances(task.params["accepted"], today)
    events, index = activity.read_events_and_index(task.vault)  # before the records, which it is compared with
    survey = read_survey(task.vault, task.params["recovery_groups"], hosts)
    if survey.keys and not task.params["recovery_groups"]:
        raise OptionError("recovery_groups: today's agents are unknown; set keyops_recovery_groups in the inventory")
    matches = _find_keys(task, survey, find) if find else []
    histories = key_lookup.read_histories(task.vault, [match.key.key_id for match in matches])
    delivered = deliveries.read(task.vault, survey.archives, events)
    items = InventoryItems(task.list_key_locations, task.list_unchecked_keys)
    certificates = certificate_states.read_report(task.vault, hosts, events, delivered.in_use, items)
    volumes = volume_states.read_rows(task.vault, survey, hosts)
    open_steps = incident_steps.find(task.vault, survey, hosts, task.read_shared_keys)
    status, offered = status_data.read_status(
        task.vault,
        survey,
        events,
        hosts,
        task.inventory,
        certificates,
        volumes,
        open_steps=open_steps,
        delivered=delivered,
        items=items,
    )
    alarms = status_data.read_alarms(task.vault, survey, events) if status["alarms"] else {}
    findings = []
    if not matches:  # a search answers only for its keys
        findings = [
            *(incident_findings.build_finding(step, task.hosts, task.inventory) for step in open_steps),
            *status_findings.find_alarms(alarms, survey),
            *status_findings.find_missing_keys(status["differences"], certificates.rows, survey, items),
            *overwrite_findings.find_recorded(task.vault, survey, events, hosts, items, task.inventory),
            *status_findings.find_unusable_certificates(certificates.rows, items),
            *status_findings.find_expired_crls(certificates.expired_crls, items),
            *status_findings.find_exposed_volumes(volumes),
            *delivery_findings.find_unusable(delivered),
            *status_findings.find_unreliable_groups(survey, task.params["recovery_groups"], times.now()),
            *missing_records.find(task.vault, survey, index.key_ids),
        ]
        findings = status_findings.select_unaccepted(findings, acceptances, today)
    is_unchecked = not status["stale"] and not known_heads.has_evidence(task.vault)
    task.log.remember_head(event_log.read_head(task.vault))
    _store_index(task, index)

    rows = _describe_matches(matches, survey, hosts, histories, alarms)

    if dest:
        key_rows: Sequence[protocol.KeyRow] = rows
        if not rows:
            key_rows = [key_lookup.describe_key(item, survey.roster, hosts, alarms) for item in survey.keys.values()]
        complete = {
            **status,
            "keys": key_rows,
            "installed": certificates.rows,
            "volumes": volumes,
            "delivered_certificates": delivered.rows,
        }
        _write(os.path.abspath(dest), complete, task.check_mode)

    reported_keys = matches or survey.keys.values()
    if matches:
        matching_ids = {match.key.key_id for match in matches}
        volumes = [volume for volume in volumes if volume["key_id"] in matching_ids]
    lines = screen.format_keys(rows) if rows else screen.format_summary(status)
    if is_unchecked:
        lines += screen.format_missing_evidence()
    lines += status_findings.format_lines(findings)
    return {
        "changed": bool(dest),
        "not_recoverable": sum(assessed.needs_attention for assessed in reported_keys),
        "unprotected_volumes": sum(volume["state"] in volume_states.FAILING for volume in volumes),
        "findings": [status_findings.describe(finding) for finding in findings],
        "status": status,
        "results": rows,
        "lines": lines,
        "remedies": remedies.list_steps([*offered, *status_findings.list_remedies(findings)]),
    }


def _find_keys(task: ControllerTask[protocol.Options], survey: Survey, text: str) -> list[Recoverability]:
    """Search the archived keys, and report the people who have that name.

    The error for a signing key's short ID has the full one, which a ban needs.
    """
    owner = key_lookup.resolve_owner(task.vault, survey, text)
    try:
        matches = key_lookup.find_keys(survey, text, owner)
    except ObjectNotFound as error:
        owner.require_unambiguous("find")
        key_ids = short_ids.find_key_ids(task.vault, text)
        if not key_ids:
            raise
        cause = f"{error.cause}; the signing register has {', '.join(sorted(key_ids))}"
        raise ObjectNotFound(cause, error.remedy) from error
    messages.report(*([owner.ambiguity] if owner.ambiguity else owner.advice))
    return matches


def _store_index(task: ControllerTask[protocol.Options], index: event_index.EventIndex) -> None:
    """Keep the index of the event log on the controller, except in check mode. A failure causes only a warning."""
    if task.check_mode:
        return
    try:
        event_index.store(task.vault, index)
    except StateError as error:
        messages.report(Message("event-index-not-stored", error.cause, error.remedy))


def _describe_matches(
    matches: Sequence[Recoverability],
    survey: Survey,
    hosts: frozenset[str],
    histories: Mapping[str, list[protocol.HistoryRow]],
    alarms: Mapping[str, str],
) -> list[protocol.Row]:
    """Describe each archived key that a search found for the task's ``results``, with its certificates and log events.

    ``alarms`` has, by key ID, any evidence that the key signs.
    """

    rows = []
    for match in matches:
        row: protocol.Row = {
            **key_lookup.describe_key(match, survey.roster, hosts, alarms),
            "certificates": key_lookup.describe_certificates(match.key),
            "history": histories[match.key.key_id],
            "keyslot": key_lookup.describe_keyslot(survey, match.key),
        }
        rows.append(row)
    return rows


def _write(path: str, status: Mapping[str, object], check_mode: bool) -> None:
    """Write the status as JSON, except in check mode.

    Only an empty file or an earlier status is replaced, so that a mistyped path cannot destroy a vault or a key.
    """
    try:
        with open(path, "rb") as existing:
            is_replaceable = existing.read(len(_STATUS_FILE_PREFIX)) in (b"", _STATUS_FILE_PREFIX)
    except FileNotFoundError:
        is_replaceable = True
    except OSError as error:
        raise OptionError(f"dest: {path}: {error.strerror}; choose a writable path") from error
    if not is_replaceable:
        raise OptionError(f"dest: {path} exists and is not a status file; choose another path")
    if not check_mode:
        content = json.dumps(status).encode() + b"\n"
        safe_files.replace_all([NewFile(path, content, 0o600)])
