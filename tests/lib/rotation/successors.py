# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the items of successors, for tests that take the steps of a rotation with single modules."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import derived_items


def list_successors(keys: Sequence[dict], rows: Sequence[dict], rotated: Sequence[dict]) -> list[dict]:
    """Return the item of the successor of each key that is being rotated.

    Args:
        keys: The items of ``keyops_keys``.
        rows: The results of key_rotation_info.
        rotated: That module's option ``keys``, which names the certificates.
    """
    declared = {item["key"]: Declaration(item) for item in keys}
    certificates = {item["key"]: item.get("certificate") for item in rotated}
    rotating = [row for row in rows if row["state"] in ("due", "waiting", "ready")]
    return [derived_items.build_successor_item(declared[row["key"]], row, certificates[row["key"]]) for row in rotating]
