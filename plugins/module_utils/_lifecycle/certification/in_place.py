# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace certificate files, and write in place those that cannot be renamed: a hard link or a mount point.

Invariants:

- Only a file that holds nothing but one key's certificate and its chain is written in place, and only with another
  certificate of that key. So no key or keystore ever is, nor a file to which another user has planted a hard link.
- That content is compared on the locked descriptor that is then written. A symbolic link is never followed.
- A copy of the old and the new content is durable in the state directory first (docs/formats.md). From it, ``repair``
  completes a write that was interrupted. It leaves a file alone that another program has written since.
"""

from __future__ import annotations

import contextlib
import glob
import os
import re
import stat
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ..._base.errors import FileError, FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import bounded_reads, file_locks, safe_directories, safe_files
from ..._base.fs.file_system import DEFAULT_LIMIT
from ..._base.locations.location import SUCCESSOR_SUFFIX
from ..._base.remedies import offer
from ..._protocol.key_rotation import HARD_LINK, MOUNT_POINT

_DIRECTORY = "rewrites"
_FORMAT = "keyops-rewrite/1"
_FIELDS = {"path": str, "inode": str, "old": str, "new": str}
_PEM_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")
_PADDING = b"\n"


@dataclass(frozen=True)
class Replacement:
    """A file with certificates for the key ``key_id``, and the file that the caller has read at its path."""

    new: safe_files.NewFile
    old: safe_files.ExistingFile | None
    key_id: str


@dataclass(frozen=True)
class _Copy:
    """The content of a file before and after it is written in place."""

    path: str
    inode: str
    old: bytes
    new: bytes


def find_rename_obstacle(path: str, own_links: int = 1) -> str | None:
    """Return whether a regular file is a mount point, or has more hard links than ``own_links``; None if neither."""
    try:
        status = os.lstat(path)
        if not stat.S_ISREG(status.st_mode):
            return None
        if _read_mount_id(path) != _read_mount_id(os.path.dirname(path)):
            return MOUNT_POINT
    except FileNotFoundError:
        return None
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error
    return HARD_LINK if status.st_nlink > own_links else None


def _read_mount_id(path: str) -> list[bytes]:
    """Return the line of proc(5) that names a path's mount, if there is one. A bind mount keeps the device number."""
    if not hasattr(os, "O_PATH") or not os.path.isdir("/proc/self/fdinfo"):
        return []
    with (
        safe_directories.closing(os.open(path, os.O_PATH | os.O_CLOEXEC)) as file,
        open(f"/proc/self/fdinfo/{file}", "rb") as description,
    ):
        return [line for line in description if line.startswith(b"mnt_id:")]


def is_chosen(old: safe_files.ExistingFile | None, key_id: str) -> bool:
    """Return whether a new certificate of this key is written into the existing file."""
    if old is None or old.path.endswith(SUCCESSOR_SUFFIX) or not find_rename_obstacle(old.path):
        return False
    return os.access(old.path, os.W_OK) and _holds_only_certificates(old, key_id)


def _holds_only_certificates(file: safe_files.ExistingFile, key_id: str) -> bool:
    """Return whether a file has this key's certificate, its issuers, and nothing else."""
    # Not at the top: few files cannot be renamed.
    from ..._pki.ca import ca_replies
    from ..._pki.usage import certificate_reading

    try:
        parts = certificate_reading.parse(file.content, file.path)
    except FormatError:
        return False
    ders = [part.der for part in parts]
    is_plain = ders == [file.content] or not _PEM_CERTIFICATE.sub(b"", file.content).strip()
    if not (is_plain and parts and parts[0].key_id == key_id):
        return False
    return set(ders) == {part.der for part in ca_replies.build_path(parts, key_id)}


def check_replaceable(old: safe_files.ExistingFile | None, key_id: str) -> None:
    """Raise FileError if a file can be neither renamed nor written in place."""
    if old and find_rename_obstacle(old.path) == MOUNT_POINT and not is_chosen(old, key_id):
        raise explain_mount_point(old.path)


def explain_mount_point(path: str) -> FileError:
    """Return the error for a file that would have to be renamed, and is a mount point."""
    cause = f"{path}: it is a mount point, as when a container mounts a single file, so it cannot be replaced"
    return FileError(cause, offer("Mount its directory instead", "correct"))


def replace_all(replacements: Sequence[Replacement], state_dir: str) -> None:
    """Write each file: in place if ``is_chosen``, and otherwise atomically.

    Raises:
        FileError: A file cannot be written, or has changed since it was read. Others may have been replaced.
    """
    renamed = []
    for replacement in replacements:
        if replacement.old and is_chosen(replacement.old, replacement.key_id):
            _rewrite(replacement.old, replacement.new.content, state_dir)
        else:
            renamed.append(replacement)
    safe_files.replace_all([each.new for each in renamed], [each.old for each in renamed])


def _rewrite(old: safe_files.ExistingFile, content: bytes, state_dir: str) -> None:
    copy_path = _build_copy_path(state_dir, old.path)
    with _open_locked(old.path) as file:
        if _read_content(file) != old.content:
            raise FileError(f"{old.path}: another process changed it meanwhile", offer("run again", "repeat"))
        stored = {
            "format": _FORMAT,
            "path": old.path,
            "inode": str(os.fstat(file).st_ino),
            "old": canonical.encode_base64(old.content),
            "new": canonical.encode_base64(content),
        }
        safe_files.create_private_directory(os.path.dirname(copy_path))
        safe_files.replace(safe_files.NewFile(copy_path, canonical.dumps(stored)))
        try:
            _overwrite(file, content)
        except OSError:  # the old content needs no further space; the copy stays, in case that fails too
            _overwrite(file, old.content)
            raise
        safe_files.remove(copy_path)


@contextlib.contextmanager
def _open_locked(path: str) -> Iterator[int]:
    """Open a regular file for writing. Lock its directory against renaming, and itself against its other names."""
    parent, name = os.path.split(path)
    flags = os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
    with safe_directories.open_directory(parent, for_writing=True) as directory:
        file_locks.lock_directories([directory])
        try:
            with safe_directories.closing(os.open(name, flags, dir_fd=directory)) as file:
                if not stat.S_ISREG(os.fstat(file).st_mode):
                    raise FileError(f"{path}: it is not a regular file")
                file_locks.lock_directories([file])
                yield file
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def _read_content(file: int) -> bytes:
    return bounded_reads.read_descriptor(file, DEFAULT_LIMIT + 1)


def _overwrite(file: int, content: bytes) -> None:
    """Replace a file's content durably. Blank lines cover the rest of a longer one, so PEM is valid before the cut."""
    padded = content.ljust(os.fstat(file).st_size, _PADDING)
    written = 0
    while written < len(padded):
        written += os.pwrite(file, padded[written:], written)
    os.ftruncate(file, len(content))
    os.fsync(file)


def repair(path: str, state_dir: str) -> None:
    """Complete an interrupted write to this file, if there was one.

    Raises:
        FileError, StateError: The file cannot be written, or its copy is damaged.
    """
    _repair_from(_build_copy_path(state_dir, path))


def repair_all(state_dir: str) -> None:
    """Complete all interrupted writes on this host. A file that cannot be repaired keeps its copy."""
    for copy_path in sorted(glob.glob(os.path.join(glob.escape(state_dir), _DIRECTORY, "*.json"))):
        with contextlib.suppress(FileError, StateError):  # the step that needs the file fails, for its key alone
            _repair_from(copy_path)


def _repair_from(copy_path: str) -> None:
    copy = _read_copy(copy_path)
    if copy is None:
        return
    if not _is_same_file(copy):
        safe_files.remove(copy_path)
        return
    with _open_locked(copy.path) as file:
        if _read_copy(copy_path) != copy:  # its writer was still running, and has finished
            return
        if str(os.fstat(file).st_ino) == copy.inode and _is_begun(_read_content(file), copy):
            _overwrite(file, copy.new)
        safe_files.remove(copy_path)


def _is_same_file(copy: _Copy) -> bool:
    try:
        status = os.lstat(copy.path)
    except FileNotFoundError:
        return False
    except OSError as error:
        raise safe_directories.explain_error(error, copy.path) from error
    return stat.S_ISREG(status.st_mode) and str(status.st_ino) == copy.inode


def _is_begun(content: bytes, copy: _Copy) -> bool:
    """Return whether the write has left this content: each byte is the old or the new one, or zero after a crash."""
    length = max(len(copy.old), len(copy.new))
    if content == copy.old or len(content) > length:
        return False
    versions = zip(copy.old.ljust(length, _PADDING), copy.new.ljust(length, _PADDING))
    return all(byte in (old, new, 0) for byte, (old, new) in zip(content, versions))


def _build_copy_path(state_dir: str, path: str) -> str:
    digest = canonical.hash_bytes(os.fsencode(os.path.normpath(path)))
    return os.path.join(state_dir, _DIRECTORY, f"{digest[:32]}.json")


def _read_copy(copy_path: str) -> _Copy | None:
    existing = safe_files.read_existing(copy_path)
    if existing is None:
        return None
    try:
        stored = canonical.load_object(existing.content, _FORMAT, _FIELDS)
        old, new = canonical.decode_base64(stored["old"]), canonical.decode_base64(stored["new"])
    except FormatError as error:
        raise StateError(f"{copy_path} is damaged ({error}): remove it and run again") from error
    return _Copy(stored["path"], stored["inode"], old, new)
