# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a managed age identity file, and add identities to it. Only key_removal.py removes one.

A file is replaced atomically, and only if it is unchanged since it was read. A file with an invalid line is neither
used nor changed, because age refuses all of it.

The first identity is the one in use, whatever its type. If it is unsupported, nothing is added above it, and the file's
item stands for the first X25519 identity only so that this is archived.
"""

from __future__ import annotations

import codecs
import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ..._base import messages
from ..._base.errors import FileError, FileMissing, KeyUnreadable
from ..._base.formats import age_locations
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._base.remedies import offer
from ..._pki.keys import pem_causes, reference
from ..._pki.keys.containers import age


@dataclass(frozen=True)
class IdentityFile:
    """An identity file, which need not exist; ``keys`` has its distinct identities by location, in order."""

    path: str
    file: safe_files.ExistingFile | None
    lines: list[age.Line]
    keys: dict[str, PrivateKey]

    @property
    def unsupported_in_use(self) -> age.Line | None:
        """The line of the identity in use, if that is post-quantum or a plugin's."""
        for line in self.lines:
            if line.key:
                return None
            if line.problem in (age.PLUGIN, age.POST_QUANTUM):
                return line
        return None

    def find(self, key: str) -> PrivateKey | None:
        """Return the identity at a location; for any other reference to this file, the first X25519 one."""
        if key.endswith(age_locations.FIRST) or not age_locations.is_identity(key):
            return next(iter(self.keys.values()), None)
        return self.keys.get(reference.parse_path(key).path)

    def list_missing(self, expected: Iterable[str]) -> list[str]:
        """Return those of the expected locations that are in this file, and whose identities it lacks."""
        prefix = f"{self.path}{age_locations.FIRST}-"
        return sorted({key for key in expected if key.startswith(prefix)} - self.keys.keys())

    def describe_unsupported(self) -> list[str]:
        """Name each line with a secret that is not archived."""
        return [f"{self.path}: line {line.number} is {line.problem}" for line in self.lines if line.problem]

    def report_unusable_lines(self) -> None:
        """Report unsupported lines, and what this collection reads although age does not."""
        path = self.path
        messages.report(*(self._explain_unarchived(line) for line in self.lines if line.problem))
        if self.file and self.file.content.startswith(codecs.BOM_UTF8):
            cause = f"{path}: age refuses its byte order mark"
            messages.report(
                Message("malformed-age-file", cause, offer("save the file without one", "correct"), place=path)
            )
        for line in self.lines:
            if not line.text.startswith(b"#") and line.text.strip() != line.text.rstrip(b"\r\n"):
                cause = f"{path}: age refuses the spaces in line {line.number}"
                messages.report(Message("malformed-age-file", cause, offer("remove them", "correct"), place=path))

    def _explain_unarchived(self, line: age.Line) -> Message:
        cause = f"{self.path}: line {line.number} is {line.problem}; it is kept, and is NOT archived"
        if line == self.unsupported_in_use:
            cause += ". It is the identity in use, so no recipient is announced"
        text = "Move that line to a file without an item, and back that file up yourself"
        if line.problem == age.COMMENTED_OUT:
            text = "Remove the #. If the identity is not needed, delete that line"
        return Message("unarchived-age-identity", cause, offer(text, "correct"), place=self.path)

    def check_writable(self, owner: str | None = None, group: str | None = None, created: Sequence[str] = ()) -> None:
        """Raise FileError unless the file can be written once the directories ``created`` exist."""
        if os.path.islink(self.path):
            remedy = offer("give the path of the file itself", "correct")
            raise FileError(f"{self.path}: it is a symbolic link, which is never written through", remedy)
        safe_files.check_target(self.path, owner, group, created)

    def add(self, first: Sequence[PrivateKey], last: Sequence[PrivateKey], protection: safe_files.Protection) -> None:
        """Write the file with further identities at its top and its end; raise FileError if it has changed."""
        if self.unsupported_in_use:  # it must stay at the top
            last = [*first, *last]
            first = []
        content = self.file.content if self.file else b""
        for key in reversed(first):
            content = age.add_identity(content, key, first=True)
        for key in last:
            content = age.add_identity(content, key, first=False)
        new_file = safe_files.NewFile(self.path, content, **protection, needs_attributes=True)
        if self.file:
            safe_files.replace_all([new_file], [self.file])
        elif safe_files.write_new([new_file]) != [True]:
            raise FileError(f"{self.path}: another process created it meanwhile", offer("run again", "repeat"))


def read(key: str) -> IdentityFile:
    """Read the identity file to which a key reference refers; raise KeyUnreadable or FileError."""
    path = reference.parse_path(age_locations.get_file(key)).path
    file = safe_files.read_key_file(path)
    try:
        lines = age.read_lines(file.content if file else b"")
    except KeyUnreadable as error:
        raise type(error)(f"{path}: {error.cause}", error.remedy, algorithm=error.algorithm) from error

    keys = {}
    for line in lines:
        if line.problem == age.INVALID:
            if file and re.search(pem_causes.WIREGUARD_KEY, file.content):
                raise KeyUnreadable(f"{path}: {pem_causes.WIREGUARD_CAUSE}", offer("remove its item", "correct"))
            remedy = offer("Correct it, or move it to another file", "correct")
            if line.text.startswith(b"-----"):
                remedy += ". A PEM key takes no format: age"
            raise KeyUnreadable(f"{path}: line {line.number} is {line.problem}", remedy)
        if line.key:
            keys[age_locations.locate(path, line.key.facts.key_id)] = line.key
    return IdentityFile(path, file, lines, keys)


def load(key: str) -> PrivateKey:
    """Return the identity to which a key reference refers; raise FileMissing if there is none, or as ``read`` does."""
    identity = read(key).find(key)
    if identity is None:
        raise FileMissing(f"{key}: it does not exist")
    return identity
