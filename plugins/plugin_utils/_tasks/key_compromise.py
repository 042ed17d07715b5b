# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The entry file of key_compromise. The playbook calls it before and after each of its steps.

1. The keys are those that the operator names, and those that a compromised host has *proven* to have. What a host has
   only said selects nothing.
2. The host is put out of service, and the keys are banned. A key ID that nobody knows may be mistyped, and is not.
3. With the hosts' searches: their certificates of these keys are noted, and what can be revoked is returned.
4. Revocations are noted, and the report is written.

The vault has all the state, so every call can be repeated. In check mode, new objects go to a copy in memory.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_compromise as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import (
    compromise_report,
    host_keys,
    revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.host_keys import Search
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.key_notes import KnownCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import assessment
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.predicted import PredictedVault

_DECIDE = "Add {} to keyops_compromised_keys if the host had the key, or else to keyops_spared_keys."
_ONLY_COPY = (
    "Keep {} for now: it may have encrypted data, and today's agents cannot recover it, so this may be the only usable "
    "copy. Decrypt its data, or make it recoverable with the playbook archive. Then remove it, and run this again."
)


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of key_compromise."""
    params = task.params
    _check_options(params)
    event_log.require_open(task.vault)
    known_heads.require_current(task.vault, [])
    if task.check_mode:
        task = replace(task, vault=PredictedVault(task.vault, {}))
    survey = read_survey(task.vault, params["recovery_groups"])
    given = _read_certificate(params["certificate"])
    _refuse_successor(task, given)
    named = {*(check_id(key_id, "key_ids") for key_id in params["key_ids"]), *(each.key_id for each in given)}
    of_host, changed = _isolate_host(task, survey, named) if params["host"] else (set(), False)  # 1, 2
    fleet = host_keys.list_in_service(task.vault, params["fleet"])
    searches = (
        {} if params["found"] is None else {host: host_keys.read_search(params["found"].get(host)) for host in fleet}
    )
    unknown = _find_unknown(task, survey, named, given, searches)
    key_ids = (named - unknown) | of_host
    changed |= _ban(task, key_ids, of_host)
    seen = [each for host, search in searches.items() for each in search.list_certificates(host, key_ids)]
    key_notes.add_certificates(task.vault, [*given, *seen])  # 3
    revoked = _revoke(task, survey, key_ids, searches)  # 4
    left = [*_list_left(task, survey, key_ids, unknown, searches), *revoked.list_left()]
    lines = _write_report(task, survey, key_ids, searches, revoked, left)
    return {
        "changed": changed or bool(revoked.new),
        "key_ids": sorted(key_ids | unknown),
        "recoverable": sorted(_find_recoverable(survey, key_ids)),
        "fleet": fleet,
        "to_revoke": revoked.to_revoke,
        "left": left,
        "lines": lines,
    }


def _check_options(params: protocol.Options) -> None:
    check_reason(params["reason"])
    if not (params["key_ids"] or params["certificate"] or params["host"]):
        raise OptionError("specify what is compromised: key_ids, certificate or host")
    if params["rebuilt"] and not params["host"]:
        raise OptionError("rebuilt: it requires host")
    if params["dest"]:
        compromise_report.check_destination(os.path.abspath(params["dest"]))


def _read_certificate(path: str | None) -> list[KnownCertificate]:
    """The one certificate in a file that is not a CA's, or its only one: a chain must never ban its CA."""
    if not path:
        return []
    try:
        parts = certificate_reading.parse(safe_files.read_file(os.path.abspath(path), follow_links=True), path)
    except FormatError as error:
        raise OptionError(f"certificate: {error}") from error
    found = [each for each in parts if each.kind == certificate_parts.CERTIFICATE]
    chosen = found if len(found) == 1 else [each for each in found if not each.is_authority]
    if len(chosen) != 1:
        raise OptionError(
            f"certificate: {path} has {len(found)} certificates; specify a file with only the certificate of the "
            "stolen key"
        )
    return [KnownCertificate(chosen[0].key_id, "", chosen[0].der)]


def _refuse_successor(task: ControllerTask[protocol.Options], given: list[KnownCertificate]) -> None:
    """The file may be the one in service, which an earlier run has replaced. Its new key is not stolen."""
    if not given or given[0].key_id in (banned := bans.list_all(task.vault)):
        return
    for note in key_notes.read_replacements(task.vault, banned):
        if note["successor"] == given[0].key_id:
            raise OptionError(
                f"certificate: {task.params['certificate']} belongs to the key that replaced a stolen key, so nothing "
                f"was banned. To continue with the stolen key, use -e keyops_compromised_keys={note['key_id']} "
                "instead. "
                f"Only if the new key is stolen too, use -e keyops_compromised_keys={given[0].key_id}"
            )


def _log(task: ControllerTask[protocol.Options], keys: Collection[tuple[str, str]], detail: str) -> None:
    if not task.check_mode:
        task.log.write("compromise", "alarm", keys, detail)


def _isolate_host(task: ControllerTask[protocol.Options], survey: Survey, named: set[str]) -> tuple[set[str], bool]:
    """The host's keys, and whether its state has changed."""
    host = cast(str, task.params["host"])  # run calls this only with a host
    reason = task.params["reason"]
    vault = task.vault
    before = host_states.read(vault, host)
    keys = bans.list_of_host(vault, host)
    if task.params["rebuilt"] and before.state not in (host_states.COMPROMISED, host_states.REBUILT):
        raise OptionError(f"rebuilt: {host} was not reported as compromised; run this without it first")
    if before.state == host_states.REBUILT:
        if task.params["rebuilt"]:
            # Its new keys are not part of this.
            return keys | bans.find(vault, host_keys.list_proven(vault, survey, host)), False
        if before.reason == reason:
            raise OptionError(
                f"host: {host} has since been rebuilt. Add rebuilt to continue; for a new incident, give another reason"
            )
    keys |= host_keys.list_proven(vault, survey, host)
    host_keys.require_known(host, task.hosts, bool(keys or before.state), "host")
    state = (
        host_states.REBUILT if task.params["rebuilt"] else before.state if before.is_out else host_states.COMPROMISED
    )
    if state == host_states.REBUILT:
        if undecided := _list_undecided(task, keys | named):
            raise OptionError(f"rebuilt: {_DECIDE.format(', '.join(undecided))}")
        _ban(task, keys, keys)  # a run that was killed may not have banned them
    if state != before.state:
        _log(task, [], f"host {host} is {state}: {reason}")
        host_states.add(vault, host, state, before.reason if state == host_states.REBUILT else reason)
    host_keys.release_places(vault, host)
    return keys, state != before.state


def _list_undecided(task: ControllerTask[protocol.Options], key_ids: set[str]) -> list[str]:
    """Keys with certificates on the compromised host that it has not proven, and that the operator has not judged."""
    host = task.params["host"]
    if not host or host_states.read(task.vault, host).state == host_states.REBUILT:
        return []
    claimed = {each.key_id for each in key_notes.read_certificates(task.vault, (), host)}
    claimed -= {*key_ids, *task.params["spared"]}
    return sorted(claimed - bans.find(task.vault, claimed))


def _find_unknown(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    named: set[str],
    given: list[KnownCertificate],
    searches: Mapping[str, Search],
) -> set[str]:
    unknown = (
        named - survey.keys.keys() - bans.find(task.vault, named) - signing_register.find_registered(task.vault, named)
    )
    if unknown:
        unknown -= {each.key_id for each in (*given, *key_notes.read_certificates(task.vault, unknown))}
        unknown -= {note["key_id"] for note in key_notes.read_replacements(task.vault, unknown)}
    return unknown - {key.key_id for search in searches.values() for key in search.keys}


def _ban(task: ControllerTask[protocol.Options], key_ids: set[str], of_host: Collection[str]) -> bool:
    new = sorted(key_ids - bans.find(task.vault, key_ids))
    if new:
        _log(task, [(key_id, "banned") for key_id in new], task.params["reason"])
        host = task.params["host"] or ""
        hosts = {key_id: host if key_id in of_host else "" for key_id in new}
        bans.add(task.vault, hosts, task.params["reason"])
    return bool(new)


def _revoke(
    task: ControllerTask[protocol.Options], survey: Survey, key_ids: set[str], searches: Mapping[str, Search]
) -> revocations.Revocations:
    in_use = {key.key_id or "" for search in searches.values() for key in search.keys if key.is_declared}
    held = () if task.params["revoke_first"] or task.check_mode else in_use
    certificates = revocations.read_certificates(task.vault, survey, key_ids, ())
    found = revocations.compare(task.vault, certificates, task.params["revoked"], task.params["revoked_by_hand"], held)
    if found.new:
        _log(
            task,
            [(each.key_id, f"revoked: {each.text}") for each in certificates if each.digest in found.new],
            task.params["reason"],
        )
        key_notes.add_revocations(task.vault, found.new)
    return found


def _list_left(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    unknown: set[str],
    searches: Mapping[str, Search],
) -> list[str]:
    host = task.params["host"]
    unreached = [name for name, search in searches.items() if search.problem]
    agents = [
        each.name for each in survey.roster.agents if {each.agent_id, each.signer_id} & key_ids and not each.is_lost
    ]
    only_copies = _find_only_copies(survey, key_ids, searches)
    steps = (
        (sorted(unknown), "Correct the key ID {}, which neither the vault nor a host has, or give its certificate."),
        (_list_undecided(task, key_ids), _DECIDE),
        (unreached, "Make {} reachable, and run this again with that host included."),
        (
            compromise_report.list_copies(searches, key_ids, True),
            "Fix what prevented the rotation of {}, and run this again.",
        ),
        (
            compromise_report.list_copies(searches, key_ids - only_copies, False),
            "Remove {}, or add it to keyops_keys, and run this again.",
        ),
        (compromise_report.list_copies(searches, only_copies, False), _ONLY_COPY),
        ([name for name, search in searches.items() if search.failure], "Fix the failure on {}, and run this again."),
        (agents, "Report the recovery agent {} as lost (docs/reference/agents.md)."),
        (
            [host] if host and host_states.read(task.vault, host).state == host_states.COMPROMISED else [],
            "Rebuild {} and run this again with keyops_rebuilt=true, or retire it.",
        ),
    )
    return [text.format(", ".join(names)) for names, text in steps if names]


def _find_only_copies(survey: Survey, key_ids: set[str], searches: Mapping[str, Search]) -> set[str]:
    """Return the stolen keys on hosts that may have encrypted data, and that today's agents cannot recover."""
    found = set()
    for search in searches.values():
        for key in search.keys:
            if key.key_id in key_ids and key.reason_to_keep:
                found.add(str(key.key_id))
    return found - _find_recoverable(survey, found)


def _find_recoverable(survey: Survey, key_ids: set[str]) -> set[str]:
    """Return the keys that today's agents can recover, without counting agents whom the vault records as absent."""
    roster = survey.roster.exclude_absent()
    archived = key_ids & survey.keys.keys()
    return {key_id for key_id in archived if assessment.assess(survey.keys[key_id].key, roster).is_recoverable}


def _write_report(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    key_ids: set[str],
    searches: Mapping[str, Search],
    revoked: revocations.Revocations,
    left: list[str],
) -> list[str]:
    host = task.params["host"]
    check_mode = task.check_mode
    in_use = compromise_report.list_copies(searches, key_ids, True)
    notes = key_notes.read_replacements(task.vault, key_ids)
    replaced = [f"{note['host']}:{note['key']} (key {note['key_id'][:16]})" for note in notes]
    lines = compromise_report.write_lines(
        [
            ("Reason", [task.params["reason"]]),
            ("Would be banned" if check_mode else "Banned", sorted(key_ids)),
            (
                f"NOT banned: {host} used them, but the vault does not record them as its keys",
                _list_undecided(task, key_ids),
            ),
            ("WARNING", host_keys.warn_of_unknown(task.vault, host, key_ids) if host else []),
            ("Void", [f"the recovery requests that {host} has made so far"] if host else []),
            ("Replaced", [place for place in replaced if place not in in_use]),
            ("Would be replaced" if check_mode else "NOT replaced", in_use),
            ("Failures", [f"{name}: {search.failure}" for name, search in searches.items() if search.failure]),
            ("Other copies", compromise_report.list_copies(searches, key_ids, False)),
            *revoked.list_sections(check_mode),
            ("Hosts not reached", [f"{name}: {search.problem}" for name, search in searches.items() if search.problem]),
            ("Not checked", list(compromise_report.list_unchecked(searches))),
            ("Exposed", list(compromise_report.list_exposed(survey, key_ids))),
            ("Left to do", [] if check_mode else left or ["Nothing."]),
        ]
    )
    if task.params["dest"] and not check_mode:
        safe_files.replace(
            safe_files.NewFile(os.path.abspath(task.params["dest"]), "".join(f"{line}\n" for line in lines).encode())
        )
    return lines
