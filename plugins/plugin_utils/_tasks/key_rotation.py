# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_rotation: activate successor keys, and destroy old signing keys.

Read: the host describes its keys, and the vault returns its records of those that would change. Decide: a nonsigning
successor is activated only if its archive is confirmed. Write: the host switches the keys; then one event records that,
and the vault notes the new location of each archived key. The next run writes an event that a killed run has omitted.

With ``state: announced``, the services use the new keys, so the old signing keys are destroyed.

A key on a token that another host uses is neither replaced nor destroyed (token_removal.py), unless that host
takes part in the switch (switch_guard.py).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FrozenRefused, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import age
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff, TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.age import item_options as age_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import AGE, KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    confirmed_archives,
    host_claims,
    lost_keys,
    records,
    token_removal,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.confirmed_archives import ConfirmedArchives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import RevisionsByKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import rotation_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation import rotation_rows, switch_guard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.predecessor_plans import only_signs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_rows import (
    CheckedRow,
    get_key_ids,
    get_next_key_id,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, key_notes

_InspectionReply = HostReply[protocol.InspectionReply, protocol.InspectionRow]
#: By key reference, the other hosts that take part in the switch of a shared key.
_Partners = Mapping[str, Collection[str]]


def run(
    task: ControllerTask[protocol.Options], reply: _InspectionReply | None = None, partners: _Partners | None = None
) -> TaskResult:
    """Replace keys with the new keys that are ready, or finish earlier rotations.

    Rotations are finished with ``state: announced``, which means that the services now use the new keys.

    Args:
        reply: The host's inspection of these keys, if the caller has just received it.
    """
    token_users.require_vault(task.vault, task.params["keys"])
    for item in task.params["keys"]:
        age_options.check(item)
    if reply is None:
        reply = task.call(protocol.INSPECT, None)
    rows = rotation_rows.check_inspection_rows(task.params["keys"], task.policy, reply)
    if task.params["state"] == "announced":
        return _finish_rotations(task, reply, rows)

    return _add_verdicts(_switch(task, reply, rows, partners or {}), rows)


def agree(task: ControllerTask[protocol.Options], reply: _InspectionReply) -> TaskResult:
    """Check the successors of shared keys as for a switch, and have the host record that it is ready for them."""
    rows = rotation_rows.check_inspection_rows(task.params["keys"], task.policy, reply)
    ready = [row for row in rows if row["state"] == "ready"]
    key_ids = [get_next_key_id(row) for row in ready]
    with task.log.refusals_recorded("rotate", key_ids):
        request = _check_successors(task, rows, _read_revisions(task, key_ids))
        agreed = task.call(protocol.AGREE, request)
    results = rotation_rows.check_result_rows(task.params["keys"], agreed)
    return _add_verdicts({**agreed.raw, "results": results}, rows)


def _add_verdicts(result: TaskResult, rows: Iterable[CheckedRow]) -> TaskResult:
    """Return a result with the problems and warnings of the successors' certificates."""
    warnings = list(result.get("warnings") or [])
    refused = []
    for row in rows:
        if "verdict" in row:
            warnings.extend(row["verdict"].warnings)
            if row["verdict"].problem:
                refused.append(row["verdict"].problem)
    return {**result, "refused_certificates": refused, "warnings": warnings}


def _check_successors(
    task: ControllerTask[protocol.Options], rows: Sequence[CheckedRow], revisions: RevisionsByKey
) -> protocol.SwitchRequest:
    """Refuse successors that are banned or lack an archive, store their certificates, and return the host's proof."""
    ready = [row for row in rows if row["state"] == "ready"]
    bans.require_not_banned(task.vault, {row["next"]: get_next_key_id(row) for row in ready})
    if task.vault and not task.check_mode:
        _store_certificates(task, ready)
    confirmed = _confirm_archives(task, [row for row in ready if row["needs_archive"]], revisions)
    verdicts = {}
    for row in rows:
        if "verdict" in row:
            verdict = row["verdict"]
            verdicts[row["key"]] = protocol.CertificateVerdict(digest=verdict.digest, problem=verdict.problem)
    return protocol.SwitchRequest(confirmed=confirmed, verdicts=verdicts)


def _switch(
    task: ControllerTask[protocol.Options], reply: _InspectionReply, rows: list[CheckedRow], partners: _Partners
) -> TaskResult:
    """Have the host replace its keys with the new keys that are ready, and record the replacements.

    The new keys must not be banned, and must be archived where that is required. ``rows`` is the host's report on its
    keys.
    """
    ready = [row for row in rows if row["state"] == "ready"]
    to_switch = [row for row in rows if row["state"] in ("ready", "switched")]
    diff = [_build_diff(row["key"], row["key_id"], row["next_key_id"]) for row in ready]
    if task.vault and to_switch and not task.check_mode:
        task.vault.require_writable()

    key_ids = []
    for row in to_switch:
        key_ids += [row["key_id"], row["next_key_id"], row["old_key_id"]]

    with task.log.refusals_recorded("rotate", [get_next_key_id(row) for row in ready]):
        revisions = _read_revisions(task, key_ids)
        _require_unshared(task, ready, partners)
        request = _check_successors(task, rows, revisions)
        if task.check_mode or not to_switch:
            predicted = [_predict_row(row) for row in rows]
            return {**reply.raw, "changed": bool(to_switch), "results": predicted, "diff": diff}
        switch_reply = task.call(protocol.SWITCH, request)
        results = rotation_rows.check_result_rows(task.params["keys"], switch_reply)

    # This includes keys that an earlier run has switched, perhaps without its event: a duplicate is better than none.
    changed = [row for row in results if row["changed"]]
    result = {**switch_reply.raw, "changed": bool(changed), "results": results, "diff": diff}
    if task.vault and changed:
        task.log.write("rotate", "success", _list_replacements(task, changed, revisions))
        key_notes.add_replacements(task.vault, task.host, _select_irreversible(task, changed, revisions))
        _record_token_keys(task, changed)
        location_warnings = _record_locations(task, changed)
        _show_recipients(task, changed, revisions)
        result["warnings"] = [*switch_reply.warnings, *location_warnings]
    return result


def _require_unshared(task: ControllerTask[protocol.Options], rows: Sequence[CheckedRow], partners: _Partners) -> None:
    """Raise RotationRefused if a switch would relabel or destroy a key on a token that another host may use."""
    keys = {row["key"]: row["key_id"] for row in rows if row["key_id"]}
    obstacles = token_removal.find_obstacles(task.vault, [task.host], task.hosts, keys)
    items = {item["key"]: item for item in task.params["keys"]}
    for row in rows:
        key = row["key"]
        if key in obstacles:
            remaining = switch_guard.narrow(obstacles[key], items[key], row, partners.get(key, ()))
            if remaining:
                raise remaining.explain_refusal()


def _record_token_keys(task: ControllerTask[protocol.Options], rows: Iterable[protocol.Row]) -> None:
    """Note the new keys on tokens. Of the old keys, the location notes have those that are archived.

    A key on a shared HSM is noted when its rotation is finished. Until then, no other host destroys the old one.
    """
    shared = _list_shared(task)
    keys = {}
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        if row["key"] not in shared:
            keys[row["key"]] = new_key_id
    token_users.record(task.vault, task.host, keys)


def _list_shared(task: ControllerTask[protocol.Options]) -> set[str]:
    return {item["key"] for item in task.params["keys"] if item["shared_hsm"]}


def _show_recipients(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row], revisions: RevisionsByKey
) -> None:
    """Show the recipient of each new age identity that is archived. Only the operator can give it to the senders."""
    locations = _locate_keys(task)
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        valid = records.list_valid(revisions.get(new_key_id, []))
        if valid and locations[row["key"]].kind is AGE:  # only this format has recipients
            recipient = age.encode_recipient(valid[-1].public_key)
            task.show(escape_controls(f"{task.host}: the recipient of {row['key']} is now {recipient}"))


def _select_irreversible(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row], revisions: RevisionsByKey
) -> list[protocol.Row]:
    """Return the switches whose old key is never restored, because it is archived or banned, or its store cannot.

    The vault notes the others as replaced only when they are finished. A note is permanent, and a restored key that
    had one would be reported as having reappeared.
    """
    banned = bans.find(task.vault, [row["old_key_id"] for row in rows])
    locations = _locate_keys(task)
    irreversible = []
    for row in rows:
        _new_key_id, old_key_id = get_key_ids(row)
        can_restore = locations[row["key"]].capabilities.can_restore_previous_key
        if revisions.get(old_key_id) or old_key_id in banned or not can_restore:
            irreversible.append(row)
    return irreversible


def _locate_keys(task: ControllerTask[protocol.Options]) -> dict[str, KeyLocation]:
    """Return each item's location, by its option ``key``."""
    return {item["key"]: KeyLocation.of_item(item) for item in task.params["keys"]}


def _store_certificates(task: ControllerTask[protocol.Options], rows: Iterable[CheckedRow]) -> None:
    """Store the validated certificates of the successor keys in the vault."""
    certificates = []
    for row in rows:
        if "verdict" in row:
            certificate = key_notes.parse_certificate(task.host, row["verdict"].der)
            if certificate:
                certificates.append(certificate)
    key_notes.add_certificates(task.vault, certificates)


def _finish_rotations(
    task: ControllerTask[protocol.Options], reply: _InspectionReply, rows: list[CheckedRow]
) -> TaskResult:
    """Have the host finish its rotations and destroy the old signing keys, now that the services use the new keys."""
    switched = [row for row in rows if row["state"] == "switched"]
    replaced = []
    for row in switched:
        for old in row["old"]:
            if old["key_id"] == row["old_key_id"]:
                replaced.append((old, row["key"]))
    revisions = _read_revisions(task, [old["key_id"] for old, _location in replaced])
    archived = frozenset(key_id for key_id, series in revisions.items() if series)
    signing_keys = {old["key"]: old["key_id"] for old, _location in replaced if only_signs(old, archived)}
    obstacles = token_removal.find_obstacles(task.vault, [task.host], task.hosts, signing_keys)

    diff = []
    destructions = []
    for old, location in replaced:
        if only_signs(old, archived) and old["replaced"] and old["key"] not in obstacles:
            diff.append(_build_diff(old["key"], old["key_id"], None))
            destructions.append((old["key_id"], f"destroyed: {location}"))

    if task.check_mode or not switched:
        predicted = [_predict_row(row) for row in rows]
        return {**reply.raw, "changed": bool(switched), "results": predicted, "diff": diff}

    if task.vault:
        key_notes.add_replacements(task.vault, task.host, [_describe_switch(row) for row in switched])
        shared = _list_shared(task)
        finished = {row["key"]: str(row["key_id"]) for row in switched if row["key"] in shared}
        token_users.record(task.vault, task.host, finished)
    if task.vault and destructions:  # the event is written before the keys are destroyed
        event_keys = host_claims.list_event_keys(task.vault, task.host, destructions, revisions)
        task.log.write("rotate", "success", event_keys)
    request = protocol.AnnouncedRequest(recorded=sorted(archived))
    if obstacles:
        request["shared"] = [obstacle.key_id for obstacle in obstacles.values()]
    final_reply = task.call(protocol.ANNOUNCED, request)
    results = rotation_rows.check_result_rows(task.params["keys"], final_reply)
    return {**final_reply.raw, "results": results, "diff": diff}


def _read_revisions(task: ControllerTask[protocol.Options], key_ids: Iterable[str | None]) -> RevisionsByKey:
    """Return all versions of these keys' records in the central key archive, by key ID; empty if the task has none."""
    if not task.vault:
        return {}
    unique_ids = {key_id for key_id in key_ids if key_id}
    return records.read_revisions(task.vault, sorted(unique_ids))


def _confirm_archives(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.InspectionRow], revisions: RevisionsByKey
) -> dict[str, str]:
    """Check that the central archive has an encrypted copy of each new key, before a rotation activates the key.

    The copy must be the one whose digest the host noted when it archived the key. ``rows`` has the host's report on
    each key, and ``revisions`` the archive records.

    Returns:
        By key ID, the digest of that copy.
    """
    if not rows:
        return {}
    if task.vault is None:
        locations = ", ".join(row["next"] for row in rows)
        raise NotArchivedRefused(
            f"{locations}: a new nonsigning key is activated only after its archive is confirmed; set vault:, or "
            "archive: false for keys that are not archived"
        )

    key_ids = [get_next_key_id(row) for row in rows]
    require_archived(rows, confirmed_archives.read(task.vault, key_ids, revisions))
    # require_archived has refused any successor without a receipt.
    return {get_next_key_id(row): cast(str, row["next_archived"]) for row in rows}


def require_archived(rows: Iterable[protocol.InspectionRow], archives: ConfirmedArchives) -> None:
    """Raise NotArchivedRefused if a rotation's new key is not archived, or FrozenRefused if its recovery is blocked."""
    for key_id, freeze in archives.frozen.items():
        raise FrozenRefused(
            f"the new key {key_id[:16]}... is frozen ({freeze.reason}); remove it with private_key and "
            "destroy_unarchived: true, which destroys its only usable copy, and generate another one"
        )

    unarchived = []
    for row in rows:
        if not archives.is_confirmed(get_next_key_id(row), row["next_archived"]):
            unarchived.append(row["next"])
    if unarchived:
        raise NotArchivedRefused(
            f"{', '.join(unarchived)}: not archived, or this host has no receipt for it; archive it with key_archive "
            "first"
        )


def _record_locations(task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row]) -> list[str]:
    """After a key rotation, record centrally the path or URI that each archived key now has, and return warnings.

    ``rows`` has the host's result for each rotation, which names the new and the old key.
    """
    known = lost_keys.find_expected_keys(task.vault, task.host, [], task.expected)

    locations = _locate_keys(task)
    key_ids_by_location = {}
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        key_ids_by_location[locations[row["key"]].locate_key_in_use(new_key_id)] = new_key_id
    for row in rows:
        _new_key_id, old_key_id = get_key_ids(row)
        if row["old"]:
            key_ids_by_location[row["old"]] = old_key_id

    archived_ids = set(known.on_host.values())
    moved = {location: key_id for location, key_id in key_ids_by_location.items() if key_id in archived_ids}
    return lost_keys.record_locations(task.vault, task.host, moved, known)


def _list_replacements(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row], revisions: RevisionsByKey
) -> list[tuple[str, str]]:
    """Return the new key's ID and the event log text for each key that a rotation has replaced.

    ``rows`` is the host's own report. The text is therefore labeled as unverified, unless the central key archive also
    shows that the old and the new key belong to this host.
    """
    key_ids: list[str] = []
    for row in rows:
        key_ids.extend(get_key_ids(row))
    own_ids = host_claims.find_keys_of_host(task.vault, task.host, key_ids, revisions)

    replacements = []
    for row in rows:
        new_key_id, old_key_id = get_key_ids(row)
        text = rotation_events.describe_replacement(old_key_id, row["key"])
        if new_key_id not in own_ids or old_key_id not in own_ids:
            text = host_claims.label_as_claim(text)
        replacements.append((new_key_id, text))
    return replacements


def _predict_row(row: protocol.InspectionRow) -> protocol.Row:
    """Return the entry of the module's ``results`` that rotating a key would give, from the host's report on the key.

    This is used in check mode, and if no key needs to be changed.
    """
    will_change = row["state"] in ("ready", "switched")
    return {
        "key": row["key"],
        "state": "switched" if will_change else row["state"],
        "changed": will_change,
        "problem": row["problem"],
        "key_id": row["next_key_id"] or row["key_id"],
        "old_key_id": None,
        "old": None,
        "certificate": None,
    }


def _describe_switch(row: protocol.InspectionRow) -> protocol.Row:
    """Return the result row of a key that is already switched."""
    return {**_predict_row(row), "key_id": row["key_id"], "old_key_id": row["old_key_id"]}


def _build_diff(location: str, before: str | None, after: str | None) -> Diff:
    """Build the diff that shows the key ID at a location before and after the task."""
    return Diff(before_header=location, after_header=location, before={"key_id": before}, after={"key_id": after})
