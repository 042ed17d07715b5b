# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which mails of a Maildir earlier runs wrote: by their path first, and then by the name that flags do not change.

Two mails of a folder may share that name, one in ``cur`` and one in ``new``: after two deliveries, or the kill of a
reader that moved one. So a file that has the path of another mail of the source is that one, and where a name is
shared, only the content says whether a file is the mail.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence


class EarlierMails:
    """The mails that earlier runs wrote, for all processes of a run."""

    def __init__(self, src: str, existing: Iterable[tuple[str, str]] = (), source_names: Iterable[str] = ()) -> None:
        """
        Args:
            src: the Maildir that is read.
            there: name without flags, and path, of each mail that was written.
            bases: the name without flags of each mail of the source; not needed where nothing was written.
        """
        self._src = src
        self._paths: dict[str, list[str]] = {}
        for base_name, path in existing:
            self._paths.setdefault(base_name, []).append(path)

        self._shared: set[int] = set()
        if self._paths:
            self._shared = _find_shared(source_names)

    def places_of(self, base_name: str, path: str) -> list[str]:
        """Where a mail may be: under its own path, or as a reader renamed it."""
        candidates = self._paths.get(base_name, [])
        if path in candidates:
            return [path]
        return [candidate for candidate in candidates if not os.path.lexists(os.path.join(self._src, candidate))]

    def may_be_another(self, base_name: str, path: str, existing_paths: Sequence[str]) -> bool:
        """Whether what is at these places may be another mail of the same name."""
        return path not in existing_paths and hash(base_name) in self._shared


def _find_shared(names: Iterable[str]) -> set[int]:
    """Hashes, since there may be millions: with two names of one hash a mail is written once more, and none is lost."""
    all_hashes: set[int] = set()
    repeated_hashes: set[int] = set()
    for name in names:
        name_hash = hash(name)
        if name_hash in all_hashes:
            repeated_hashes.add(name_hash)
        else:
            all_hashes.add(name_hash)
    return repeated_hashes
