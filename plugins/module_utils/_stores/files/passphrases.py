# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Re-encrypt a key file, its successor and its predecessors with the item's new passphrase.

Invariants:

- Each file is replaced atomically, so one of the two passphrases opens it at all times.
- The key in use comes last. Once it has the new passphrase, no other file of its item has the old one.
- All files of an item are examined before the first is written. The new passphrase is tried first, so a repetition
  changes nothing.
- Only the encryption changes. The key's attributes, the file's other PEM blocks, its owner, mode, extended attributes
  and modification time, and a symbolic link to it all stay. The time counts for a key's age and retention.
- The new content is decrypted and compared with the key, and is read back from the disk before the rename.
"""

from __future__ import annotations

import contextlib
import os
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ..._base import messages, mistaken_secrets, receipt_files
from ..._base.errors import FileError, KeyopsError, KeyUnreadable, OptionError, WrongPassphrase
from ..._base.fs import safe_directories, safe_files
from ..._base.host_task import FlowResult, HostTask
from ..._base.locations.location import build_predecessor_name, build_successor_name
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._lifecycle.key_access import key_bundles, unreadable_old_keys
from ..._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE, check_new_passphrase, path_in_errors
from ..._lifecycle.rotation import rotation_files, rotation_lock
from ..._pki.keys import file as key_file
from ..._pki.keys import pem, pkcs8, reference
from ..._protocol.common import StateDirOptions
from ..._protocol.passphrases import CHANGE_PASSPHRASES, Change, Row

_KEY_BLOCK = re.compile(rb"-----BEGIN ([A-Z ]*PRIVATE KEY)-----.*?-----END \1-----\n?", re.DOTALL)


@dataclass(frozen=True)
class _Rewrite:
    """A file as it was read, at its path without symbolic links, and its new content."""

    old: safe_files.ExistingFile
    path: str
    content: bytes = field(repr=False)


def run(task: HostTask[StateDirOptions]) -> FlowResult[None, Row]:
    """Change the passphrase of each requested key. One key's problem blocks no other key."""
    rows = []
    with rotation_lock.hold(receipt_files.choose_state_dir(task.params["state_dir"]), task.check_mode):
        old_files = rotation_files.PredecessorFiles()
        for change in task.read_relay(CHANGE_PASSPHRASES):
            rows.append(_apply(change, old_files, task.check_mode))
    return FlowResult(any(row["files"] for row in rows), rows)


@contextlib.contextmanager
def predict(changes: Sequence[Change]) -> Iterator[None]:
    """Let the steps of check mode read the key files as a real run would have left them."""
    contents = {}
    old_files = rotation_files.PredecessorFiles()
    for change in changes:
        with messages.hold():  # the step that changes passphrases has reported them
            rewrites = _plan(change, old_files)
        for rewrite in rewrites:
            contents[rewrite.old.content] = rewrite.content
    with safe_files.substitute_contents(contents):
        yield


def _apply(change: Change, old_files: rotation_files.PredecessorFiles, check_mode: bool) -> Row:
    row = Row(key=change["key"], files=[], error=None)
    try:
        for rewrite in _plan(change, old_files):
            if not check_mode:
                _write(rewrite)
            row["files"].append(rewrite.old.path)
    except KeyopsError as error:
        row["error"] = error.build_row()
    return row


def _plan(change: Change, old_files: rotation_files.PredecessorFiles) -> list[_Rewrite]:
    """Return the files to rewrite, with the key in use last. Raise a KeyopsError if one of them cannot be."""
    check_new_passphrase(change["passphrase"])
    key_path = reference.parse_path(change["key"]).path
    key_in_use = _plan_file(key_path, change)

    rewrites = []
    for path, base_path in [*old_files.list_candidates(change), *_list_waiting_files(change)]:
        try:
            rewrites.append(_plan_file(path, change, base_path))
        except KeyUnreadable as error:
            unreadable_old_keys.report(path, key_path, error)
    rewrites.append(key_in_use)

    by_path: dict[str, _Rewrite] = {}
    for rewrite in filter(None, rewrites):
        by_path.pop(rewrite.path, None)  # symbolic links may lead to one file
        by_path[rewrite.path] = rewrite
        if key_file.is_traditional(rewrite.old.content):
            cause = f"{rewrite.old.path}: the key's format changes from the traditional one to PKCS#8"
            messages.report(Message("lost-traditional-format", cause, place=rewrite.old.path))
    return list(by_path.values())


def _list_waiting_files(change: Change) -> list[tuple[str, None]]:
    """Return the paths at which a successor, or a new combined file, may wait for its certificate."""
    base_paths = [os.path.normpath(change["key"]), rotation_files.build_base_path(change, "key")]
    paths = [build_successor_name(base_path) for base_path in dict.fromkeys(base_paths)]
    if change["rotation_dir"] and key_bundles.is_requested(change):
        paths.append(rotation_files.build_staged_path(change["key"], change["rotation_dir"]))
    return [(path, None) for path in paths]


def _plan_file(path: str, change: Change, base_path: str | None = None) -> _Rewrite | None:
    """Return a file's new content, or None if the file is missing or has the new passphrase.

    Args:
        base_path: For a predecessor, its path without the key ID.

    Raises:
        KeyUnreadable, WrongPassphrase: The file has no key that one of the passphrases opens, or another than its name.
        OptionError, FileError: The file cannot be rewritten.
    """
    old = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
    if old is None:
        return None
    with path_in_errors(path):
        if _has_passphrase(old.content, change["passphrase"]):
            return None
        _refuse_other_formats(old)
        plaintext = _decrypt(old.content, change["old_passphrase"])
        if base_path and path != build_predecessor_name(base_path, key_file.read_facts(plaintext).key_id):
            raise KeyUnreadable("its key has another ID than its name")
        mistaken_secrets.check_new_secret("passphrase", change["passphrase"])
        content = _encode(old.content, plaintext, change["passphrase"])

    real_path = os.path.realpath(path) if os.path.islink(path) else path
    _require_replaceable(old, real_path)
    return _Rewrite(old, real_path, content)


def _has_passphrase(content: bytes, passphrase: str | None) -> bool:
    """Return whether a file is encrypted with this passphrase; for None, whether it is unencrypted."""
    if not key_bundles.is_keystore(content) and not key_file.is_encrypted(content):
        return passphrase is None
    try:
        key_bundles.load(content, passphrase)
    except KeyUnreadable:  # some formats cannot tell a wrong passphrase from damage, which _decrypt reports
        return False
    return True


def _refuse_other_formats(file: safe_files.ExistingFile) -> None:
    """Raise OptionError for a file that is not rewritten here, with the command that changes its passphrase."""
    if key_bundles.is_keystore(file.content):
        kind = "a keystore"
        command = f"keytool -storepasswd -keystore {shlex.quote(file.path)}"
    elif b"BEGIN OPENSSH PRIVATE KEY" in file.content:
        kind = "a key in OpenSSH's format"
        command = f"ssh-keygen -p -f {shlex.quote(file.path)}"
    else:
        return
    remedy = offer(f"Run `{command}` on the host, and run again", "correct")
    raise OptionError(f"{file.path}: old_passphrase cannot change the passphrase of {kind}", remedy)


def _decrypt(content: bytes, old_passphrase: str) -> bytes:
    """Return a file's key as DER PKCS#8 with all its attributes. An unencrypted file needs no passphrase."""
    try:
        return pkcs8.encode(key_file.read_pkcs8_fields(content, old_passphrase or None))
    except WrongPassphrase as error:
        remedy = offer("set old_passphrase to the passphrase that this file has", "correct")
        raise WrongPassphrase("neither passphrase nor old_passphrase decrypts the key", remedy) from error


def _encode(old_content: bytes, plaintext: bytes, passphrase: str | None) -> bytes:
    """Return a PEM or DER file with its key encrypted anew. Raise KeyUnreadable unless that yields the same key."""
    block = key_file.serialize_pkcs8(plaintext, passphrase)
    if pem.looks_like_pem(old_content):
        content = _KEY_BLOCK.sub(lambda _match: block, pem.normalize_text(old_content), count=1)
    else:
        content = pem.read_private_key_block(block).content

    is_encrypted_as_asked = key_file.is_encrypted(content) == (passphrase is not None)
    if not is_encrypted_as_asked or pkcs8.encode(key_file.read_pkcs8_fields(content, passphrase)) != plaintext:
        raise KeyUnreadable("the re-encrypted key differs from the key in the file, and was not written")
    return content


def _require_replaceable(file: safe_files.ExistingFile, real_path: str) -> None:
    """Raise FileError if a replacement would leave the old passphrase under another name, or change the owner."""
    if file.links > 1:
        remedy = offer(
            "If a rotation was interrupted, first finish it with the old passphrase. Otherwise remove the other links",
            "correct",
        )
        raise FileError(f"{file.path}: it has several hard links, which would keep the old passphrase", remedy)
    safe_files.check_target(real_path, str(file.uid), str(file.gid))


def _write(rewrite: _Rewrite) -> None:
    old = rewrite.old
    try:
        status = os.lstat(rewrite.path)
    except OSError as error:
        raise safe_directories.explain_error(error, old.path) from error
    new = safe_files.NewFile(
        rewrite.path,
        rewrite.content,
        old.mode,
        str(old.uid),
        str(old.gid),
        needs_attributes=True,
        times_ns=(status.st_atime_ns, status.st_mtime_ns),
        is_read_back=True,
    )
    safe_files.replace_all([new], [old])
