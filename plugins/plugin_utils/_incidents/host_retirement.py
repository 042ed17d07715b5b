# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The entry file of host_retirement. The playbook calls it before and after it revokes and removes.

1. The host's keys are those of keyops_keys with their successors and predecessors, and any file with a key that the
   vault knows as the host's. Other keys on it, such as sshd's, stay and are named.
2. Each of them that may have encrypted, and each key that the host has ever archived, must be recoverable by today's
   agents. Otherwise nothing is done.
3. Certificates are revoked only for keys that the host has proven to have, and that no host in service also has.
4. With ``finish``: the host's state is removed, no key belongs there any more, and the host is noted as retired.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import SIGNING, can_only_sign
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import HostError, NotArchivedRefused, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import places, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import (
    compromise_report,
    host_keys,
    revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.host_keys import FoundKey, Search
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.predicted import PredictedVault


def run(task: ControllerTask) -> dict:
    """The result of host_retirement."""
    params, host = task.params, task.params["host"]
    check_reason(params["reason"])
    event_log.require_open(task.vault)
    known_heads.require_current(task.vault, [])
    if task.check_mode:
        task = replace(task, vault=PredictedVault(task.vault, {}))
    state = host_states.read(task.vault, host).state
    if params["rebuilt"]:
        return _return_to_service(task, state)
    survey = read_survey(task.vault, params["recovery_groups"])
    own = host_keys.list_proven(task.vault, survey, host)
    host_keys.require_known(host, task.hosts, bool(own or state), "host")
    search = _read_search(params, state)
    going = _select(search, own)  # 1
    unrecoverable = _confirm(survey, own, going, params)  # 2
    revoked, shared = _revoke(task, survey, own, search)  # 3
    changed = bool(revoked.new) | (params["finish"] and _finish(task, state))  # 4
    sections = [
        ("Would be removed" if task.check_mode else "Removed", [key.path for key in going]),
        ("Other keys, which stay on the host", [key.path for key in search.keys if key not in going]),
        *revoked.list_sections(task.check_mode),
        ("Not revoked, because other hosts have the key", shared),
        ("NOT recoverable", unrecoverable),
        ("Not searched", search.omissions),
    ]
    rows = [_make_row(key, owner, params["expendable"]) for key, owner in going.items()]
    lines = compromise_report.write_lines(sections)
    return {
        "changed": changed,
        "results": rows,
        "to_revoke": revoked.to_revoke,
        "left": revoked.list_left(),
        "lines": lines,
    }


def _note(task: ControllerTask, state: str) -> None:
    if not task.check_mode:
        task.log.write(
            "retire_host", "success", detail=f"host {task.params['host']} is {state}: {task.params['reason']}"
        )
    host_states.add(task.vault, task.params["host"], state, task.params["reason"])


def _return_to_service(task: ControllerTask, state: str) -> dict:
    if state not in (host_states.RETIRED, host_states.REBUILT):
        raise OptionError(f"rebuilt: {task.params['host']} is not retired")
    if state == host_states.RETIRED:
        _note(task, host_states.REBUILT)
    return {"changed": state == host_states.RETIRED, "results": [], "to_revoke": [], "left": [], "lines": []}


def _read_search(params: Mapping, state: str) -> Search:
    if params["found"] is None:
        return Search()
    if state == host_states.COMPROMISED:
        raise OptionError(
            f"{params['host']} is compromised, so its replies are not trusted: wipe it, and set "
            "keyops_host_is_gone=true"
        )
    search = host_keys.read_search(params["found"])
    if search.problem:
        raise HostError(
            f"{params['host']}: {search.problem}. If the host no longer exists, give keyops_host_is_gone=true"
        )
    return search


def _select(search: Search, own: set[str]) -> dict[FoundKey, str]:
    """The keys that go, each with the key of keyops_keys that has its passphrase, or with itself."""
    declared = [key.path for key in search.keys if key.is_declared]
    going = {}
    for key in search.keys:
        endings = (".next", f".{(key.key_id or '')[:16]}")
        owner = next(
            (path for path in declared if key.path.endswith(tuple(os.path.basename(path) + end for end in endings))),
            None,
        )
        if key.is_declared or owner or key.key_id in own:
            going[key] = key.path if key.is_declared or not owner else owner
    return going


def _only_signs(key: FoundKey) -> bool:
    evidence = key.row.get("evidence")
    certified = evidence.get("certified_usages") if isinstance(evidence, Mapping) else None
    usages = [key.row["usage"]] if key.row.get("usage") else certified if isinstance(certified, list) else []
    return can_only_sign(str(key.row.get("algorithm"))) or (bool(usages) and all(usage in SIGNING for usage in usages))


def _make_row(key: FoundKey, owner: str, expendable: Sequence[str]) -> dict:
    """As the filter retired_keys takes it."""
    return {
        "key": owner,
        "old": [{"key": key.path, "retire": True, "expendable": _only_signs(key) or owner in expendable}],
    }


def _confirm(survey: Survey, own: Iterable[str], going: Mapping[FoundKey, str], params: Mapping) -> list[str]:
    """The archived keys of a host that is gone which cannot be recovered; raises NotArchivedRefused for any other."""
    problems = [
        f"{key.path}: {'it is not archived, and may have encrypted data' if key.key_id else 'it cannot be read'}"
        for key, owner in going.items()
        if not key.key_id or not (key.key_id in survey.keys or _only_signs(key) or owner in params["expendable"])
    ]
    for key_id in sorted({*own, *(key.key_id or "" for key in going)} & survey.keys.keys()):
        found = survey.keys[key_id]
        if not found.is_recoverable and not found.key.is_destroyed:
            problems.append(f"key {key_id[:16]}...: {explanations.explain_obstacle(found, survey.roster).text}")
    if problems and params["found"] is not None:
        raise NotArchivedRefused(
            f"{show('; '.join(problems[:10]))}. Nothing was changed. Run the playbooks archive and status; for a key "
            "that may be lost, give destroy_unarchived: true in keyops_keys"
        )
    return problems


def _revoke(
    task: ControllerTask, survey: Survey, own: set[str], search: Search
) -> tuple[revocations.Revocations, list[str]]:
    """Also returns the keys that other hosts have."""
    vault, host = task.vault, task.params["host"]
    others = set(host_keys.list_in_service(vault, set(task.hosts) - {host}))
    claimed = {each.key_id for each in key_notes.read_certificates(vault, (), host)} - own
    # The host that proved a shared key may have been retired first.
    provers = signing_register.hosts_of(vault, claimed)
    states = host_states.read_all(vault, provers.values())
    key_ids = own | {key_id for key_id, prover in provers.items() if states[prover].state == host_states.RETIRED}
    key_notes.add_certificates(vault, search.list_certificates(host, key_ids))
    replaced = {(note["key_id"], note["host"]) for note in key_notes.read_replacements(vault, key_ids)}
    held = {(each.key_id, each.host) for each in key_notes.read_certificates(vault, key_ids)} - replaced
    held |= {(key_id, name) for name, keys in places.find_everywhere(vault, others).items() for key_id in keys.values()}
    shared = {key_id for key_id, name in held if name in others} & key_ids
    certificates = revocations.read_certificates(vault, survey, key_ids - shared, ())
    found = revocations.compare(vault, certificates, task.params["revoked"], task.params["revoked_by_hand"])
    if found.new and not task.check_mode:
        task.log.write(
            "retire_host",
            "success",
            [(each.key_id, f"revoked: {each.text}") for each in certificates if each.digest in found.new],
        )
        key_notes.add_revocations(vault, found.new)
    return found, sorted(shared | (claimed - key_ids))


def _finish(task: ControllerTask, state: str) -> bool:
    reply = task.call("remove_state", found=None) if task.params["found"] is not None else None
    for warning in reply.raw.get("warnings") or () if reply else ():
        task.warn(warning)
    host_keys.release_places(task.vault, task.params["host"])
    if state != host_states.RETIRED:
        _note(task, host_states.RETIRED)
    return state != host_states.RETIRED or bool(reply and reply.changed)
