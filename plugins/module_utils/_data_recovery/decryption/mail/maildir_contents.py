# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the contents of a Maildir and its Maildir++ subfolders: emails, metadata files, and unrelated files.

Symbolic links and special files are not emails. The indexes and caches that mail servers regenerate are ignored.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from ...._base.errors import FileError, FileMissing
from ...._base.fs import safe_directories
from .. import directory_contents
from ..streamed_output import FileState

#: The subdirectories of a folder that hold emails.
MAIL_DIRECTORIES = ("cur", "new")
#: The files that mark a subfolder, and that list subscribed folders and keywords.
METADATA_FILES = ("maildirfolder", "subscriptions", "dovecot-keywords")
#: The names of the files that Dovecot and Courier regenerate, and of the quota file.
_SERVER_FILES = re.compile(r"dovecot[.-](index|list|map|mailbox|uid|acl)|courier(imap|pop3d)|maildirsize$")
_MAX_DEPTH = 12


@dataclass(frozen=True)
class MailFile:
    """The file of one email in a Maildir.

    Attributes:
        folder: The mail folder, relative to the Maildir.
        subdirectory: ``cur`` or ``new``.
        name: The file name, including any flags.
        mtime: The modification time in nanoseconds since 1970.
    """

    folder: str
    subdirectory: str
    name: str
    size: int
    mtime: int

    @property
    def path(self) -> str:
        """The file's path, relative to the Maildir."""
        return os.path.join(self.folder, self.subdirectory, self.name)

    @property
    def name_without_flags(self) -> str:
        """The email's folder and file name, without the suffix in which Maildir stores flags such as "seen".

        Unlike the path, it stays the same when a mail client changes these flags.
        """
        return os.path.join(self.folder, self.name.partition(":2,")[0])


def is_maildir(path: str) -> bool:
    """Return whether a directory is a Maildir. A subdirectory that happens to be called ``new`` is not enough."""
    present = {name for name in (*MAIL_DIRECTORIES, "tmp") if os.path.isdir(os.path.join(path, name))}
    return "cur" in present or present == {"new", "tmp"}


def list_mails(path: str) -> Iterator[MailFile]:
    """Iterate over the emails in all folders of a Maildir, in no particular order.

    Raises:
        FileError: A directory cannot be read.
    """
    return list_mails_in_folders(path, list_folders(path))


def list_unrelated_files(path: str) -> Iterator[directory_contents.File]:
    """Yield the files in a Maildir that are neither emails, nor Maildir metadata, nor a mail server's own files.

    Raises:
        FileError: A directory cannot be read.
    """
    for file in directory_contents.list_files(path):
        components = file.path.split("/")
        name = components[-1]
        is_in_mail_directory = len(components) > 1 and components[-2] in MAIL_DIRECTORIES
        is_mail = file.is_regular and is_in_mail_directory and not name.startswith(".")
        if is_mail or name in METADATA_FILES:
            continue
        if not any(_SERVER_FILES.match(component) for component in components):
            yield file


def compute_fingerprint(path: str) -> FileState:
    """Return the number of files in a Maildir and a hash of their names, sizes and times, without reading them.

    The result does not change if an email gets other flags or moves from ``new`` to ``cur``.

    Raises:
        FileError: A directory cannot be read.
    """
    mails = ((mail.name_without_flags, mail.size, mail.mtime) for mail in list_mails(path))
    other_files = ((file.path, file.size, file.mtime) for file in list_unrelated_files(path))

    digest_sum = 0  # a sum does not depend on the order of the files
    count = 0
    for name, size, mtime in itertools.chain(mails, other_files):
        description = f"{name}\0{size}\0{mtime}".encode("utf-8", "surrogateescape")
        digest_sum += int.from_bytes(hashlib.sha256(description).digest(), "big")
        count += 1
    return {"size": count, "mtime": f"{digest_sum % 2**256:064x}"}


def list_folders(path: str, folder: str = "", depth: int = 0) -> Iterator[str]:
    """Yield the relative path of each mail folder of a Maildir, from ``folder`` down; "" is the Maildir itself."""
    if depth > _MAX_DEPTH:
        raise FileError(f"{path}: its folders are nested too deeply for a Maildir")
    with _scan_directory(os.path.join(path, folder)) as entries:
        names = sorted(entry.name for entry in entries if entry.is_dir(follow_symlinks=False))

    if any(subdirectory in names for subdirectory in MAIL_DIRECTORIES):
        yield folder
    for name in names:
        if name not in (*MAIL_DIRECTORIES, "tmp"):
            yield from list_folders(path, os.path.join(folder, name), depth + 1)


def list_mails_in_folders(path: str, folders: Iterable[str]) -> Iterator[MailFile]:
    """Yield the emails in ``cur`` and ``new`` of these folders of a Maildir."""
    for folder in folders:
        for subdirectory in MAIL_DIRECTORIES:
            with contextlib.suppress(FileMissing), _scan_directory(os.path.join(path, folder, subdirectory)) as entries:
                for entry in entries:
                    if not entry.name.startswith(".") and entry.is_file(follow_symlinks=False):
                        status = entry.stat(follow_symlinks=False)
                        yield MailFile(folder, subdirectory, entry.name, status.st_size, status.st_mtime_ns)


@contextlib.contextmanager
def _scan_directory(path: str) -> Iterator[Iterator[os.DirEntry[str]]]:
    """Provide a directory's entries like ``os.scandir``, without following another user's symbolic links."""
    with safe_directories.open_directory(path) as directory:
        try:
            descriptor = os.open(".", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=directory)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error
        try:
            with os.scandir(descriptor) as entries:
                yield entries
        finally:
            os.close(descriptor)
