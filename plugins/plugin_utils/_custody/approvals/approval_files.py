# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the ``*.approval`` files that agents returned up to release 1.7.0 (docs/formats.md, "Approval files").

Nothing writes this format. The files are in a directory on the controller. Their approvals are stored in the vault,
where every recovery looks for approvals and verifies them.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

from ....module_utils._base.errors import FormatError, KeyopsError, OptionError
from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys import pem
from ..._state.ledger import records
from ..._state.vault.contract import Vault
from . import vault_contents

_FORMAT = "keyops-carried/1"
_SUFFIX = ".approval"
#: The maximum file size in bytes, which is enough for a few hundred keys.
_MAX_FILE_SIZE = 64 * 1024 * 1024

#: Signed approvals, by key ID and agent ID.
_Approvals = dict[tuple[str, str], list[bytes]]


def read_approval_files(vault: Vault, request_id: str, directory: str) -> tuple[dict[str, _Approvals], list[Message]]:
    """Return a recovery request's approvals in a directory, by file name, and a message for each invalid file.

    Raises:
        OptionError: The directory is not an absolute path, or does not exist.
    """
    if not os.path.isabs(directory):
        raise OptionError(f"agent_files: {directory!r} is not an absolute path; begin it with /")
    try:
        names = sorted(name for name in os.listdir(directory) if name.endswith(_SUFFIX))
    except OSError as error:
        raise OptionError(
            f"agent_files: {directory}: {error.strerror}; specify the directory that contains the approval files"
        ) from error

    files = {}
    problems = []
    for name in names:
        path = os.path.join(directory, name)
        try:
            files[name] = _load_approvals(vault, path, request_id)
        except KeyopsError as error:
            problems.append(Message("approval-file-unusable", error.cause, error.remedy, place=path))
    return files, problems


def _read_objects(path: str) -> dict[str, bytes]:
    """Return the vault objects in an approval file, by path.

    Raises:
        FileError: The file cannot be read.
        FormatError: The file is of another kind, or was damaged in transit.
    """
    content = safe_files.read_file(path, _MAX_FILE_SIZE)
    try:
        document = canonical.load_object(_undo_transport_changes(content), _FORMAT, {"objects": dict})
        return {name: canonical.decode_base64(encoded) for name, encoded in document["objects"].items()}
    except FormatError as error:
        raise FormatError(f"{path}: not a complete approval ({error}); have it sent again") from error


def _undo_transport_changes(content: bytes) -> bytes:
    """Undo the re-encoding, line wrapping and quoting that a mail or chat program may have applied."""
    text = pem.normalize_text(content)
    for byte_order_mark in (b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"):
        text = text.removeprefix(byte_order_mark)
    return text.translate(None, b" \t\r\n>`")


def _load_approvals(vault: Vault, path: str, request_id: str) -> _Approvals:
    """Return the approvals of a recovery request in a file that a recovery agent has sent, by key ID and agent ID.

    Their signatures are not verified here.

    Raises:
        FormatError: The file is damaged. That includes a damaged ID, under which an approval would never be found.
    """
    objects = _read_objects(path)
    try:
        approvals = _select_approvals(objects, request_id)
        if not approvals and os.path.basename(path).startswith(f"{request_id[:8]}-"):
            raise FormatError(f"it contains no approval of request {request_id}")

        valid = records.read_valid(vault, {key_id for key_id, _agent_id in approvals})
        for key_id, agent_id in approvals:
            if agent_id not in records.collect_agent_ids(valid[key_id]):
                raise FormatError(f"no record of key {key_id[:16]}... lists the agent {agent_id[:16]}...")
    except FormatError as error:
        raise FormatError(f"{path}: {error}; have it sent again") from error
    return approvals


def _select_approvals(objects: Mapping[str, bytes], request_id: str) -> _Approvals:
    """Return this recovery request's approvals, by key ID and agent ID, from the file that a recovery agent has sent.

    ``objects`` has the file's contents by vault path. The file may belong to an older request.
    """
    approvals: _Approvals = {}
    for path, content in sorted(objects.items()):
        parts = path.split("/")  # approvals/<request ID>/<key ID>/<agent ID>/<number>
        if len(parts) != 5 or parts[0] != "approvals":
            raise FormatError(f"{path[:80]!r} is not an approval")
        key_id = check_digest(parts[2])
        agent_id = check_digest(parts[3])
        if parts[1] == request_id:
            approvals.setdefault((key_id, agent_id), []).append(content)
    return approvals


def find_new(vault: Vault, request_id: str, approvals: _Approvals) -> _Approvals:
    """Return those of the agents' approvals of a recovery request that the vault does not have yet."""
    ids_by_path = {}
    for key_id, agent_id in approvals:
        for path in _list_approval_paths(request_id, key_id, agent_id):
            ids_by_path[path] = (key_id, agent_id)

    stored = set()
    for path, content in vault.read(ids_by_path).items():
        stored.add((ids_by_path[path], canonical.hash_bytes(content)))

    new_approvals: _Approvals = {}
    for ids, envelopes in approvals.items():
        for envelope in envelopes:
            if (ids, canonical.hash_bytes(envelope)) not in stored:
                new_approvals.setdefault(ids, []).append(envelope)
    return new_approvals


def predict_stored_approvals(vault: Vault, request_id: str, new_approvals: _Approvals) -> dict[str, bytes]:
    """Return new approvals of a recovery request by the vault paths at which they would be stored, without writing."""
    objects: dict[str, bytes] = {}
    for (key_id, agent_id), envelopes in new_approvals.items():
        candidates = _list_approval_paths(request_id, key_id, agent_id)
        existing = vault.exists(candidates)
        free_paths = [path for path in candidates if path not in existing]
        for path, envelope in zip(free_paths, envelopes):
            objects[path] = envelope
    return objects


def _list_approval_paths(request_id: str, key_id: str, agent_id: str) -> list[str]:
    """Return, in order, all vault paths at which an agent's approvals to recover one key can be stored."""
    numbers = range(1, vault_contents.MAX_APPROVALS + 1)
    return [paths.approval(request_id, key_id, agent_id, number) for number in numbers]
