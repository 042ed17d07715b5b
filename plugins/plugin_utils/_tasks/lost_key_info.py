# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of lost_key_info: compare the keys that are expected on a host with those that it has.

1. The vault states which archived key is expected at each key location (location_notes.py).
2. The host inspects these locations, and those that only its receipts name. It reaches a token only as the task
   declares it, because a note could name any library to load.
3. If a requested location has a readable key, or no key is expected there, all records are searched for other keys that
   the host archived from there. An operator who asks for a lost key may mean an earlier one.

Only a team's own play can open the token of its key. Such a key counts as missing while the host has no receipt for it,
as after a reinstall, or has an open request to recover it there.

A host's former name is given, or inferred from the key owner or the host's receipts. A host that is still in the
inventory is never inferred: its keys would be copied to a second machine, only because that machine claims them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import cast

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import KeyopsError, ObjectNotFound, OptionError
from ...module_utils._base.formats import age_locations, key_file_formats
from ...module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls, is_valid_name, join_first
from ...module_utils._base.locations import spellings
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._custody.release import archived_certificates
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import key_patterns
from ...module_utils._pki.usage import certificate_reading
from ...module_utils._protocol import lost_key_info as protocol
from ...module_utils._protocol.common import RemedyRow, TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostReply
from .._custody.approvals import disk_requests, lost_key_requests, stored_requests
from .._custody.archive import key_history, lost_keys
from .._lifecycle.declaration import derived_items, own_requests, requested_keys, unlisted_keys
from .._state.ledger import differences, former_copies, key_managers, location_notes, records
from .._state.ledger.entries import item_descriptions
from .._state.ledger.key_managers import KeyManagers
from .._state.vault.contract import Vault
from .._state.vault.suggestion import suggest

_Reply = HostReply[protocol.InspectReply, protocol.InspectRow]

_MAX_NAMED_KEYS = 10
_NOT_INSPECTED = "no item of keyops_keys is on its token"


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Report the state of a host's archived keys and, with ``selection``, the recovery requests to create."""
    selection = task.params["selection"]
    if selection is None:
        return _compare(task)

    requested_keys.validate(selection, task.params["places"])
    result: TaskResult = {"changed": False, "request_problem": None}
    if requested_keys.includes_lost(selection, task.params["places"]):
        result = _compare(task)
    requests = requested_keys.plan(selection, task.params["key_owner"], result.get("lost", []))
    if selection["all"] and not selection["email"] and task.params["key_owner"]:
        owners = key_history.list_owners_to_request(task.vault, task.params["key_owner"])
        requests = [{**requests[0], "key_owner": owner} for owner in owners]
    return {**result, "requests_to_create": requests}


def find_requested(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Return the keys that the host's open requests restore to the items of ``keys``, instead of the usual report."""
    listing = task.call(protocol.INSPECT, [], keys=[], selection=None)
    request_ids = [request["request_id"] for request in listing.relay["requests"]]
    expected = location_notes.find_expected(task.vault, task.host) if request_ids else {}
    items = own_requests.Items(task.params["keys"])
    keys, unusable = own_requests.list_requested(task.vault, request_ids, items, expected)

    rows: dict[str, protocol.InspectRow] = {}
    if keys:
        owning = {key["key"]: items.find_owning(key["key"]) for key in keys}
        inspected = [{**item, "key": location} for location, item in owning.items()]
        rows = dict(zip(owning, task.call(protocol.INSPECT, [], keys=inspected, selection=None).results))
    usable, obstacles = own_requests.drop_obstructed(keys, rows, expected)
    messages.report(*unusable, *obstacles)
    return {"changed": False, "requested": usable}


def _compare(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Report for each key location on a host whether its archived key is present, lost, unreadable or replaced."""
    has_requested_locations = task.params["places"] is not None
    own_items = {
        location_notes.normalize(item["key"]): item for item in task.params["keys"] if item.get("match") is None
    }
    matches = _declare_matches(task, own_items)
    items_by_location = {**own_items, **matches}
    expected, inspected, reply = _inspect_host(task, items_by_location)  # 1, 2
    if not has_requested_locations:
        inspected = _omit_deleted_banned(task.vault, expected, inspected)
    locations = list(inspected)

    not_lost = set()
    for location, row in inspected.items():
        normalized = location_notes.normalize(location)
        if _classify_location(expected.get(normalized), row) not in ("lost", "unreadable", "unsupported"):
            not_lost.add(normalized)
    history: dict[str, list[str]] = {}
    if has_requested_locations and not_lost:
        history = _read_history(task.vault, task.host, not_lost, [*locations, *items_by_location])  # 3
        removed_identities = {key: key_ids[0] for key, key_ids in history.items() if key not in not_lost}
        if removed_identities:  # the path of an age identity file in which nothing is expected any longer
            places = _expand_identity_files(locations, removed_identities)
            return _compare(replace(task, params={**task.params, "places": places}))

    states = _build_states(task, inspected, expected, history, items_by_location)
    managers = _read_managers(task, states, items_by_location)
    rows, play_rows, unmanaged_rows = _divide_rows(task, states, expected, managers, matches)

    unknown_host = None
    if not has_requested_locations and not expected:
        unknown_host = _describe_unknown_host(task)

    omitted_disks = []
    if not has_requested_locations:
        omitted_disks = disk_requests.describe_host_volumes(task.vault, task.params["former_host"] or task.host)

    # Only the vault names the location of a play's key. That is enough to request it, because only its item writes it.
    covered = [*(row for row in rows if row["named"]), *play_rows]
    lost = [row for row in covered if row["state"] == "lost"]
    unusable_ids = reply.relay["unusable_request_ids"]
    usable = [request for request in reply.relay["requests"] if request["request_id"] not in unusable_ids]
    plan = lost_key_requests.plan(task.vault, _choose_owners(task, lost, items_by_location), covered, usable)
    unlisted_request = _offer_unlisted_request(task, unmanaged_rows)
    advice = [f"For each lost key without an item, {unlisted_request.text}"] if unlisted_request else []
    request_problem = _explain_request_problem(task, rows, lost, unknown_host, unlisted_request)
    restore_problem = _explain_restore_problem(task, rows, play_rows, unlisted_request, bool(plan.request_ids))
    restore_problem = restore_problem or _explain_missing_token_keys(task, play_rows, managers, reply)
    return {
        **reply.raw,
        "results": rows,
        "lost": plan.lost,
        "open_requests": reply.relay["requests"],
        "open_request_ids": plan.request_ids,
        "open_request_problem": _explain_open_request_problem(task.host, reply.relay),
        "unknown_host": str(unknown_host) if unknown_host else None,
        "omitted_disks": omitted_disks,
        "request_problem": str(request_problem) if request_problem else None,
        "restore_problem": str(restore_problem) if restore_problem else None,
        "_unlisted_advice": advice,
        "remedies": _list_steps(inspected, rows, [unknown_host, request_problem, restore_problem], unlisted_request),
    }


def _read_managers(
    task: ControllerTask[protocol.Options], states: Sequence[protocol.KeyState], declared: Collection[str]
) -> KeyManagers:
    """Return who manages the host's keys. The vault is read only if a key has no item."""
    if all(state["named"] for state in states):
        return KeyManagers(task.host, declared)
    former_names = [task.params["former_host"]] if task.params["former_host"] else []
    coverage: list[key_managers.Coverage] = [*declared, *key_patterns.list_patterns(task.params["keys"])]
    return key_managers.read_renamed(task.vault, task.host, coverage, former_names)


def _offer_unlisted_request(task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row]) -> Remedy | None:
    """Return the advice to request the lost keys that have no item, which ends in the command. None without any."""
    if task.explain_unreadable_lists():  # such a list may have their items
        return None
    lost = unlisted_keys.select_lost(rows)
    if not lost:
        return None
    revisions_by_key = records.read_valid(task.vault, lost.values())
    return lost_keys.offer_requests(task.inventory, task.host, lost, revisions_by_key, task.params["former_host"])


def _declare_matches(task: ControllerTask[protocol.Options], declared: Collection[str]) -> dict[str, protocol.KeyItem]:
    """Return, by path, an item for each archived or requested key that a pattern covers, and that is not declared."""
    patterns = [item for item in task.params["keys"] if item.get("match") is not None]
    if not patterns:
        return {}
    matches: dict[str, protocol.KeyItem] = {}
    locations = [*_find_expected(task, declared), *(task.params["places"] or ())]
    for location in map(location_notes.normalize, map(age_locations.get_file, locations)):
        item = key_patterns.find_item(location, patterns)
        if item and location not in declared:
            matches[location] = cast(protocol.KeyItem, item)
    return matches


def _find_pruned(
    task: ControllerTask[protocol.Options], states: Sequence[protocol.KeyState], matches: Collection[str]
) -> set[str]:
    """Return the missing matches of each pattern that still has an archived key. An application never prunes all."""
    pruned: set[str] = set()
    matched = [state for state in states if age_locations.get_file(state["key"]) in matches]
    for pattern in key_patterns.list_patterns(task.params["keys"]):
        covered = [state for state in matched if pattern.covers(state["key"])]
        if any(state["state"] == "sound" for state in covered):
            pruned.update(state["key"] for state in covered if state["state"] == "lost")
    return pruned


def _find_pruned_in_plays(states: Sequence[protocol.KeyState], managers: KeyManagers) -> set[str]:
    """Return the same for the patterns of teams' plays, whose matches may be unreadable without their passphrase."""
    pruned: set[str] = set()
    for manager in managers.list_plays():
        covered = [state for state in states if not state["named"] and managers.find(state["key"]) == manager]
        is_pattern = manager.description is not None and manager.description.pattern is not None
        if is_pattern and any(state["state"] in ("sound", "unreadable") for state in covered):
            pruned.update(state["key"] for state in covered if state["state"] == "lost")
    return pruned


def _describe_match(row: protocol.Row, pruned: Collection[str]) -> protocol.Row:
    """Return the row of a match, which counts as not named if it is lost and is not to be requested with the others."""
    if row["state"] == "lost" and not is_valid_name(row["key"], MAX_LOCATION_LENGTH):
        advice = (
            "A recovery request cannot name this path, so request the key with keyops_request_key_ids, and recover it "
            "with keyops_recover_into"
        )
    elif row["key"] in pruned:
        advice = "Its application may have pruned it, so it is requested only if you name it in keyops_request_places"
    else:
        return row
    return {**row, "named": False, "text": f"{row['text']}. {advice}"}


def _choose_owners(
    task: ControllerTask[protocol.Options], lost: list[protocol.Row], items_by_location: Mapping[str, protocol.KeyItem]
) -> list[protocol.LostRow]:
    """Return the lost keys, each with the owner to name in its request."""
    revisions_by_key = records.read_revisions(task.vault, {str(row["key_id"]) for row in lost})
    owned: list[protocol.LostRow] = []
    for row in lost:
        item = derived_items.find_item(location_notes.normalize(row["key"]), items_by_location)
        archived_for = key_history.collect_owners(revisions_by_key[str(row["key_id"])])
        declared = item.get("key_owner")
        if not row["named"]:  # only a team's play has its item
            revisions = records.list_valid(revisions_by_key[str(row["key_id"])])
            declared = lost_keys.get_last_owner(revisions, task.params["former_host"] or task.host)
        owner = lost_key_requests.choose_owner(task.host, task.params["key_owner"], declared, archived_for)
        owned.append({**row, "request_owner": owner, "request_id": None})
    return owned


def _explain_request_problem(
    task: ControllerTask[protocol.Options],
    rows: list[protocol.Row],
    lost: list[protocol.Row],
    unknown_host: KeyopsError | None,
    unlisted_request: Remedy | None,
) -> KeyopsError | None:
    """Return why the lost keys cannot be requested: there is none, or a requested location has none. Else None."""
    causes = []
    if task.params["places"] is not None:
        lost_files = {age_locations.get_file(row["key"]) for row in lost}
        causes = [row["text"] for row in rows if age_locations.get_file(row["key"]) not in lost_files]
    if lost and not causes:
        return None

    if not causes and (unreadable := task.explain_unreadable_lists()):
        cause = f"Nothing was requested, because no key in the other lists of {task.host} is lost"
        return KeyopsError(f"{cause}: {unreadable.cause}", unreadable.remedy)
    if not causes and unlisted_request:
        request = f"For each lost key of {task.host} that has no item in keyops_keys, " + unlisted_request
        request += " (this run has requested nothing)"
        return KeyopsError("No key with an item is lost", request)

    cause = "; ".join(causes) or str(unknown_host or f"No key in keyops_keys of {task.host} is lost")
    remedy = offer("give its location in keyops_request_places", "correct") + (
        ". Use keyops_request_key_ids to request any archived key, or keyops_request_keys to recover a key to another "
        "location; with either, name the key's owner in keyops_key_owner"
    )
    return KeyopsError(
        f"{cause.rstrip('.')}. Nothing was requested. A key that was delivered or removed does not count as lost",
        remedy,
    )


def _explain_open_request_problem(host: str, state: protocol.InspectReply) -> str | None:
    """Return why a recovery needs the ID of its request, or None if the host has exactly one open request."""
    requests = state["requests"]
    if not requests:
        return (
            f"{host} has no open recovery request: none was created with this keyops_state_dir, or it is complete or "
            "has expired. A completed recovery needs no new request; the playbook status shows it. Otherwise run the "
            "playbook request."
        )
    if len(requests) == 1:
        return None
    choices = [_describe_request(request, state["purposes"][request["request_id"]]) for request in requests]
    return f"{host} has {len(requests)} open recovery requests. Set keyops_request_id to one of: {', '.join(choices)}."


def _describe_request(request: protocol.PendingRequest, purpose: protocol.RequestPurpose) -> str:
    """Return a recovery request's ID, with what the operator needs to choose among several."""
    keys = f"{len(request['key_ids'])} key(s) of {purpose['key_owner']!r}"
    return f"{request['request_id']} ({keys}, reason {purpose['reason']!r}, until {request['expires']})"


def _explain_restore_problem(
    task: ControllerTask[protocol.Options],
    rows: list[protocol.Row],
    play_rows: list[protocol.Row],
    unlisted_request: Remedy | None,
    has_request: bool,
) -> KeyopsError | None:
    """Return why the host will lack archived keys even after the requested keys are restored, or None."""
    host = task.host
    named = [row for row in rows if row["named"]]
    blocked = [row["text"] for row in named if row["state"] in ("other", "unreadable", "unsupported")]
    blocked += [row["text"] for row in play_rows if row["state"] == "other"]
    if blocked:
        return KeyopsError(f"Not restored: {join_first(blocked, _MAX_NAMED_KEYS, '; ')}")
    if unlisted_request:
        declare = offer("Declare each in keyops_keys, with state: absent if it is not needed", "correct")
        return KeyopsError(
            f"Not restored: {host} has lost keys that have no item", declare + ". Or " + unlisted_request
        )
    if play_rows:
        return None
    if named or has_request or not any(row["state"] == "lost" or row["problem"] == _NOT_INSPECTED for row in rows):
        return None

    if unreadable := task.explain_unreadable_lists():
        return KeyopsError(f"Nothing was restored: {unreadable.cause}", unreadable.remedy)
    locations = join_first([row["key"] for row in rows], _MAX_NAMED_KEYS)
    remedy = offer("Add them, or name them in keyops_request_places", "correct")
    return KeyopsError(f"Nothing was restored: keyops_keys of {host} has none of {locations}", remedy + ".")


def _explain_missing_token_keys(
    task: ControllerTask[protocol.Options], play_rows: Sequence[protocol.Row], managers: KeyManagers, reply: _Reply
) -> KeyopsError | None:
    """Return an error for the keys on tokens that only a team's play can open, and that count as missing; or None."""
    unread = [row for row in play_rows if row["state"] == "unreadable" and KeyLocation.parse(row["key"]).file is None]
    if not unread:
        return None
    receipted_ids = set(lost_keys.read_expected_by_receipts(reply).values())
    unconfirmed = {}
    for row in unread:
        if row["key_id"] not in receipted_ids or _is_awaited(task.vault, row, reply.relay["requests"]):
            unconfirmed[row["key"]] = str(row["key_id"])
    missing = differences.select_lost(task.vault, unconfirmed)
    if not missing:
        return None

    locations = join_first([item_descriptions.build_name(location) for location in missing], _MAX_NAMED_KEYS)
    cause = f"Not restored: {task.host} may lack {locations}, whose token only your own play can open"
    plays = [unlisted_keys.offer_play(managers.find(location), task.inventory) for location in missing]
    return KeyopsError(escape_controls(cause), _join_commands(plays))


def _is_awaited(vault: Vault, row: protocol.Row, requests: Iterable[protocol.PendingRequest]) -> bool:
    """Return whether one of the host's open requests recovers a key to its location."""
    for request in requests:
        if row["key_id"] in request["key_ids"] and stored_requests.can_continue(vault, request["request_id"]):
            destination = stored_requests.read_destinations(vault, request["request_id"]).get(str(row["key_id"]))
            if destination and spellings.choose(destination, [row["key"]]):
                return True
    return False


def _join_commands(offers: Iterable[Remedy]) -> Remedy:
    """Return one remedy with each of these that is distinct. Each is displayed on a line of its own."""
    distinct = list(dict.fromkeys(offers))
    text = remedies.join_failures([remedy.text for remedy in distinct]) if distinct else ""
    return Remedy(text, tuple(remedies.list_steps(distinct)))


def _build_rows(
    task: ControllerTask[protocol.Options],
    states: list[protocol.KeyState],
    expected: location_notes.KeyIdsByLocation,
    of_plays: Collection[str],
) -> list[protocol.Row]:
    """Return the module's ``results``: each key location's state, with its key's archive metadata and a message.

    ``expected`` has, by location, the IDs of the archived keys that should be on the host. ``of_plays`` has the
    locations that only a team's play declares.
    """
    revisions_by_key = records.read_revisions(task.vault, {state["key_id"] for state in states if state["key_id"]})
    no_item = "has no item in keyops_keys"
    if not all(state["named"] for state in states) and task.explain_unreadable_lists():  # such a list may have its item
        no_item = "is in none of the readable lists"
    rows: list[protocol.Row] = []
    for state in states:
        key_id = state["key_id"]
        revisions = revisions_by_key.get(key_id, ()) if key_id else ()
        description: protocol.KeyDescription = {**state, **_describe_archived_key(revisions, key_id)}
        rows.append(
            {
                **description,
                "text": _describe_location(description, task.host, expected, state["key"] in of_plays, no_item),
            }
        )
    return rows


def _omit_deleted_banned(
    vault: Vault, expected: Mapping[str, str], inspected: Mapping[str, protocol.InspectRow]
) -> dict[str, protocol.InspectRow]:
    """Return the inspected locations without those whose missing key is not lost."""
    absent = [location for location, row in inspected.items() if not row["exists"]]
    missing = {location: expected.get(location_notes.normalize(location), "") for location in absent}
    lost = differences.select_lost(vault, missing)
    return {location: row for location, row in inspected.items() if location not in missing or location in lost}


def _divide_rows(
    task: ControllerTask[protocol.Options],
    states: list[protocol.KeyState],
    expected: location_notes.KeyIdsByLocation,
    managers: KeyManagers,
    matches: Mapping[str, protocol.KeyItem],
) -> tuple[list[protocol.Row], list[protocol.Row], list[protocol.Row]]:
    """Return all rows, those of the keys that a team's play declares, and those of the keys that nothing declares."""
    of_plays = {state["key"] for state in states if not state["named"] and managers.find(state["key"]).is_play}
    pruned = set()
    if task.params["places"] is None:
        pruned = _find_pruned(task, states, matches) | _find_pruned_in_plays(states, managers)
    rows = [
        _describe_match(row, pruned) if age_locations.get_file(row["key"]) in matches or row["key"] in pruned else row
        for row in _build_rows(task, states, expected, of_plays)
    ]
    unlisted = [row for row in rows if row["key"] not in pruned and unlisted_keys.is_expected(row)]
    play_rows = [row for row in unlisted if row["key"] in of_plays]
    unmanaged_rows = [row for row in unlisted if row["key"] not in of_plays]
    return rows, play_rows, unmanaged_rows


def _list_steps(
    inspected: Mapping[str, protocol.InspectRow],
    rows: Sequence[protocol.Row],
    problems: Sequence[KeyopsError | None],
    unlisted_request: Remedy | None,
) -> list[RemedyRow]:
    """Return the steps of all remedies in the task's result."""
    offered = [
        *map(remedies.read, inspected.values()),
        *(_offer_move(row["key"]) for row in rows if _is_obstructed(row)),
        *(problem.remedy for problem in problems if problem),
        unlisted_request or remedies.NONE,
    ]
    return remedies.list_steps(offered)


def _build_states(
    task: ControllerTask[protocol.Options],
    inspected: Mapping[str, protocol.InspectRow],
    expected: location_notes.KeyIdsByLocation,
    history: Mapping[str, list[str]],
    items_by_location: Mapping[str, protocol.KeyItem],
) -> list[protocol.KeyState]:
    """Return the state of the archived key at each inspected location."""
    states: list[protocol.KeyState] = []
    for location, row in inspected.items():
        normalized = location_notes.normalize(location)
        archived_ids = history.get(normalized, [])
        key_id = expected.get(normalized) or None
        if key_id is None and archived_ids:
            key_id = archived_ids[0]
        states.append(
            {
                "key": location,
                "state": _classify_location(key_id, row),
                "problem": row["problem"],
                "key_id": key_id,
                "named": task.params["places"] is not None or age_locations.get_file(normalized) in items_by_location,
                "earlier": [archived_id for archived_id in archived_ids if archived_id != key_id],
            }
        )
    return states


def _inspect_host(
    task: ControllerTask[protocol.Options], items_by_location: Mapping[str, protocol.KeyItem]
) -> tuple[location_notes.KeyIdsByLocation, dict[str, protocol.InspectRow], _Reply]:
    """Have the host inspect the requested key locations or, by default, all at which a key is expected.

    Args:
        items_by_location: The items of ``keys``, which supply passphrases and PINs, by normalized key location.

    Returns:
        The expected key IDs by location, what was found at each location, and the host's reply.
    """
    requested = task.params["places"]
    candidates = items_by_location if requested is None else requested
    declared = list(dict.fromkeys(candidates))  # without duplicates
    expected, unreachable = _respell(_find_expected(task, declared), [*declared, *items_by_location])
    unknown = [location for location in declared if location_notes.normalize(location) not in expected]
    on_tokens = [location for location in expected if KeyLocation.parse(location).file is None]  # for their receipts

    def inspect_locations(key_locations: list[str]) -> _Reply:
        items = [_build_item(location, items_by_location) for location in key_locations if location not in unreachable]
        return task.call(protocol.INSPECT, [*unknown, *on_tokens], keys=items, selection=None)

    locations = list(expected) if requested is None else _expand_identity_files(declared, expected)
    reply = inspect_locations(locations)

    claimed = _drop_claims_of_other_tokens(lost_keys.read_expected_by_receipts(reply), expected)
    claimed_unknown = {location: claimed[location] for location in unknown if location in claimed}
    claimed_identities = age_locations.select(claimed, {location_notes.normalize(location) for location in unknown})
    claimed_unknown.update({key: key_id for key, key_id in claimed_identities.items() if key not in expected})
    from_receipts = _filter_receipt_claims(task, claimed_unknown)
    if from_receipts and requested is None:
        locations = [*locations, *from_receipts]
        reply = inspect_locations(locations)
    elif any(KeyLocation.parse(location).capabilities.holds_key_history for location in from_receipts):
        locations = _expand_identity_files(declared, expected | from_receipts)
        reply = inspect_locations(locations)

    found = dict(zip([location for location in locations if location not in unreachable], reply.results))
    inspected = {location: found.get(location) or _build_uninspected_row(location) for location in locations}
    return {**expected, **from_receipts}, inspected, reply


def _respell(noted: Mapping[str, str], declared: Sequence[str]) -> tuple[location_notes.KeyIdsByLocation, set[str]]:
    """Return the expected key IDs by location as the task reaches it, and the locations that it does not reach."""
    declared_by_noted = {stored: location for location, stored in spellings.match(declared, noted).items()}
    expected = {}
    unreachable = set()
    for stored, key_id in noted.items():
        if stored in declared_by_noted:
            expected[location_notes.normalize(declared_by_noted[stored])] = key_id
            continue
        # If the item with this identity has another note, this one may be that of a second token with the same label.
        is_superseded = KeyLocation.parse(stored).file is None and spellings.choose(stored, declared)
        location = None if is_superseded else spellings.reach_through(stored, declared)
        if location is None:
            unreachable.add(stored)
        expected.setdefault(location or stored, key_id)
    return expected, unreachable


def _drop_claims_of_other_tokens(claimed: Mapping[str, str], expected: Mapping[str, str]) -> dict[str, str]:
    """Return the claims of a host's receipts, except for keys that belong on another token with the same label."""
    locations = {key_id: location for location, key_id in expected.items()}
    remaining = {}
    for location, key_id in claimed.items():
        if key_id not in locations or not spellings.choose(location, [locations[key_id]]):
            remaining[location] = key_id
    return remaining


def _build_uninspected_row(location: str) -> protocol.InspectRow:
    return protocol.InspectRow(
        key=location, exists=True, key_id=None, problem=_NOT_INSPECTED, remedies=[], needs_library=False
    )


def _build_item(location: str, items_by_location: Mapping[str, protocol.KeyItem]) -> protocol.KeyItem:
    """Return the item with which the host inspects a location.

    A successor or predecessor gets its key's passphrase. A URI gets an item's PIN only if it differs in nothing but the
    label, so a URI that only the vault has named cannot send the PIN to another token or library.
    """
    normalized = location_notes.normalize(location)
    if normalized in items_by_location:
        return {**items_by_location[normalized], "key": location}
    inherited = derived_items.find_recovery_options(normalized, items_by_location)
    pin = inherited.get("pin") or _find_pin(location, items_by_location.values())
    return protocol.KeyItem(key=location, passphrase=inherited.get("passphrase"), pin=pin, key_owner=None)


def _find_pin(location: str, items: Iterable[protocol.KeyItem]) -> str | None:
    """Return the PIN of an item whose location differs from this one only in the key's name."""
    wanted = KeyLocation.parse(location)
    for item in items:
        other = KeyLocation.parse(item["key"])
        if item["pin"] and (other.store_identity, other.hints) == (wanted.store_identity, wanted.hints):
            return item["pin"]
    return None


def _expand_identity_files(locations: Iterable[str], expected: Mapping[str, str]) -> list[str]:
    """Return the locations, with each age identity file replaced by the identities that are expected in it."""
    expanded: list[str] = []
    for location in locations:
        expanded += age_locations.select(expected, [location_notes.normalize(location)]) or [location]
    return list(dict.fromkeys(expanded))


def _classify_location(key_id: str | None, row: protocol.InspectRow) -> str:
    """Compare what the host found at a key's path or URI with ``key_id``, the archived key that should be there.

    Return ``unknown`` (no key is expected), ``lost``, ``unreadable``, ``unsupported`` (by the host's library),
    ``other`` (a different key) or ``sound`` (intact).
    """
    if key_id is None:
        return "unknown"
    if not row["exists"]:
        return "lost"
    if row["needs_library"]:
        return "unsupported"
    if row["problem"] or not row["key_id"]:
        return "unreadable"
    if row["key_id"] != key_id:
        return "other"
    return "sound"


def _read_history(vault: Vault, host: str, locations: set[str], declared: Sequence[str]) -> dict[str, list[str]]:
    """Return the IDs of the keys that a host archived from each of these locations, latest first. Reads all records."""
    times_by_location: dict[str, dict[str, str]] = {}
    for revision in records.iterate_all_valid(vault):
        if revision.host != host:
            continue
        location = KeyLocation.parse(location_notes.normalize(revision.place)).locate_key(revision.key_id)
        if KeyLocation.parse(location).file is None:
            location = spellings.choose(location, declared) or location
        if location in locations or age_locations.get_file(location) in locations:
            times_by_location.setdefault(location, {})[revision.key_id] = revision.created

    history = {}
    for location, time_by_key_id in times_by_location.items():
        history[location] = sorted(time_by_key_id, key=time_by_key_id.__getitem__, reverse=True)
    return history


def _describe_location(
    row: protocol.KeyDescription,
    host: str,
    expected: location_notes.KeyIdsByLocation,
    is_of_play: bool,
    no_item: str,
) -> str:
    """Describe for the operator a key location's state, its archived key, and what blocks a recovery to it.

    ``no_item`` is the phrase for a key that the task does not name.
    """
    if row["state"] == "unknown":
        suggestion = suggest(row["key"], expected)
        return (
            f"{row['key']}: the vault has no key that {host} archived from this location{suggestion}; see "
            "key_archive_info"
        )
    if row["first_archived"] is None:
        return f"{row['key']}: key {row['key_id']} was archived, but this vault has no record of it; check keyops_vault"

    archived = f"archived {row['first_archived']}"
    if row["last_archived"] != row["first_archived"]:
        archived += f" (latest revision {row['last_archived']})"
    certified = ", no certificate"
    if row["certificates"]:
        newest = row["certificates"][0]
        certified = f", certificate {newest['subject']} until {newest['not_after']}"
    key = f"key {row['key_id']}, {row['usage']}, {row['algorithm']}, {archived}{certified}"

    if row["state"] == "unreadable" and is_of_play and KeyLocation.parse(row["key"]).file is None:
        return f"{row['key']} was not inspected, because only your own play can open its token. The vault has {key}"
    if row["problem"] == _NOT_INSPECTED:
        return f"{row['key']} was not inspected, because {_NOT_INSPECTED}; add one to check it. The vault has {key}"

    if row["state"] == "unreadable" and is_of_play:  # it may only lack its passphrase here
        return f"{row['key']} is present, and only your own play can check it. The vault has {key}"
    if row["state"] == "unreadable" and not row["named"]:
        return f"{row['key']} {no_item}, and cannot be read ({row['problem']}). The vault has {key}"

    move = _offer_move(row["key"]).text
    texts_by_state = {
        "lost": f"is lost. The vault has {key}",
        "sound": f"is already present and intact: {key}",
        "other": f"holds a different key, which is never overwritten; {move}: {key}",
        "unsupported": f"is present, but cannot be checked: {row['problem']}",
        "unreadable": f"cannot be read ({row['problem']}); {move}: {key}",
    }
    text = f"{row['key']} {texts_by_state[row['state']]}"
    if row["state"] == "lost" and is_of_play:
        text += ". Your own play declares it"
    elif row["state"] == "lost" and not row["named"]:
        text += f". It {no_item}, so it is requested only if you name it in keyops_request_places"
    if row["earlier"]:
        text += f". This host also archived other keys from this location: {', '.join(row['earlier'])}"
    return text


def _offer_move(location: str) -> Remedy:
    return offer("move it away to recover the archived key", "move_file", path=location)


def _is_obstructed(row: protocol.Row) -> bool:
    """Return whether the text of a location advises moving its file away."""
    if row["first_archived"] is None or row["problem"] == _NOT_INSPECTED:
        return False
    return row["state"] == "other" or (row["state"] == "unreadable" and row["named"])


def _describe_archived_key(revisions: Iterable[records.RevisionOrProblem], key_id: str | None) -> protocol.ArchiveFacts:
    """Return a key's owner, usage, algorithm, archive dates and certificates; all are empty without a valid record."""
    valid = records.list_valid(revisions)
    if not valid or key_id is None:
        return {
            "key_owner": None,
            "usage": None,
            "algorithm": None,
            "first_archived": None,
            "last_archived": None,
            "certificates": [],
        }

    certificates = []
    for der in archived_certificates.list_for_key(valid, key_id):
        certificate = certificate_reading.read_tolerantly(der, "")
        certificates.append(describe.describe_subject_and_expiry(certificate))
    latest = valid[-1]
    return {
        "key_owner": latest.key_owner,
        "usage": latest.usage,
        "algorithm": latest.algorithm,
        "first_archived": valid[0].created,
        "last_archived": latest.created,
        "certificates": certificates,
    }


def _find_expected(
    task: ControllerTask[protocol.Options], declared: Collection[str]
) -> location_notes.KeyIdsByLocation:
    """Return the IDs of the archived keys that should be on the host, by path or URI; raise as ``_find_noted`` does."""
    noted = _find_noted(task, declared)
    keystores = [item for item in task.params["keys"] if item.get("format") == key_file_formats.PKCS12]
    hosts = {task.host, task.params["former_host"] or task.host}
    return {**former_copies.find(task.vault, hosts, key_patterns.list_patterns(keystores), noted), **noted}


def _find_noted(task: ControllerTask[protocol.Options], declared: Collection[str]) -> location_notes.KeyIdsByLocation:
    """Return the IDs of the keys that the vault's location notes expect on the host, by path or URI.

    Keys that it archived under a former host name are included. ``declared`` has the key paths and URIs that the task
    lists, which help to infer that name.

    Raises:
        ObjectNotFound: The key archive does not know the host in the option ``former_host``.
        OptionError: Several former hosts match the key owner.
    """
    current = location_notes.find_expected(task.vault, task.host)
    former_host = task.params["former_host"]
    if not former_host:
        if not current and task.params["key_owner"]:
            return _find_expected_by_owner(task, declared)
        return current

    former = location_notes.find_expected(task.vault, former_host)
    if not former:
        known_hosts = _read_owners_by_host(task.vault)
        if former_host not in known_hosts:
            suggestion = suggest(former_host, known_hosts)
            raise ObjectNotFound(f"former_host: the vault has no key archived from {former_host!r}{suggestion}")

    current_ids = set(current.values())
    inherited = {location: key_id for location, key_id in former.items() if key_id not in current_ids}
    return {**inherited, **current}


def _filter_receipt_claims(
    task: ControllerTask[protocol.Options], receipted: Mapping[str, str]
) -> location_notes.KeyIdsByLocation:
    """Return the keys that a host claims to have archived, without those that another inventory host has archived.

    Both the claims (``receipted``) and the result map each key's path or URI to its key ID.
    """
    revisions_by_key = records.read_valid(task.vault, receipted.values())
    other_hosts = set(task.hosts) - {task.host}
    accepted = {}
    for location, key_id in receipted.items():
        archiving_hosts = {revision.host for revision in revisions_by_key[key_id]}
        if other_hosts.isdisjoint(archiving_hosts):
            accepted[location_notes.normalize(location)] = key_id
    return accepted


def _describe_unknown_host(task: ControllerTask[protocol.Options]) -> KeyopsError | None:
    """Return an error that suggests similar names if the vault has no record from the task's host, or else None."""
    owners_by_host = _read_owners_by_host(task.vault)
    if task.host in owners_by_host:
        return None

    known_owners: set[str] = set()
    for owners in owners_by_host.values():
        known_owners.update(owners)
    owner = task.params["key_owner"]
    owner_hint = ""
    if owner is not None and owner != task.host and owner not in known_owners:
        owner_hint = f" or for the owner {owner!r}{suggest(owner, known_owners)}"

    host_hint = suggest(task.host, owners_by_host)
    if not host_hint:
        short_name = task.host.partition(".")[0]
        host_hint = suggest(short_name, owners_by_host)
    correct = offer("If the host was renamed, add -e keyops_former_host=NAME; otherwise check keyops_vault", "correct")
    cause = f"The vault has no key archived from {task.host!r}{host_hint}{owner_hint}"
    return KeyopsError(cause, correct + ". " + _offer_signing_keys(task))


def _offer_signing_keys(task: ControllerTask[protocol.Options]) -> Remedy:
    """Return how to generate the host's signing keys: with the playbook apply, with teams' plays, or with both."""
    declared = task.list_key_locations(task.host) or ()
    managers = key_managers.read(task.vault, task.host, declared)
    plays = _join_commands(manager.offer_play(task.inventory) for manager in managers.list_plays())
    generate = offer("For signing keys, run apply", "run", playbook="apply") + "."
    if not plays.text:
        return generate
    own = "Only your own play generates its signing keys. " + plays
    return generate + " " + own if declared else own


def _find_expected_by_owner(
    task: ControllerTask[protocol.Options], declared: Collection[str]
) -> location_notes.KeyIdsByLocation:
    """Infer a renamed host's former name from the key owner; return the key IDs archived under it, by location.

    The former host must have left the inventory, and must have archived a key from one of the ``declared`` locations.
    """
    owner = task.params["key_owner"]
    owners_by_host = _read_owners_by_host(task.vault)
    if task.host in owners_by_host:
        return {}

    expected_by_host = {}
    for host, owners in owners_by_host.items():
        if owner not in owners or host in task.hosts:
            continue
        expected = location_notes.find_expected(task.vault, host)
        if lost_keys.select_expected_keys(expected, declared).in_task:
            expected_by_host[host] = expected

    matching = sorted(expected_by_host)
    if not matching:
        return {}
    if len(matching) > 1:
        raise OptionError(
            f"former_host: keys of {owner!r} were archived from several hosts ({join_first(matching, 10)}); name the "
            f"one that {task.host} replaces, with -e keyops_former_host=NAME"
        )
    return expected_by_host[matching[0]]


def _read_owners_by_host(vault: Vault) -> dict[str, set[str]]:
    """Return the owners of the keys that each host archived, by host name. Reads all records."""
    owners: dict[str, set[str]] = {}
    for revision in records.iterate_all_valid(vault):
        owners.setdefault(revision.host, set()).add(revision.key_owner)
    return owners
