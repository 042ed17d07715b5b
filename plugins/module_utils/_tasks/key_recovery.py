# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put recovered keys back: on the owner's host, with the one-time key that was made there.

Step ``recover``:

1. A key that is at its place already, whole, is left alone; the rest is recovered. What is damaged is not overwritten.
2. The request is the host's own copy, whose ID must be the one asked for; it must be within its time. With ``into``,
   every key that it asks for must have been brought: a controller or vault cannot leave one out unseen.
3. For each key: m approvals of one group verify and its shares open the sealed key to exactly this key ID.
4. All keys are opened before the first one is written; a file with another key is never overwritten. One that does not
   open is reported in its row, and stops none of the others.
5. The receipts are written, then the keys with their usage, then the files with their certificates
   (recovered_certificates.py): whatever a kill leaves, the next run goes on.

Step ``close``, when the controller has written the event: what is back is noted in the open request. When all of it is,
the one-time key is removed; so are those of requests whose time is over.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _mistaken_secrets, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    FrozenRefused,
    KeyExists,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    RecoveryError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    check_new_passphrase,
    load_sound,
    lock_folder,
    read_facts,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import opened_keys, recovered_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_recovery as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import (
    CLOSE,
    LAYER_KEY,
    KeysRequest,
    LogHead,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import approved_keys, open_requests


@dataclass(frozen=True)
class _Wanted:
    """One item of ``keys``: which key, where to (``path`` is empty for a token), and whether it is there already."""

    key_id: str
    path: str
    options: protocol.KeyItem = field(repr=False)
    present: bool = False


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """See the module's docstring."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    if task.step == LAYER_KEY.name:
        return opened_keys.hand_out_layer_key(state_dir, task.params["request_id"], task.read_relay(LAYER_KEY))
    for item in _list_items(task):
        _check_options(item)
    opened_keys.require_agreed(open_requests.find(state_dir, task.params["request_id"]), task.params)
    with _open_tokens(task, state_dir) as on_tokens:
        return _run(task, state_dir, on_tokens)


def _list_items(task: HostTask[protocol.Options]) -> list[protocol.KeyItem]:
    """Return the items of ``keys``, which the controller sets even if the user gave only ``into``."""
    return task.params["keys"] or []


def _check_options(item: protocol.KeyItem) -> None:
    """Raise OptionError for an option of files beside a token, or of tokens beside a file."""
    of_the_other: dict[str, object]
    if reference.is_token(item["key"]):
        of_the_other = {"passphrase": item["passphrase"], "owner": item["owner"], "group": item["group"]}
    else:
        of_the_other = {"pin": item["pin"], "extractable": item["extractable"]}
    for option, value in of_the_other.items():
        if value:
            raise OptionError(f"{option}: it does not apply to {item['key']}; leave it out")


@contextlib.contextmanager
def _open_tokens(task: HostTask[protocol.Options], state_dir: str) -> Iterator[Any]:
    """The items that are on tokens (``keys_into_tokens.TokenPlaces``), or None when all are files."""
    items = [item for item in _list_items(task) if reference.is_token(item["key"])]
    if not items:
        yield None
        return
    # Not at the top: a host whose keys go into files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import keys_into_tokens

    with keys_into_tokens.opened(items, lock_folder(state_dir, task.check_mode)) as on_tokens:
        yield on_tokens


def _run(task: HostTask[protocol.Options], state_dir: str, on_tokens: Any) -> AnyFlowResult:
    new_folder = recovered_certificates.find_missing_folder(task.params["into"])
    wanted = [_read_item(item, on_tokens, new_folder) for item in _require_unique(_list_items(task))]
    if task.step == CLOSE.name:
        _close(state_dir, task.params["request_id"], {item.key_id for item in wanted if item.present}, on_tokens)
        return FlowResult(False, [])
    return _recover(task, state_dir, wanted, new_folder, on_tokens)


def _recover(
    task: HostTask[protocol.Options], state_dir: str, wanted: list[_Wanted], new_folder: str, on_tokens: Any
) -> FlowResult[protocol.RecoverReply, protocol.Row]:
    request = task.read_relay(protocol.RECOVER)
    missing = [item for item in wanted if not item.present]
    encoded_records = {item.key_id: request["keys"][item.key_id]["records"] for item in wanted}
    records = {key_id: opened_keys.parse_records(texts, key_id) for key_id, texts in encoded_records.items()}
    certificates = recovered_certificates.gather(_list_items(task), records, new_folder)
    opened, refused = _open_all(state_dir, task, missing, on_tokens) if missing else ({}, {})
    if refused and len(refused) == len(wanted):
        raise next(iter(refused.values()))
    missing = [item for item in missing if item.key_id in opened]
    certificates.update(dict.fromkeys(refused, recovered_certificates.Certificates()))
    if not task.check_mode:
        receipts = [_make_receipt(opened[item.key_id], request["head"]) for item in missing]
        _write_receipts(state_dir, receipts, [item.options["key"] for item in missing])  # 5
        if new_folder:
            safe_files.make_private_folder(new_folder)
        _write([item for item in missing if item.path], opened, certificates)
        for item in missing:
            if not item.path:
                on_tokens.write(item.key_id)
        recovered_certificates.write(certificates)
    back = {item.key_id for item in wanted} - set(refused)
    relay = protocol.RecoverReply(unclosed=opened_keys.list_unclosed(state_dir, task.params["request_id"], back))
    results = [
        _make_row(item, opened.get(item.key_id), certificates[item.key_id], refused.get(item.key_id)) for item in wanted
    ]
    warnings = on_tokens.warnings if on_tokens else []
    changed = any(row["changed"] for row in results)
    diff = [*_diff(missing), *recovered_certificates.diff(certificates)]
    return FlowResult(changed, results, diff=diff, relay=relay, warnings=warnings)


def _write_receipts(state_dir: str, receipts: list[Receipt], keys: list[str]) -> None:
    """A key that is recovered to a second location still belongs at its first."""
    before = {receipt.key_id: receipt.place for receipt in _receipts.read_all(state_dir)[0]} if receipts else {}
    places = [before.get(receipt.key_id) or _receipts.normalize_place(key) for receipt, key in zip(receipts, keys)]
    _receipts.write_receipts(state_dir, [replace(receipt, place=place) for receipt, place in zip(receipts, places)])


def _open_all(
    state_dir: str, task: HostTask[protocol.Options], missing: list[_Wanted], on_tokens: Any
) -> tuple[dict[str, approved_keys.Opened], dict[str, KeyopsError]]:
    """By key ID, what was opened, and why the others were not."""
    key_ids = [item.key_id for item in missing]
    opened_request = opened_keys.load_open(state_dir, task.params["request_id"], key_ids)  # 2
    opened_keys.require_places(opened_request, [item.options for item in missing])
    relay = task.read_relay(protocol.RECOVER)
    opened: dict[str, approved_keys.Opened] = {}
    refused: dict[str, KeyopsError] = {}
    for item in missing:
        try:
            opened[item.key_id] = _open(item, opened_request, relay, on_tokens)  # 3, 4
        except (RecoveryError, FrozenRefused, FormatError, KeyUnreadable) as error:
            refused[item.key_id] = error
    return opened, refused


def _require_unique(items: list[protocol.KeyItem]) -> list[protocol.KeyItem]:
    # Several keys may name the same token: without a label, each gets the one that it had.
    paths = [item["key"] for item in items if not reference.is_token(item["key"])]
    if len(set(paths)) != len(paths) or len({item["key_id"] for item in items}) != len(items):
        raise OptionError("keys: a key ID or a key reference is named twice")
    return items


def _read_item(item: protocol.KeyItem, on_tokens: Any, new_folder: str) -> _Wanted:
    key_id = check_id(item["key_id"], "key_id")
    if reference.is_token(item["key"]):
        return _Wanted(key_id, "", item, present=on_tokens.has_key(key_id))
    path, dummy = reference.parse_stored(item["key"])
    if reference.is_stored(item["key"]):
        raise OptionError(
            f"keys: {item['key']}: a key is recovered as a PEM file; give a path such as {path[:-4]}.key, and convert "
            "it to PKCS#12 with key_export"
        )
    check_new_passphrase(item["passphrase"])
    read_mode(item["mode"])
    existing = _read_whole_key(path, item["passphrase"])
    if existing is None:
        _mistaken_secrets.refuse_new("passphrase", item["passphrase"])
        recovered_certificates.check_target(path, item, new_folder)
        return _Wanted(key_id, path, item)
    if existing.key_id != key_id:
        raise KeyExists(
            f"{path} holds another key ({existing.key_id[:16]}...), which is not overwritten; give another path. "
            "With the playbook recover, set keyops_recover_into: {folder: DIRECTORY}"
        )
    return _Wanted(key_id, path, item, present=True)


def _read_whole_key(path: str, passphrase: str | None) -> KeyFacts | None:
    """The facts of the key file at the place, or None when there is none.

    Raises:
        KeyUnreadable: it is damaged. Its public half alone can be whole, and then the archive is still needed.
    """
    try:
        existing = read_facts(path, passphrase)
        if existing is not None:
            load_sound(path, passphrase)
        return existing
    except WrongPassphrase:
        raise
    except KeyUnreadable as error:
        raise KeyUnreadable(f"{error}. Nothing was written; move the file away and run again") from error


def _open(item: _Wanted, opened: open_requests.OpenRequest, relay: KeysRequest, on_tokens: Any) -> approved_keys.Opened:
    prove = None if item.path else functools.partial(on_tokens.prove, item.key_id, opened.request)
    recovered = opened_keys.open_key(item.key_id, opened, relay, prove)
    if not item.path and recovered.key is not None:
        on_tokens.take_in(item.key_id, opened.request, recovered.key, recovered.record)
    return recovered


def _write(
    missing: list[_Wanted],
    opened: dict[str, approved_keys.Opened],
    certificates: dict[str, recovered_certificates.Certificates],
) -> None:
    files = []
    for item in missing:
        options = item.options
        recovered = opened[item.key_id]
        if recovered.key is None:
            raise AssertionError("a key that stays wrapped goes into a token")
        key = key_file.bind_usage(recovered.key, recovered.record.usage)
        content = key_file.serialize(key, options["passphrase"])
        if key_bundles.is_wanted(options):
            content = key_bundles.compose(content, content, certificates[item.key_id].known[:1], options["passphrase"])
        files.append(
            safe_files.NewFile(item.path, content, read_mode(options["mode"]), options["owner"], options["group"])
        )
    for item, created in zip(missing, safe_files.write_new(files)):
        if not created:  # somebody else wrote it since step 1; create-only, so it is whole and untouched
            raise KeyExists(f"{item.path} was written by another process meanwhile: run again")


def _make_receipt(opened: approved_keys.Opened, head: LogHead) -> Receipt:
    recorded = opened.record
    return Receipt(recorded.key_id, recorded.usage, recorded.sealed_key, head["number"], head["digest"])


def _close(state_dir: str, request_id: str, back: set[str], on_tokens: Any) -> None:
    token_key = None
    opened = open_requests.find(state_dir, request_id)
    if opened is not None:
        recovered = set(opened.recovered) | back
        if recovered >= set(opened.request.key_ids):
            token_key = opened.request.token_key
            if on_tokens:
                on_tokens.remove_one_time_keys(token_key)
            open_requests.remove(state_dir, request_id)
        else:
            changed = {**opened.__dict__, "recovered": tuple(sorted(recovered))}
            open_requests.save(state_dir, open_requests.OpenRequest(**changed))
    if on_tokens and token_key is None:
        on_tokens.remove_one_time_keys(None)
    open_requests.remove_expired(state_dir, times.now())


def _make_row(
    item: _Wanted,
    opened: approved_keys.Opened | None,
    certificates: recovered_certificates.Certificates,
    refused: KeyopsError | None,
) -> protocol.Row:
    row: protocol.Row = {
        "key": item.options["key"],
        "key_id": item.key_id,
        "certificates": certificates.digests,
        "changed": opened is not None or bool(certificates.files),
        "refusal": {"class": type(refused).__name__, "message": str(refused)} if refused else None,
        "group": None,
        "agents": [],
        "agent_ids": [],
        "record": None,
        "usage": None,
        "problems": [],
    }
    if opened is None:
        return row
    return {
        **row,
        "group": opened.group,
        "agents": list(opened.agents),
        "record": opened.record.number,
        "agent_ids": list(opened.agent_ids),
        "usage": opened.record.usage,
        "problems": list(opened.problems),
    }


def _diff(missing: list[_Wanted]) -> list[Diff]:
    return [
        {
            "before_header": item.path or item.options["key"],
            "after_header": item.path or item.options["key"],
            "before": {"key_id": None},
            "after": {"key_id": item.key_id},
        }
        for item in missing
    ]
