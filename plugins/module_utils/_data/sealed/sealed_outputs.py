# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What may lie in a folder that is sealed: the outputs of this work, each as the work left it, and nothing else.

Whatever is signed was made here from a source, or compared with what is made from it. A file below a Maildir or a
volume's folder that comes from no mail and no file of the source is an error that names it.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Made, Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import maildir_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.sealed.sealed_files import walk
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.sealed.sealed_names import OUTPUTS, SOURCES
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import is_leftover


def require_made(folder: str, made: Iterable[Made], reports: Iterable[str]) -> None:
    """See that every file of the folder is one of this work.

    Raises:
        FileError: one is not, or cannot be looked at.
    """
    outputs = {output.source.dest: output for output in made}
    ours = {os.path.join(folder, name) for name in (OUTPUTS, SOURCES)} | set(reports)
    fits: dict[str, Callable[[str], bool]] = {}
    for path, dummy in walk(folder):
        if path in ours or is_leftover(os.path.basename(path)):
            continue
        dest = _dest_of(path, folder, outputs)
        if dest not in fits:
            fits[dest] = _fits(outputs.get(dest))
        if not fits[dest](path):
            raise FileError(
                f"{path}: it was not written by this recovery or has changed since, but would be signed with the "
                "outputs; move it away and run again"
            )


def _dest_of(path: str, folder: str, outputs: dict[str, Made]) -> str:
    """The output that a file is, or lies in; empty when there is none."""
    while path != folder:
        if path in outputs:
            return path
        path = os.path.dirname(path)
    return ""


def _fits(made: Made | None) -> Callable[[str], bool]:
    if made is None:
        return lambda path: False
    if made.source.kind in ("ntfs", "folder"):
        return made.files.__contains__
    if made.source.kind == "maildir":
        mails = _Mails(made.source)
        return lambda path: path in made.files or mails.has(path)
    return lambda path: path == made.source.dest and streamed_output.read_state_at(path) == made.after


class _Mails:
    """The mails of a Maildir and its lists; each mail of the source stands for one of the output.

    That is the one of the same path, or, where there is none, one whose flags a reader has changed.
    """

    def __init__(self, source: Source) -> None:
        self._src = source.src
        self._dest = source.dest
        self._left = Counter(
            mail.base
            for mail in maildir_contents.list_mails(self._src)
            if not os.path.lexists(os.path.join(self._dest, mail.path))
        )

    def has(self, path: str) -> bool:
        below, name = os.path.split(os.path.relpath(path, self._dest))
        folder, part = os.path.split(below)
        original = os.path.join(self._src, below, name)
        if part in maildir_contents.MAILS:
            if os.path.isfile(original) and not os.path.islink(original) and not name.startswith("."):
                return True
            base = maildir_contents.Mail(folder, part, name, 0, 0).base
            self._left[base] -= 1
            return self._left[base] >= 0
        if name not in maildir_contents.LISTS:
            return False
        existing = safe_files.read_existing(original)
        return existing is not None and existing.content == safe_files.read_file(path)
