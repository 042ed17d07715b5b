# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exchange recovery requests and approvals as files, with agents who cannot reach the vault.

The files are in a directory on the controller.

- A request file has every object that its agent's machine will read from the vault. The objects are collected by
  performing the same reads here.
- Returned approvals are stored in the vault, where every recovery looks for approvals and verifies them.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

from ....module_utils._base.errors import FormatError, KeyopsError, OptionError
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.record import Record
from ....module_utils._base.fs import safe_files
from ....module_utils._protocol.recovery_request import AgentFiles
from ..._state.ledger import alarms, current_revisions, records
from ..._state.log import event_log
from ..._state.vault import carried
from ..._state.vault.carried import CachingVault
from ..._state.vault.contract import Vault
from . import vault_contents

#: Signed approvals, by key ID and agent ID.
_Approvals = dict[tuple[str, str], list[bytes]]


def write_requests(
    source: Vault, request_id: str, key_ids: list[str], directory: str, alarm_reasons: Mapping[str, str]
) -> AgentFiles:
    """Write a file with the recovery request and the agent's encrypted shares for each agent of these keys.

    Former agents get a file too: their old shares can still recover the keys if their successors fail.

    Returns:
        The paths of all files, and of those that are for former agents.

    Raises:
        OptionError: The directory is not an absolute path.
        FileError: A file cannot be written.
    """
    _require_absolute(directory)
    vault = CachingVault(source)
    valid = records.read_valid(vault, key_ids)
    superseded = current_revisions.find_superseded(source, valid)

    all_agents: set[str] = set()
    current_agents: set[str] = set()
    for key_id, revisions in valid.items():
        current = [revision for revision in revisions if revision.number not in superseded[key_id]]
        all_agents |= _collect_agent_names(revisions)
        current_agents |= _collect_agent_names(current)
    names = sorted(all_agents)

    alarm_objects = alarms.build_objects(alarm_reasons)
    files = []
    for number, name in enumerate(names, start=1):
        # Perform the reads of recovery_approval, so that vault.objects collects what this agent needs.
        vault.objects = {}
        vault.read([paths.recovery_request(request_id)])
        event_log.read_head(vault)
        vault_contents.read(vault, request_id, key_ids, for_agent=name)
        vault.objects.update(alarm_objects)

        safe_name = re.sub(r"[^A-Za-z0-9_-]+", "-", name).strip("-")[:40] or str(number)
        path = os.path.join(directory, f"{request_id[:8]}-{safe_name}{carried.REQUEST_SUFFIX}")
        files.append(safe_files.NewFile(path, carried.dump(vault.objects)))

    distinct_paths = {file.path for file in files}
    if len(distinct_paths) < len(files):
        files = [
            replace(file, path=_add_number_to_path(file.path, number)) for number, file in enumerate(files, start=1)
        ]
    safe_files.create_private_directory(directory)
    safe_files.replace_all(files)

    former_paths = [file.path for file, name in zip(files, names) if name not in current_agents]
    return {"agent_files": [file.path for file in files], "former_agent_files": former_paths}


def _collect_agent_names(revisions: Iterable[Record]) -> set[str]:
    """Return the names of all recovery agents in these records of archived keys."""
    return {agent.name for agent in records.list_agents(revisions)}


def read_approval_files(vault: Vault, request_id: str, directory: str) -> tuple[dict[str, _Approvals], list[str]]:
    """Return a recovery request's approvals in a directory, by file name, and a message for each invalid file.

    Raises:
        OptionError: The directory is not an absolute path, or does not exist.
    """
    _require_absolute(directory)
    try:
        names = sorted(name for name in os.listdir(directory) if name.endswith(carried.APPROVAL_SUFFIX))
    except OSError as error:
        raise OptionError(
            f"agent_files: {directory}: {error.strerror}; specify the directory that contains the approval files"
        ) from error

    files = {}
    problems = []
    for name in names:
        try:
            files[name] = _load_approvals(vault, os.path.join(directory, name), request_id)
        except KeyopsError as error:
            problems.append(str(error))
    return files, problems


def _require_absolute(directory: str) -> None:
    """Raise OptionError unless the directory for files exchanged with recovery agents is an absolute path."""
    if not os.path.isabs(directory):
        raise OptionError(f"agent_files: {directory!r} is not an absolute path; begin it with /")


def _add_number_to_path(path: str, number: int) -> str:
    """Return a request file's path with a number before its extension."""
    stem = path[: -len(carried.REQUEST_SUFFIX)]
    return f"{stem}-{number}{carried.REQUEST_SUFFIX}"


def _load_approvals(vault: Vault, path: str, request_id: str) -> _Approvals:
    """Return the approvals of a recovery request in a file that a recovery agent has sent, by key ID and agent ID.

    Their signatures are not verified here.

    Raises:
        FormatError: The file is damaged. That includes a damaged ID, under which an approval would never be found.
    """
    objects = carried.load(path)
    try:
        approvals = _select_approvals(objects, request_id)
        if not approvals and os.path.basename(path).startswith(f"{request_id[:8]}-"):
            raise FormatError(f"it contains no approval of request {request_id}")

        valid = records.read_valid(vault, {key_id for key_id, _agent_id in approvals})
        for key_id, agent_id in approvals:
            if agent_id not in records.collect_agent_ids(valid[key_id]):
                raise FormatError(f"no record of key {key_id[:16]}... lists the agent {agent_id[:16]}...")
    except FormatError as error:
        raise FormatError(f"{path}: {error}; have it sent again") from error
    return approvals


def _select_approvals(objects: Mapping[str, bytes], request_id: str) -> _Approvals:
    """Return this recovery request's approvals, by key ID and agent ID, from the file that a recovery agent has sent.

    ``objects`` has the file's contents by vault path. The file may belong to an older request.
    """
    approvals: _Approvals = {}
    for path, content in sorted(objects.items()):
        parts = path.split("/")  # approvals/<request ID>/<key ID>/<agent ID>/<number>
        if len(parts) != 5 or parts[0] != "approvals":
            raise FormatError(f"{path[:80]!r} is not an approval")
        key_id = check_digest(parts[2])
        agent_id = check_digest(parts[3])
        if parts[1] == request_id:
            approvals.setdefault((key_id, agent_id), []).append(content)
    return approvals


def find_new(vault: Vault, request_id: str, approvals: _Approvals) -> _Approvals:
    """Return those of the agents' approvals of a recovery request that the vault does not have yet."""
    ids_by_path = {}
    for key_id, agent_id in approvals:
        for path in _list_approval_paths(request_id, key_id, agent_id):
            ids_by_path[path] = (key_id, agent_id)

    stored = set()
    for path, content in vault.read(ids_by_path).items():
        stored.add((ids_by_path[path], canonical.hash_bytes(content)))

    new_approvals: _Approvals = {}
    for ids, envelopes in approvals.items():
        for envelope in envelopes:
            if (ids, canonical.hash_bytes(envelope)) not in stored:
                new_approvals.setdefault(ids, []).append(envelope)
    return new_approvals


def predict_stored_approvals(vault: Vault, request_id: str, new_approvals: _Approvals) -> dict[str, bytes]:
    """Return new approvals of a recovery request by the vault paths at which they would be stored, without writing."""
    objects: dict[str, bytes] = {}
    for (key_id, agent_id), envelopes in new_approvals.items():
        candidates = _list_approval_paths(request_id, key_id, agent_id)
        existing = vault.exists(candidates)
        free_paths = [path for path in candidates if path not in existing]
        for path, envelope in zip(free_paths, envelopes):
            objects[path] = envelope
    return objects


def _list_approval_paths(request_id: str, key_id: str, agent_id: str) -> list[str]:
    """Return, in order, all vault paths at which an agent's approvals to recover one key can be stored."""
    numbers = range(1, vault_contents.MAX_APPROVALS + 1)
    return [paths.approval(request_id, key_id, agent_id, number) for number in numbers]
