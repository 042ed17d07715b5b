# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Looking up archives: the public facts of keys in the vault, and what is wrong with their records. No ciphertext."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import archived_certificates, revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import has_voted
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import freezes, records, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import RecordProblem, RevisionOrProblem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Keys that are looked up at once.
_KEYS = 500

#: Name of a key and the names of its objects below ``records/``.
_Listed = tuple[str, list[str]]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of key_archive_info.

    Raises:
        OptionError: when a key ID or the limit cannot be.
    """
    owner = task.params["key_owner"]
    limit = task.params["limit"]
    after = task.params["after"]
    if limit is not None and limit < 1:
        raise OptionError("limit: must be 1 or more")
    request = _request(task)
    wanted = list(request.key_ids) if request else _choose_wanted(task)
    for option, key_ids in (("keys", wanted or ()), ("after", [after] if after else ())):
        for key_id in key_ids:
            check_id(key_id, option)
    listed = records.list_objects(task.vault, after) if wanted is None else _list_named(task.vault, wanted)
    rows = (row for row in _make_rows(task.vault, listed) if owner is None or owner in _list_owners(row))
    results: list[protocol.Row] = [
        {**row, "requested_place": _find_place(request, row["key_id"])} for row in islice(rows, limit)
    ]
    return {"changed": False, "results": results, "complete": limit is None or next(rows, None) is None}


def _list_owners(row: protocol.ArchiveFacts) -> set[str | None]:
    """Of all revisions: a later one by another host must not hide a host's own archive."""
    return {revision["key_owner"] for revision in row["revisions"]}


def _choose_wanted(task: ControllerTask[protocol.Options]) -> list[str] | None:
    """The key IDs that are asked for, or None for all."""
    return None if task.params["keys"] is None else [item["key_id"] for item in task.params["keys"]]


def _request(task: ControllerTask[protocol.Options]) -> RecoveryRequest | None:
    """The recovery request whose keys are asked for, verified, or None."""
    request_id = task.params["request_id"]
    if request_id is None:
        return None
    if task.params["keys"] is not None:
        raise OptionError("request_id: give either keys or request_id, not both")
    return stored_requests.read_verified(task.vault, check_id(request_id, "request_id"))


def _find_place(request: RecoveryRequest | None, key_id: str) -> str | None:
    return request.place_of(key_id) or None if request else None


def _list_named(vault: Vault, key_ids: Iterable[str]) -> Iterator[_Listed]:
    for key_id in dict.fromkeys(key_ids):
        yield key_id, list(vault.list(paths.record(key_id, 0)[:-1]))


def _make_rows(vault: Vault, listed: Iterator[_Listed]) -> Iterator[protocol.ArchiveFacts]:
    while chunk := dict(islice(listed, _KEYS)):
        walked = records.walk(vault, chunk)
        freezes_of = freezes.read_contents(vault, chunk)
        frozen = freezes.judge_frozen(vault, freezes_of)
        signing = _find_registered(vault, chunk)
        doubtful = _find_freeze_problems(vault, freezes_of, walked)
        for key_id, names in chunk.items():
            known = None if signing is None else key_id in signing
            row = _make_row(key_id, walked[key_id], names, frozen.get(key_id), known)
            row["problems"] += [_describe(problem) for problem in doubtful.get(key_id, ())]
            yield row


def _find_registered(vault: Vault, key_ids: Iterable[str]) -> frozenset[str] | None:
    """Those of the keys that are in the signing register; None for a credential that may not look there."""
    try:
        return signing_register.find_registered(vault, key_ids)
    except VaultForbidden:
        return None


def _make_row(
    key_id: str,
    walked: tuple[records.RevisionOrProblem, ...],
    names: list[str],
    freeze: freezes.Frozen | None,
    signing: bool | None,
) -> protocol.ArchiveFacts:
    sound = records.list_valid(walked)
    problems = [item for item in walked if not isinstance(item, Record)] + records.find_problems_of_names(
        names, len(walked)
    )
    latest = _describe_record(sound[-1]) if sound else _describe_no_record()
    return {
        "key_id": key_id,
        "archived": bool(sound),
        **latest,
        "revisions": [_describe_record(item) for item in sound],
        "certificates": [
            archived_certificates.as_pem([certificate]).decode()
            for certificate in archived_certificates.list_of_key(sound, key_id)
        ],
        "frozen": freeze is not None and not freeze.lifted_for,
        "freeze_reason": freeze.reason if freeze else None,
        "freeze_id": freeze.freeze_id if freeze else None,
        "lifted_for": sorted(freeze.lifted_for) if freeze else [],
        "registered_as_signing": signing,
        "problems": [_describe(item) for item in [*problems, *_find_voiceless(sound)]],
    }


def _describe(problem: records.RecordProblem) -> protocol.Problem:
    return {"path": problem.path, "text": problem.text}


def _find_voiceless(sound: Iterable[Record]) -> Iterator[records.RecordProblem]:
    """The revisions that name agents whose word cannot count."""
    for revision in sound:
        if names := revisions.list_voiceless(revision):
            text = (
                f"the certificates of {', '.join(map(repr, names))} cannot be read, so these agents do not count "
                "toward a quorum"
            )
            yield records.RecordProblem(paths.record(revision.key_id, revision.number), text)


def _describe_record(item: Record) -> protocol.RevisionFacts:
    return {
        "number": item.number,
        "key_owner": item.key_owner,
        "usage": item.usage,
        "algorithm": item.algorithm,
        "host": item.host,
        "place": item.place,
        "created": item.created,
        "sealed_key": item.sealed_key,
        "wrapping": item.wrapping or None,
        "groups": [_describe_group(group) for group in item.groups],
    }


def _describe_no_record() -> protocol.RevisionFacts:
    return {
        "number": None,
        "key_owner": None,
        "usage": None,
        "algorithm": None,
        "host": None,
        "place": None,
        "created": None,
        "sealed_key": None,
        "wrapping": None,
        "groups": [],
    }


def _describe_group(group: RecordedGroup) -> protocol.GroupFacts:
    agents = [protocol.AgentFacts(name=agent.name, agent_id=agent.agent_id) for agent in group.agents]
    return {"name": group.name, "threshold": group.threshold, "agents": agents}


def _find_freeze_problems(
    vault: Vault, freezes_of: Mapping[str, Sequence[bytes]], walked: Mapping[str, Iterable[RevisionOrProblem]]
) -> dict[str, list[RecordProblem]]:
    """By key ID, the objects among the freezes and lifts of these keys that are none. No reader is stopped by them.

    Args:
        freezes_of: the freezes of each key, from ``freezes.read_contents``.
        walked: the revisions of the keys, from ``records.walk``.
    """
    return {
        key_id: [*_find_unreadable(key_id, contents), *_find_void(vault, key_id, contents, walked[key_id])]
        for key_id, contents in freezes_of.items()
        if contents
    }


def _find_unreadable(key_id: str, contents: Iterable[bytes]) -> Iterator[RecordProblem]:
    for freeze in (freeze_format.parse(key_id, *numbered) for numbered in enumerate(contents, start=1)):
        if not freeze.is_readable:
            yield RecordProblem(paths.freeze(key_id, freeze.number), freeze.reason)


def _find_void(
    vault: Vault, key_id: str, contents: Sequence[bytes], series: Iterable[RevisionOrProblem]
) -> Iterator[RecordProblem]:
    """The lifts that count for no revision."""
    freeze_id = freeze_format.freeze_id(key_id, contents)
    sound = records.list_valid(series)
    agents = list(records.list_agents(sound))
    places = {
        agent.agent_id: [paths.lift(key_id, freeze_id, agent.agent_id, n + 1) for n in range(freezes.MOST_LIFTS)]
        for agent in agents
    }
    try:
        objects = vault.read(path for names in places.values() for path in names)
    except VaultForbidden:
        return
    for agent_id, path in [(agent_id, path) for agent_id, names in places.items() for path in names if path in objects]:
        poll = lift_statement.make_poll(key_id, freeze_id, {agent_id: [objects[path]]})
        if not any(has_voted(agent, poll) for agent in agents):
            yield RecordProblem(path, "is not a valid unfreeze approval of these freezes by this agent, and is ignored")
