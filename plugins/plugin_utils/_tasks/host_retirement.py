# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of host_retirement. The playbook calls it to check, then with ``record``, then with ``finish``.

1. The host's keys are those of keyops_keys with their successors and predecessors, and any file with a key that the
   vault records as the host's. Its other keys, such as sshd's, stay and are listed in the report.
2. Each of the host's keys to which data may be encrypted, and each key that the host has ever archived, must be
   recoverable by the current agents, unless it is waived or written off. Otherwise nothing is changed.
3. Certificates are revoked only for keys that are retired with the host (ending_keys.py, unseen_hosts.py).
4. With ``record`` or ``finish``, the host is recorded as retired, so that no later run generates keys on it.
5. With ``finish``, the host's state directory is removed, and the vault no longer expects any key on the host.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HostError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import host_retirement as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import (
    compromise_report,
    ending_keys,
    host_keys,
    retiring_keys,
    revocations,
    unseen_hosts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.host_keys import SearchResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.predicted import PredictedVault


def run(task: ControllerTask[protocol.Options], read_declared: unseen_hosts.ReadDeclared | None = None) -> TaskResult:
    """Retire a host: check that no key would be lost, and return the keys to remove and the certificates to revoke.

    ``read_declared`` gives the keys of other hosts. Without it, only the vault tells which keys they share.
    """
    params = task.params
    host = params["host"]
    check_reason(params["reason"])
    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, refused="changed")
    if task.check_mode:
        task = replace(task, vault=PredictedVault.of(task.vault))

    known_state = host_states.read(task.vault, host)
    state = known_state.state
    if params["rebuilt"]:
        return _return_to_service(task, state)

    survey = read_survey(task.vault, params["recovery_groups"])
    proven = host_keys.list_proven(task.vault, survey, host)
    host_keys.require_known_host(host, task.hosts, bool(proven or state), "host")
    search = _read_search(params, known_state)
    was_searched = params["found"] is not None
    if was_searched and task.host == host and not params["finish"]:
        # The first call of a task compares the vault with the host's receipts.
        task.call(protocol.CHECK_VAULT, None, found=None)

    keys_to_remove = retiring_keys.find_keys_to_remove(search, proven, params["expendable"])  # 1
    keys_to_remove += retiring_keys.list_old_token_keys(task.vault, host, keys_to_remove)
    present = {item.key.key_id for item in keys_to_remove if item.key.key_id}
    unrecoverable = retiring_keys.list_unrecoverable(survey, proven - present)
    if was_searched:  # 2
        # Once the retirement is recorded, the keys that were removed have passed this check, or were waived.
        blocking = [] if state == host_states.RETIRED else unrecoverable
        retiring_keys.require_recoverable(task.vault, params["recovery_groups"], keys_to_remove, blocking)

    retiring = ending_keys.RetiringHost(host, proven, present, set(task.hosts) - {host})
    keys = ending_keys.classify(task.vault, survey, retiring)
    revoked = _record_revocations(task, survey, keys.ending, search)  # 3
    if revoked.to_revoke and read_declared:
        locations = []
        for key_id in keys.ending:
            locations += host_keys.list_locations(task.vault, survey, host, key_id)
        unseen_hosts.require_none(task.vault, survey, locations, retiring.others, read_declared)
    changed = bool(revoked.newly_revoked)
    if (params["record"] or params["finish"]) and state != host_states.RETIRED:  # 4
        _record_host_state(task, host_states.RETIRED)
        changed = True
    if params["finish"]:  # 5
        changed |= _remove_state(task)

    removed = {item.key for item in keys_to_remove}
    removed_paths = [item.key.path for item in keys_to_remove]
    remaining_paths = [key.path for key in search.keys if key not in removed]
    sections = [
        ("Would be removed" if task.check_mode else "Removed", removed_paths),
        ("Other keys, which stay on the host", remaining_paths),
        *revoked.list_sections(task.check_mode),
        ("Not revoked", _list_certificates_left_valid(task.vault, survey, keys.outliving)),
        ("NOT recoverable", unrecoverable),
        ("Not searched", search.omissions),
        ("WARNING", host_keys.warn_if_no_keys_known(task.vault, host, {*keys.ending, *keys.outliving})),
    ]
    return {
        "changed": changed,
        "results": [item.build_row() for item in keys_to_remove],
        "to_revoke": revoked.to_revoke,
        "to_confirm": revoked.to_confirm,
        "left": revoked.list_remaining_steps(),
        "lines": compromise_report.format_sections(sections),
    }


def _record_host_state(task: ControllerTask[protocol.Options], state: str) -> None:
    """Record in the central key archive and its event log that a host is retired, or reinstalled and in use again.

    ``state`` is ``retired`` or ``rebuilt``, respectively.
    """
    if not task.check_mode:
        detail = ending_keys.format_event_prefix(task.params["host"], state) + task.params["reason"]
        task.log.write(ending_keys.ACTION, "success", detail=detail)
    host_states.add(task.vault, task.params["host"], state, task.params["reason"])


def _return_to_service(task: ControllerTask[protocol.Options], state: str) -> TaskResult:
    """Record a retired host as rebuilt, so that it can get keys again, and return the task's result.

    ``state`` is the host's recorded state. Raise OptionError unless it is retired or already rebuilt.
    """
    if state not in (host_states.RETIRED, host_states.REBUILT):
        raise OptionError(f"rebuilt: {task.params['host']} is not retired")
    if state == host_states.RETIRED:
        _record_host_state(task, host_states.REBUILT)
    return {
        "changed": state == host_states.RETIRED,
        "results": [],
        "to_revoke": [],
        "to_confirm": [],
        "left": [],
        "lines": [],
    }


def _read_search(params: protocol.Options, state: host_states.HostState) -> SearchResult:
    """Parse the option ``found``: the result of searching a host for private keys; empty if the host no longer exists.

    Raises:
        OptionError: The host is compromised, so its search is not trusted.
        HostError: The search failed or is incomplete.
    """
    if params["found"] is None:
        return SearchResult()
    if state.is_compromised:
        wipe = offer("wipe it", "rebuild_host", host=params["host"])
        repeat = offer("set keyops_host_is_gone=true", "repeat", keyops_host_is_gone="true")
        raise OptionError(f"{params['host']} is compromised, so its replies are not trusted: {wipe}, and {repeat}")
    search = host_keys.parse_search_result(params["found"])
    if search.problem:
        reach = offer("Make the host reachable, and run this again", "reach_host", host=params["host"])
        raise HostError(
            f"{params['host']}: {search.problem}. {reach}. If the host no longer exists, give keyops_host_is_gone=true"
        )
    return search


def _record_revocations(
    task: ControllerTask[protocol.Options], survey: Survey, key_ids: Collection[str], search: SearchResult
) -> revocations.RevocationStatus:
    """Record the certificates that the task's options report as revoked, and return which ones remain to be revoked.

    The result groups all known certificates of the keys ``key_ids`` by revocation status. They come from the central
    key archive (``survey``) and from the search of the host that is being retired (``search``).
    """
    vault = task.vault
    key_notes.add_certificates(vault, search.list_certificates(task.params["host"], key_ids))
    certificates = revocations.read_certificates(vault, survey, key_ids, ())
    status = revocations.group_by_status(vault, certificates, task.params["revoked"], task.params["revoked_by_hand"])

    if status.newly_revoked and not task.check_mode:
        event_keys = []
        for certificate in certificates:
            if certificate.digest in status.newly_revoked:
                event_keys.append((certificate.key_id, f"revoked: {certificate.summary}"))
        task.log.write(ending_keys.ACTION, "success", event_keys)
        revocations.record(vault, certificates, status)
    return status


def _list_certificates_left_valid(vault: Vault, survey: Survey, reasons: Mapping[str, str]) -> list[str]:
    """Describe each unrevoked certificate whose key stays in use after a host is retired.

    ``reasons`` maps the IDs of these keys to the reason why they stay in use.
    """
    certificates = revocations.read_certificates(vault, survey, reasons.keys(), ())
    revoked = key_notes.find_revoked(vault, (certificate.digest for certificate in certificates))
    lines = []
    for certificate in certificates:
        if certificate.digest not in revoked:
            lines.append(f"{certificate.summary}: {reasons[certificate.key_id]}")
    return lines


def _remove_state(task: ControllerTask[protocol.Options]) -> bool:
    """Remove this collection's state directory from a retired host, and return whether the host has changed.

    The central archive also stops expecting any keys on the host.
    """
    changed = False
    if task.params["found"] is not None:
        reply = task.call(protocol.REMOVE_STATE, None, found=None)
        changed = reply.changed
        for warning in reply.warnings:
            task.warn(warning)
    host_keys.clear_expected_keys(task.vault, task.params["host"])
    return changed
