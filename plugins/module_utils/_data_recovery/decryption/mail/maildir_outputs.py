# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the emails that earlier runs wrote to a Maildir: by their path, or else by their name without flags.

Two emails in a folder may have the same name without flags, one in ``cur`` and one in ``new``, after a double delivery
or if a mail client was killed while moving one. So an output with the path of another source email belongs to that
email. If a name is shared, only the content shows which email an output belongs to.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence


class ExistingMails:
    """An index of the emails that earlier runs wrote, which all processes of a run share."""

    def __init__(self, src: str, existing: Iterable[tuple[str, str]] = (), source_names: Iterable[str] = ()) -> None:
        """Index the emails in the destination Maildir by file name, ignoring the suffix with flags such as "seen".

        Args:
            src: The source Maildir.
            existing: The name without flags and the relative path of each email in the destination.
            source_names: The name without flags of each source email. It is not read if the destination is empty.
        """
        self._src = src
        self._paths: dict[str, list[str]] = {}
        for base_name, path in existing:
            self._paths.setdefault(base_name, []).append(path)

        self._repeated_name_hashes: set[int] = set()
        if self._paths:
            self._repeated_name_hashes = _hash_repeated_names(source_names)

    def find_paths(self, base_name: str, path: str) -> list[str]:
        """Return the paths in the destination Maildir at which an earlier run may have written a source email.

        That is the email's own relative ``path``, if it exists there. Otherwise they are the files with the same
        ``base_name`` (the name without Maildir flags), except those that have the path of another source email.
        """
        candidates = self._paths.get(base_name, [])
        if path in candidates:
            return [path]
        return [candidate for candidate in candidates if not os.path.lexists(os.path.join(self._src, candidate))]

    def may_belong_to_another_mail(self, base_name: str, path: str, existing_paths: Sequence[str]) -> bool:
        """Return whether files in the destination Maildir may stem from another source email than that at ``path``.

        That is so if ``path`` is not among ``existing_paths``, and several source emails share ``base_name``, the file
        name without Maildir flags.
        """
        return path not in existing_paths and hash(base_name) in self._repeated_name_hashes


def _hash_repeated_names(names: Iterable[str]) -> set[int]:
    """Return the hashes of the names that occur more than once.

    Hashes save memory, since there may be millions of names. After a collision, an email is written once more, but none
    is lost.
    """
    all_hashes: set[int] = set()
    repeated_hashes: set[int] = set()
    for name in names:
        name_hash = hash(name)
        if name_hash in all_hashes:
            repeated_hashes.add(name_hash)
        else:
            all_hashes.add(name_hash)
    return repeated_hashes
