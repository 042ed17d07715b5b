# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Data that is decrypted into a sealed folder, straight from a recovery request where there is one.

Step ``decrypt``:

1. The requester's key and certificate are read first: whatever follows ends in something that it can sign. For a
   request they must be of the key that signed it, renewed or not: whom the agents saw is who vouches for what comes.
2. A folder that is sealed already, for this request, and is as it was sealed, needs no key and is left alone.
3. The request is this host's own copy, within its time. Its keys are opened with the shares of a quorum, and are in
   the memory of this process only: no file, no result, no message ever holds one.
4. The sources are decrypted (data_recovery.py). Where something of this host stood in the way, a full disk say, the
   folder is not sealed and the request stays open: the same work again may give all. Otherwise the folder is sealed,
   and the summary is the last that is written. What the state folder knew of the sources, Message-IDs among it, goes
   after that.

Step ``close``, when the controller has written the event: the one-time key is removed, with those whose time is over.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.certificate_option import read_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._data import earlier_outcomes as finished
from ansible_collections.keyops.lifecycle.plugins.module_utils._data import folder_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import MOST_FAILURES, Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import maildir_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.sealed import (
    sealed_files,
    sealed_folder,
    sealed_outputs,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.data_places import Places
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.data_report import Report
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.source_work import Work
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyopsError,
    OptionError,
    RecoveryError,
    Refusal,
    RequestMismatch,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    lock_folder,
    read_private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import opened_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import (
    key_id_of_certificate,
    key_id_of_private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import data_recovery as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import CLOSE, LAYER_KEY, UsedKeyRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import (
    approved_keys,
    archived_certificates,
    open_requests,
)


@dataclass(frozen=True)
class _Seal:
    """The option ``seal``, read."""

    folder: str
    signing_key: Any = field(repr=False)
    certificate: bytes = field(repr=False)


@dataclass
class _Keys:
    """What is decrypted with, and what the summary says about it."""

    decryptors: list[Decryptor]
    used: list[UsedKeyRow]
    problems: list[str] = field(default_factory=list)
    missing: list[protocol.MissingKeyRow] = field(default_factory=list)
    request: open_requests.OpenRequest | None = None


def run(task: HostTask[protocol.Options], places: Places) -> AnyFlowResult:
    """See the module's docstring."""
    state_dir = places.state_dir
    request_id = task.params["request_id"]
    request_id = "" if request_id is None else check_id(request_id, "request_id")
    if task.step == LAYER_KEY.name:
        return opened_keys.hand_out_layer_key(state_dir, request_id, task.read_relay(LAYER_KEY))
    if task.step == CLOSE.name:
        open_requests.remove(state_dir, request_id)
        open_requests.remove_expired(state_dir, times.now())
        return FlowResult(False, [])
    return _decrypt(task, places, request_id)


def _decrypt(
    task: HostTask[protocol.Options], places: Places, request_id: str
) -> FlowResult[protocol.DecryptReply, protocol.Row]:
    state_dir = places.state_dir
    sources = places.sources
    # This file runs only if there is a directory to seal, so the option is set.
    seal = _read_seal(cast(protocol.SealOption, task.params["seal"]), places)  # 1
    own_request = open_requests.find(state_dir, request_id) if request_id else None
    if own_request is not None:
        _require_requester(own_request.request.requester_certificate, seal)
    if sealed_folder.is_sealed(seal.folder):
        sealed = _report_sealed(seal, request_id, sources, own_request is not None)  # 2
        if not task.check_mode:
            _forget(places)
        return sealed
    if sources:
        sealed_folder.check_free(seal.folder, [*(source.dest for source in sources), *_list_reports(places)])
    elif not task.check_mode:  # which asks then whether the keys come back, whatever an earlier run left
        raise OptionError("sources: give the data to decrypt and seal; it can be omitted only in check mode")
    work = Work(task, places)
    work.look()
    with contextlib.ExitStack() as opened:  # 3
        keys = _open_keys(task, state_dir, request_id, opened)
        work.decrypt(keys.decryptors)
        if keys.request:
            asked = keys.request.request
            work.case = {"Owner": asked.key_owner, "Reason": asked.reason, "Request": keys.request.request_id}
        result = work.result()
        work.require_no_obstacle()
        case = _describe_case(task, result, keys, seal)
    digest = ""
    if not task.check_mode:
        inputs = [_describe_input(state_dir, source, row["kind"]) for source, row in zip(sources, result.results)]
        sealed_outputs.require_made(seal.folder, work.made(), _list_reports(places))
        digest = sealed_folder.seal(seal.folder, inputs, case, seal.signing_key)  # 4
        _forget(places)
    relay = protocol.DecryptReply(unclosed=own_request is not None, summary=digest, keys=keys.used, failed=case.failed)
    warnings = [*result.warnings, *keys.problems]
    return FlowResult(True, result.results, result.diff, relay, warnings, {**result.extra, "summary": digest or None})


def _open_keys(
    task: HostTask[protocol.Options], state_dir: str, request_id: str, opened: contextlib.ExitStack
) -> _Keys:
    if request_id:
        return _recover_keys(task, state_dir, request_id)
    # Not at the top: keys from a request need nothing of key files and tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import decryption_keys

    lock_in = lock_folder(state_dir, task.check_mode)
    return _read_keys_at_hand(opened.enter_context(decryption_keys.opened(task.params["keys"] or [], lock_in)))


def _forget(places: Places) -> None:
    finished.forget(places.state_dir, places.sources)
    for path in _list_reports(places):
        Report(places.state_dir, path).forget()


def _list_reports(places: Places) -> list[str]:
    return [path for path in (places.report, places.overview) if path]


def _read_seal(options: protocol.SealOption, places: Places) -> _Seal:
    folder = str(places.folder)
    for source in places.sources:
        if not source.dest.startswith(folder + "/"):
            raise OptionError(f"sources: the output {source.dest} must be inside {folder}, which is sealed")
    signing_key = read_private_key(options["signing_key"], options["signing_key_passphrase"], "seal.signing_key")
    certificate = read_certificate(options["signing_certificate"], "seal.signing_certificate")
    if certificate is None or key_id_of_certificate(certificate) != key_id_of_private_key(signing_key):
        raise OptionError("seal.signing_certificate: it belongs to another key than signing_key")
    return _Seal(folder, signing_key, certificate)


def _describe_input(state_dir: str, source: Source, kind: str) -> sealed_files.Input:
    known = finished.read(state_dir, source)
    take_state = (folder_contents if kind == "folder" else maildir_contents).take_fingerprint
    return sealed_files.Input(source.src, known.before if known else {}, kind == "ntfs", take_state)


def _require_requester(certificate: bytes, seal: _Seal) -> None:
    """Raise RequestMismatch unless the summary is signed with the key that signed the request."""
    if key_id_of_certificate(certificate) != key_id_of_certificate(seal.certificate):
        raise RequestMismatch(
            "seal.signing_key: another requester created the recovery request; sign the summary with the key that "
            "signed it"
        )


def _report_sealed(
    seal: _Seal, request_id: str, sources: Sequence[Source], is_open: bool
) -> FlowResult[protocol.DecryptReply, protocol.Row]:
    try:
        # A requester's key is rotated in its time. Of a request, the event log knows which summary is the true one.
        verified = sealed_folder.verify(seal.folder, None if request_id else seal.certificate)
    except FormatError as error:
        raise StateError(
            f"{seal.folder} is sealed, and its summary was not signed by this requester: {error}"
        ) from error
    if verified.problems:
        raise StateError(f"{seal.folder} has changed since it was sealed: {'; '.join(verified.problems)}")
    rows = {(row["src"], row["dest"]): row for row in verified.summary["sources"]}
    wanted = [(_as_text(source.src), _as_text(source.dest)) for source in sources]
    if verified.summary["request_id"] != request_id or set(rows) != set(wanted):
        raise StateError(
            f"{seal.folder} is sealed for another recovery request, or with other sources: give another directory"
        )
    signed_by = key_id_of_certificate(verified.signer)
    other = signed_by if signed_by != key_id_of_certificate(seal.certificate) else ""
    relay = protocol.DecryptReply(
        unclosed=is_open,
        summary=verified.digest,
        other_signer=other,
        keys=verified.summary["keys"],
        failed=verified.summary["failed"],
    )
    results: list[protocol.Row] = [{**rows[place], "changed": False} for place in wanted]
    return FlowResult(False, results, relay=relay, extra={"summary": verified.digest})


def _read_keys_at_hand(decryptors: list[Decryptor]) -> _Keys:
    """Keys that nobody had to approve."""
    used = [UsedKeyRow(key_id=key.key_id, record=0, group="", agents=[], agent_ids=[]) for key in decryptors]
    return _Keys(decryptors, used)


def _recover_keys(task: HostTask[protocol.Options], state_dir: str, request_id: str) -> _Keys:
    relay = task.read_relay(protocol.DECRYPT)
    opened = opened_keys.load_open(state_dir, request_id, [])
    keys = _Keys([], [], request=opened)
    failures: list[KeyopsError] = []
    for key_id in opened.request.key_ids:
        try:
            if key_id not in relay["keys"]:
                raise RequestMismatch(
                    "the vault's copy of the recovery request was altered and does not include this key"
                )
            opened_key = opened_keys.open_key(key_id, opened, relay)
        except (RecoveryError, Refusal, FormatError) as error:
            failures.append(error)
            keys.missing.append({"key_id": key_id, "reason": type(error).__name__, "detail": str(error)})
            keys.problems.append(f"key {key_id[:16]}... was not recovered: {error}")
            continue
        keys.decryptors.append(_make_decryptor(key_id, opened_key, relay["keys"][key_id]["records"]))
        used = UsedKeyRow(
            key_id=key_id,
            record=opened_key.record.number,
            group=opened_key.group,
            agents=list(opened_key.agents),
            agent_ids=list(opened_key.agent_ids),
        )
        keys.used.append(used)
    if failures and (task.params["on_missing_key"] == "fail" or not keys.decryptors):
        raise failures[0]
    return keys


def _make_decryptor(key_id: str, opened_key: approved_keys.Opened, records: list[str]) -> Decryptor:
    if opened_key.key is None:
        raise AssertionError("a key of a request without a place in a token comes out of it")
    private_key = key_file.to_cryptography(opened_key.key)
    name = f"key {key_id[:16]}..."
    readable: list[bytes] = []
    for certificate in archived_certificates.list_of_key(opened_keys.parse_records(records, key_id), key_id):
        # Whoever can write records can add what calls itself a certificate of this key: it must not stand in the way.
        try:
            readable += Decryptor(name, private_key, [certificate]).certificates
        except OptionError:
            continue
    return Decryptor(name, private_key, readable)


def _describe_case(
    task: HostTask[protocol.Options], result: FlowResult[None, protocol.Row], keys: _Keys, seal: _Seal
) -> sealed_folder.Case:
    request = keys.request.request if keys.request else None
    failures: list[protocol.FailureRow] = [
        {"source": row["src"], **failure} for row in result.results for failure in row["failures"]
    ]
    return sealed_folder.Case(
        request_id=keys.request.request_id if keys.request else "",
        key_owner=request.key_owner if request else "",
        host=request.host if request else "",
        reason=request.reason if request else "",
        keys=keys.used,
        missing=_as_text(keys.missing),
        sources=[_as_text({name: value for name, value in row.items() if name != "changed"}) for row in result.results],
        failures=_as_text(failures[:MOST_FAILURES]),
        failed=sum(row["failed"] for row in result.results),
        requester_certificate=seal.certificate,
    )


def _as_text(value: Any) -> Any:
    """The value with texts that canonical JSON has: file names may be any bytes."""
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")
    if isinstance(value, dict):
        return {name: _as_text(item) for name, item in value.items()}
    return [_as_text(item) for item in value] if isinstance(value, (list, tuple)) else value
