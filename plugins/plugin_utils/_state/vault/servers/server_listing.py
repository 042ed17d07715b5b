# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List all paths below a prefix, sorted and in pages, from a server that lists only one level at a time.

A level is always requested whole. HashiCorp Vault has no pages, and OpenBao would decrypt and sort the whole level for
each one. A page that begins exactly where the previous one ended therefore continues its traversal; any other call
starts a new one. The end of a listing is never older than the call that reports it.
"""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial

from ..contract import Paths
from .server import Server

#: More names than a reply can hold. A policy with ``pagination_limit`` refuses this limit, and would cut the reply to
#: a request without one.
UNREACHABLE_LIMIT = 2**31 - 1
#: A valid segment of an object's path. Prefixes with other names are not entered.
_SEGMENT_PATTERN = re.compile(r"[0-9a-z]{1,64}")
#: The number of slashes in the longest valid path (contract.py).
_MAX_DEPTH = 4
#: The number of prefixes that are listed concurrently, ahead of the traversal.
_PREFETCH_COUNT = 64


class Listing:
    """The recursive listings of one secrets engine."""

    def __init__(self, server: Server, fetch: Callable[[str], Paths]) -> None:
        """Prepare to list a vault server's paths recursively, although the server lists only one level at a time.

        ``fetch`` takes a path prefix, and returns the names directly below that prefix.
        """
        self._server = server
        self._fetch = fetch
        #: By prefix, the last path of the previous page, and an iterator over the paths after it.
        self._unfinished: dict[str, tuple[str, Iterator[str]]] = {}

    def read_page(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths below a prefix that are greater than ``after``."""
        previous_end, traversal = self._unfinished.pop(prefix, ("", iter(())))

        page: Paths = []
        if limit and after == previous_end:
            page.extend(itertools.islice(traversal, limit))

        if len(page) != limit:
            cursor = page[-1] if page else after
            traversal = self._walk(prefix, cursor, self._list_names(prefix, cursor))
            missing_count = None if limit is None else limit - len(page)
            page.extend(itertools.islice(traversal, missing_count))

        if page and len(page) == limit:
            self._unfinished[prefix] = (page[-1], traversal)
        return page

    def read_level(self, prefix: str) -> Iterator[str]:
        """Yield the sorted names directly below a prefix."""
        yield from self._list_names(prefix, "")

    def invalidate(self, created_paths: Iterable[str]) -> None:
        """Discard the cached state of paginated listings whose prefix contains one of these newly created paths."""
        stale_prefixes = set()
        for path in created_paths:
            for prefix in self._unfinished:
                if path.startswith(prefix):
                    stale_prefixes.add(prefix)

        for prefix in stale_prefixes:
            del self._unfinished[prefix]

    def invalidate_all(self) -> None:
        """Discard the cached state of all paginated listings."""
        self._unfinished.clear()

    def _walk(self, prefix: str, after: str, names: Paths) -> Iterator[str]:
        """Yield the sorted paths below a prefix that are greater than ``after``, and fetch them only as needed.

        Args:
            names: The names directly below the prefix.
        """
        list_names = partial(self._list_names, after=after)

        # The name of a prefix ends with a slash, which sorts before every other character of a name. The order of the
        # names is therefore the order of all paths below them.
        for start in range(0, len(names), _PREFETCH_COUNT):
            paths = [prefix + name for name in names[start : start + _PREFETCH_COUNT]]
            child_prefixes = [path for path in paths if is_object_prefix(path)]
            levels = self._server.map_concurrently(list_names, child_prefixes)
            names_by_prefix = dict(zip(child_prefixes, levels))

            for path in paths:
                if path in names_by_prefix:
                    yield from self._walk(path, after, names_by_prefix[path])
                elif path > after:
                    yield path

    def _list_names(self, prefix: str, after: str) -> Paths:
        """Return the sorted names directly below a prefix. Names of prefixes end with a slash.

        Names are skipped if they, and all paths below them, sort no later than the full path ``after``.
        """
        after_name = ""
        if after.startswith(prefix):
            # The child prefix that contains ``after`` sorts directly after its own name without the slash.
            after_name = after[len(prefix) :].split("/", 1)[0]
        elif after > prefix:
            return []  # Every path below the prefix sorts before ``after``.

        names = sorted(self._fetch(prefix))
        start = bisect.bisect_right(names, after_name)
        return names[start:]


def is_object_prefix(path: str) -> bool:
    """Return whether a path in a vault server's listing is a folder that can contain valid vault objects.

    It must end with a slash, not be nested too deeply, and have a valid last segment.
    """
    if not path.endswith("/") or path.count("/") > _MAX_DEPTH:
        return False

    last_segment = path.split("/")[-2]
    return bool(_SEGMENT_PATTERN.fullmatch(last_segment))
