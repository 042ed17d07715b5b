# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List all paths below a prefix, sorted and in pages, from a server that lists only one level at a time.

HashiCorp Vault returns all names of a level at once, so consecutive pages continue one traversal. The last page is
always read afresh: the end of a listing is never older than the call that reports it.
"""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial

from ..contract import Paths
from .server import Server

#: A valid segment of an object's path. Prefixes with other names are not entered.
_SEGMENT_PATTERN = re.compile(r"[0-9a-z]{1,64}")
#: The number of slashes in the longest valid path (contract.py).
_MAX_DEPTH = 4
#: The number of names that one LIST request asks for.
_PAGE_SIZE = 1000
#: The number of prefixes that are listed concurrently, ahead of the traversal.
_PREFETCH_COUNT = 64


class Listing:
    """The recursive listings of one secrets engine. ``fetch`` sends one LIST request for a prefix, with a query."""

    def __init__(self, server: Server, fetch: Callable[[str, Mapping[str, object]], Paths]) -> None:
        """Prepare to list a vault server's paths recursively, although the server lists only one level at a time.

        ``fetch`` takes a path prefix and HTTP query parameters, and returns the names directly below that prefix.
        """
        self._server = server
        self._fetch = fetch
        #: By prefix, the previous page and an iterator over the paths after that page.
        self._unfinished: dict[str, tuple[Paths, Iterator[str]]] = {}

    def read_page(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths below a prefix that are greater than ``after``."""
        previous_page, traversal = self._unfinished.pop(prefix, ([], iter(())))

        page: Paths = []
        if limit and previous_page and previous_page[0] <= after:
            page = [path for path in previous_page if path > after]
            later_paths = (path for path in traversal if path > after)
            missing_count = max(0, limit - len(page))
            page.extend(itertools.islice(later_paths, missing_count))

        # Only a full page may come from an earlier traversal.
        if len(page) != limit:
            first_names = self._list_first_names(prefix, after)
            traversal = self._walk(prefix, after, first_names)
            page = list(itertools.islice(traversal, limit))

        if len(page) == limit and not self._server.get_product().paginates:
            self._unfinished[prefix] = (page, traversal)
        return page

    def read_level(self, prefix: str) -> Iterator[str]:
        """Yield the sorted names directly below a prefix, and fetch them only as needed."""
        names = self._list_names(prefix, "")
        yield from names
        while len(names) >= _PAGE_SIZE and self._server.get_product().paginates:
            names = self._list_names(prefix, names[-1])
            yield from names

    def invalidate(self, created_paths: Iterable[str]) -> None:
        """Discard the cached state of paginated listings whose prefix contains one of these newly created paths."""
        stale_prefixes = set()
        for path in created_paths:
            for prefix in self._unfinished:
                if path.startswith(prefix):
                    stale_prefixes.add(prefix)

        for prefix in stale_prefixes:
            del self._unfinished[prefix]

    def _walk(self, prefix: str, after: str, names: Paths) -> Iterator[str]:
        """Yield the sorted paths below a prefix that are greater than ``after``, and fetch them only as needed.

        Args:
            names: The first page of the names directly below the prefix.
        """
        list_first_names = partial(self._list_first_names, after=after)

        # The name of a prefix ends with a slash, which sorts before every other character of a name. The order of the
        # names is therefore the order of all paths below them.
        while names:
            for start in range(0, len(names), _PREFETCH_COUNT):
                paths = [prefix + name for name in names[start : start + _PREFETCH_COUNT]]
                child_prefixes = [path for path in paths if _is_object_prefix(path)]
                first_pages = self._server.map_concurrently(list_first_names, child_prefixes)
                names_by_prefix = dict(zip(child_prefixes, first_pages))

                for path in paths:
                    if path in names_by_prefix:
                        yield from self._walk(path, after, names_by_prefix[path])
                    elif path > after:
                        yield path

            if len(names) < _PAGE_SIZE or not self._server.get_product().paginates:
                return
            names = self._list_names(prefix, names[-1])

    def _list_first_names(self, prefix: str, after: str) -> Paths:
        """List one level below a path prefix on the vault server, and return the first page of names.

        Names are skipped if they, and all paths below them, sort no later than the full path ``after``.
        """
        if after.startswith(prefix):
            # The child prefix that contains ``after`` sorts directly after its own name without the slash.
            child_name = after[len(prefix) :].split("/", 1)[0]
            return self._list_names(prefix, child_name)
        if after > prefix:
            return []  # Every path below the prefix sorts before ``after``.
        return self._list_names(prefix, "")

    def _list_names(self, prefix: str, after_name: str) -> Paths:
        """Return one page of the sorted names directly below a prefix that are greater than ``after_name``.

        Names of prefixes end with a slash.
        """
        query: dict[str, object] = {}
        # HashiCorp Vault ignores the query, and then answers 200 instead of 404 for an empty prefix.
        if self._server.get_product().paginates:
            query["limit"] = _PAGE_SIZE
            if after_name:
                query["after"] = after_name

        names = sorted(self._fetch(prefix, query))
        start = bisect.bisect_right(names, after_name)
        return names[start:]


def _is_object_prefix(path: str) -> bool:
    """Return whether a path in a vault server's listing is a folder that can contain valid vault objects.

    It must end with a slash, not be nested too deeply, and have a valid last segment.
    """
    if not path.endswith("/") or path.count("/") > _MAX_DEPTH:
        return False

    last_segment = path.split("/")[-2]
    return bool(_SEGMENT_PATTERN.fullmatch(last_segment))
