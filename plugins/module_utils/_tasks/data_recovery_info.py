# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify directories of recovered data, without changing anything.

For each directory, report whether it has a summary, whether its requester signed that, and whether every file is
unchanged since it was sealed. Problems are reported, and do not fail the task. While the recovery request is still
pending on this host, the work is not finished.
"""

from __future__ import annotations

from .._base import receipt_files
from .._base.errors import KeyopsError, OptionError
from .._base.host_task import FlowResult, HostTask
from .._custody.release import pending_requests
from .._data_recovery.decryption.sealed import sealed_directory
from .._lifecycle.certification.certificate_option import read_certificate
from .._pki.keys.identity import key_id_of_certificate
from .._protocol import data_recovery_info as protocol


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Verify that each directory of recovered data is unchanged since its checksums were signed; report on each."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    rows = [_inspect_directory(item, state_dir) for item in task.params["folders"]]
    return FlowResult(False, rows)


def _inspect_directory(item: protocol.FolderItem, state_dir: str) -> protocol.Row:
    """Verify one directory of recovered data against its signed checksums, and return its entry for ``results``."""
    directory = item["folder"]
    if not directory.startswith("/"):
        raise OptionError(f"folders: {directory!r} is not an absolute path; begin it with /")
    row = _build_unsealed_row(directory)
    if not sealed_directory.is_sealed(directory):
        return row

    certificate = read_certificate(item["signing_certificate"], "signing_certificate")
    try:
        verified = sealed_directory.verify(directory, certificate)
    except KeyopsError as error:
        return {**row, "sealed": True, "problems": [str(error)]}

    summary = verified.summary
    return {
        "folder": directory,
        "sealed": True,
        "sound": not verified.problems,
        "problems": list(verified.problems),
        "request_id": summary["request_id"],
        "key_owner": summary["key_owner"],
        "host": summary["host"],
        "reason": summary["reason"],
        "created": summary["created"],
        "keys": summary["keys"],
        "missing": summary["missing"],
        "sources": summary["sources"],
        "failures": summary["failures"],
        "failed": summary["failed"],
        "outputs": summary["outputs"]["files"],
        "inputs": summary["inputs"]["files"],
        "signed_by": key_id_of_certificate(verified.signer),
        "summary": verified.digest,
        "request_open": bool(summary["request_id"]) and pending_requests.is_pending(state_dir, summary["request_id"]),
    }


def _build_unsealed_row(directory: str) -> protocol.Row:
    """Build the entry in the module's ``results`` for a directory that has no signed checksums of recovered data."""
    return {
        "folder": directory,
        "sealed": False,
        "sound": False,
        "problems": [],
        "request_id": None,
        "key_owner": None,
        "host": None,
        "reason": None,
        "created": None,
        "keys": None,
        "missing": None,
        "sources": None,
        "failures": None,
        "failed": None,
        "outputs": None,
        "inputs": None,
        "signed_by": None,
        "summary": None,
        "request_open": None,
    }
