# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a directory to be sealed contains only the unmodified outputs of this recovery.

Every file that is signed was written from a source, or was compared with what the source yields. A file in the output
of a Maildir or a volume that comes from no mail or file of the source causes an error that names it.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable

from ...._base.errors import FileError
from ...._base.fs import safe_files
from ...._base.fs.safe_directories import is_temporary_name
from .. import streamed_output
from ..item_outcomes import Source, SourceOutputs
from ..mail import maildir_contents
from .sealed_files import walk
from .sealed_names import OUTPUTS, SOURCES


def require_only_own_outputs(directory: str, outputs: Iterable[SourceOutputs], report_paths: Iterable[str]) -> None:
    """Check that a directory holds only decrypted files and reports of this task, before its checksum list is signed.

    The checksum lists themselves and this collection's temporary files are ignored.

    Raises:
        FileError: A file has another origin, has changed, or cannot be inspected.
    """
    output_by_dest = {output.source.dest: output for output in outputs}
    exempt_paths = {os.path.join(directory, OUTPUTS), os.path.join(directory, SOURCES)}
    exempt_paths.update(report_paths)

    matcher_by_dest: dict[str, Callable[[str], bool]] = {}
    for path, _status in walk(directory):
        if path in exempt_paths or is_temporary_name(os.path.basename(path)):
            continue
        dest = _find_containing_output(path, directory, output_by_dest)
        if dest not in matcher_by_dest:
            matcher_by_dest[dest] = _build_matcher(output_by_dest.get(dest))
        is_expected = matcher_by_dest[dest]
        if not is_expected(path):
            raise FileError(
                f"{path}: it was not written by this recovery or has changed since, but would be signed with the "
                "outputs; move it away and run again"
            )


def _find_containing_output(path: str, directory: str, output_by_dest: dict[str, SourceOutputs]) -> str:
    """Return the path in ``output_by_dest`` that equals or contains ``path``, or an empty string if there is none.

    ``path`` must be below ``directory``, where the search through its parents stops.
    """
    while path != directory:
        if path in output_by_dest:
            return path
        path = os.path.dirname(path)
    return ""


def _build_matcher(output: SourceOutputs | None) -> Callable[[str], bool]:
    """Return a function that tests whether the file at a path resulted from decrypting one input.

    ``output`` describes what was written for that input (a file, directory or volume). With None, no file matches.
    """
    if output is None:
        return lambda _path: False
    if output.source.kind in ("ntfs", "folder"):
        return lambda path: path in output.files
    if output.source.kind == "maildir":
        mails = _MaildirMatcher(output.source)
        return lambda path: path in output.files or mails.match(path)
    return lambda path: path == output.source.dest and streamed_output.read_state_at(path) == output.output_state


class _MaildirMatcher:
    """Match the files of an output Maildir with those of its source. Each source mail accounts for one output mail.

    That is the mail with the same path or, if there is none, one whose flags a mail client has changed.
    """

    def __init__(self, source: Source) -> None:
        """Prepare to check that each file in a decrypted copy of a Maildir has an original in ``source``."""
        self._src = source.src
        self._dest = source.dest
        #: By name without flags, the number of source mails that have no output with the same path.
        self._unmatched: Counter[str] = Counter()
        for mail in maildir_contents.list_mails(self._src):
            if not os.path.lexists(os.path.join(self._dest, mail.path)):
                self._unmatched[mail.name_without_flags] += 1

    def match(self, path: str) -> bool:
        """Return whether a file in the decrypted copy of a Maildir has an original in the source Maildir.

        A mail may have been renamed to other Maildir flags. Each original accounts for only one such mail, so call this
        once per file.
        """
        relative_directory, name = os.path.split(os.path.relpath(path, self._dest))
        mail_folder, subdirectory = os.path.split(relative_directory)
        source_path = os.path.join(self._src, relative_directory, name)

        if subdirectory in maildir_contents.MAIL_DIRECTORIES:
            if os.path.isfile(source_path) and not os.path.islink(source_path) and not name.startswith("."):
                return True
            base = maildir_contents.MailFile(mail_folder, subdirectory, name, 0, 0).name_without_flags
            self._unmatched[base] -= 1
            return self._unmatched[base] >= 0

        if name not in maildir_contents.METADATA_FILES:
            return False
        source_file = safe_files.read_existing(source_path)
        return source_file is not None and source_file.content == safe_files.read_file(path)
