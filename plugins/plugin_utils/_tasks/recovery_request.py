# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of recovery_request: choose the keys, and store the signed recovery request in the vault.

1. Read the keys' records and freezes. Without ``keys`` or ``disk``, these are all of the owner's archived keys,
   except disk keys.
2. Decide which of them can be requested.
3. Have the host create and sign the request. A destination that violates the policy, or that cannot take its key yet,
   causes only a warning.
4. Compare the returned request with the order, and compute its ID, from which the code is derived.
5. Write the event, the request, and the letters, or the files for agents who cannot reach the vault.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import cast

from ...module_utils._base import messages
from ...module_utils._base.errors import FrozenRefused, KeyopsError, ObjectNotFound, OptionError, RecordMismatch
from ...module_utils._base.formats import canonical, paths
from ...module_utils._base.formats.owners import suggest_similar_name
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.statements.request_statement import RecoveryRequest
from ...module_utils._protocol import recovery_request as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.key_storage import UNKNOWN_FILE
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import disk_requests, layered_approvals, returned_requests, stored_requests
from .._custody.approvals.vault_contents import explain_freeze, report_invalid_records
from .._custody.archive import key_history, short_ids
from .._custody.archive.key_history import KeyHistory, collect_owners
from .._items import key_schema
from .._lifecycle.declaration import declared_keys, own_requests, requested_destinations, unlisted_keys
from .._oversight.status import activity
from .._state.ledger import (
    alarms,
    decisions,
    destroyed_archives,
    freeze_standing,
    location_notes,
    records,
    released_disk_keys,
    standing,
    write_offs,
)
from .._state.ledger.commands import format_owner_option
from .._state.ledger.records import RevisionsByKey
from .._state.log import known_heads, policy_notes
from .._state.vault.contract import Vault
from .._workflows.letters import outbox
from .._workflows.letters.request_letters import RequestLetters

#: How many keys without a valid record are named when all of an owner's keys are requested.
_MAX_LISTED_UNKNOWN_KEYS = 20


@dataclass(frozen=True)
class ArchivedKeys:
    """What the vault stores about the requested keys.

    Attributes:
        revisions: The revisions, by key ID.
        frozen: The reason why a key may not be recovered, by key ID.
    """

    revisions: RevisionsByKey = field(repr=False)
    frozen: Mapping[str, str]


@dataclass(frozen=True)
class _Selection:
    """The keys to request, and their owner.

    Attributes:
        archived: What the vault stores about the keys, if selecting them has already read it.
        omissions: The keys that were left out. They matter only if the request is created.
    """

    items: Sequence[protocol.KeyItem] = field(repr=False)
    key_owner: str
    archived: ArchivedKeys | None = None
    omissions: Sequence[Message] = ()

    @property
    def key_ids(self) -> list[str]:
        """The IDs of the keys."""
        return [item["key_id"] for item in self.items]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Create a recovery request on the owner's host, and store it in the vault."""
    _check_selection(task.params)
    outbox.choose_directory(task.vault, task.params["letters_dir"])  # validates it before anything changes
    selection = _expand_key_ids(task.vault, _select_keys(task))  # 1
    items = selection.items
    key_ids = selection.key_ids

    with task.log.refusals_recorded("request", key_ids):
        host_state = standing.require_in_service(task.vault, task.host)
        archived = _require_recoverable(task.vault, selection)  # 2
        disk_keys = _check_disk_keys(items, archived)

        requested = {key_id: archived.revisions[key_id] for key_id in key_ids}
        post_quantum_pair = layered_approvals.generate_request_key(task.vault, requested)
        algorithms = _list_algorithms(requested, disk_keys)
        declared = _read_declared_items(task)
        keys = _describe_keys(items, requested, disk_keys)
        withheld = _find_withheld(task, keys, declared)
        # A team's play creates the directories and accounts of its keys, and has their options.
        play_ids = {key.destination.key_id for key in withheld if key.manager.is_play}
        keys = [key for key in keys if key.key_id not in play_ids]
        forecast = requested_destinations.predict(keys, task.host, declared)
        relay = protocol.CreateRequest(
            host=task.host,
            post_quantum_key=post_quantum_pair,
            algorithms=algorithms,
            combines_shares=any(map(_needs_several_shares, requested.values())),
            destinations=forecast.to_inspect,
        )
        reply = task.call(protocol.CREATE, relay, keys=items, key_owner=selection.key_owner)  # 3
        request = _verify_returned_request(task, items, selection.key_owner, reply.relay["envelope"])  # 4
        stored_requests.require_unbanned_requester(task.vault, reply.relay["signer_id"], task.params["signing_key"])

    messages.report(*selection.omissions)
    violations = _compare_with_policy(task.policy, items, requested)
    messages.report(*requested_destinations.describe(forecast, reply.relay.get("problems", {})))
    _report_unextractable_keys(items, request)
    disk_requests.report_doubts(task.vault, disk_keys)
    messages.report(*known_heads.list_doubts_of_recovery(task.vault))
    alarm_reasons = alarms.read_with_log(task.vault, key_ids, activity.read_events)
    messages.report(*alarms.describe(alarm_reasons))
    report_invalid_records(archived.revisions[key_id] for key_id in key_ids)
    result = {**reply.raw, **_describe_request(request, selection.key_owner, disk_keys)}
    if declared is not None and not any(item["key"] for item in items) and len(forecast.locations) < len(keys):
        result["_needs_directory"] = True  # the role then adds one to the command that it prints
    elif withheld:
        request_id = request.compute_id() if request else "REQUEST_ID"
        result["_earlier_steps"] = [
            step.text for step in unlisted_keys.list_remedies(withheld, task.inventory, request_id)
        ]
        result["_omits_recover"] = len(withheld) == len(items) or any(key.needs_edit for key in withheld)

    if request is not None and not task.check_mode:  # 5
        envelope = reply.relay["envelope"]
        stored_requests.require_eligible_requester(task.vault, canonical.decode_base64(envelope), host_state)
        if disk_keys:
            _note_disk_request(task.vault, disk_keys, request)
        result = _store_request(task, key_ids, envelope, result, violations)
    return _write_letters(task, result, alarm_reasons)


def _select_keys(task: ControllerTask[protocol.Options]) -> _Selection:
    """Return the key of the option ``disk``, the keys of the option ``keys``, or else the owner's keys."""
    key_owner = task.params["key_owner"] or ""
    if task.params["disk"] is not None:
        with task.log.refusals_recorded("request", []):
            disk_key, omissions = disk_requests.select(task.vault, task.params["disk"])
        item = _build_item(disk_key.key_id, task.params["destination"])
        return _Selection([item], key_owner or disk_key.key_owner, omissions=omissions)
    if task.params["keys"] is not None:
        return _Selection(task.params["keys"], key_history.resolve_owner(task.vault, key_owner).name)

    with task.log.refusals_recorded("request", []):
        history = _omit_requested_owners(task, key_history.read(task.vault, key_owner))
        archived, key_ids, omissions = _select_owner_keys(task.vault, history, task.params["email"])
    return _Selection([_build_item(key_id, None) for key_id in key_ids], history.owner.name, archived, omissions)


def _omit_requested_owners(task: ControllerTask[protocol.Options], history: KeyHistory) -> KeyHistory:
    """Leave out the other owners whose keys this run requests too, or that were requested for the same reason."""
    if not history.revisions or not (history.former or history.uncovered_ids):
        return history
    requested_ids = stored_requests.find_requested_keys(task.vault, task.params["reason"])
    return history.omit_requested(task.params.get("_requested_owners") or (), requested_ids)


def _build_item(key_id: str, destination: str | None) -> protocol.KeyItem:
    """Return an item of ``keys`` for a key that the task does not list."""
    return protocol.KeyItem(key_id=key_id, key=destination, pin=None, extractable=False, through_memory=False)


def _expand_key_ids(vault: Vault, selection: _Selection) -> _Selection:
    """Return the selection with full key IDs; raise OptionError if it is empty."""
    if not selection.items:
        raise OptionError("keys: there is nothing to request; the vault has no matching archived key")
    items: list[protocol.KeyItem] = [
        {**item, "key_id": short_ids.expand_key_id(vault, item["key_id"], "key_id")} for item in selection.items
    ]
    return replace(selection, items=items)


def _require_recoverable(vault: Vault, selection: _Selection) -> ArchivedKeys:
    """Return what the vault stores about the keys; raise if one is unknown, frozen, another owner's or destroyed."""
    key_ids = selection.key_ids
    archived = selection.archived
    if archived is None:
        archived = _read_archived_keys(vault, key_ids, records.read_revisions(vault, key_ids))
    unfrozen = {key_id: archived.revisions[key_id] for key_id in key_ids if key_id not in archived.frozen}
    records.require_known(vault, unfrozen, "keys")
    require_archived(key_ids, selection.key_owner, archived)
    destroyed_archives.require_none(_find_destroyed(vault, key_ids))
    return archived


def _list_algorithms(requested: RevisionsByKey, disk_keys: Iterable[disk_requests.DiskKey]) -> dict[str, str]:
    """Return, by key ID, the algorithms that the host must support."""
    algorithms = {key_id: records.list_valid(revisions)[0].algorithm for key_id, revisions in requested.items()}
    for disk_key in disk_keys:  # any host can recover one, even if FIPS mode refuses its curve
        algorithms.pop(disk_key.key_id, None)
    return algorithms


def _needs_several_shares(revisions: Iterable[records.RevisionOrProblem]) -> bool:
    """Return whether no single agent can release a key."""
    return all(group.threshold > 1 for revision in records.list_valid(revisions) for group in revision.groups)


def _read_declared_items(task: ControllerTask[protocol.Options]) -> own_requests.Items | None:
    """Return the items that the role would recover keys with, or None. No item blocks a request."""
    if task.params.get("_listed_keys") is None:
        return None
    try:
        declared = task.list_declared_keys(key_schema.OPTIONS)
        items = declared_keys.select(declared, "key_recovery", task.read_default_issuer(), False)
    except KeyopsError as error:
        cause = f"the destinations were checked without the options of their items: {error.cause}"
        messages.report(Message("items-unreadable-in-recovery", cause, error.remedy))
        return None
    return own_requests.Items([*items, *(item.options for item in declared if item.pattern)])


def _describe_keys(
    items: Iterable[protocol.KeyItem], requested: RevisionsByKey, disk_keys: Iterable[disk_requests.DiskKey]
) -> list[requested_destinations.RequestedKey]:
    """Return each requested key with its destination and its archive record."""
    disk_keys_by_id = {key.key_id: key for key in disk_keys}
    keys = []
    for item in items:
        key_id = item["key_id"]
        revisions = records.list_valid(requested[key_id])
        keys.append(requested_destinations.RequestedKey(key_id, item["key"], revisions, disk_keys_by_id.get(key_id)))
    return keys


def _describe_request(
    request: RecoveryRequest | None, key_owner: str, disk_keys: Iterable[disk_requests.DiskKey]
) -> TaskResult:
    """Return the return values that describe a request. It is None if check mode only predicts it."""
    return {
        "request_id": request.compute_id() if request else None,
        "expires": request.expires if request else None,
        "results": [protocol.Row(key_id=key_id) for key_id in request.key_ids] if request else [],
        "key_owner": key_owner,
        "volumes": [key.description for key in disk_keys],
    }


def _verify_returned_request(
    task: ControllerTask[protocol.Options], items: Iterable[protocol.KeyItem], key_owner: str, envelope: str
) -> RecoveryRequest | None:
    """Return the host's recovery request if it is the ordered one, or None if check mode only predicts it."""
    if task.check_mode and not envelope:
        return None
    destinations = {item["key_id"]: item["key"] or "" for item in items}
    order = returned_requests.Order(task.host, key_owner, task.params["reason"], destinations)
    return returned_requests.verify(envelope, order)


def _write_letters(
    task: ControllerTask[protocol.Options], result: TaskResult, alarm_reasons: Mapping[str, str]
) -> TaskResult:
    """Write the letters of a stored request if the task asks for them, and return the updated task result."""
    request_id = cast(protocol.ReturnValues, result)["request_id"]
    if not task.params["letters"] or not request_id:
        return result
    if task.check_mode and not task.vault.exists([paths.recovery_request(request_id)]):
        return {**result, "changed": True}

    letters = RequestLetters.open(task.vault, request_id, task.params["letters_dir"], task.check_mode)
    dispatch = letters.write(alarm_reasons)
    changed = result["changed"] or dispatch.changed
    return {**result, "changed": changed, "letter_lines": dispatch.lines}


def _report_unextractable_keys(items: Sequence[protocol.KeyItem], request: RecoveryRequest | None) -> None:
    """Report each key that its destination would never release again."""
    for item in items:
        key_id = item["key_id"]
        destination = item["key"] or ""
        is_imported = request.is_for_import(key_id) if request else item.get("through_memory")
        if is_imported:
            continue  # it is never extractable
        if KeyLocation.parse(destination).capabilities.wraps_keys and not item["extractable"]:
            cause = (
                f"{destination}: once recovered, the key {key_id[:16]}... cannot be archived to a new group, nor "
                "rotated on a token that copies objects, such as SoftHSM2"
            )
            place = destination.partition("?")[0]
            messages.report(Message("recovered-key-unextractable", cause, place=place, key_id=key_id))


def _find_withheld(
    task: ControllerTask[protocol.Options],
    keys: Sequence[requested_destinations.RequestedKey],
    declared: own_requests.Items | None,
) -> list[unlisted_keys.Withheld]:
    """Return the keys that the playbook recover would withhold. A disk key needs no item."""
    listed = task.params.get("_listed_keys")
    if listed is None:
        return []
    expected = {} if all(key.location for key in keys) else location_notes.find_expected(task.vault, task.host)
    locations = {key_id: location for location, key_id in expected.items()}
    destinations = []
    for key in keys:
        location = key.location or locations.get(key.key_id)
        if location and not key.disk_key:
            is_stated = declared is None or not declared.lacks_passphrase(location)
            destinations.append(unlisted_keys.Destination(key.key_id, location, key.revisions, is_stated))
    coverage = unlisted_keys.list_coverage(listed, task.params.get("_listed_patterns"))
    return unlisted_keys.find_withheld(task.vault, task.host, coverage, task.hosts, destinations)


def _compare_with_policy(
    policy: object, items: Iterable[protocol.KeyItem], revisions: RevisionsByKey
) -> Mapping[str, Sequence[str]]:
    """Report the violations of the destinations, and return them by key ID. Files have no attributes yet."""
    if policy is None:
        return {}
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from .._policy import recovery_policy

    disk_keys = disk_requests.find_disk_keys(revisions)
    destinations = []
    for item in items:
        key_id = item["key_id"]
        if key_id not in disk_keys:
            usage = records.list_valid(revisions[key_id])[-1].usage
            location = item["key"] or ""
            through_memory = bool(item.get("through_memory"))
            destinations.append(recovery_policy.Destination(key_id, usage, location, UNKNOWN_FILE, through_memory))
    outcome = recovery_policy.check_destinations(policy, destinations)
    messages.report(*outcome.messages)
    return outcome.violations


def _check_selection(params: protocol.Options) -> None:
    """Raise OptionError unless the options select keys in exactly one way."""
    if params["keys"] is not None and params["email"]:
        remedy = offer("give one or the other", "correct")
        raise OptionError("email: it selects among all keys of the owner, and keys names them", remedy)

    if params["disk"] is None:
        if params["destination"] is not None:
            remedy = offer("set keyops_request_disk, or use keyops_request_keys for other keys", "correct")
            raise OptionError("destination: it applies only to a disk key", remedy)
        if params["key_owner"] is None:
            raise OptionError("key_owner: is required unless disk is set", offer("name the owner", "correct"))
    elif params["keys"] is not None or params["email"]:
        raise OptionError("disk: it cannot be combined with keys or email", offer("give only one", "correct"))
    elif not (params["destination"] or "").startswith("/"):
        remedy = offer("set keyops_request_destination to an absolute path, such as /run/disk.key", "correct")
        raise OptionError("destination: a disk key is recovered only to a file that you name", remedy)


def _check_disk_keys(items: Iterable[protocol.KeyItem], archived: ArchivedKeys) -> list[disk_requests.DiskKey]:
    """Return the requested disk keys; raise OptionError if one has no file as its destination."""
    disk_keys = disk_requests.find_disk_keys(archived.revisions)
    for item in items:
        if item["key_id"] in disk_keys:
            disk_requests.require_file(disk_keys[item["key_id"]], item["key"])
    return list(disk_keys.values())


def _note_disk_request(vault: Vault, disk_keys: Iterable[disk_requests.DiskKey], request: RecoveryRequest) -> None:
    """Note a request for the rotation of its disk keys, before any agent can approve it."""
    note = released_disk_keys.RequestNote(request.compute_id(), request.expires)
    released_disk_keys.add_note(vault, [key.key_id for key in disk_keys], note)


def _omit_disk_keys(key_owner: str, history: KeyHistory) -> tuple[KeyHistory, list[Message]]:
    """Return an owner's history without disk keys, and messages that name their volumes."""
    disk_keys = disk_requests.find_disk_keys(history.revisions)
    omissions = disk_requests.describe_omitted(disk_keys.values())
    others = {key_id: series for key_id, series in history.revisions.items() if key_id not in disk_keys}
    if disk_keys and not others:
        text = ". ".join(f"{omission.cause}. {omission.remedy.text}" for omission in omissions)
        raise ObjectNotFound(f"key_owner: {key_owner!r} has only disk keys", offer(text, "correct"))
    return replace(history, revisions=others), omissions


def _select_owner_keys(
    vault: Vault, history: KeyHistory, email: str | None
) -> tuple[ArchivedKeys, list[str], list[Message]]:
    """Select the archived keys to recover when the task names only their owner, and possibly an address.

    Returns:
        What the vault stores about the owner's keys, the IDs of those to request, and a message for each other key.
    """
    key_owner = history.owner.name
    if email:
        history = history.select_by_address(key_owner, email)
    history, omitted_disks = _omit_disk_keys(key_owner, history)
    archived = _read_archived_keys(vault, history.revisions, history.revisions)
    destroyed = _find_destroyed(vault, history.revisions)
    key_ids, omissions = choose_keys(key_owner, history, archived.frozen, destroyed)
    omissions += [*omitted_disks, *history.list_unrequested()]

    valid = {key_id: records.list_valid(history.revisions[key_id]) for key_id in key_ids}
    written_off = write_offs.read(vault, valid)
    # If all keys are written off, request them anyway: the requester may know of agents that the operator did not.
    if len(written_off) < len(key_ids):
        key_ids = [key_id for key_id in key_ids if key_id not in written_off]
        for key_id, reason in written_off.items():
            cause = f"key {key_id} is written off ({reason}), and is requested only by its key ID"
            omissions.append(Message("written-off-key-not-requested", cause, key_id=key_id))
    return archived, key_ids, omissions


def _find_destroyed(vault: Vault, key_ids: Iterable[str]) -> frozenset[str]:
    """Return the IDs of the destroyed keys, even if their destruction is unfinished or a restored backup undid it."""
    marked = destroyed_archives.find_marked(vault, key_ids)
    return destroyed_archives.find(vault, marked).union(decisions.find_approved_for_destruction(vault, marked))


def _read_archived_keys(vault: Vault, key_ids: Iterable[str], revisions: RevisionsByKey) -> ArchivedKeys:
    """Return the keys' archive records, together with the reason for each key whose recovery is blocked."""
    reasons = {}
    for key_id, freeze in freeze_standing.find_frozen(vault, key_ids, revisions).items():
        reason = explain_freeze(freeze)
        if reason:
            reasons[key_id] = reason
    return ArchivedKeys(revisions, reasons)


def choose_keys(
    key_owner: str, history: KeyHistory, frozen: Mapping[str, str], destroyed: Collection[str] = ()
) -> tuple[list[str], list[Message]]:
    """Return the IDs of an owner's recoverable keys, and messages about keys that are left out or have no known owner.

    ``history`` has the owner's archive records. ``frozen`` has, by key ID, the reason why a key's recovery is blocked.

    Raises:
        ObjectNotFound: The owner has no archived key.
        FrozenRefused: All of the owner's keys are frozen or destroyed.
    """
    if not history.revisions:
        raise history.explain_unknown_owner(key_owner)

    omissions = []
    for key_id in sorted(frozen):
        cause = f"key {key_id} is frozen and was not requested: {frozen[key_id]}"
        remedy = "Have " + freeze_standing.offer_unfreezing(key_id)
        omissions.append(Message("frozen-key-not-requested", cause, remedy, key_id=key_id))
    for key_id in sorted(destroyed):
        cause = f"key {key_id} was destroyed by a decision of its agents"
        omissions.append(Message("destroyed-key-not-requested", cause, key_id=key_id))
    for key_id in history.unknown[:_MAX_LISTED_UNKNOWN_KEYS]:
        cause = f"key {key_id} has no valid record, so its owner is unknown"
        omissions.append(Message("key-of-unknown-owner", cause, key_id=key_id))
    unlisted_count = len(history.unknown) - _MAX_LISTED_UNKNOWN_KEYS
    if unlisted_count > 0:
        omissions.append(Message("key-of-unknown-owner", f"{unlisted_count} more keys have no valid record"))

    chosen = [key_id for key_id in history.revisions if key_id not in frozen and key_id not in destroyed]
    if not chosen:
        raise FrozenRefused("; ".join(omission.format() for omission in omissions))
    return chosen, omissions


def require_archived(key_ids: Iterable[str], key_owner: str, archived: ArchivedKeys) -> None:
    """Check that each key is archived for this owner, and that none is frozen (blocked from recovery).

    Raises:
        FrozenRefused, ObjectNotFound, RecordMismatch: A key is frozen, has no record, or has another owner.
    """
    key_ids = list(key_ids)
    for key_id in key_ids:
        if key_id in archived.frozen:
            omit = offer("Request the other keys without it", "correct")
            unfreeze = freeze_standing.offer_unfreezing(key_id)
            raise FrozenRefused(f"key {key_id} is frozen: {archived.frozen[key_id]}", omit + ", or have " + unfreeze)

    for key_id in key_ids:
        owners = collect_owners(archived.revisions[key_id])
        if not owners:
            remedy = offer("look it up with key_archive_info", "correct")
            raise ObjectNotFound(f"the vault has no record of key {key_id}", remedy)
        if key_owner not in owners:
            options = " or ".join(format_owner_option(owner) for owner in sorted(owners))
            remedy = offer(f"Request it with {options}", "correct")
            raise RecordMismatch(
                f"key {key_id} is archived for {', '.join(sorted(owners))!r}, not for {key_owner!r}"
                f"{suggest_similar_name(key_owner, owners)}",
                remedy + ", or set keyops_former_host if the host was renamed",
            )


def _store_request(
    task: ControllerTask[protocol.Options],
    key_ids: list[str],
    envelope: str,
    result: TaskResult,
    violations: Mapping[str, Sequence[str]],
) -> TaskResult:
    """Log and store a host's request to recover archived keys, if it is new; return the updated task result.

    ``envelope`` is the signed request in base64. The event records the policy's ``violations``, by key ID.
    """
    request_id = cast(protocol.ReturnValues, result)["request_id"]
    path = paths.recovery_request(request_id)
    # This is checked on every run, because an earlier one may have been interrupted after the host's step.
    if not task.vault.exists([path]):
        # The event comes first: an interruption leaves one event too many, never a request without its event.
        event_keys = [(key_id, policy_notes.append("", violations.get(key_id, ()))) for key_id in key_ids]
        detail = f"request {request_id}: {task.params['reason']}"
        task.log.write("request", "success", event_keys, detail, new_keys=True)
        task.vault.create({path: canonical.decode_base64(envelope)})
        result = {**result, "changed": True}
    return result
