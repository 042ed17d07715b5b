# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_recovery: recover keys on the owner's host, with the ephemeral key that was generated there.

Step ``recover``:

1. A key that is already intact at its location is left alone; the others are recovered. A damaged key is not
   overwritten.
2. The recovery request is the host's own copy. It must have the requested ID, and must not have expired. With ``into``,
   the task must list every requested key, so that a controller or vault cannot omit one unnoticed.
3. For each key, m approvals of one group verify, and their shares decrypt the sealed key to exactly this key ID.
4. All keys are decrypted before the first one is written, and a file with another key is never overwritten. A key that
   cannot be decrypted is reported in its row, and does not stop the others.
5. The receipts are written, then the keys with their usage, then the certificate files (recovered_certificates.py).
   Wherever a run is interrupted, the next one continues. A disk key gets no receipt, so its file is never expected.

Step ``close`` follows when the controller has written the event. It records the recovered keys in the pending request.
When all keys are recovered, it removes the ephemeral key. It also removes the ephemeral keys of expired requests.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils import _mistaken_secrets, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmUnavailable,
    FormatError,
    FrozenRefused,
    KeyExists,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    RecoveryError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_file_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    check_new_passphrase,
    choose_lock_directory,
    load_validated,
    read_facts,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import (
    disk_key_files,
    in_memory_recovery,
    recovered_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_recovery as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import LAYER_KEY, KeysRequest
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff, LogHead
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import approved_keys, pending_requests
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.age import installation as keys_into_age_files

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.installation import TokenTargets


@dataclass(frozen=True)
class _KeyTarget:
    """A validated item of ``keys``.

    Attributes:
        path: The key file to write; empty if the key is recovered into a token.
        present: Whether the key is already at its location.
    """

    key_id: str
    path: str
    options: protocol.KeyItem = field(repr=False)
    present: bool = False
    is_disk_key: bool = False

    @property
    def is_age(self) -> bool:
        """Whether the key goes into an age identity file."""
        return self.options.get("format") == "age"


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Do the host's part in recovering archived private keys, in the step that the Ansible controller requests.

    One step returns, in encrypted form, the ephemeral ML-KEM key that the host generated for this recovery. Another
    decrypts and writes the recovered keys, and the last removes the ephemeral keys.
    """
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    request_id = task.params["request_id"]
    if task.step == LAYER_KEY.name:
        return in_memory_recovery.export_post_quantum_key(state_dir, request_id, task.read_relay(LAYER_KEY))

    for item in _list_items(task):
        _check_options(item)
    in_memory_recovery.require_matching_request(pending_requests.find(state_dir, request_id), task.params)
    with _open_tokens(task, state_dir) as tokens:
        return _run_step(task, state_dir, tokens)


def _list_items(task: HostTask[protocol.Options]) -> list[protocol.KeyItem]:
    """Return the items of the option ``keys``: the keys to recover, with their destinations.

    The controller sets it even if the user gave only a target directory (``into``).
    """
    return task.params["keys"] or []


def _check_options(item: protocol.KeyItem) -> None:
    """Raise OptionError if a key to recover into a token has an option for files, or the other way round."""
    inapplicable: dict[str, object]
    if reference.is_token(item["key"]):
        inapplicable = {"passphrase": item["passphrase"], "owner": item["owner"], "group": item["group"]}
    else:
        inapplicable = {"pin": item["pin"], "extractable": item["extractable"]}
    for option, value in inapplicable.items():
        if value:
            raise OptionError(f"{option}: it does not apply to {item['key']}; leave it out")


@contextlib.contextmanager
def _open_tokens(task: HostTask[protocol.Options], state_dir: str) -> Iterator[TokenTargets | None]:
    """Log in to the tokens that keys are recovered into; yield None if all keys go into files."""
    items = [item for item in _list_items(task) if reference.is_token(item["key"])]
    if not items:
        yield None
        return
    # Imported here, because a host whose keys go into files needs no token code.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import (
        installation as keys_into_tokens,
    )

    with keys_into_tokens.open_targets(items, choose_lock_directory(state_dir, task.check_mode)) as tokens:
        yield tokens


def _require_tokens(tokens: TokenTargets | None) -> TokenTargets:
    """Return ``tokens``, asserting that it is not None; the PKCS#11 tokens are open if a key is recovered into one."""
    if tokens is None:
        raise AssertionError("the tokens are open whenever a key goes into one")
    return tokens


def _run_step(task: HostTask[protocol.Options], state_dir: str, tokens: TokenTargets | None) -> AnyFlowResult:
    """Inspect the destination of each key, and then recover the missing keys or close the recovery request."""
    new_directory = recovered_certificates.find_missing_directory(task.params["into"])
    items = _require_unique(_list_items(task))
    is_closing = task.step == protocol.CLOSE.name
    relay = task.read_relay(protocol.CLOSE) if is_closing else task.read_relay(protocol.RECOVER)
    targets = []
    for item in items:  # 1
        if item["key_id"] in relay["disk_key_ids"]:
            targets.append(_inspect_disk_target(item, new_directory))
        else:
            targets.append(_inspect_target(item, tokens, new_directory))

    if is_closing:
        recovered_ids = {target.key_id for target in targets if target.present}
        _close_request(state_dir, task.params["request_id"], recovered_ids, tokens)
        return FlowResult(False, [])
    return _recover(task, state_dir, targets, new_directory, tokens)


def _recover(
    task: HostTask[protocol.Options],
    state_dir: str,
    targets: list[_KeyTarget],
    new_directory: str,
    tokens: TokenTargets | None,
) -> FlowResult[protocol.RecoverReply, protocol.Row]:
    """Decrypt the archived keys that are missing, write them with their certificates, and report on each key.

    The host also gets receipts that the keys are archived. ``new_directory`` is a target directory to create, or empty.
    """
    relay = task.read_relay(protocol.RECOVER)
    records = {}
    for target in targets:
        records[target.key_id] = in_memory_recovery.parse_records(
            relay["keys"][target.key_id]["records"], target.key_id
        )
    certificates = recovered_certificates.plan_files(_list_items(task), records, new_directory)

    recovered: dict[str, approved_keys.RecoveredKey] = {}
    refused: dict[str, KeyopsError] = {}
    missing = [target for target in targets if not target.present]
    if missing:
        recovered, refused = _decrypt_missing_keys(state_dir, task, missing, tokens)
    if refused and len(refused) == len(targets):
        raise next(iter(refused.values()))
    for key_id in refused:
        certificates[key_id] = recovered_certificates.CertificatePlan()

    to_write = [target for target in missing if target.key_id in recovered]
    if not task.check_mode:
        expected = [target for target in to_write if not target.is_disk_key]
        receipts = [_build_receipt(recovered[target.key_id], relay["head"]) for target in expected]
        _write_receipts(state_dir, receipts, [_get_location(target.options) for target in expected])  # 5
        if new_directory:
            safe_files.create_private_directory(new_directory)
        _write_key_files([target for target in to_write if target.path and not target.is_age], recovered, certificates)
        identities = [target.options for target in to_write if target.is_age]
        if identities:
            keys_into_age_files.write(identities, recovered, relay["in_use"])
        for target in to_write:
            if not target.path:
                _require_tokens(tokens).write(target.key_id)
        recovered_certificates.write(certificates)

    recovered_ids = {target.key_id for target in targets} - set(refused)
    unclosed = in_memory_recovery.list_unrecorded_keys(state_dir, task.params["request_id"], recovered_ids)
    rows = []
    for target in targets:
        key_id = target.key_id
        rows.append(_build_row(target, recovered.get(key_id), certificates[key_id], refused.get(key_id)))
    warnings = tokens.warnings if tokens else []
    changed = any(row["changed"] for row in rows)
    diff = _build_diff(to_write) + recovered_certificates.build_diff(certificates)
    reply = protocol.RecoverReply(unclosed=unclosed)
    if relay.get("describe_files"):
        reply["files"] = {target.key_id: key_file_facts.read(target.path) for target in targets if target.path}
    return FlowResult(changed, rows, diff=diff, relay=reply, warnings=warnings)


def _write_receipts(state_dir: str, receipts: list[Receipt], key_locations: list[str]) -> None:
    """Write the files (receipts) in which the host notes that each recovered key is archived, and its path or URI.

    An existing receipt keeps its path or URI, so a key that is recovered to a second location is still expected at its
    first.
    """
    earlier_locations = {}
    if receipts:
        existing_receipts, _problems = _receipts.read_all(state_dir)
        earlier_locations = {receipt.key_id: receipt.place for receipt in existing_receipts}

    located_receipts = []
    for receipt, key_location in zip(receipts, key_locations):
        location = earlier_locations.get(receipt.key_id) or _receipts.normalize_location(key_location)
        located_receipts.append(replace(receipt, place=location))
    _receipts.write_receipts(state_dir, located_receipts)


def _decrypt_missing_keys(
    state_dir: str, task: HostTask[protocol.Options], missing: list[_KeyTarget], tokens: TokenTargets | None
) -> tuple[dict[str, approved_keys.RecoveredKey], dict[str, KeyopsError]]:
    """Decrypt the archived keys that the host lacks; return the keys, and the errors of the others, both by key ID."""
    key_ids = [target.key_id for target in missing]
    pending = in_memory_recovery.load_pending_request(state_dir, task.params["request_id"], key_ids)  # 2
    in_memory_recovery.require_requested_locations(pending, [target.options for target in missing])

    relay = task.read_relay(protocol.RECOVER)
    recovered: dict[str, approved_keys.RecoveredKey] = {}
    refused: dict[str, KeyopsError] = {}
    for target in missing:
        try:
            recovered[target.key_id] = _decrypt_key(target, pending, relay, tokens)  # 3, 4
        except (RecoveryError, FrozenRefused, FormatError, KeyUnreadable) as error:
            refused[target.key_id] = error
    return recovered, refused


def _get_location(item: protocol.KeyItem) -> str:
    """Return where a key will be. The identities of one age identity file have different locations."""
    return age_locations.locate(item["key"], item["key_id"]) if item.get("format") == "age" else item["key"]


def _require_unique(items: list[protocol.KeyItem]) -> list[protocol.KeyItem]:
    """Return the items; raise OptionError if a key ID or a key file is named twice."""
    # Several keys may have the same token URI: without a label, each gets the one that it had.
    paths = [_get_location(item) for item in items if not reference.is_token(item["key"])]
    key_ids = {item["key_id"] for item in items}
    if len(set(paths)) != len(paths) or len(key_ids) != len(items):
        raise OptionError("keys: a key ID or a key reference is named twice")
    return items


def _inspect_target(item: protocol.KeyItem, tokens: TokenTargets | None, new_directory: str) -> _KeyTarget:
    """Validate the options of one key to recover, and check whether the key is already in its target file or token.

    ``new_directory`` is a target directory that is yet to be created, or empty.
    """
    key_id = check_id(item["key_id"], "key_id")
    if reference.is_token(item["key"]):
        return _KeyTarget(key_id, "", item, present=_require_tokens(tokens).has_key(key_id))

    path, _entry = reference.parse_path_and_name(item["key"])
    if reference.is_pkcs12(item["key"]):
        raise OptionError(
            f"keys: {item['key']}: a key is recovered as a PEM file; give a path such as {path[:-4]}.key, and convert "
            "it to PKCS#12 with key_export"
        )
    check_new_passphrase(item["passphrase"])
    read_mode(item["mode"])

    existing = None
    if item.get("format") != "age":
        existing = _validate_existing_key(path, item["passphrase"])
    elif keys_into_age_files.is_present(item):
        return _KeyTarget(key_id, path, item, present=True)
    if existing is None:
        _mistaken_secrets.check_new_secret("passphrase", item["passphrase"])
        recovered_certificates.check_target(path, item, new_directory)
        return _KeyTarget(key_id, path, item)
    if existing.key_id != key_id:
        remedy = offer("give another path", "correct")
        raise KeyExists(
            f"{path} holds another key ({existing.key_id[:16]}...), which is not overwritten; {remedy}. "
            "With the playbook recover, set keyops_recover_into: {folder: DIRECTORY}"
        )
    return _KeyTarget(key_id, path, item, present=True)


def _inspect_disk_target(item: protocol.KeyItem, new_directory: str) -> _KeyTarget:
    """Check whether a disk key is already in its file, or else that the file can be created."""
    path, _entry = reference.parse_path_and_name(item["key"])
    present = disk_key_files.is_present(path, item["key_id"])
    if not present:
        recovered_certificates.check_target(path, item, new_directory)
    return _KeyTarget(item["key_id"], path, item, present=present, is_disk_key=True)


def _validate_existing_key(path: str, passphrase: str | None) -> KeyFacts | None:
    """Validate the private key in a file and return its public facts, or None if the file does not exist.

    Raises:
        KeyUnreadable: The key is damaged. Even if its public key is intact, the archived key is still needed.
    """
    try:
        existing = read_facts(path, passphrase)
        if existing is not None:
            load_validated(path, passphrase)
        return existing
    except (WrongPassphrase, AlgorithmUnavailable):
        raise
    except KeyUnreadable as error:
        raise KeyUnreadable(f"{error}. Nothing was written; move the file away and run again") from error


def _decrypt_key(
    target: _KeyTarget, pending: pending_requests.PendingRecovery, relay: KeysRequest, tokens: TokenTargets | None
) -> approved_keys.RecoveredKey:
    """Decrypt one archived private key with the recovery agents' secret shares, which ``relay`` contains.

    The shares are encrypted to the ephemeral key in ``pending``, the host's recovery request. If the key is to be
    stored on a PKCS#11 token, it is also verified there as a session object.
    """
    if target.path:
        recovered = in_memory_recovery.recover_key(target.key_id, pending, relay)
        if target.is_disk_key:
            disk_key_files.read_text(recovered.key)  # verified before any key is written, and in check mode
        return recovered

    tokens = _require_tokens(tokens)
    verify_in_token = functools.partial(tokens.verify_wrapped_key, target.key_id, pending.request)
    recovered = in_memory_recovery.recover_key(target.key_id, pending, relay, verify_in_token)
    if recovered.key is not None:  # it was archived from a file
        tokens.wrap_and_verify_key(target.key_id, pending.request, recovered.key, recovered.record)
    return recovered


def _write_key_files(
    targets: list[_KeyTarget],
    recovered_keys: dict[str, approved_keys.RecoveredKey],
    certificates: dict[str, recovered_certificates.CertificatePlan],
) -> None:
    """Write each recovered private key to a new PEM file, with its key usage embedded. No file is overwritten."""
    files = []
    for target in targets:
        options = target.options
        recovered = recovered_keys[target.key_id]
        if recovered.key is None:
            raise AssertionError("a key that stays wrapped goes into a token")
        if target.is_disk_key:
            text = disk_key_files.read_text(recovered.key)
            files.append(safe_files.NewFile(target.path, text, 0o600, options["owner"], options["group"]))
            continue
        key = key_file.bind_usage(recovered.key, recovered.record.usage)
        content = key_file.serialize(key, options["passphrase"])
        if key_bundles.is_requested(options):
            newest_certificate = certificates[target.key_id].archived[:1]
            content = key_bundles.replace_contents(content, content, newest_certificate, options["passphrase"])
        mode = read_mode(options["mode"])
        files.append(safe_files.NewFile(target.path, content, mode, options["owner"], options["group"]))

    were_created = safe_files.write_new(files)
    for target, was_created in zip(targets, were_created):
        if not was_created:  # another process has written the file since step 1; it is left untouched
            raise KeyExists(f"{target.path} was written by another process meanwhile: {offer('run again', 'repeat')}")


def _build_receipt(recovered: approved_keys.RecoveredKey, head: LogHead) -> Receipt:
    """Return the receipt that the host keeps to show that a recovered key is archived.

    ``head`` is the number and digest of the last event in the archive's log.
    """
    revision = recovered.record
    return Receipt(revision.key_id, revision.usage, revision.sealed_key, head["number"], head["digest"])


def _close_request(state_dir: str, request_id: str, recovered_ids: set[str], tokens: TokenTargets | None) -> None:
    """Note the recovered keys in the host's stored request to recover keys, and delete it once all are recovered.

    Its ephemeral private keys are deleted with it. Those of expired requests are deleted in any case.
    """
    token_key = None
    pending = pending_requests.find(state_dir, request_id)
    if pending is not None:
        all_recovered = set(pending.recovered) | recovered_ids
        if all_recovered.issuperset(pending.request.key_ids):
            token_key = pending.request.token_key
            if tokens:
                tokens.remove_ephemeral_keys(token_key)
            pending_requests.remove(state_dir, request_id)
        else:
            pending_requests.save(state_dir, replace(pending, recovered=tuple(sorted(all_recovered))))

    if tokens and token_key is None:
        tokens.remove_ephemeral_keys(None)
    pending_requests.remove_expired(state_dir, times.now())


def _build_row(
    target: _KeyTarget,
    recovered: approved_keys.RecoveredKey | None,
    certificates: recovered_certificates.CertificatePlan,
    error: KeyopsError | None,
) -> protocol.Row:
    """Return one key's entry in the module's ``results``; ``recovered`` is None unless this run recovered it."""
    row: protocol.Row = {
        "key": target.options["key"],
        "key_id": target.key_id,
        "certificates": certificates.digests,
        "changed": recovered is not None or bool(certificates.files),
        "refusal": None,
        "group": None,
        "agents": [],
        "agent_ids": [],
        "record": None,
        "usage": None,
        "problems": [],
    }
    if error is not None:
        row["refusal"] = {"class": type(error).__name__, "message": str(error)}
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
