# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sorted, paginated listings of all paths below a prefix, from a server that lists one level at a time.

HashiCorp Vault returns all names of a level at once, so consecutive pages continue one traversal. The last page is
always read afresh: the end of a listing is never older than the call that reports it.
"""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Callable, Iterable, Iterator, Mapping

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server import Server

#: A segment of an object's path; prefixes with other names are not entered.
_NAME = re.compile(r"[0-9a-z]{1,64}")
#: Slashes in the longest path (contract.py).
_DEPTH = 4
#: Names in one answer, and prefixes that are listed concurrently.
_PAGE, _AHEAD = 1000, 64


class Listing:
    """Listings of one engine. ``fetch`` sends one LIST request for a prefix, with a query."""

    def __init__(self, server: Server, fetch: Callable[[str, Mapping[str, object]], Paths]) -> None:
        self._server = server
        self._fetch = fetch
        #: By prefix: the previous page, and the paths after it.
        self._unfinished: dict[str, tuple[Paths, Iterator[str]]] = {}

    def read_page(self, prefix: str, after: str, limit: int | None) -> Paths:
        """As ``Vault._list``."""
        page, rest = self._unfinished.pop(prefix, ([], iter(())))
        if limit and page and page[0] <= after:
            page = [path for path in page if path > after]
            page += itertools.islice((path for path in rest if path > after), max(0, limit - len(page)))
        else:
            page = []
        if len(page) != limit:
            rest = self._walk(prefix, after, self._list_first_names(prefix, after))
            page = list(itertools.islice(rest, limit))
        if len(page) == limit and not self._server.identify().paginates:
            self._unfinished[prefix] = (page, rest)
        return page

    def invalidate(self, created: Iterable[str]) -> None:
        """Drop the traversals that would miss these new paths."""
        for prefix in {prefix for path in created for prefix in self._unfinished if path.startswith(prefix)}:
            del self._unfinished[prefix]

    def _walk(self, folder: str, after: str, names: Paths) -> Iterator[str]:
        """The paths below ``folder`` that are greater than ``after``, in their order, no more than are taken.

        Args:
            names: the first page of the folder's names.
        """
        # A folder's name has a slash at its end, which sorts before everything that a name holds: the order of the
        # names is the order of all paths below them.
        while names:
            for start in range(0, len(names), _AHEAD):
                paths = [folder + name for name in names[start : start + _AHEAD]]
                folders = [path for path in paths if _is_folder(path)]
                below = dict(zip(folders, self._server.each(lambda path: self._list_first_names(path, after), folders)))
                for path in paths:
                    if path in below:
                        yield from self._walk(path, after, below[path])
                    elif path > after:
                        yield path
            if len(names) < _PAGE or not self._server.identify().paginates:
                return
            names = self._names(folder, names[-1])

    def _list_first_names(self, folder: str, after: str) -> Paths:
        """The first names directly below a folder with which paths greater than ``after`` may begin."""
        if after > folder and not after.startswith(folder):
            return []  # everything in it sorts before
        # What lies in the folder of the last path sorts right behind that folder's bare name.
        return self._names(folder, after[len(folder) :].split("/", 1)[0] if after.startswith(folder) else "")

    def _names(self, folder: str, start: str) -> Paths:
        """The next names directly below a prefix after ``start``; those of prefixes end with a slash."""
        query = {"limit": _PAGE, **({"after": start} if start else {})}
        # HashiCorp Vault ignores the query, and then answers 200 instead of 404 for an empty prefix.
        names = sorted(self._fetch(folder, query if self._server.identify().paginates else {}))
        return names[bisect.bisect_right(names, start) :]


def _is_folder(path: str) -> bool:
    return path.endswith("/") and path.count("/") <= _DEPTH and bool(_NAME.fullmatch(path.split("/")[-2]))
