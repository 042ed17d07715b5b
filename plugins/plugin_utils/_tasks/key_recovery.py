# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_recovery: relay sealed keys and approvals from the vault to the owner's host.

The host does not rely on any check here. It verifies what it receives, because the controller and the vault may be
compromised.
"""

from __future__ import annotations

import contextlib
import os
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import KeyopsError, OptionError, QuorumNotReached
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.record import Record
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import COLLECT_REPLIES, Remedy
from ...module_utils._lifecycle.certification import certificate_files
from ...module_utils._lifecycle.recovery import recovered_certificates
from ...module_utils._lifecycle.recovery.recovered_chains import describe_unreadable_source
from ...module_utils._protocol import data_recovery
from ...module_utils._protocol import key_recovery as protocol
from ...module_utils._protocol.approvals import LAYER_KEY, LayerKeyRequest, RelayedKey
from ...module_utils._protocol.common import ErrorRow, FileForm, LogHead, Presealing, TaskResult
from ...module_utils._protocol.key_storage import UNKNOWN_FILE, KeyFileFacts
from .._ansible import controller_paths
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, HostReply
from .._certificates import observed_certificates
from .._custody.approvals import (
    approval_files,
    approving_agents,
    disk_requests,
    layered_approvals,
    other_owners,
    recovery_destinations,
    stored_requests,
    vault_contents,
)
from .._custody.approvals.vault_contents import VaultContents
from .._custody.archive import age_identities, presealing, recovered_locations, short_ids
from .._lifecycle.declaration import unlisted_keys
from .._oversight.status import activity
from .._state.ledger import delivered_certificates, records, released_disk_keys, standing
from .._state.ledger.entries import file_form_notes, observed_keys
from .._state.ledger.history_requests import Needed
from .._state.log import event_log, known_heads, policy_notes
from .._state.vault.predicted import PredictedVault
from .._workflows.letters import request_letters
from .._workflows.letters.request_letters import RequestLetters

#: The options of either module that recovers keys.
#: The members of a ``UsedKeyRow``, which name the quorum that released a key.
_QUORUM_MEMBERS = ("key_id", "record", "group", "agents", "agent_ids")
_Reply = HostReply[protocol.RecoverReply, protocol.Row]


@dataclass(frozen=True)
class _RequestedKeys:
    """The keys that a task recovers, and what the vault has for them.

    Attributes:
        disk_keys: The disk keys among them, by key ID.
        invalid: By key ID, why a key is withheld, or cannot be written with the options of its item.
    """

    request_id: str
    items: Sequence[protocol.KeyItem] = field(repr=False)
    head: LogHead
    contents: VaultContents = field(repr=False)
    disk_keys: Mapping[str, disk_requests.DiskKey]
    invalid: Mapping[str, ErrorRow]

    @property
    def disk_items(self) -> list[protocol.KeyItem]:
        """The items of the disk keys."""
        return [item for item in self.items if item["key_id"] in self.disk_keys]

    @property
    def other_items(self) -> list[protocol.KeyItem]:
        """The valid items of the keys that are no disk keys."""
        excluded = {*self.disk_keys, *self.invalid}
        return [item for item in self.items if item["key_id"] not in excluded]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Recover the approved keys on the owner's host, log the recovery, and close the recovery request.

    1. Store the approvals that have arrived, and read the keys' records, sealed keys and approvals.
    2. Relay them to the host, which decrypts and writes the keys. A violation of the policy causes only a warning.
    3. Write the event, and then have the host close the request.
    4. Record the keys' locations and certificates, and withdraw the letters of a complete request.
    5. Fail if the host has refused a key, or if a key is withheld (_lifecycle/declaration/unlisted_keys.py).
    """
    task, request_id = expand_request_id(task, task.params["request_id"])
    items = _build_items(task, request_id)
    key_ids = [item["key_id"] for item in items]
    task, file_problems = import_approvals(task, request_id)  # 1

    with task.log.refusals_recorded("recover", key_ids), explain_missing_approvals(task, request_id, file_problems):
        keys = _read_requested_keys(task, request_id, items)
        relay = _build_relay(task, keys)  # 2
        with other_owners.suggest_on_failure(task.vault, request_id, keys.contents.revisions):
            reply = task.call(protocol.RECOVER, relay, keys=keys.items)
        violated_rules = _compare_with_policy(task.policy, keys.other_items, reply, keys.contents)
        event_keys = [] if task.check_mode else _list_event_keys(reply.results, reply.relay["unclosed"], keys.contents)
    if event_keys:
        _log_recovery(task, request_id, event_keys, violated_rules)  # 3
        _close_request(task, keys, reply)

    _report_doubts(task, keys, reply)
    if not task.check_mode:
        _record_keys(task, keys.other_items, reply, relay.get("declared", []))  # 4
    if event_keys and task.params["letters"] and _is_complete(task, request_id, reply.results):
        withdraw_letters(task, request_id)
    messages.report(*file_problems, *known_heads.list_doubts_of_recovery(task.vault))
    result = reply.raw

    with (
        explain_missing_approvals(task, request_id, file_problems),
        other_owners.suggest_on_failure(task.vault, request_id, keys.contents.revisions),
    ):
        _require_all_recovered(task, reply.results, result)  # 5
    return {**result, "next_steps": [] if task.check_mode else _list_next_steps(keys)}


def _read_requested_keys(
    task: ControllerTask[protocol.Options], request_id: str, items: Sequence[protocol.KeyItem]
) -> _RequestedKeys:
    """Read what the vault has for the keys, and set their ``format``; raise OptionError if all items are invalid."""
    head = event_log.read_head(task.vault)
    contents = vault_contents.read(task.vault, request_id, [item["key_id"] for item in items], for_agent=None)
    disk_keys = disk_requests.find_disk_keys(contents.revisions)
    withheld = _find_withheld(task, [item for item in items if item["key_id"] not in disk_keys], contents)
    if withheld:  # another playbook may have recovered its keys of this request
        recovered_ids = activity.find_recovered(task.vault, request_id)
        done_ids = recovered_ids.intersection(key.destination.key_id for key in withheld)
        items = [item for item in items if item["key_id"] not in done_ids]
        withheld = [key for key in withheld if key.destination.key_id not in done_ids]
    refusals = unlisted_keys.explain(withheld, task.inventory, request_id)
    invalid = {key_id: error.build_row() for key_id, error in refusals.items()}
    for item in items:
        key_id = item["key_id"]
        if key_id in invalid:
            continue
        try:
            recovery_destinations.prepare(item, records.list_valid(contents.revisions[key_id]), disk_keys.get(key_id))
        except OptionError as error:
            invalid[key_id] = error.build_row()
    if invalid and len(invalid) == len(items):
        raise OptionError(*_join_rows(invalid.values()))
    log_head = LogHead(number=head.number, digest=head.digest)
    return _RequestedKeys(request_id, items, log_head, contents, disk_keys, invalid)


def _find_withheld(
    task: ControllerTask[protocol.Options], items: Sequence[protocol.KeyItem], contents: VaultContents
) -> list[unlisted_keys.Withheld]:
    """Return the keys that a role must not write. None is withheld if the operator has given the destinations."""
    listed = task.params.get("_listed_keys")
    if listed is None:
        return []
    stated = {item["key"] for item in items if item["passphrase"] is not None}.union(task.unencrypted_keys)
    destinations = []
    for item in items:
        revisions = records.list_valid(contents.revisions[item["key_id"]])
        destinations.append(unlisted_keys.Destination(item["key_id"], item["key"], revisions, item["key"] in stated))
    declared = unlisted_keys.list_coverage(listed, task.params.get("_listed_patterns"))
    return unlisted_keys.find_withheld(task.vault, task.host, declared, task.hosts, destinations)


def _join_rows(errors: Collection[ErrorRow]) -> tuple[str, Remedy]:
    """Return the distinct messages of these errors, and their steps. The keys of one store may have the same."""
    text = remedies.join_failures(list(dict.fromkeys(str(error["message"]) for error in errors)))
    return text, Remedy(steps=tuple(remedies.list_steps(map(remedies.read, errors))))


def _build_relay(task: ControllerTask[protocol.Options], keys: _RequestedKeys) -> protocol.RecoverRequest:
    """Return all that the host needs to recover the keys, and report the optional parts that are missing."""
    items = keys.other_items
    relayed_keys = remove_post_quantum_layers(task, keys.contents.keys)
    in_use = _list_identities_in_use(task, items, keys.contents)
    relay = protocol.RecoverRequest(head=keys.head, keys=relayed_keys, in_use=in_use, disk_key_ids=list(keys.disk_keys))
    if keys.invalid:
        relay["invalid"] = dict(keys.invalid)
    certified = _list_keys_to_complete(items, keys.contents)
    if certified:
        relay["chain_sources"] = _list_chain_sources(task)
        relay["ca_certificates"] = _read_ca_certificates(task, certified)
    declared = _list_declared_locations(task)
    if declared:
        relay["declared"] = declared
    identities = [item for item in items if item["format"] == "age"]
    relay["predecessors"] = age_identities.find_predecessors(task.vault, task.host, identities)
    forms = _read_file_forms(task, items, keys.contents)
    if forms:
        relay["forms"] = forms
    sealing = _plan_presealing(task, items, keys.contents)
    if sealing:
        relay["presealing"] = sealing
    if task.policy is not None:
        relay["describe_files"] = True
    return relay


def _read_file_forms(
    task: ControllerTask[protocol.Options], items: Sequence[protocol.KeyItem], contents: VaultContents
) -> dict[str, FileForm]:
    """Return how each key's file was encoded on this host, or else on the host that has archived the key last."""
    hosts_by_key = {}
    for item in items:
        if KeyLocation.of_item(item).file:
            latest = records.list_valid(contents.revisions[item["key_id"]])[-1:]
            hosts_by_key[item["key_id"]] = [task.host, *(revision.host for revision in latest)]
    return file_form_notes.read(task.vault, hosts_by_key)


def _close_request(task: ControllerTask[protocol.Options], keys: _RequestedKeys, reply: _Reply) -> None:
    """Note the recovered disk keys for their rotation, and have the host record the recovered keys in its request."""
    recovered_disk_ids = keys.disk_keys.keys() & reply.relay["unclosed"]
    released_disk_keys.add_note(task.vault, recovered_disk_ids, released_disk_keys.RequestNote(keys.request_id))
    refused_ids = [row["key_id"] for row in reply.results if row.get("refusal")]
    relay = protocol.CloseRequest(disk_key_ids=list(keys.disk_keys), refused_ids=refused_ids)
    # The ephemeral key is removed last. After an interruption the request stays pending, and the next run logs it.
    task.call(protocol.CLOSE, relay, keys=keys.items)


def _report_doubts(task: ControllerTask[protocol.Options], keys: _RequestedKeys, reply: _Reply) -> None:
    """Report a quorum of former agents, banned keys, disk keys that may not unlock, and invalid records."""
    approving_agents.report_former_quorum(task.vault, reply.results, keys.contents)
    for key_id in sorted(standing.find_banned(task.vault, [item["key_id"] for item in keys.items])):
        cause = f"key {key_id[:16]}... is banned as compromised"
        messages.report(Message("banned-key-recovered", cause, key_id=key_id))
    disk_requests.report_doubts(task.vault, list(keys.disk_keys.values()))
    vault_contents.report_invalid_records(keys.contents.revisions.values())


def _record_keys(
    task: ControllerTask[protocol.Options], items: Sequence[protocol.KeyItem], reply: _Reply, declared: list[str]
) -> None:
    """Record in the vault where the host has these keys now, and with which certificates."""
    recovered_locations.record_moves(task.vault, task.host, _locate_present(items, reply.results), declared)
    observed_keys.record_recovered(task.vault, task.host, _list_installed(items, reply))


def _list_next_steps(keys: _RequestedKeys) -> list[str]:
    """Return what the operator does with each recovered disk key."""
    return [disk_requests.describe_next_steps(keys.disk_keys[item["key_id"]], item["key"]) for item in keys.disk_items]


def _list_declared_locations(task: ControllerTask[protocol.Options]) -> list[str]:
    """Return where the inventory declares the host's keys. An invalid item blocks no recovery."""
    if task.explain_unreadable_lists():  # a key's earlier location may still be declared
        return []
    try:
        return [item.key for item in task.list_declared_keys(())]
    except KeyopsError as error:
        cause = f"a key at a new location may not be expected there until it is archived: {error.cause}"
        messages.report(Message("items-unreadable-in-recovery", cause, error.remedy))
        return []


def _locate_present(items: Sequence[protocol.KeyItem], rows: Sequence[protocol.Row]) -> dict[str, str]:
    """Return, by key ID, the location of each of these keys that the host has now."""
    present_ids = {row.get("key_id") for row in rows if not row.get("refusal")}
    present = [item for item in items if item["key_id"] in present_ids]
    return {item["key_id"]: KeyLocation.of_item(item).locate_key(item["key_id"]) for item in present}


def _plan_presealing(
    task: ControllerTask[protocol.Options], items: Sequence[protocol.KeyItem], contents: VaultContents
) -> Presealing | None:
    """Return how to seal the imported keys that need other groups. Invalid groups block no recovery."""
    groups = task.params["recovery_groups"]
    if not groups:
        return None
    try:
        request = stored_requests.read_verified(task.vault, task.params["request_id"])
        owners = {}
        for item in items:
            revisions = records.list_valid(contents.revisions[item["key_id"]])
            is_imported = request.is_for_import(item["key_id"])
            if is_imported and revisions and presealing.has_other_groups(revisions, task.host, groups):
                owners[item["key"]] = request.key_owner
        return presealing.build(groups, owners)
    except KeyopsError as error:
        cause = f"no key is sealed to the current groups: {error.cause}"
        messages.report(Message("recovered-keys-not-sealed", cause, error.remedy))
        return None


def _list_keys_to_complete(items: Sequence[protocol.KeyItem], contents: VaultContents) -> dict[str, list[Record]]:
    """Return, by key ID, the records of the keys whose archived certificates may be written with a chain."""
    key_ids = [item["key_id"] for item in items if recovered_certificates.needs_chain(item)]
    revisions = {key_id: list(records.list_valid(contents.revisions[key_id])) for key_id in key_ids}
    return {key_id: valid for key_id, valid in revisions.items() if any(record.certificates for record in valid)}


def _read_ca_certificates(task: ControllerTask[protocol.Options], revisions: Mapping[str, list[Record]]) -> list[str]:
    """Return the vault's chains for these keys in base64. A refused read blocks no recovery."""
    try:
        return [canonical.encode_base64(der) for der in delivered_certificates.list_cas(task.vault, revisions)]
    except task.vault.tolerated_refusal as error:
        messages.report(describe_unreadable_source(error))
        return []


def _list_chain_sources(task: ControllerTask[protocol.Options]) -> protocol.ChainSources:
    """Return the certificates of the host's issuers, and its own certificate files. A problem is only a warning."""
    sources = protocol.ChainSources(texts=[], paths=[])
    if task.find_chain_files is None:
        return sources
    try:
        files = task.find_chain_files()
    except KeyopsError as error:
        messages.report(describe_unreadable_source(error))
        return sources

    sources["paths"] = list(dict.fromkeys(files.on_host))
    for path in dict.fromkeys(files.on_controller):
        try:
            file = certificate_files.read(controller_paths.resolve_near_playbook(path, task.playbook_dir))
        except KeyopsError as error:
            messages.report(describe_unreadable_source(error, path))
            continue
        if file:
            sources["texts"].append(file.text)
    return sources


def _is_complete(task: ControllerTask[protocol.Options], request_id: str, rows: Sequence[protocol.Row]) -> bool:
    """Return whether this run, or an earlier one, has recovered each key of the recovery request."""
    present_ids = {row.get("key_id") for row in rows if not row.get("refusal")}
    absent_ids = set(stored_requests.read_verified(task.vault, request_id).key_ids) - present_ids
    return not absent_ids or absent_ids <= activity.find_recovered(task.vault, request_id)


def _list_installed(items: Sequence[protocol.KeyItem], reply: _Reply) -> dict[str, observed_keys.Certificate | None]:
    """Return, by location, the certificate that the host has for each recovered key, or None."""
    texts = reply.relay.get("installed", {})
    present_ids = {row.get("key_id") for row in reply.results if not row.get("refusal")}
    installed = {}
    for item in items:
        key_id = item["key_id"]
        if key_id in present_ids:
            installed[item["key"]] = (
                observed_certificates.read_certificate(texts[key_id], key_id) if key_id in texts else None
            )
    return installed


def _log_recovery(
    task: ControllerTask[protocol.Options],
    request_id: str,
    event_keys: Sequence[tuple[str, str]],
    violated_rules: Mapping[str, Sequence[str]],
) -> None:
    """Write one event for the keys that violate the same rules. A key's own detail is too short to hold them."""
    keys_by_detail: dict[str, list[tuple[str, str]]] = {}
    for key_id, quorum in event_keys:
        detail = policy_notes.append(f"request {request_id}", violated_rules.get(key_id, ()))
        keys_by_detail.setdefault(detail, []).append((key_id, quorum))
    for detail, keys in keys_by_detail.items():
        task.log.write("recover", "success", keys, detail)


def _compare_with_policy(
    policy: object,
    items: Sequence[protocol.KeyItem],
    reply: _Reply,
    contents: VaultContents,
) -> Mapping[str, Sequence[str]]:
    """Report the violations of those of these keys that are recovered, and return the rules by key ID."""
    if policy is None:
        return {}
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from .._policy import key_storage, recovery_policy

    refused = {row.get("key_id") for row in reply.results if row.get("refusal")}
    files = reply.relay.get("files", {})
    destinations = []
    for item in items:
        key_id = item["key_id"]
        revisions = records.list_valid(contents.revisions[key_id])
        if key_id in refused or not revisions:
            continue
        file = files.get(key_id, UNKNOWN_FILE)
        key_storage.check_reported(file)
        file = _complete_file_facts(file, item)
        through_memory = key_id in reply.relay.get("imported", ())
        destinations.append(recovery_policy.Destination(key_id, revisions[-1].usage, item["key"], file, through_memory))
    outcome = recovery_policy.check_destinations(policy, destinations)
    messages.report(*outcome.messages)
    return outcome.rules


def _complete_file_facts(file: KeyFileFacts, item: protocol.KeyItem) -> KeyFileFacts:
    """Return a key file's attributes, with the item's options for those that the host cannot know, as in check mode."""
    encrypted = item["passphrase"] is not None if file["encrypted"] is None else file["encrypted"]
    if file["mode"] is not None:
        return {**file, "encrypted": encrypted}
    # A numeric owner or group is left out, because only the host can resolve it.
    owner, group = (None if name is None or name.isdecimal() else name for name in (item["owner"], item["group"]))
    mode = int(item["mode"], 8) if re.fullmatch("[0-7]{3,4}", item["mode"]) else None
    return KeyFileFacts(mode=mode, owner=owner, group=group, encrypted=encrypted)


def _list_identities_in_use(
    task: ControllerTask[protocol.Options], items: Sequence[protocol.KeyItem], contents: VaultContents
) -> list[str]:
    """Return the IDs of the age identities among these keys that were in use."""
    in_use = []
    for item in items:
        revisions = records.list_valid(contents.revisions[item["key_id"]])
        if item["format"] == "age" and age_identities.is_in_use(task.vault, task.host, item, revisions):
            in_use.append(item["key_id"])
    return in_use


def expand_request_id[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], given: str
) -> tuple[ControllerTask[OptionsT], str]:
    """Return a task whose options and host calls have the full ID of its recovery request, and that ID."""
    request_id = short_ids.expand_request_id(task.vault, given)
    if request_id == given:
        return task, request_id
    params = task.params.copy()
    params["request_id"] = request_id
    return replace(task, params=params, send=partial(task.send, request_id=request_id)), request_id


def import_approvals[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], request_id: str
) -> tuple[ControllerTask[OptionsT], list[Message]]:
    """Store the approvals that have arrived as replies to letters, or in ``agent_files``.

    Returns:
        A task whose vault shows these approvals, even in check mode, and a message for each unusable file.
    """
    task, problems = _import_approval_files(task, request_id)
    if not task.params["letters"]:
        return task, problems
    letters = RequestLetters.open(task.vault, request_id, task.params["letters_dir"], task.check_mode)
    problems += [Message("approval-file-unusable", problem) for problem in letters.store_replies(task.log)]
    return replace(task, vault=letters.vault), problems


def withdraw_letters[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], request_id: str
) -> None:
    """Withdraw the letters of a completed recovery request if the task exchanges letters."""
    if task.params["letters"]:
        RequestLetters.open(task.vault, request_id, task.params["letters_dir"], task.check_mode).withdraw()


def _import_approval_files[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], request_id: str
) -> tuple[ControllerTask[OptionsT], list[Message]]:
    """Store the approvals of a recovery request that recovery agents sent as files (the option ``agent_files``).

    Returns:
        A task whose vault shows these approvals, even in check mode, and a message for each invalid file.
    """
    directory = task.params["agent_files"]
    if not directory:
        return task, []

    files, problems = approval_files.read_approval_files(task.vault, request_id, directory)
    predicted: dict[str, bytes] = {}
    for name, approvals in files.items():
        new_approvals = approval_files.find_new(task.vault, request_id, approvals)
        if task.check_mode:
            predicted.update(approval_files.predict_stored_approvals(task.vault, request_id, new_approvals))
        elif new_approvals:
            # The event comes first, as it does for an agent who writes to the vault.
            event_keys = [(key_id, f"agent {agent_id}") for key_id, agent_id in new_approvals]
            task.log.write("approve", "success", event_keys, f"request {request_id}, by the file {name}")
            for (key_id, agent_id), envelopes in new_approvals.items():
                for envelope in envelopes:
                    vault_contents.create_approval(task.vault, request_id, key_id, agent_id, envelope)

    if predicted:
        task = replace(task, vault=PredictedVault(task.vault, predicted))
    return task, problems


def remove_post_quantum_layers(task: ControllerTask[object], keys: dict[str, RelayedKey]) -> dict[str, RelayedKey]:
    """Return ``keys`` with the outer, ML-KEM encryption removed from the secret shares that recovery agents provided.

    ``keys`` has the data for recovering each archived key, by key ID. The host supplies the ML-KEM private key, which
    it has kept since it requested the recovery.
    """
    if not layered_approvals.has_layers(keys):
        return keys

    secret = os.urandom(32)
    reply = task.call(LAYER_KEY, LayerKeyRequest(secret=canonical.encode_base64(secret)))
    encrypted_key = canonical.decode_base64(reply.relay["post_quantum_key"])
    if not encrypted_key:
        return keys  # the host has no such recovery request, and reports that in the next call
    return layered_approvals.decrypt_layers(keys, encrypted_key, secret)


@contextlib.contextmanager
def explain_missing_approvals[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], request_id: str, problems: Sequence[Message]
) -> Iterator[None]:
    """If the ``with`` block fails for lack of agents' approvals, add to its error where their replies belong.

    The error begins with the ``problems`` of damaged files: waiting for the agents who sent these would not help.
    """
    try:
        yield
    except HostFailed as error:
        if error.result.get("error_class") != QuorumNotReached.__name__:
            raise
        message = str(error).replace(COLLECT_REPLIES, _explain_collection(task, request_id), 1)
        if problems:
            details = "; ".join(problem.format() for problem in problems)
            damage = f"{len(problems)} approval file(s) cannot be used: {details}"
            message = f"{damage}. Without them, {message}"
        steps = remedies.list_steps([*(problem.remedy for problem in problems), error.remedy])
        raise HostFailed({**error.result, "msg": message, "remedies": steps}) from None


def _explain_collection[OptionsT: (protocol.Options, data_recovery.Options)](
    task: ControllerTask[OptionsT], request_id: str
) -> str:
    """Return the advice to get more approvals, with how the agents' answers reach this task."""
    if task.params["letters"]:
        letters = RequestLetters.open(task.vault, request_id, task.params["letters_dir"], check_mode=False)
        if letters.list_misplaced_replies():
            return (
                f"Move the replies from {letters.directory}/outbox to {letters.directory}/inbox, and run this again. "
                "If they are too few, collect replies from more agents"
            )
        if letters.directory:
            return f"{COLLECT_REPLIES}. Save the replies in {letters.directory}/inbox"
    return f"{COLLECT_REPLIES}. Replies in files are stored by the playbook agents"


def _build_items(task: ControllerTask[protocol.Options], request_id: str) -> list[protocol.KeyItem]:
    """Return the keys to recover, with their destinations, in the form of the option ``keys``.

    These are the keys that the task lists. If the option ``into`` names a directory, all other keys of the recovery
    request are added, with paths in it.

    The request is verified against its ID, so the vault cannot omit a key. The host also compares with its own copy.
    """
    items = [item.copy() for item in task.params["keys"] or ()]
    for item in items:
        item["key_id"] = short_ids.expand_key_id(task.vault, item["key_id"], "key_id")
    into = task.params["into"]
    if task.params["keys"] is None and into is None:
        raise OptionError("keys: is missing; list the keys and their paths, or set into to a directory for all of them")
    if into is None:
        return items

    with task.log.refusals_recorded("recover", []):
        requested_ids = stored_requests.read_verified(task.vault, request_id).key_ids
    directory = posixpath.normpath(into["folder"])
    listed_ids = {item["key_id"] for item in items}
    for key_id in requested_ids:
        if key_id in listed_ids:
            continue
        default_item = protocol.KeyItem(
            key_id=key_id,
            key=f"{directory}/{key_id}.key",
            certificates_path=f"{directory}/{key_id}.pem",
            certificate=None,
            passphrase=into["passphrase"],
            mode=into["mode"],
            owner=into["owner"],
            group=into["group"],
            pin=None,
            format=None,
            extractable=False,
            unwrap=False,
            certificate_on_token=False,
        )
        items.append(default_item)
    return items


def _list_event_keys(
    rows: Sequence[protocol.Row], unclosed: Sequence[str], contents: VaultContents
) -> list[tuple[str, str]]:
    """Return the ID of each recovered key that is not logged yet, with log text on which recovery agents approved.

    Args:
        rows: The host's result for each key.
        unclosed: The IDs of the keys that the host has recovered, but not yet marked as done in its recovery request.
        contents: The archive records and approvals against which the host's report is checked.

    Raises:
        FormatError: The host's report does not match the central archive.
    """
    approving_agents.require_requested_keys(unclosed, contents.keys)
    claims = []
    for row in rows:
        if row.get("key_id") in unclosed and row.get("group"):
            claims.append({name: value for name, value in row.items() if name in _QUORUM_MEMBERS})
    agents_by_key = dict(approving_agents.list_event_keys(claims, contents))

    unique_ids = dict.fromkeys(unclosed)
    return [(key_id, agents_by_key.get(key_id, "back since an earlier run")) for key_id in unique_ids]


def _require_all_recovered(
    task: ControllerTask[protocol.Options], rows: Sequence[protocol.Row], result: TaskResult
) -> None:
    """Fail the task if a key was not recovered. The other keys are already written, and the result lists all keys."""
    key_ids = []
    refusals = []
    for row in rows:
        refusal = row.get("refusal")
        if refusal:
            key_ids.append(row["key_id"])
            refusals.append(refusal)
    if not refusals:
        return

    reasons, remedy = _join_rows(refusals)
    message = f"{len(refusals)} of {len(rows)} keys were not recovered (any others were): {reasons}"
    with task.log.refusals_recorded("recover", key_ids):
        raise HostFailed({**result, **Failure(message, refusals[0]["class"], remedies=remedy.steps).build_result()})


def withdraw_history_letters(needed: Needed, task: ControllerTask[protocol.Options]) -> TaskResult:
    """Withdraw the letters of the requests that these histories of people no longer need."""
    changed = request_letters.withdraw_unneeded(task.vault, needed, task.params["letters_dir"], task.check_mode)
    return {"changed": changed}


def write_joint_letters(request_ids: Sequence[str], task: ControllerTask[protocol.Options]) -> TaskResult:
    """Give each agent one letter for these open requests, instead of recovering anything."""
    directory = task.params["letters_dir"]
    dispatch, joined_ids = request_letters.write_joint(task.vault, request_ids, directory, task.check_mode)
    return {"changed": dispatch.changed, "lines": dispatch.lines, "joined": sorted(joined_ids)}
