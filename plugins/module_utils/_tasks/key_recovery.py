# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_recovery: recover keys on the owner's host, with the ephemeral key that was generated there.

Step ``recover``:

1. A key that is already intact at its location is left alone; the others are recovered. A damaged key is not
   overwritten. A destination that cannot take its key is reported in its row, and does not stop the others.
2. The recovery request is the host's own copy. It must have the requested ID, and must not have expired. With ``into``,
   the task must list every requested key, so that a controller or vault cannot omit one unnoticed.
3. For each key, m approvals of one group verify, and their shares decrypt the sealed key to exactly this key ID.
4. All keys are decrypted before the first one is written, and a file with another key is never overwritten. A key that
   cannot be decrypted is reported in its row, and does not stop the others.
5. The receipts are written, then the notes for the keys' services (pending_reloads.py), then the keys with their usage,
   then the certificate files (recovered_certificates.py). Wherever a run is interrupted, the next one continues. A disk
   key gets no receipt, so its file is never expected. A file that cannot be written does not stop the other keys.

Step ``close`` follows when the controller has written the event. It records the recovered keys in the pending request.
When all keys are recovered, it removes the ephemeral key. It also removes the ephemeral keys of expired requests.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from .._base import messages, receipt_files, remedies
from .._base.errors import (
    FormatError,
    FrozenRefused,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    RecoveryError,
    RequestMismatch,
)
from .._base.formats import times
from .._base.formats.record import check_id
from .._base.fs import safe_directories, safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.batches import StoreContext, group_by_kind
from .._base.locations.location import KINDS, KeyLocation
from .._base.messages import Message
from .._base.model import Receipt
from .._custody.release import approved_keys, archived_certificates, pending_requests
from .._lifecycle.certification import certificate_files
from .._lifecycle.certification.store import WantedCertificate
from .._lifecycle.key_access import key_file_facts
from .._lifecycle.recovery import (
    destinations,
    expected_locations,
    in_memory_recovery,
    pending_reloads,
    recovered_certificates,
)
from .._lifecycle.recovery.disk_key_files import DiskKeyFiles
from .._lifecycle.recovery.recovered_chains import ChainFinder
from .._lifecycle.recovery.store import InstallingStore, KeyToInstall
from .._pki.keys import reference
from .._protocol import key_recovery as protocol
from .._protocol.approvals import LAYER_KEY
from .._protocol.common import Diff, LogHead
from .._stores.openers.installation import open_store


@dataclass(frozen=True)
class _KeyTarget:
    """A validated item of ``keys``, and its store.

    Attributes:
        path: The file that holds the key; empty if the store has no files.
        present: Whether the key is already at its location.
    """

    key_id: str
    path: str
    options: protocol.KeyItem = field(repr=False)
    store: InstallingStore = field(repr=False)
    present: bool


@dataclass(frozen=True)
class RecoveryPlan:
    """What the step ``recover`` writes. The mappings are by key ID.

    Attributes:
        to_write: The keys that this run has decrypted.
        present_ids: The IDs of the keys that the host has afterwards.
        refused: The error for each key that cannot be decrypted or written.
    """

    to_write: list[_KeyTarget]
    present_ids: set[str]
    recovered: Mapping[str, approved_keys.RecoveredKey] = field(repr=False)
    refused: Mapping[str, KeyopsError]
    certificates: Mapping[str, recovered_certificates.CertificatePlan] = field(repr=False)


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Do the host's part in recovering archived private keys, in the step that the Ansible controller requests.

    One step returns, in encrypted form, the ephemeral ML-KEM key that the host generated for this recovery. Another
    decrypts and writes the recovered keys, and the last removes the ephemeral keys.
    """
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    request_id = task.params["request_id"]
    if task.step == LAYER_KEY.name:
        return in_memory_recovery.export_post_quantum_key(state_dir, request_id, task.read_relay(LAYER_KEY))

    items = _list_items(task)
    _require_matching_request(task, state_dir, items)
    new_directory = recovered_certificates.find_missing_directory(task.params["into"])
    _require_unique(items)

    with contextlib.ExitStack() as stack:
        if task.step == protocol.CLOSE.name:
            refused_ids = task.read_relay(protocol.CLOSE)["refused_ids"]
            items = [item for item in items if item["key_id"] not in refused_ids]
            targets, refused = _inspect_targets(task, items, state_dir, new_directory, stack)
            if refused:  # a destination has changed since the step recover
                raise next(iter(refused.values()))
            _close_request(state_dir, request_id, targets)
            return FlowResult(False, [])
        targets, refused = _inspect_targets(task, items, state_dir, new_directory, stack)  # 1
        return _recover(task, state_dir, targets, refused, new_directory)


def _list_items(task: HostTask[protocol.Options]) -> list[protocol.KeyItem]:
    """Return the items of the option ``keys``: the keys to recover, with their destinations.

    The controller sets it even if the user gave only a target directory (``into``).
    """
    return task.params["keys"] or []


def _require_matching_request(
    task: HostTask[protocol.Options], state_dir: str, items: Sequence[protocol.KeyItem]
) -> None:
    """Raise RequestMismatch for destinations that the agents did not see. An invalid option is reported first."""
    pending = pending_requests.find(state_dir, task.params["request_id"])
    try:
        in_memory_recovery.require_matching_request(pending, task.params)
    except RequestMismatch:
        for item in items:
            destinations.check_options(item)
        raise


def _inspect_targets(
    task: HostTask[protocol.Options],
    items: Sequence[protocol.KeyItem],
    state_dir: str,
    new_directory: str,
    stack: contextlib.ExitStack,
) -> tuple[list[_KeyTarget], dict[str, KeyopsError]]:
    """Return the destinations that have their keys or can take them, and the error of each other one by key ID."""
    invalid = task.read_relay(protocol.RECOVER).get("invalid", {})
    refused: dict[str, KeyopsError] = {}
    for item in items:
        with destinations.refuse_on_error([item], refused):
            if item["key_id"] in invalid:
                error = invalid[item["key_id"]]
                raise OptionError(error["message"], remedies.read(error))
            destinations.check_options(item)
            if not task.check_mode:
                _create_directories(task.params, item)

    stores = _open_stores(task, [item for item in items if item["key_id"] not in refused], state_dir, stack, refused)
    targets = []
    for item in items:
        if item["key_id"] in stores:
            with destinations.refuse_on_error([item], refused):
                targets.append(_inspect_target(item, stores[item["key_id"]], new_directory))
    return targets, refused


def _create_directories(params: protocol.Options, item: protocol.KeyItem) -> None:
    """Create those missing directories of a key's files that the role asks for, as on a reinstalled host."""
    patterns = params.get("_listed_patterns") or ()
    if params.get("_creates_directories"):
        if destinations.is_match(item, patterns):
            destinations.create_match_directories(item, patterns, safe_directories.list_missing_parents(item["key"]))
        for path in (KeyLocation.of_item(item).file, item["certificate"]):
            if path:
                safe_files.create_missing_parents(path)
    pattern_directory = destinations.find_missing_pattern_directory(item, patterns)
    if pattern_directory:
        destinations.create_match_directories(item, patterns, [pattern_directory])


def _open_stores(
    task: HostTask[protocol.Options],
    items: Sequence[protocol.KeyItem],
    state_dir: str,
    stack: contextlib.ExitStack,
    refused: dict[str, KeyopsError],
) -> dict[str, InstallingStore]:
    """Open the destinations of these keys, and return them by key ID. Add those that fail to ``refused``."""
    disk_key_ids = task.read_relay(protocol.RECOVER)["disk_key_ids"]  # the relay of CLOSE has them too
    disk_files = DiskKeyFiles()
    stores: dict[str, InstallingStore] = {
        item["key_id"]: disk_files for item in items if item["key_id"] in disk_key_ids
    }
    other_items = [item for item in items if item["key_id"] not in stores]
    for kind, group in group_by_kind(other_items, lambda item: KeyLocation.of_item(item).kind).items():
        with destinations.refuse_on_error(group, refused):
            store = open_store(kind, StoreContext(group, state_dir, task.check_mode, stack))
            stores.update({item["key_id"]: store for item in group})
    return stores


def _inspect_target(item: protocol.KeyItem, store: InstallingStore, new_directory: str) -> _KeyTarget:
    """Check whether a key is already at its location. ``new_directory`` is yet to be created, or empty."""
    key_id = check_id(item["key_id"], "key_id")
    path = reference.find_file(item["key"])
    return _KeyTarget(key_id, path, item, store, store.is_installed(item, new_directory))


def _recover(
    task: HostTask[protocol.Options],
    state_dir: str,
    targets: list[_KeyTarget],
    refused: dict[str, KeyopsError],
    new_directory: str,
) -> FlowResult[protocol.RecoverReply, protocol.Row]:
    """Decrypt the archived keys that are missing, write them with their certificates, and report on each key.

    The host also gets receipts that the keys are archived.

    Args:
        refused: By key ID, the error of each key that is not among the targets. Each stage adds its own.
        new_directory: A target directory to create, or an empty string.
    """
    items = _list_items(task)
    recovered_certificates.require_distinct_files(items)
    relay = task.read_relay(protocol.RECOVER)
    chains = ChainFinder(relay.get("chain_sources"), state_dir, relay.get("ca_certificates", ()))
    certificates = _plan_certificates(task, targets, new_directory, chains, refused)
    targets = [target for target in targets if target.key_id not in refused]

    resealed_ids = _list_keys_to_seal_again(task, state_dir)
    missing = [target for target in targets if not target.present or target.key_id in resealed_ids]
    recovered, undecrypted = _decrypt_missing_keys(state_dir, task, missing)  # 2 to 4
    refused.update(undecrypted)
    plan = plan_recovery(targets, recovered, refused, certificates)

    if not task.check_mode:
        written = _write(task, state_dir, plan, new_directory, refused)  # 5
        for target in targets:  # last, so that these files take no path that an item names
            if target.key_id not in refused:
                planned = certificates[target.key_id]
                certificates[target.key_id] = recovered_certificates.write_default_file(target.options, planned)
        plan = plan_recovery(targets, written, refused, certificates)
        written_keys = {target.key_id: target.options["key"] for target in plan.to_write}
        recovered_certificates.report_omissions(plan.certificates, written_keys, chains)
    unclosed = in_memory_recovery.list_unrecorded_keys(state_dir, task.params["request_id"], plan.present_ids)
    stores = {target.key_id: target.store for target in targets}
    rows = [_finish_key(item, stores, plan) for item in items]
    if not task.check_mode:  # a store that holds certificates may just have got one
        _record_pending_reloads(task, state_dir, {row["key_id"] for row in rows if row["changed"]})

    changed = any(row["changed"] for row in rows)
    diff = _build_diff(plan.to_write) + recovered_certificates.build_diff(plan.certificates)
    reply = _build_reply(task, state_dir, targets, plan.present_ids, unclosed)
    messages.report(*chains.unreadable)
    return FlowResult(changed, rows, diff=diff, relay=reply)


def _plan_certificates(
    task: HostTask[protocol.Options],
    targets: Sequence[_KeyTarget],
    new_directory: str,
    chains: ChainFinder,
    refused: dict[str, KeyopsError],
) -> dict[str, recovered_certificates.CertificatePlan]:
    """Return each key's certificate files by key ID. Add the keys whose files cannot be written to ``refused``."""
    relayed_keys = task.read_relay(protocol.RECOVER)["keys"]
    plans = {}
    for target in targets:
        key_id = target.key_id
        records = in_memory_recovery.parse_records(relayed_keys[key_id]["records"], key_id)
        archived = archived_certificates.list_for_key(records, key_id)
        with destinations.refuse_on_error([target.options], refused):
            plans[key_id] = recovered_certificates.plan_files(target.options, archived, new_directory, chains)
    return plans


def plan_recovery(
    targets: Sequence[_KeyTarget],
    recovered: Mapping[str, approved_keys.RecoveredKey],
    refused: Mapping[str, KeyopsError],
    certificates: Mapping[str, recovered_certificates.CertificatePlan],
) -> RecoveryPlan:
    """Decide what to write. A key that is refused gets no certificate file, and need not be among the targets.

    Raises:
        KeyopsError: Every key is refused. This is the error of the first.
    """
    present_ids = {target.key_id for target in targets}.difference(refused)
    if refused and not present_ids:
        raise next(iter(refused.values()))
    no_certificates = {key_id: recovered_certificates.CertificatePlan() for key_id in refused}
    return RecoveryPlan(
        to_write=[target for target in targets if target.key_id in recovered],
        present_ids=present_ids,
        recovered=recovered,
        refused=dict(refused),
        certificates={**certificates, **no_certificates},
    )


def _write(
    task: HostTask[protocol.Options],
    state_dir: str,
    plan: RecoveryPlan,
    new_directory: str,
    refused: dict[str, KeyopsError],
) -> dict[str, approved_keys.RecoveredKey]:
    """Write the receipts and notes, the keys, and then the certificate files. Add the keys that fail to ``refused``.

    Returns:
        The written keys by key ID.
    """
    relay = task.read_relay(protocol.RECOVER)
    expected = [target for target in plan.to_write if target.key_id not in relay["disk_key_ids"]]
    receipts = [_build_receipt(plan.recovered[target.key_id], relay["head"]) for target in expected]
    _write_receipts(task, state_dir, receipts, [_get_location(target.options) for target in expected])
    changing = {*plan.recovered, *(key_id for key_id, planned in plan.certificates.items() if planned.is_changed)}
    _record_pending_reloads(task, state_dir, changing)
    if new_directory:
        inside = [target.options for target in plan.to_write if os.path.dirname(target.path) == new_directory]
        with destinations.refuse_on_error(inside, refused):
            safe_files.create_private_directory(new_directory)
    patterns = task.params.get("_listed_patterns") or ()
    for target in plan.to_write:
        if target.key_id not in refused and destinations.is_match(target.options, patterns):
            with destinations.refuse_on_error([target.options], refused):
                destinations.create_match_directories(target.options, patterns, [os.path.dirname(target.path)])

    _install([target for target in plan.to_write if target.key_id not in refused], plan, relay, refused)
    written = {key_id: key for key_id, key in plan.recovered.items() if key_id not in refused}
    for item in _list_items(task):
        if item["key_id"] not in refused:
            with destinations.refuse_on_error([item], refused):
                recovered_certificates.write(plan.certificates[item["key_id"]])
    return written


def _record_pending_reloads(task: HostTask[protocol.Options], state_dir: str, key_ids: Collection[str]) -> None:
    declared = task.params.get("_listed_keys") or task.read_relay(protocol.RECOVER).get("declared", [])
    pending_reloads.record([item for item in _list_items(task) if item["key_id"] in key_ids], declared, state_dir)


def _finish_key(item: protocol.KeyItem, stores: Mapping[str, InstallingStore], plan: RecoveryPlan) -> protocol.Row:
    """Give the store of a present key its certificate, and return the key's row."""
    key_id = item["key_id"]
    row = _build_row(item, plan.recovered.get(key_id), plan.certificates[key_id], plan.refused.get(key_id))
    if key_id in plan.present_ids and _store_certificate(item, stores[key_id], plan.certificates[key_id]):
        row["changed"] = True
    return row


def _build_reply(
    task: HostTask[protocol.Options],
    state_dir: str,
    targets: Sequence[_KeyTarget],
    present_ids: Collection[str],
    unclosed: list[str],
) -> protocol.RecoverReply:
    """Return what the controller records: the installed certificates and, for a policy, how the keys are stored."""
    reply = protocol.RecoverReply(unclosed=unclosed)
    present = [target.options for target in targets if target.key_id in present_ids]
    installed = {} if task.check_mode else recovered_certificates.read_installed(present)
    if installed:
        reply["installed"] = installed
    if task.read_relay(protocol.RECOVER).get("describe_files"):
        pending = pending_requests.find(state_dir, task.params["request_id"])
        reply["imported"] = sorted(filter(pending.request.is_for_import, present_ids)) if pending else []
        reply["files"] = {target.key_id: key_file_facts.read(target.path) for target in targets if target.path}
    return reply


def _list_keys_to_seal_again(task: HostTask[protocol.Options], state_dir: str) -> set[str]:
    """Return the IDs of the keys that an open request brings into memory, and that need other recovery groups."""
    presealing = task.read_relay(protocol.RECOVER).get("presealing")
    pending = pending_requests.find(state_dir, task.params["request_id"]) if presealing else None
    if presealing is None or pending is None:
        return set()
    key_ids = {item["key_id"] for item in _list_items(task) if item["key"] in presealing["owners"]}
    return set(filter(pending.request.is_for_import, key_ids)).difference(pending.recovered)


def _install(
    targets: list[_KeyTarget], plan: RecoveryPlan, relay: protocol.RecoverRequest, refused: dict[str, KeyopsError]
) -> None:
    """Hand each store its recovered keys, file by file. Add failed keys to ``refused``."""
    # The stores that refuse most often come last, so that the other keys are back by then.
    ordered = sorted(targets, key=lambda target: -KINDS.index(KeyLocation.of_item(target.options).kind))
    batches: dict[tuple[InstallingStore, str], list[KeyToInstall]] = {}
    for target in ordered:
        key_id = target.key_id
        key = KeyToInstall(
            target.options,
            plan.recovered[key_id],
            plan.certificates[key_id].bundled,
            is_in_use=key_id in relay["in_use"],
            predecessors=tuple(relay.get("predecessors", {}).get(key_id, ())),
            presealing=relay.get("presealing"),
            form=relay.get("forms", {}).get(key_id),
        )
        batches.setdefault((target.store, target.path), []).append(key)

    for (store, _path), keys in batches.items():
        with destinations.refuse_on_error([key.item for key in keys], refused):
            store.install(keys)


def _store_certificate(
    item: protocol.KeyItem, store: InstallingStore, plan: recovered_certificates.CertificatePlan
) -> bool:
    """Give a store that holds certificates the one in the key's file, or else the newest archived one."""
    location = KeyLocation.of_item(item)
    if not location.capabilities.holds_certificates or location.is_successor:
        return False
    in_file = certificate_files.read_key_certificates(item.get("certificate"), item["key_id"], None)
    ders = [*(certificate.der for certificate in in_file), *plan.archived]
    is_required = bool(item.get("certificate_on_token"))
    if not ders:
        if is_required:
            cause = f"{item['key']}: certificate_on_token: there is no certificate of this key to store"
            messages.report(Message("recovered-key-without-certificate", cause, place=item["key"].partition("?")[0]))
        return False
    return store.install_certificate(item["key_id"], WantedCertificate(ders[0], is_required))


def _write_receipts(
    task: HostTask[protocol.Options], state_dir: str, receipts: list[Receipt], key_locations: list[str]
) -> None:
    """Write the files (receipts) in which the host notes that each recovered key is archived, and its path or URI.

    An existing receipt keeps its path or URI, unless the key has moved. A move never hides the loss of another key.
    """
    earlier_locations = {}
    if receipts:
        existing_receipts, _problems = receipt_files.read_all(state_dir)
        earlier_locations = {receipt.key_id: receipt.place for receipt in existing_receipts}

    located_receipts = []
    for receipt, key_location in zip(receipts, key_locations):
        location = receipt_files.normalize_location(key_location)
        earlier = earlier_locations.get(receipt.key_id)
        if earlier and (location in earlier_locations.values() or not _has_moved(task, earlier, location)):
            location = earlier
        located_receipts.append(replace(receipt, place=location))
    receipt_files.write_receipts(state_dir, located_receipts)


def _has_moved(task: HostTask[protocol.Options], earlier: str, destination: str) -> bool:
    """Return whether a recovered key belongs at its destination from now on. ``into`` only gets copies."""
    declared = task.read_relay(protocol.RECOVER).get("declared", [])
    if expected_locations.is_declared_move(earlier, destination, declared):
        return True
    return task.params["into"] is None and expected_locations.has_left(earlier, declared)


def _decrypt_missing_keys(
    state_dir: str, task: HostTask[protocol.Options], missing: list[_KeyTarget]
) -> tuple[dict[str, approved_keys.RecoveredKey], dict[str, KeyopsError]]:
    """Decrypt the archived keys that the host lacks; return the keys, and the errors of the others, both by key ID."""
    if not missing:  # the request may be closed already
        return {}, {}
    key_ids = [target.key_id for target in missing]
    pending = in_memory_recovery.load_pending_request(state_dir, task.params["request_id"], key_ids)  # 2
    in_memory_recovery.require_requested_locations(pending, [target.options for target in missing])

    relay = task.read_relay(protocol.RECOVER)
    recovered: dict[str, approved_keys.RecoveredKey] = {}
    refused: dict[str, KeyopsError] = {}
    for target in missing:
        try:
            recovered[target.key_id] = target.store.prepare_installation(target.key_id, pending, relay)  # 3, 4
        except (RecoveryError, FrozenRefused, FormatError, KeyUnreadable) as error:
            refused[target.key_id] = error
    return recovered, refused


def _get_location(item: protocol.KeyItem) -> str:
    """Return where a key will be. The keys of one file have different locations."""
    return KeyLocation.of_item(item).locate_key(item["key_id"])


def _require_unique(items: list[protocol.KeyItem]) -> None:
    """Raise OptionError if a key ID or a location is named twice."""
    # A store that unwraps keys can give each the name that it had, so several may have the same URI.
    locations = [_get_location(item) for item in items if not KeyLocation.of_item(item).capabilities.wraps_keys]
    key_ids = {item["key_id"] for item in items}
    if len(set(locations)) != len(locations) or len(key_ids) != len(items):
        raise OptionError("keys: a key ID or a key reference is named twice")


def _build_receipt(recovered: approved_keys.RecoveredKey, head: LogHead) -> Receipt:
    """Return the receipt that the host keeps to show that a recovered key is archived.

    ``head`` is the number and digest of the last event in the archive's log.
    """
    revision = recovered.record
    return Receipt(revision.key_id, revision.usage, revision.sealed_key, head["number"], head["digest"])


def _close_request(state_dir: str, request_id: str, targets: list[_KeyTarget]) -> None:
    """Note the recovered keys in the host's stored request to recover keys, and delete it once all are recovered.

    Its ephemeral private keys are deleted with it. Those of expired requests are deleted in any case.
    """
    completed = None
    pending = pending_requests.find(state_dir, request_id)
    if pending is not None:
        all_recovered = {*pending.recovered, *(target.key_id for target in targets if target.present)}
        if all_recovered.issuperset(pending.request.key_ids):
            completed = pending.request
        else:
            pending_requests.save(state_dir, replace(pending, recovered=tuple(sorted(all_recovered))))

    for store in dict.fromkeys(target.store for target in targets):
        store.finish_installation(completed)
    if completed:
        pending_requests.remove(state_dir, request_id)
    pending_requests.remove_expired(state_dir, times.now())


def _build_row(
    item: protocol.KeyItem,
    recovered: approved_keys.RecoveredKey | None,
    certificates: recovered_certificates.CertificatePlan,
    error: KeyopsError | None,
) -> protocol.Row:
    """Return one key's entry in the module's ``results``; ``recovered`` is None unless this run recovered it."""
    row: protocol.Row = {
        "key": item["key"],
        "key_id": item["key_id"],
        "certificates": certificates.digests,
        "changed": recovered is not None or certificates.is_changed,
        "refusal": None,
        "group": None,
        "agents": [],
        "agent_ids": [],
        "record": None,
        "usage": None,
        "problems": [],
    }
    if error is not None:
        row["refusal"] = error.build_row()
    if recovered is not None:
        row["group"] = recovered.group
        row["agents"] = list(recovered.agents)
        row["agent_ids"] = list(recovered.agent_ids)
        row["record"] = recovered.record.number
        row["usage"] = recovered.record.usage
        row["problems"] = list(recovered.problems)
    return row


def _build_diff(written: list[_KeyTarget]) -> list[Diff]:
    """Return an Ansible diff for each key that is written."""
    diffs: list[Diff] = []
    for target in written:
        location = target.path or target.options["key"]
        diffs.append(
            {
                "before_header": location,
                "after_header": location,
                "before": {"key_id": None},
                "after": {"key_id": target.key_id},
            }
        )
    return diffs
