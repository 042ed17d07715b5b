# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_rotation: successors take the places of their keys, and old signing keys go.

Read: the host describes the keys, and the vault says what it has of those that would change. Decide: a successor that
decrypts takes its place only when its archive is confirmed. Write: the host switches, then one event says so, and a
note says which archived key lies where. An event that a killed run left out is written by the next one.

With ``state: announced`` the services know the new keys, so the old ones that sign are destroyed.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FrozenRefused, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff, TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    confirmed_archives,
    host_claims,
    lost_keys,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.confirmed_archives import ConfirmedArchives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Walked
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys import rotation_rows
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys.rotation_decisions import only_signs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys.rotation_rows import (
    CheckedRow,
    get_key_ids,
    get_next_key_id,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, key_notes

_LookReply = HostReply[protocol.LookReply, protocol.LookRow]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of key_rotation."""
    reply = task.call(protocol.LOOK, None)
    rows = rotation_rows.check_looked(task.params["keys"], task.policy, reply)
    if task.params["state"] == "announced":
        return _announce(task, reply, rows)
    verdicts = {row["key"]: row["verdict"] for row in rows if "verdict" in row}
    relayed = {
        key: protocol.CertificateVerdict(digest=verdict.digest, problem=verdict.problem)
        for key, verdict in verdicts.items()
    }
    result = _switch(task, reply, rows, relayed)
    warnings = [*(result.get("warnings") or []), *(text for verdict in verdicts.values() for text in verdict.warnings)]
    refused = [verdict.problem for verdict in verdicts.values() if verdict.problem]
    return {**result, "refused_certificates": refused, "warnings": warnings}


def _switch(
    task: ControllerTask[protocol.Options],
    reply: _LookReply,
    rows: list[CheckedRow],
    verdicts: dict[str, protocol.CertificateVerdict],
) -> TaskResult:
    coming = [row for row in rows if row["state"] == "ready"]
    going = [row for row in rows if row["state"] in ("ready", "switched")]
    diff = [_diff(row["key"], row["key_id"], row["next_key_id"]) for row in coming]
    if task.vault and going and not task.check_mode:
        task.vault.require_writable()
    with task.log.refusals_recorded("rotate", [get_next_key_id(row) for row in coming]):
        walked = _walk(
            task, (key_id for row in going for key_id in (row["key_id"], row["next_key_id"], row["old_key_id"]))
        )
        bans.refuse(task.vault, {row["next"]: get_next_key_id(row) for row in coming})
        if task.vault and not task.check_mode:
            known = (key_notes.parse_certificate(task.host, row["verdict"].der) for row in coming if "verdict" in row)
            key_notes.add_certificates(task.vault, filter(None, known))
        confirmed = _confirm(task, [row for row in coming if row["needs_archive"]], walked)
        if task.check_mode or not going:
            return {**reply.raw, "changed": bool(going), "results": [_predict(row) for row in rows], "diff": diff}
        done = task.call(protocol.SWITCH, protocol.SwitchRequest(confirmed=confirmed, verdicts=verdicts))
        results = rotation_rows.check_switched(task.params["keys"], done)
    # Also when an earlier run was killed before its event: one too many is better than none.
    changed = [row for row in results if row["changed"]]
    result = {**done.raw, "changed": bool(changed), "results": results, "diff": diff}
    if task.vault and changed:
        task.log.write("rotate", "success", _list_replacements(task, changed, walked))
        key_notes.add_replacements(task.vault, task.host, changed)
        result["warnings"] = [*done.warnings, *_note_places(task, changed)]
    return result


def _announce(task: ControllerTask[protocol.Options], reply: _LookReply, rows: list[CheckedRow]) -> TaskResult:
    switched = [row for row in rows if row["state"] == "switched"]
    replaced = [(old, row["key"]) for row in switched for old in row["old"] if old["key_id"] == row["old_key_id"]]
    walked = _walk(task, (old["key_id"] for old, dummy in replaced))
    archived = frozenset(key_id for key_id, series in walked.items() if series)
    gone = [(old, key) for old, key in replaced if only_signs(old, archived) and old["replaced"]]
    diff = [_diff(old["key"], old["key_id"], None) for old, dummy in gone]
    if task.check_mode or not switched:
        return {**reply.raw, "changed": bool(switched), "results": [_predict(row) for row in rows], "diff": diff}
    if task.vault and gone:  # the event comes first
        destroyed = [(old["key_id"], f"destroyed: {key}") for old, key in gone]
        task.log.write("rotate", "success", host_claims.list_event_keys(task.vault, task.host, destroyed, walked))
    done = task.call(protocol.ANNOUNCED, protocol.AnnouncedRequest(recorded=sorted(archived)))
    return {**done.raw, "results": rotation_rows.check_switched(task.params["keys"], done), "diff": diff}


def _walk(task: ControllerTask[protocol.Options], key_ids: Iterable[str | None]) -> Walked:
    """The revisions of these keys; none without a vault."""
    return records.walk(task.vault, sorted({key_id for key_id in key_ids if key_id})) if task.vault else {}


def _confirm(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.LookRow], walked: Walked
) -> dict[str, str]:
    """By key ID the sealed key of each successor's archive, confirmed by the vault and named by the host's receipt."""
    if not rows:
        return {}
    if task.vault is None:
        raise NotArchivedRefused(
            f"{', '.join(row['next'] for row in rows)}: a new nonsigning key is activated only after its archive is "
            "confirmed; set vault:, or archive: false for keys that are not archived"
        )
    require_archived(rows, confirmed_archives.read(task.vault, [get_next_key_id(row) for row in rows], walked))
    # require_archived has refused any successor without a receipt.
    return {get_next_key_id(row): cast(str, row["next_archived"]) for row in rows}


def require_archived(rows: Iterable[protocol.LookRow], archives: ConfirmedArchives) -> None:
    """Raise a refusal unless each successor is archived, and none was ever frozen for good."""
    for key_id, freeze in archives.frozen.items():
        raise FrozenRefused(
            f"the new key {key_id[:16]}... is frozen ({freeze.reason}); remove it with private_key and "
            "destroy_unarchived: true, which destroys its only usable copy, and generate another one"
        )
    missing = [row["next"] for row in rows if not archives.include(get_next_key_id(row), row["next_archived"])]
    if missing:
        raise NotArchivedRefused(
            f"{', '.join(missing)}: not archived, or this host has no receipt for it; archive it with key_archive first"
        )


def _note_places(task: ControllerTask[protocol.Options], rows: Iterable[protocol.Row]) -> list[str]:
    """Note where the archived ones of these keys lie now, new and old; returns warnings."""
    known = lost_keys.find_belonging(task.vault, task.host, [], task.expected)
    places = {row["key"]: get_key_ids(row)[0] for row in rows}
    places.update({row["old"]: get_key_ids(row)[1] for row in rows if row["old"]})
    archived = set(known.expected.values())
    return lost_keys.note(
        task.vault, task.host, {place: key_id for place, key_id in places.items() if key_id in archived}, known
    )


def _list_replacements(
    task: ControllerTask[protocol.Options], rows: Iterable[protocol.Row], walked: Walked
) -> list[tuple[str, str]]:
    """The pairs of an event; both keys must be this host's."""
    own = host_claims.find_keys_of_host(
        task.vault, task.host, (key_id for row in rows for key_id in get_key_ids(row)), walked
    )
    texts = [(row, f"replaces {row['old_key_id']}: {row['key']}") for row in rows]
    return [
        (get_key_ids(row)[0], text if set(get_key_ids(row)) <= own else host_claims.mark_claim(text))
        for row, text in texts
    ]


def _predict(row: protocol.LookRow) -> protocol.Row:
    """A row of the results from what the host has, before anything is done."""
    changes = row["state"] in ("ready", "switched")
    return {
        "key": row["key"],
        "state": "switched" if changes else row["state"],
        "changed": changes,
        "problem": row["problem"],
        "key_id": row["next_key_id"] or row["key_id"],
        "old_key_id": None,
        "old": None,
        "certificate": None,
    }


def _diff(path: str, before: str | None, after: str | None) -> Diff:
    return Diff(before_header=path, after_header=path, before={"key_id": before}, after={"key_id": after})
