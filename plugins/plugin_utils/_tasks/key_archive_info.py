# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the public facts of archived keys, and what is wrong with their records. No ciphertext is returned."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from ...module_utils._base import messages
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import paths
from ...module_utils._base.formats.record import Record, RecordedGroup, check_id
from ...module_utils._base.messages import Message
from ...module_utils._custody.release import archived_certificates, revisions
from ...module_utils._pki.statements.request_statement import RecoveryRequest
from ...module_utils._protocol import key_archive_info as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import stored_requests
from .._custody.archive import key_history, short_ids
from .._state.ledger import freeze_standing, records, signing_register
from .._state.ledger.records import RecordProblem, RevisionOrProblem
from .._state.vault.contract import Vault

#: The number of keys that are looked up at once.
_KEYS = 500

#: A key ID, and the paths of the key's objects below ``records/``.
_RecordPaths = tuple[str, list[str]]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Look up the selected keys in the central archive, and return their owners, certificates and other metadata.

    Raises:
        OptionError: A key ID or the limit is invalid.
    """
    owner = task.params["key_owner"]
    limit = task.params["limit"]
    after = task.params["after"]
    if limit is not None and limit < 1:
        raise OptionError("limit: must be 1 or more")

    recovery_request = _read_recovery_request(task)
    key_ids = list(recovery_request.key_ids) if recovery_request else _get_selected_key_ids(task)
    if after:
        check_id(after, "after")

    listing = records.list_objects(task.vault, after) if key_ids is None else _list_record_paths(task.vault, key_ids)
    rows = _iterate_archive_facts(task.vault, listing)
    if owner is not None:
        resolved = key_history.resolve_owner(task.vault, owner)
        owner = resolved.name
        messages.report(*resolved.advice)
        for former_owner in sorted(resolved.former_owners):
            cause = f"the history of {owner!r} also has the keys of the former owner {former_owner!r}"
            messages.report(Message("history-has-former-owner", cause, place=owner))
        rows = (row for row in rows if owner in _list_owners(row))

    results: list[protocol.Row] = []
    for row in islice(rows, limit):
        results.append({**row, "requested_place": _get_requested_location(recovery_request, row["key_id"])})
    is_complete = True
    if limit is not None:
        is_complete = next(rows, None) is None
    return {"changed": False, "results": results, "complete": is_complete, "key_owner": owner}


def _list_owners(row: protocol.ArchiveFacts) -> set[str | None]:
    """Return the key owners in all revisions of a key's archive record.

    All revisions count, so that another host's later revision cannot hide an archive.
    """
    return {revision["key_owner"] for revision in row["revisions"]}


def _get_selected_key_ids(task: ControllerTask[protocol.Options]) -> list[str] | None:
    """Return the key IDs in the option ``keys``, or None if it is not set, which selects all keys."""
    if task.params["keys"] is None:
        return None
    return [short_ids.expand_key_id(task.vault, item["key_id"], "keys") for item in task.params["keys"]]


def _read_recovery_request(task: ControllerTask[protocol.Options]) -> RecoveryRequest | None:
    """Read and verify the recovery request that the option ``request_id`` names; return None if it is not set."""
    request_id = task.params["request_id"]
    if request_id is None:
        return None
    if task.params["keys"] is not None:
        raise OptionError("request_id: give either keys or request_id, not both")
    return stored_requests.read_verified(task.vault, short_ids.expand_request_id(task.vault, request_id))


def _get_requested_location(recovery_request: RecoveryRequest | None, key_id: str) -> str | None:
    """Return the path or URI to which a recovery request restores a key, or None if it names none."""
    if recovery_request is None:
        return None
    return recovery_request.get_destination(key_id) or None


def _list_record_paths(vault: Vault, key_ids: Iterable[str]) -> Iterator[_RecordPaths]:
    """Yield each of these key IDs once, with the storage paths of its archive records."""
    for key_id in dict.fromkeys(key_ids):
        yield key_id, list(vault.list(paths.records_of(key_id)))


def _iterate_archive_facts(vault: Vault, listing: Iterator[_RecordPaths]) -> Iterator[protocol.ArchiveFacts]:
    """Yield the public metadata and problems of each key's archive, reading the storage in batches.

    ``listing`` yields each key ID with the storage paths of its archive records.
    """
    while paths_by_key := dict(islice(listing, _KEYS)):
        revisions_by_key = records.read_revisions(vault, paths_by_key)
        frozen, freeze_problems = freeze_standing.inspect(vault, revisions_by_key)
        registered = _find_registered(vault, paths_by_key)

        for key_id, record_paths in paths_by_key.items():
            is_registered = None if registered is None else key_id in registered
            row = _build_archive_facts(
                key_id, revisions_by_key[key_id], record_paths, frozen.get(key_id), is_registered
            )
            for problem in freeze_problems.get(key_id, ()):
                row["problems"].append(_describe_problem(problem))
            yield row


def _find_registered(vault: Vault, key_ids: Iterable[str]) -> frozenset[str] | None:
    """Return those of the key IDs that the key archive lists as signing keys, or None if reading that is denied."""
    try:
        return signing_register.find_registered(vault, key_ids)
    except vault.tolerated_refusal:  # the restorer may not read the signing register
        return None


def _build_archive_facts(
    key_id: str,
    all_revisions: tuple[RevisionOrProblem, ...],
    record_paths: list[str],
    frozen_key: freeze_standing.FrozenKey | None,
    is_registered: bool | None,
) -> protocol.ArchiveFacts:
    """Describe one archived key: its record's revisions, its certificates, any block on recovery, and problems.

    ``frozen_key`` is the block on recovery, if any. ``is_registered`` is whether the key is registered as a signing
    key, or None if that is unknown.
    """
    valid = records.list_valid(all_revisions)
    problems = [revision for revision in all_revisions if not isinstance(revision, Record)]
    problems.extend(records.find_path_problems(record_paths, len(all_revisions)))
    problems.extend(_find_unusable_agents(valid))

    certificates = []
    for certificate in archived_certificates.list_for_key(valid, key_id):
        certificates.append(archived_certificates.encode_pem([certificate]).decode())

    latest = _describe_record(valid[-1]) if valid else _describe_no_record()
    row: protocol.ArchiveFacts = {
        "key_id": key_id,
        "archived": bool(valid),
        **latest,
        "revisions": [_describe_record(revision) for revision in valid],
        "certificates": certificates,
        "frozen": False,
        "freeze_reason": None,
        "freeze_id": None,
        "lifted_for": [],
        "registered_as_signing": is_registered,
        "problems": [_describe_problem(problem) for problem in problems],
    }
    if frozen_key is not None:
        row["frozen"] = not frozen_key.lifted_for
        row["freeze_reason"] = frozen_key.reason
        row["freeze_id"] = frozen_key.freeze_id
        row["lifted_for"] = sorted(frozen_key.lifted_for)
    return row


def _describe_problem(problem: RecordProblem) -> protocol.Problem:
    """Return the path of an invalid object in the key archive and what is wrong with it, for the module's result."""
    return {"path": problem.path, "text": problem.text}


def _find_unusable_agents(valid: Iterable[Record]) -> Iterator[RecordProblem]:
    """Yield a problem for each archive record with recovery agents whose certificates are unreadable.

    These agents cannot approve a recovery.
    """
    for revision in valid:
        agent_names = revisions.list_unusable_agents(revision)
        if agent_names:
            quoted_names = ", ".join(repr(name) for name in agent_names)
            text = f"the certificates of {quoted_names} cannot be read, so these agents do not count toward a quorum"
            yield RecordProblem(paths.record(revision.key_id, revision.number), text)


def _describe_record(revision: Record) -> protocol.RevisionFacts:
    """Return the public facts of one revision of an archive record, for the module's result."""
    return {
        "number": revision.number,
        "key_owner": revision.key_owner,
        "usage": revision.usage,
        "algorithm": revision.algorithm,
        "host": revision.host,
        "place": revision.place,
        "created": revision.created,
        "sealed_key": revision.sealed_key,
        "wrapping": revision.wrapping or None,
        "groups": [_describe_group(group) for group in revision.groups],
    }


def _describe_no_record() -> protocol.RevisionFacts:
    """Return the description of an archive record with all fields empty, for a key that is not archived."""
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
    """Return the name, threshold and agents of a recovery group, for the module's result."""
    agents = [protocol.AgentFacts(name=agent.name, agent_id=agent.agent_id) for agent in group.agents]
    return {"name": group.name, "threshold": group.threshold, "agents": agents}
