# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tests of the contract that every vault backend implements (plugins/plugin_utils/_state/vault/contract.py).

A test module subclasses ``VaultContract`` and provides the fixture ``vault``, which is an open, empty vault.
"""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ObjectNameError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import CONTENT_LIMIT

KEY = "5" * 64

INVALID_NAMES = [
    "",
    "events",
    "events/",
    "/events/1",
    "events//1",
    "events/../1",
    "events/1/",
    "Events/1",
    "events/A",
    "events/1\n",
    "events/a b",
    "events/%2e",
    "events/é",
    "events/" + "1" * 65,
    "a/b/c/d/e/f",
    "events\\1",
    "1/a",
]


class VaultContract:
    """The tests that every vault backend must pass."""

    #: The number of objects in a bulk call, which exceeds the page size of every server.
    many = 1101

    def test_creates_and_reads_back(self, vault):
        """Objects that are created in a storage backend exist afterwards, and are read back unchanged."""
        objects = {f"records/{KEY}/1": b"one", "events/000000000001": b"", f"sealed/{KEY}": bytes(range(256)) * 40}
        assert vault.create(objects) == frozenset(objects)
        assert vault.read(objects) == objects
        assert vault.exists(objects) == frozenset(objects)

    def test_never_changes_what_exists(self, vault):
        """Creating an object at an existing path leaves the old content, and ``create`` reports only the new paths."""
        vault.create({"events/1": b"first"})
        assert vault.create({"events/1": b"second", "events/2": b"new"}) == {"events/2"}
        assert vault.create({"events/1": b"third"}) == frozenset()
        assert vault.create({"events/1": b"first"}) == frozenset()
        assert vault.read(["events/1", "events/2"]) == {"events/1": b"first", "events/2": b"new"}

    def test_answers_only_for_what_exists(self, vault):
        """``exists`` and ``read`` omit missing objects, and empty input gives an empty result."""
        vault.create({"events/1": b"x"})
        assert vault.exists(["events/1", "events/2", "events/1"]) == {"events/1"}
        assert vault.read(["events/2"]) == {}
        assert vault.read([]) == {} and vault.exists([]) == frozenset() and vault.create({}) == frozenset()

    def test_many_at_once(self, vault):
        """One call can create, check or read more objects than fit on one page of a server's response."""
        objects = {f"events/{number:012d}": b"%d" % number for number in range(1, self.many + 1)}
        assert vault.create(objects) == frozenset(objects)
        assert vault.exists([*objects, "events/9"]) == frozenset(objects)
        assert vault.read(objects) == objects

    def test_lists_sorted_below_a_prefix_and_in_pages(self, vault):
        paths = ["records/a/1", "records/a/10", "records/a/2", "records/ab/1", "records/b/1"]
        vault.create(dict.fromkeys([*paths, "recordsx/a/1", "record/a", "signing/a"], b""))
        assert vault.list("records/") == paths
        assert vault.list("records/a/") == paths[:3]
        assert vault.list("records/c/") == []
        assert vault.list("records/", limit=2) == paths[:2]
        assert vault.list("records/", after=paths[1], limit=2) == paths[2:4]
        assert vault.list("records/", after="records/a/11") == paths[2:]
        assert vault.list("records/", after=paths[-1]) == []
        assert vault.list("records/b/", after="events/1") == paths[-1:]

    def test_lists_one_level(self, vault):
        paths = ["records/a", "records/a/1", "records/a/2", "records/a0/1/2", "records/b", "recordsx/c"]
        vault.create(dict.fromkeys(paths, b""))
        vault.destroy(["records/b"])
        assert list(vault.list_level("records/")) == ["a", "a0", "b"]
        assert list(vault.list_level("records/a/")) == ["1", "2"]
        assert list(vault.list_level("records/c/")) == []

    def test_finds_rare_objects_among_many(self, vault):
        for pattern in ("freezes/ban/{}", "freezes/{}/1", "freezes/owner/{}/1"):
            paths = [pattern.format(number) for number in range(40)]
            assert vault.exists(paths) == frozenset()
            vault.create({paths[7]: b"rare"})
            assert vault.exists(paths) == {paths[7]}
            assert vault.read(paths) == {paths[7]: b"rare"}

    def test_destroyed_names_stay_taken(self, vault):
        """A destroyed object cannot be read, but its path is still listed and cannot be used for a new object."""
        vault.create({"sealed/a": b"secret", "sealed/b": b"other"})
        vault.destroy(["sealed/a", "sealed/c"])
        vault.destroy(["sealed/a"])
        assert vault.exists(["sealed/a", "sealed/b"]) == {"sealed/b"}
        assert vault.read(["sealed/a"]) == {}
        assert vault.list("sealed/") == ["sealed/a", "sealed/b"]
        # Destroying an object that never existed does not reserve its name.
        assert vault.create({"sealed/a": b"again", "sealed/c": b"new"}) == {"sealed/c"}
        assert vault.exists(["sealed/a"]) == frozenset()

    def test_refuses_what_is_no_name(self, vault):
        """Every operation rejects an invalid object path, and ``create`` then stores none of the other objects."""
        for path in INVALID_NAMES:
            with pytest.raises(ObjectNameError):
                vault.create({"events/1": b"", path: b""})
            for operation in (vault.exists, vault.read, vault.destroy):
                with pytest.raises(ObjectNameError):
                    operation([path])
        assert vault.exists(["events/1"]) == frozenset()

    def test_refuses_what_is_no_prefix(self, vault):
        """Listing the vault with a malformed path prefix raises ObjectNameError."""
        for prefix in ("", "events", "/", "events/../", "events//", "%/", "EVENTS/"):
            with pytest.raises(ObjectNameError):
                vault.list(prefix)

    def test_refuses_content_that_not_every_vault_takes(self, vault):
        """``create`` stores nothing if any content is not bytes, or exceeds the size limit common to all backends."""
        for content in ("text", None, b"x" * (CONTENT_LIMIT + 1)):
            with pytest.raises(ObjectNameError):
                vault.create({"events/1": b"", "events/2": content})
        assert vault.exists(["events/1"]) == frozenset()

    def test_closing_twice_is_no_error(self, vault):
        vault.close()
        vault.close()
