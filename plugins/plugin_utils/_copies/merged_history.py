# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the legal holds, destruction marks and events that a copy of the vault has and the vault lacks.

The copy is not trusted. Placing a hold needs no approval, so all holds are merged. A release or a destruction mark is
merged with its decision, and takes effect only if decisions.py counts a quorum for it. Nothing is destroyed here.
Events are stored unverified, separately from the vault's own log.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, ObjectNotFound, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import decisions, destroyed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_MERGED_LOG_FORMAT = "keyops-merged-log/1"
#: The maximum total size in bytes of the events in one object, so that their Base64 encoding fits any vault.
_MAX_PART_SIZE = 450_000


@dataclass
class RetentionChanges:
    """The legal holds and destruction marks to merge from a copy.

    Attributes:
        objects: The objects to create in the vault, by path.
        held: The IDs of the keys that get a hold or a release.
        marked: By key ID, the ID of the decision that destroyed the key's archive.
        rejected: The paths of invalid objects in the copy.
    """

    objects: dict[str, bytes] = field(default_factory=dict)
    held: set[str] = field(default_factory=set)
    marked: dict[str, str] = field(default_factory=dict)
    rejected: list[str] = field(default_factory=list)


def find_retention_changes(copy: Vault, vault: Vault) -> RetentionChanges:
    """Find the legal holds and deletion records that exist in ``copy`` but not in ``vault``.

    ``vault`` is the store of key backups, and ``copy`` a replica of it. A legal hold forbids the deletion of a key's
    backup. The result includes the signed approvals, by a quorum of key recovery agents, of these deletions and of any
    release of a hold. Nothing is written.
    """
    missing = RetentionChanges()

    copy_holds = decisions.read_holds(copy, _list_key_ids(copy, paths.HOLDS))
    vault_holds = decisions.read_holds(vault, copy_holds)
    decision_ids: set[str] = set()
    for key_id in copy_holds:
        release_ids = _add_holds(missing, key_id, copy_holds[key_id], vault_holds[key_id])
        decision_ids.update(release_ids)

    key_ids = _list_key_ids(copy, paths.DESTROYED)
    key_ids -= destroyed_archives.find_marked(vault, key_ids)
    missing.marked = decisions.find_approved_for_destruction(copy, key_ids)
    mark_paths = [paths.destroyed(key_id) for key_id in missing.marked]
    missing.objects.update(copy.read(mark_paths))
    decision_ids.update(missing.marked.values())

    # A mark whose sealed key still exists is not rejected: it belongs to a destruction that a hold has stopped.
    unapproved = destroyed_archives.find(copy, key_ids) - missing.marked.keys()
    for key_id in sorted(unapproved):
        missing.rejected.append(paths.destroyed(key_id))

    for decision_id in decision_ids:
        _add_decision(missing, copy, decision_id)
    return missing


def _list_key_ids(vault: Vault, prefix: str) -> set[str]:
    """Return the IDs of the keys that have an entry ``<prefix><key ID>/...`` in the key backup store ``vault``.

    ``prefix`` is a top-level directory, such as ``holds/``.
    """
    return {path.split("/")[1] for path in vault.list(prefix)}


def _add_decision(missing: RetentionChanges, copy: Vault, decision_id: str) -> None:
    """Read a signed approval from ``copy``, a replica of the key backup store, into ``missing.objects``, by path.

    In it, a quorum of key recovery agents consents to deleting key backups or to releasing a legal hold. ``missing``
    collects what is to be copied to the main store. If the approval is unreadable, its path is added to
    ``missing.rejected`` instead.
    """
    try:
        pages = decisions.read(copy, check_digest(decision_id)).pages
    except (FormatError, RecoveryError, ObjectNotFound):
        missing.rejected.append(paths.decision(decision_id[:64]))
        return
    decision_paths = [paths.decision(digest) for digest in (decision_id, *pages)]
    missing.objects.update(copy.read(decision_paths))


def _add_holds(
    missing: RetentionChanges, key_id: str, copy_holds: Sequence[bytes], vault_holds: Sequence[bytes]
) -> set[str]:
    """Add to ``missing`` the legal holds on a key's backup, and their releases, that only a replica store has.

    ``copy_holds`` and ``vault_holds`` are the serialized holds and releases in the replica and in the main store.
    Return the IDs of the signed approvals that authorize the added releases.
    """
    unmatched = Counter(_get_hold_identity(decisions.parse_hold(content)) for content in vault_holds)
    # A release covers all earlier holds, so it is merged only if the vault has no hold that the agents did not see.
    copy_extends_vault = list(vault_holds) == list(copy_holds[: len(vault_holds)])

    number = len(vault_holds)
    decision_ids = set()
    for content in copy_holds:
        hold = decisions.parse_hold(content)
        identity = _get_hold_identity(hold)
        is_release = bool(hold["decision_id"])
        if unmatched[identity] > 0:
            unmatched[identity] -= 1
        elif copy_extends_vault or not is_release:
            number += 1
            renumbered = {**hold, "key_id": key_id, "number": number}
            missing.objects[paths.hold(key_id, number)] = canonical.dumps(renumbered)
            missing.held.add(key_id)
            if is_release:
                decision_ids.add(hold["decision_id"])
    return decision_ids


def _get_hold_identity(hold: decisions.Hold) -> tuple[str, str, str]:
    """Return the reason, approval ID and creation time that identify a legal hold on a key's backup, or its release.

    Only a release has an approval ID. The sequence number is left out, because it may differ between replicas.
    """
    return hold["reason"], hold["decision_id"], hold["created"]


def pack_diverged_events(copy: Vault, vault: Vault) -> dict[str, bytes]:
    """Pack the audit log entries that only ``copy``, a replica of the key backup store, has into JSON documents.

    Return the documents by the path at which to create them in ``vault``, the main store. The result is empty if that
    has all of the replica's entries, in its own log or from an earlier merge.
    """
    head = event_log.read_head(copy)

    def event_differs(number: int) -> bool:
        """Return whether the audit log entry with this number differs between the key backup store and its replica."""
        path = paths.event(number)
        return copy.read([path]) != vault.read([path])

    # The log is a hash chain, so every event after the first difference differs too.
    numbers = range(1, head.number + 1)
    first_difference = bisect_left(numbers, True, key=event_differs)
    diverged = numbers[first_difference:]
    if not diverged or vault.exists([paths.merged_log(head.digest, 1)]):
        return {}

    events = []
    for number in diverged:
        path = paths.event(number)
        events.append(copy.read([path])[path])

    objects = {}
    for part_number, part in enumerate(_split_events(events), start=1):
        encoded = [canonical.encode_base64(event) for event in part]
        objects[paths.merged_log(head.digest, part_number)] = canonical.dumps(
            {"format": _MERGED_LOG_FORMAT, "events": encoded}
        )
    return objects


def _split_events(events: Sequence[bytes]) -> Iterator[list[bytes]]:
    """Split serialized audit log entries into consecutive groups, each small enough to be stored as one document."""
    part: list[bytes] = []
    size = 0
    for event in events:
        if part and size + len(event) > _MAX_PART_SIZE:
            yield part
            part = []
            size = 0
        part.append(event)
        size += len(event)
    yield part
