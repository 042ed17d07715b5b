# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt data into a sealed directory, with the keys of a recovery request or with those in the option ``keys``.

To seal a directory is to make it read-only and to add a signed summary of its files (sealed_directory.py).

Step ``decrypt``:

1. The requester's key and certificate are read first, so that the result of the work can be signed. With a recovery
   request, they must belong to the key that signed the request, although the certificate may have been renewed: the
   requester whom the agents saw is the one who vouches for the result.
2. A directory that is already sealed for this request, and has not changed since, needs no key and is left alone.
3. The recovery request is this host's own copy, and must not have expired. Its keys are recovered with the shares of a
   quorum, and exist only in the memory of this process: no file, result or message ever contains one.
4. The sources are decrypted (data_recovery.py). After a problem on this host, such as a full disk, the directory is
   not sealed and the request stays pending, because another run may decrypt everything. The same holds if any
   data stays encrypted, unless the operator has accepted that. Otherwise the directory is sealed, and the summary is
   written last. After that, the state directory's records of the sources, which include Message-IDs, are removed.

Step ``close`` runs after the controller has written the event. It removes the request's ephemeral key, and those of
expired requests.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

from .._base import messages
from .._base.errors import (
    DataError,
    FormatError,
    KeyopsError,
    OptionError,
    RecoveryError,
    Refusal,
    RequestMismatch,
    StateError,
)
from .._base.formats import times
from .._base.formats.record import check_id
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.messages import Message
from .._base.remedies import offer
from .._custody.release import approved_keys, archived_certificates, pending_requests
from .._lifecycle.certification.certificate_option import read_certificate
from .._lifecycle.key_access.key_files import choose_lock_directory, read_private_key
from .._lifecycle.recovery import in_memory_recovery
from .._pki.keys import file as key_file
from .._pki.keys.identity import key_id_of_certificate, key_id_of_private_key
from .._protocol import data_recovery as protocol
from .._protocol.approvals import CLOSE, LAYER_KEY, UsedKeyRow
from .data_paths import TaskPaths
from .data_report import Report
from .decryption import directory_contents, earlier_outcomes
from .decryption.cms.decryptor import Decryptor
from .decryption.item_outcomes import MAX_LISTED_FAILURES, Source
from .decryption.mail import maildir_contents
from .decryption.sealed import sealed_directory, sealed_files, sealed_outputs
from .decryption.streamed_output import FileState
from .source_work import DecryptionRun


@dataclass(frozen=True)
class _SealSettings:
    """The validated option ``seal``: the directory to seal, and the requester's signing key and DER certificate."""

    directory: str
    signing_key: Any = field(repr=False)
    certificate: bytes = field(repr=False)


@dataclass
class _DecryptionKeys:
    """The decryption keys, and what the summary states about them.

    Attributes:
        used: The summary's row for each available key.
        advice: A message for each requested key that was not recovered.
        missing: The summary's row for each requested key that was not recovered.
        pending_request: The pending recovery request, or None if the keys come from the option ``keys``.
    """

    decryptors: list[Decryptor]
    used: list[UsedKeyRow]
    advice: list[Message] = field(default_factory=list)
    missing: list[protocol.MissingKeyRow] = field(default_factory=list)
    pending_request: pending_requests.PendingRecovery | None = None


def run(task: HostTask[protocol.Options], task_paths: TaskPaths) -> AnyFlowResult:
    """Decrypt data into a directory and sign a summary of its files, or run another step that the controller names.

    The two other steps concern this host's request to recover archived keys. One returns that request's ML-KEM private
    key, encrypted, to the controller. The other deletes the request and all expired ones from this host.
    """
    state_dir = task_paths.state_dir
    request_id = ""
    if task.params["request_id"] is not None:
        request_id = check_id(task.params["request_id"], "request_id")

    if task.step == LAYER_KEY.name:
        return in_memory_recovery.export_post_quantum_key(state_dir, request_id, task.read_relay(LAYER_KEY))
    if task.step == CLOSE.name:
        pending_requests.remove(state_dir, request_id)
        pending_requests.remove_expired(state_dir, times.now())
        return FlowResult(False, [])
    return _decrypt_and_seal(task, task_paths, request_id)


def _decrypt_and_seal(
    task: HostTask[protocol.Options], task_paths: TaskPaths, request_id: str
) -> FlowResult[protocol.DecryptReply, protocol.Row]:
    """Decrypt the sources into the output directory and sign a summary of it, unless an earlier run has done so."""
    state_dir = task_paths.state_dir
    sources = task_paths.sources
    # This file runs only if there is a directory to seal, so the option is set.
    seal = _read_seal_option(cast(protocol.SealOption, task.params["seal"]), task_paths)  # 1
    pending = None
    if request_id:
        pending = pending_requests.find(state_dir, request_id)
    if pending is not None:
        _require_requester_key(pending.request.requester_certificate, seal)

    if sealed_directory.is_sealed(seal.directory):
        sealed_result = _verify_sealed_directory(seal, request_id, sources, pending is not None)  # 2
        if not task.check_mode:
            _remove_state_records(task_paths)
        return sealed_result

    if sources:
        output_paths = [source.dest for source in sources]
        sealed_directory.check_output_directory(seal.directory, output_paths + _list_report_paths(task_paths))
    elif not task.check_mode:  # without sources, check mode tests only the keys, whatever an earlier run left
        raise OptionError("sources: give the data to decrypt and seal; it can be omitted only in check mode")

    work = DecryptionRun(task, task_paths)
    work.inspect_sources()
    with contextlib.ExitStack() as stack:  # 3
        keys = _load_keys(task, state_dir, request_id, stack)
        work.decrypt(keys.decryptors)
        if keys.pending_request:
            request = keys.pending_request.request
            work.request_facts = {
                "Owner": request.key_owner,
                "Reason": request.reason,
                "Request": keys.pending_request.request_id,
            }
        with messages.hold() as advice:  # it refers to a result, which a failure below would not return
            result = work.finish()
        work.require_no_host_failure()
        case = _collect_summary_facts(task, result, keys, seal)

    if case.failed and task.params["on_failure"] == "fail":
        messages.refuse(_explain_encrypted_data(case, task_paths), DataError)

    digest = ""
    if not task.check_mode:
        inputs = [_describe_input(state_dir, source, row["kind"]) for source, row in zip(sources, result.results)]
        sealed_outputs.require_only_own_outputs(seal.directory, work.list_outputs(), _list_report_paths(task_paths))
        digest = sealed_directory.seal(seal.directory, inputs, case, seal.signing_key)  # 4
        _remove_state_records(task_paths)

    relay = protocol.DecryptReply(unclosed=pending is not None, summary=digest, keys=keys.used, failed=case.failed)
    messages.report(*advice, *keys.advice)
    extra = {**result.extra, "summary": digest or None}
    return FlowResult(True, result.results, result.diff, relay, extra=extra)


def _explain_encrypted_data(case: sealed_directory.SummaryFacts, task_paths: TaskPaths) -> Message:
    """Return why a directory is not sealed. Sealing is final, and closes the recovery request."""
    directory = str(task_paths.sealed_directory)
    count = sum(row["items"] for row in case.sources)
    first = case.failures[0]
    cause = (
        f"{directory} is not sealed, because {case.failed} of {count} items were not decrypted. The first is in "
        f"{first['source']} ({first['reason']}): {first['detail']}"
    )
    reports = task_paths.overview or task_paths.report
    reading = f"Read the reasons in {reports}. " if reports else ""
    remedy = offer(f"{reading}Data for another owner's keys needs a case of its own, in another directory", "correct")
    return Message("data-left-encrypted", cause, remedy, place=directory)


def _load_keys(
    task: HostTask[protocol.Options], state_dir: str, request_id: str, stack: contextlib.ExitStack
) -> _DecryptionKeys:
    """Return the keys that decrypt the data, which are usable until ``stack`` closes.

    With a ``request_id``, they are the archived keys that this host has requested, recovered in memory. Otherwise they
    are loaded from the option ``keys``.
    """
    if request_id:
        return _recover_keys(task, state_dir, request_id)

    # Imported lazily, because keys from a recovery request need no code for key files and tokens.
    from . import decryption_keys

    lock_directory = choose_lock_directory(state_dir, task.check_mode)
    key_items = task.params["keys"] or []
    decryptors = stack.enter_context(decryption_keys.load_decryptors(key_items, lock_directory))
    return _describe_supplied_keys(decryptors)


def _remove_state_records(task_paths: TaskPaths) -> None:
    """Delete the progress records about this task's inputs and reports, which let an interrupted decryption resume."""
    earlier_outcomes.remove(task_paths.state_dir, task_paths.sources)
    for path in _list_report_paths(task_paths):
        Report(task_paths.state_dir, path).remove_record()


def _list_report_paths(task_paths: TaskPaths) -> list[str]:
    """Return the paths of the JSON report and the text report about the decrypted data, omitting any not requested."""
    return [path for path in (task_paths.report, task_paths.overview) if path]


def _read_seal_option(options: protocol.SealOption, task_paths: TaskPaths) -> _SealSettings:
    """Validate the option ``seal``, and load the key and certificate that sign the summary of the output directory.

    Raises:
        OptionError: An output is outside that directory, or the certificate does not match the key.
    """
    directory = str(task_paths.sealed_directory)
    for source in task_paths.sources:
        if not source.dest.startswith(directory + "/"):
            raise OptionError(f"sources: the output {source.dest} must be inside {directory}, which is sealed")

    signing_key = read_private_key(options["signing_key"], options["signing_key_passphrase"], "seal.signing_key")
    certificate = read_certificate(options["signing_certificate"], "seal.signing_certificate")
    if certificate is None or key_id_of_certificate(certificate) != key_id_of_private_key(signing_key):
        raise OptionError("seal.signing_certificate: it belongs to another key than signing_key")
    return _SealSettings(directory, signing_key, certificate)


def _describe_input(state_dir: str, source: Source, kind: str) -> sealed_files.Input:
    """Describe a decrypted input for the signed checksum list, with the file metadata that it had when it was read.

    ``kind`` is the input's format, such as ``maildir`` or ``ntfs``.
    """
    outcome = earlier_outcomes.read(state_dir, source)
    state_when_read: FileState = outcome.source_state if outcome else {}

    take_fingerprint: Callable[[str], FileState] = maildir_contents.compute_fingerprint
    if kind == "folder":
        take_fingerprint = directory_contents.take_fingerprint
    return sealed_files.Input(source.src, state_when_read, kind == "ntfs", take_fingerprint)


def _require_requester_key(certificate: bytes, seal: _SealSettings) -> None:
    """Raise RequestMismatch unless the decrypted output will be signed by the key that requested the archived keys.

    Args:
        certificate: The DER certificate of the key that signed the recovery request.
        seal: Holds the certificate of the key that will sign the output's summary.
    """
    if key_id_of_certificate(certificate) != key_id_of_certificate(seal.certificate):
        raise RequestMismatch(
            "seal.signing_key: another requester created the recovery request; sign the summary with the key that "
            "signed it"
        )


def _verify_sealed_directory(
    seal: _SealSettings, request_id: str, sources: Sequence[Source], is_pending: bool
) -> FlowResult[protocol.DecryptReply, protocol.Row]:
    """Verify a directory of decrypted files against an earlier run's signed summary, and return the task's result.

    Args:
        seal: The directory, and the certificate of this task's signer.
        request_id: The ID of this host's request to recover archived keys; empty if the task supplies the keys.
        is_pending: Whether this host still stores that request, so that the controller must have it deleted.

    Raises:
        StateError: The summary is invalid or is for another recovery request or other sources, or a file has changed.
    """
    # A requester's key is rotated eventually. With a recovery request, any signer is therefore accepted here, because
    # the controller checks in the event log which summary is the genuine one.
    required_signer = None if request_id else seal.certificate
    try:
        verified = sealed_directory.verify(seal.directory, required_signer)
    except FormatError as error:
        raise StateError(
            f"{seal.directory} is sealed, and its summary was not signed by this requester: {error}"
        ) from error
    if verified.problems:
        raise StateError(f"{seal.directory} has changed since it was sealed: {'; '.join(verified.problems)}")

    row_by_paths = {(row["src"], row["dest"]): row for row in verified.summary["sources"]}
    requested_paths = [(_escape_undecodable(source.src), _escape_undecodable(source.dest)) for source in sources]
    if verified.summary["request_id"] != request_id or set(row_by_paths) != set(requested_paths):
        raise StateError(
            f"{seal.directory} is sealed for another recovery request, or with other sources: give another directory"
        )

    signer_key_id = key_id_of_certificate(verified.signer)
    other_signer = ""
    if signer_key_id != key_id_of_certificate(seal.certificate):
        other_signer = signer_key_id
    relay = protocol.DecryptReply(
        unclosed=is_pending,
        summary=verified.digest,
        other_signer=other_signer,
        keys=verified.summary["keys"],
        failed=verified.summary["failed"],
    )
    results: list[protocol.Row] = [{**row_by_paths[paths], "changed": False} for paths in requested_paths]
    return FlowResult(False, results, relay=relay, extra={"summary": verified.digest})


def _describe_supplied_keys(decryptors: list[Decryptor]) -> _DecryptionKeys:
    """Return the keys from the option ``keys`` with their entries for the signed summary of the decrypted output.

    These keys were not recovered from the archive, so the entries name no archive record and no approving agents.
    """
    used = [UsedKeyRow(key_id=key.key_id, record=0, group="", agents=[], agent_ids=[]) for key in decryptors]
    return _DecryptionKeys(decryptors, used)


def _recover_keys(task: HostTask[protocol.Options], state_dir: str, request_id: str) -> _DecryptionKeys:
    """Decrypt in memory the archived keys that this host requested, with the recovery agents' approvals.

    The controller has sent the approvals. Keys that cannot be recovered are listed as missing in the result.

    Raises:
        KeyopsError: The first failure, if no key was recovered or ``on_missing_key`` is ``fail``.
    """
    relay = task.read_relay(protocol.DECRYPT)
    pending = in_memory_recovery.load_pending_request(state_dir, request_id, [])
    keys = _DecryptionKeys([], [], pending_request=pending)
    failures: list[KeyopsError] = []
    for key_id in pending.request.key_ids:
        try:
            if key_id not in relay["keys"]:
                raise RequestMismatch(
                    "the vault's copy of the recovery request was altered and does not include this key"
                )
            recovered = in_memory_recovery.recover_key(key_id, pending, relay)
        except (RecoveryError, Refusal, FormatError) as error:
            failures.append(error)
            keys.missing.append({"key_id": key_id, "reason": type(error).__name__, "detail": str(error)})
            cause = f"key {key_id[:16]}... was not recovered: {error.cause}"
            keys.advice.append(Message("decryption-key-not-recovered", cause, error.remedy, key_id=key_id))
            continue

        keys.decryptors.append(_build_decryptor(key_id, recovered, relay["keys"][key_id]["records"]))
        used = UsedKeyRow(
            key_id=key_id,
            record=recovered.record.number,
            group=recovered.group,
            agents=list(recovered.agents),
            agent_ids=list(recovered.agent_ids),
        )
        keys.used.append(used)

    if failures and (task.params["on_missing_key"] == "fail" or not keys.decryptors):
        raise failures[0]
    return keys


def _build_decryptor(key_id: str, recovered: approved_keys.RecoveredKey, encoded_records: list[str]) -> Decryptor:
    """Return an object that decrypts with a recovered private key and the usable certificates archived with it.

    ``encoded_records`` are the key's archive records (its metadata and certificates) in base64.
    """
    if recovered.key is None:
        raise AssertionError("a key of a request without a place in a token comes out of it")
    private_key = key_file.to_cryptography(recovered.key)
    name = f"key {key_id[:16]}..."

    records = in_memory_recovery.parse_records(encoded_records, key_id)
    usable_certificates: list[bytes] = []
    for certificate in archived_certificates.list_for_key(records, key_id):
        # An attacker who can write archive records can add an invalid certificate, which must not block the recovery.
        try:
            usable_certificates += Decryptor(name, private_key, [certificate]).certificates
        except OptionError:
            continue
    return Decryptor(name, private_key, usable_certificates)


def _collect_summary_facts(
    task: HostTask[protocol.Options], result: FlowResult[None, protocol.Row], keys: _DecryptionKeys, seal: _SealSettings
) -> sealed_directory.SummaryFacts:
    """Collect the content of the output directory's signed summary.

    It names the signer, the recovery request if there is one, the keys used or missing, and each input's result.
    """
    source_rows: list[protocol.SourceRow] = []
    failures: list[protocol.FailureRow] = []
    for row in result.results:
        source_row = {name: value for name, value in row.items() if name != "changed"}
        source_rows.append(_escape_undecodable(source_row))
        for failure in row["failures"]:
            failures.append({"source": row["src"], **failure})

    case = sealed_directory.SummaryFacts(
        request_id="",
        key_owner="",
        host="",
        reason="",
        keys=keys.used,
        missing=_escape_undecodable(keys.missing),
        sources=source_rows,
        failures=_escape_undecodable(failures[:MAX_LISTED_FAILURES]),
        failed=sum(row["failed"] for row in result.results),
        requester_certificate=seal.certificate,
    )
    if keys.pending_request is None:
        return case
    request = keys.pending_request.request
    return replace(
        case,
        request_id=keys.pending_request.request_id,
        key_owner=request.key_owner,
        host=request.host,
        reason=request.reason,
    )


def _escape_undecodable(value: Any) -> Any:
    """Escape undecodable file name bytes in all strings of a value, so that canonical JSON can represent it."""
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")
    if isinstance(value, dict):
        return {name: _escape_undecodable(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_escape_undecodable(item) for item in value]
    return value
