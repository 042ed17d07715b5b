# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Requests to agents who reach no vault, and their approvals back, as files in a folder of the controller.

- A file has all that its agent's machine will ask the vault for: it is noted while the same questions are asked here.
- Approvals are put into the vault, where everybody who gives keys back looks, and verifies them.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.recovery_request import AgentFiles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, freezes, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import carried
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.carried import RememberingVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def write_requests(source: Vault, request_id: str, key_ids: list[str], folder: str) -> AgentFiles:
    """Write a file for each agent of these keys; returns the paths, and those of them that are for former agents.

    Former agents have successors. Their old shares open the keys still, should the successors fail.

    Raises:
        OptionError: the folder is no absolute path.
        FileError: a file cannot be written.
    """
    _require_absolute(folder)
    vault = RememberingVault(source)
    sound = records.read_valid(vault, key_ids)
    superseded = current_revisions.find_superseded(source, sound)
    names = sorted(_name_agents(revision for series in sound.values() for revision in series))
    present = _name_agents(
        revision for key_id, series in sound.items() for revision in series if revision.number not in superseded[key_id]
    )
    alarm_notes = alarms.make_objects(alarms.read_with_log(source, key_ids))
    files = []
    for number, name in enumerate(names, start=1):
        vault.objects = {}
        vault.read([paths.request(request_id)])
        event_log.read_head(vault)
        vault_contents.read(vault, request_id, key_ids, for_agent=name)
        vault.objects.update(alarm_notes)
        shown = re.sub(r"[^A-Za-z0-9_-]+", "-", name).strip("-")[:40] or str(number)
        path = os.path.join(folder, f"{request_id[:8]}-{shown}{carried.REQUEST}")
        files.append(safe_files.NewFile(path, carried.dump(vault.objects)))
    if len({file.path for file in files}) < len(files):
        files = [replace(file, path=_number(file.path, number)) for number, file in enumerate(files, start=1)]
    safe_files.make_private_folder(folder)
    safe_files.replace_all(files)
    former = [file.path for file, name in zip(files, names) if name not in present]
    return {"agent_files": [file.path for file in files], "former_agent_files": former}


def _name_agents(revisions: Iterable[Record]) -> set[str]:
    return {agent.name for agent in records.list_agents(revisions)}


def read_folder(vault: Vault, request_id: str, folder: str) -> tuple[dict[str, _Approvals], list[str]]:
    """The approvals in a directory by file name, and a sentence for each invalid file.

    Raises:
        OptionError: the directory is not an absolute path, or does not exist.
    """
    _require_absolute(folder)
    try:
        names = sorted(name for name in os.listdir(folder) if name.endswith(carried.APPROVAL))
    except OSError as error:
        raise OptionError(
            f"agent_files: {folder}: {error.strerror}; specify the directory that contains the approval files"
        ) from error
    files = {}
    problems = []
    for name in names:
        try:
            files[name] = _load_approvals(vault, os.path.join(folder, name), request_id)
        except KeyopsError as error:
            problems.append(str(error))
    return files, problems


def _require_absolute(folder: str) -> None:
    if not os.path.isabs(folder):
        raise OptionError(f"agent_files: {folder!r} is not an absolute path; begin it with /")


def _number(path: str, number: int) -> str:
    return f"{path[: -len(carried.REQUEST)]}-{number}{carried.REQUEST}"


#: Key ID and agent ID to envelopes.
_Approvals = dict[tuple[str, str], list[bytes]]


def _load_approvals(vault: Vault, path: str, request_id: str) -> _Approvals:
    """Raises FormatError for damaged IDs, too: under another name an approval would never be looked up."""
    objects = carried.load(path)
    try:
        approvals = _read_approvals(objects, request_id)
        if not approvals and os.path.basename(path).startswith(f"{request_id[:8]}-"):
            raise FormatError(f"it contains no approval of request {request_id}")
        walked = records.walk(vault, {key_id for key_id, dummy in approvals})
        for key_id, agent_id in approvals:
            if agent_id not in freezes.agents_of(each for each in walked[key_id] if isinstance(each, Record)):
                raise FormatError(f"no record of key {key_id[:16]}... lists the agent {agent_id[:16]}...")
    except FormatError as error:
        raise FormatError(f"{path}: {error}; have it sent again") from error
    return approvals


def _read_approvals(objects: Mapping[str, bytes], request_id: str) -> _Approvals:
    """Those of this request; a folder may have older ones, too."""
    approvals: _Approvals = {}
    for path, content in sorted(objects.items()):
        parts = path.split("/")
        if len(parts) != 5 or parts[0] != "approvals":
            raise FormatError(f"{path[:80]!r} is not an approval")
        key_id = check_digest(parts[2])
        agent_id = check_digest(parts[3])
        if parts[1] == request_id:
            approvals.setdefault((key_id, agent_id), []).append(content)
    return approvals


def find_new(vault: Vault, request_id: str, approvals: _Approvals) -> _Approvals:
    """Those that the vault does not have."""
    numbers = range(1, vault_contents.MOST_APPROVALS + 1)
    wanted = {paths.approval(request_id, *who, number): who for who in approvals for number in numbers}
    known = {(wanted[path], canonical.hash_bytes(content)) for path, content in vault.read(wanted).items()}
    new = {
        who: [envelope for envelope in envelopes if (who, canonical.hash_bytes(envelope)) not in known]
        for who, envelopes in approvals.items()
    }
    return {who: envelopes for who, envelopes in new.items() if envelopes}


def predict(vault: Vault, request_id: str, new: _Approvals) -> dict[str, bytes]:
    """Where ``vault_contents.create_approval`` would put them."""
    placed: dict[str, bytes] = {}
    for who, envelopes in new.items():
        places = [paths.approval(request_id, *who, number) for number in range(1, vault_contents.MOST_APPROVALS + 1)]
        taken = vault.exists(places)
        placed.update(zip((path for path in places if path not in taken), envelopes))
    return placed
