# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare two vaults and copy what the destination lacks, page by page, so that memory use stays constant.

- An object that both vaults have is compared and never written. The destination may only lack objects of the source;
  any other difference raises ``VaultsDiffer``, which names the objects.
- No record appears before its sealed key and shares, even if the source is written to meanwhile: the missing objects
  that a page of records refers to are copied before that page.
- A name that was destroyed in the source is reserved in the destination with a placeholder, which is then destroyed.
  Nothing else is ever destroyed here.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from operator import itemgetter

from ....module_utils._base.errors import FormatError, VaultsDiffer
from ....module_utils._base.formats import record
from ....module_utils._base.formats.names import join_first
from ..ledger import stored_shares
from ..ledger.records import list_object_paths
from ..vault import paging
from ..vault.contract import Vault

#: The content that reserves a destroyed object's name in the destination, until it is destroyed there too.
PLACEHOLDER = b"keyops: this name was destroyed in the vault that it comes from\n"

#: The number of objects whose contents are in memory at once.
_PAGE_SIZE = 200
#: The number of records whose sealed keys and shares are looked up at once.
_RECORDS_PER_BATCH = 50

#: The positions of the two vaults' listings when they are merged.
_SOURCE = 0
_DESTINATION = 1


@dataclass
class ObjectCounts:
    """The numbers of objects that one pass found under one prefix.

    Attributes:
        objects: The names in the source, including those of destroyed objects.
        missing: The names that the destination lacks, or lacked until this pass copied them.
        destroyed: The names of destroyed objects, among those that this pass examined.
    """

    objects: int = 0
    missing: int = 0
    destroyed: int = 0


@dataclass(frozen=True)
class _Page:
    """One page of the source's paths, split into those that the destination lacks and those that both vaults have."""

    missing: list[str]
    common: list[str]


class Copier:
    """Compare and copy objects between two vaults, one top-level prefix at a time.

    The methods take the prefix without its trailing slash, such as ``records``.

    Args:
        report_progress: Called after each page, with the prefix and the number of objects so far.
    """

    def __init__(self, source: Vault, destination: Vault, report_progress: Callable[[str, int], None]) -> None:
        """Prepare to copy objects from one vault (a store of key backups) to another.

        ``report_progress`` will be called with the current path prefix and the number of objects seen under it.
        """
        self._source = source
        self._destination = destination
        self._report_progress = report_progress

    def compare(self, prefix: str) -> ObjectCounts:
        """Compare the source and destination vaults under a path prefix, and count what the destination lacks.

        Objects that both vaults have are compared by content. Nothing is written.

        Raises:
            VaultsDiffer: The destination has a name or content that the source does not have.
        """
        count = ObjectCounts()
        for page in self._read_pages(prefix, count):
            placeholders, destroyed_common = self._compare(page.common)
            destroyed_missing = len(page.missing) - len(self._source.exists(page.missing))
            count.missing += len(page.missing) + len(placeholders)
            count.destroyed += destroyed_common + destroyed_missing
        return count

    def copy(self, prefix: str) -> ObjectCounts:
        """Copy every object under a path prefix that the destination vault lacks from the source vault.

        Raises:
            VaultsDiffer: The destination has names that the source does not have.
        """
        count = ObjectCounts()
        for page in self._read_pages(prefix, count):
            destroyed = self._copy(prefix, page.missing)
            count.destroyed += destroyed
            count.missing += len(page.missing)
        return count

    def verify(self, prefix: str) -> ObjectCounts:
        """Copy what the destination vault still lacks under a path prefix, and compare all contents with the source.

        Raises:
            VaultsDiffer: The destination differs from the source.
        """
        return self._complete(prefix, compare_all=True)

    def complete(self, prefix: str) -> ObjectCounts:
        """Copy what the destination vault still lacks under a path prefix, and compare only that with the source.

        Of the objects that both vaults already had, only the names are compared.

        Raises:
            VaultsDiffer: The destination differs from the source.
        """
        return self._complete(prefix, compare_all=False)

    def _complete(self, prefix: str, compare_all: bool) -> ObjectCounts:
        """Copy what the destination vault lacks under a path prefix, compare the copies, and return the counts.

        With ``compare_all``, the existing objects are compared with the source too. A destroyed object's path stays
        reserved. So if a compared object is a dummy that only reserves such a path of the source, it is destroyed in
        the destination as well.
        """
        count = ObjectCounts()
        for page in self._read_pages(prefix, count):
            self._copy(prefix, page.missing)

            paths_to_compare = page.missing
            if compare_all:
                paths_to_compare = page.missing + page.common
            placeholders, destroyed = self._compare(paths_to_compare)
            self._destination.destroy(placeholders)

            count.missing += len(page.missing) + len(placeholders)
            count.destroyed += destroyed
        return count

    def _read_pages(self, prefix: str, count: ObjectCounts) -> Iterator[_Page]:
        """Yield the source vault's paths under a prefix in batches, split by whether the destination has them too.

        Their number is added to ``count.objects``.

        Raises:
            VaultsDiffer: The destination has names that the source does not have.
        """
        source_paths = paging.walk_paths(self._source, f"{prefix}/")
        destination_paths = paging.walk_paths(self._destination, f"{prefix}/")
        merged = _merge_listings(source_paths, destination_paths)
        while chunk := list(itertools.islice(merged, _PAGE_SIZE)):
            page = _Page(missing=[], common=[])
            only_in_destination = []
            for path, listed_in in chunk:
                if _SOURCE not in listed_in:
                    only_in_destination.append(path)
                elif _DESTINATION not in listed_in:
                    page.missing.append(path)
                else:
                    page.common.append(path)
            self._refuse_additional(only_in_destination)

            count.objects += len(page.missing) + len(page.common)
            yield page
            self._report_progress(prefix, count.objects)

    def _refuse_additional(self, paths: list[str]) -> None:
        """Raise VaultsDiffer if the destination vault has objects that the source vault lacks.

        ``paths`` were listed only in the destination. They are looked up in the source again, as they may be new.
        """
        # A concurrent migration may have copied objects that were added to the source after it was listed here.
        additional = sorted(set(paths) - self._source.exists(paths))
        if additional:
            raise VaultsDiffer(
                f"the destination has objects that the source does not have: {_summarize_paths(additional)}; it is a "
                "different vault, or already in use. Nothing was overwritten; specify an empty destination"
            )

    def _compare(self, paths: list[str]) -> tuple[list[str], int]:
        """Raise VaultsDiffer unless the given objects have the same content in both vaults, or are destroyed in both.

        The destination may also have a placeholder, which reserves the name of an object destroyed in the source.

        Returns:
            The paths of placeholders that must still be destroyed in the destination, and the number of the given
            objects that are destroyed in the source.
        """
        # Read the destination first, so that an object that is destroyed between the two reads shows as a difference.
        in_destination = self._destination.read(paths)
        in_source = self._source.read(paths)

        different = []
        only_in_source = []
        only_in_destination = []
        for path in paths:
            if path in in_source and path in in_destination:
                if in_source[path] != in_destination[path]:
                    different.append(path)
            elif path in in_source:
                only_in_source.append(path)
            elif path in in_destination:
                only_in_destination.append(path)

        if different:
            raise VaultsDiffer(
                f"the destination and the source have different content under {_summarize_paths(different)}. Nothing "
                "was overwritten; find out which is genuine (objects in sealed/ and shares/ are named by their "
                "digest, and events are hash-chained)"
            )
        if only_in_source:
            raise VaultsDiffer(
                f"destroyed in the destination and not in the source: {_summarize_paths(only_in_source)}. A destroyed "
                "object cannot be written again; specify an empty destination, or destroy them in the source too"
            )
        not_destroyed = [path for path in only_in_destination if in_destination[path] != PLACEHOLDER]
        if not_destroyed:
            raise VaultsDiffer(
                f"destroyed in the source and not in the destination: {_summarize_paths(not_destroyed)}. Destroy them "
                "in the destination with the destroyer credential, then run again"
            )
        return only_in_destination, len(paths) - len(in_source)

    def _copy(self, prefix: str, paths: list[str]) -> int:
        """Copy the objects at these paths to the destination vault, and return how many the source has destroyed.

        A destroyed object has no content, but its path cannot be reused; a dummy is created and destroyed in the
        destination for the same effect. Under the prefix ``records``, which has the metadata of key backups, the
        encrypted keys and Shamir shares that the metadata refers to are copied first.
        """
        contents = self._source.read(paths)
        if prefix == "records":
            self._copy_referenced_objects(contents)
        self._destination.create(contents)

        destroyed = [path for path in paths if path not in contents]
        # Destroy only the placeholders created here: a name that another writer has just taken holds other content.
        placeholders = self._destination.create(dict.fromkeys(destroyed, PLACEHOLDER))
        self._destination.destroy(placeholders)
        return len(destroyed)

    def _copy_referenced_objects(self, contents: Mapping[str, bytes]) -> None:
        """Copy the encrypted keys and Shamir shares of these key backups to the destination vault, if it lacks them.

        ``contents`` has, by path, the serialized metadata of each backup, which names these objects.
        """
        records = iter(contents.values())
        while batch := list(itertools.islice(records, _RECORDS_PER_BATCH)):
            parts: set[str] = set()
            for content in batch:
                parts.update(_list_referenced_paths(content))

            names = stored_shares.include_layered_paths(parts)
            missing = names - self._destination.exists(names)
            self._destination.create(self._source.read(missing))


def _list_referenced_paths(content: bytes) -> frozenset[str]:
    """Return the storage paths of the encrypted key and Shamir shares that a key backup's serialized metadata names.

    The result is empty if the metadata is malformed.
    """
    try:
        return list_object_paths(record.parse(content))
    except FormatError:
        return frozenset()  # no reader accepts it as a record


def _merge_listings(*listings: Iterable[str]) -> Iterator[tuple[str, set[int]]]:
    """Merge sorted listings of paths, and yield each path once, with the indexes of the listings that contain it."""
    tagged_listings = [zip(listing, itertools.repeat(index)) for index, listing in enumerate(listings)]
    merged = heapq.merge(*tagged_listings)
    for path, entries in itertools.groupby(merged, key=itemgetter(0)):
        yield path, {index for _path, index in entries}


def _summarize_paths(paths: list[str]) -> str:
    return join_first(paths, 5)
