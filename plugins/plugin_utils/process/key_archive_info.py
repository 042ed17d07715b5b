# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Looking up archives: the public facts of keys in the vault, and what is wrong with their records. No ciphertext."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import archived_certificates, revisions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import freeze_check, freezes, records, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

#: Keys that are looked up at once.
_KEYS = 500

#: Name of a key and the names of its objects below ``records/``.
_Listed = tuple[str, list[str]]


def run(task: ControllerTask) -> dict:
    """The result of key_archive_info.

    Raises:
        OptionError: when a key ID or the limit cannot be.
    """
    owner, limit, after = task.params["key_owner"], task.params["limit"], task.params["after"]
    if limit is not None and limit < 1:
        raise OptionError("limit: must be 1 or more")
    request = _request(task)
    wanted = list(request.key_ids) if request else _choose_wanted(task)
    for option, key_ids in (("keys", wanted or ()), ("after", [after] if after else ())):
        for key_id in key_ids:
            check_id(key_id, option)
    listed = records.list_objects(task.vault, after) if wanted is None else _list_named(task.vault, wanted)
    rows = (row for row in _make_rows(task.vault, listed) if owner is None or owner in _list_owners(row))
    results = [{**row, "requested_place": _find_place(request, row["key_id"])} for row in islice(rows, limit)]
    return {"changed": False, "results": results, "complete": limit is None or next(rows, None) is None}


def _list_owners(row: dict) -> set[str]:
    """Of all revisions: a later one by another host must not hide a host's own archive."""
    return {revision["key_owner"] for revision in row["revisions"]}


def _choose_wanted(task: ControllerTask) -> list[str] | None:
    """The key IDs that are asked for, or None for all."""
    return None if task.params["keys"] is None else [item["key_id"] for item in task.params["keys"]]


def _request(task: ControllerTask) -> RecoveryRequest | None:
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


def _make_rows(vault: Vault, listed: Iterator[_Listed]) -> Iterator[dict]:
    while chunk := dict(islice(listed, _KEYS)):
        walked = records.walk(vault, chunk)
        freezes_of = freezes.read_contents(vault, chunk)
        frozen = freezes.judge_frozen(vault, freezes_of)
        signing = _find_registered(vault, chunk)
        doubtful = freeze_check.find_problems(vault, freezes_of, walked)
        for key_id, names in chunk.items():
            known = None if signing is None else key_id in signing
            row = _make_row(key_id, walked[key_id], names, frozen.get(key_id), known)
            yield {**row, "problems": row["problems"] + [_describe(problem) for problem in doubtful.get(key_id, ())]}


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
) -> dict:
    sound = [item for item in walked if isinstance(item, Record)]
    problems = [item for item in walked if not isinstance(item, Record)] + records.find_problems_of_names(
        names, len(walked)
    )
    nothing = {"number": None, "key_owner": None, "usage": None, "algorithm": None, "host": None, "place": None}
    nothing.update(created=None, sealed_key=None, wrapping=None)
    latest = _describe_record(sound[-1]) if sound else {**nothing, "groups": []}
    return {
        **{"key_id": key_id, "archived": bool(sound), **latest},
        "revisions": [_describe_record(item) for item in sound],
        "certificates": [
            archived_certificates.as_pem([certificate]).decode()
            for certificate in archived_certificates.list_of_key(sound, key_id)
        ],
        **{"frozen": freeze is not None and not freeze.lifted_for, "freeze_reason": freeze.reason if freeze else None},
        "freeze_id": freeze.freeze_id if freeze else None,
        "lifted_for": sorted(freeze.lifted_for) if freeze else [],
        "registered_as_signing": signing,
        "problems": [_describe(item) for item in [*problems, *_find_voiceless(sound)]],
    }


def _describe(problem: records.RecordProblem) -> dict:
    return {"path": problem.path, "text": problem.text}


def _find_voiceless(sound: Iterable[Record]) -> Iterator[records.RecordProblem]:
    """The revisions that name agents whose word cannot count."""
    for revision in sound:
        if names := revisions.list_voiceless(revision):
            text = f"the certificates of {', '.join(map(repr, names))} cannot be read, so they open nothing of it"
            yield records.RecordProblem(paths.record(revision.key_id, revision.number), text)


def _describe_record(item: Record) -> dict:
    names = ("number", "key_owner", "usage", "algorithm", "host", "place", "created", "sealed_key")
    facts = {name: getattr(item, name) for name in names}
    return {**facts, "wrapping": item.wrapping or None, "groups": [_describe_group(group) for group in item.groups]}


def _describe_group(group: RecordedGroup) -> dict:
    agents = [{"name": agent.name, "agent_id": agent.agent_id} for agent in group.agents]
    return {"name": group.name, "threshold": group.threshold, "agents": agents}
