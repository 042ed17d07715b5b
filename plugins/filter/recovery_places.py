# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the destination of each requested key, for key_recovery."""

from __future__ import annotations

DOCUMENTATION = r"""
name: recovery_places
short_description: "Internal: List the destination of each requested key, for key_recovery"
version_added: 1.0.0
description:
  - Returns an item for each requested key that has a destination. This is the one in the recovery request or, failing
    that, the location from which the host last archived the key, if O(keys) still lists it.
  - A key that was archived from a PKCS#12 file is written back to it only if its item declares it as a keystore.
  - A key's successor and predecessors get its passphrase, PIN, mode, owner, group and token attributes.
  - In a file, they also get a file for their archived certificate if the item has C(certificate).
author: keyops.lifecycle maintainers (@keyops)
positional: keys, host, other_keys
options:
  _input:
    description: The results of M(keyops.lifecycle.key_archive_info) for a recovery request.
    type: list
    elements: dict
    required: true
  keys:
    description: The keys of the host, in the format of M(keyops.lifecycle.key_recovery).
    type: list
    elements: dict
    required: true
  host:
    description: The inventory name of the host.
    type: str
    required: true
  other_keys:
    description: >-
      Further items, such as those with C(state=absent). A key that is requested to the location of one gets its
      passphrase, PIN, mode, owner and group, unless O(keys) has that location.
    type: list
    elements: dict
    version_added: 1.1.0
"""

EXAMPLES = r"""
- name: Recover the keys
  keyops.lifecycle.key_recovery:
    request_id: "{{ keyops_request_id }}"
    keys: "{{ requested.results | keyops.lifecycle.recovery_places(listed, inventory_hostname) }}"
    vault: "{{ keyops_vault }}"
  vars:
    listed: "{{ keyops_keys | keyops.lifecycle.key_options('key_recovery') }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.key_recovery).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._base.formats import age_locations
from ..module_utils._base.locations import spellings
from ..module_utils._base.locations.location import KeyLocation
from ..module_utils._base.receipt_files import normalize_location
from ..module_utils._lifecycle.key_access import key_bundles
from ..module_utils._pki.keys import key_patterns, reference
from ..plugin_utils._ansible.variable_names import ITEM_FAILURE
from ..plugin_utils._lifecycle.declaration import derived_items


def recovery_places(
    rows: Sequence[Mapping[str, Any]],
    keys: Sequence[Mapping[str, Any]],
    host: str,
    other_keys: Sequence[Mapping[str, Any]] = (),
    _patterns: Sequence[Mapping[str, Any]] = (),
) -> list[dict[str, Any]]:
    """Return the option ``keys`` of the module key_recovery: where to restore each key of a recovery request.

    The destination is the one in the recovery request, or else the location from which this host last archived the key.
    Keys without a destination are omitted. So are those whose item has a mistake, since it may hide their passphrase.

    Args:
        rows: The results of the module key_archive_info for a recovery request.
        keys: The host's keys from the inventory, in the form that key_recovery accepts.
        host: The host's inventory name.
        other_keys: Items that only say how a key at their location is protected.
        _patterns: The items of ``keyops_keys`` that have ``match``.
    """
    declared = {normalize_location(item["key"]): item for item in keys}
    declared = {**_declare_matches(rows, _patterns), **declared}
    options_by_location = dict(declared)
    for item in other_keys:
        protected = {"key": item["key"], **derived_items.select_protection(item)}
        options_by_location.setdefault(normalize_location(item["key"]), protected)

    items = []
    for row in rows:
        location = row.get("requested_place") or _find_archived_location(row, declared, host)
        if location and ITEM_FAILURE not in derived_items.find_item(normalize_location(location), declared):
            options = derived_items.find_recovery_options(normalize_location(location), options_by_location)
            items.append({**options, "key_id": row["key_id"], "key": location})
    return items


def _declare_matches(
    rows: Sequence[Mapping[str, Any]], patterns: Sequence[Mapping[str, Any]]
) -> dict[str, Mapping[str, Any]]:
    """Return, by path, an item for each possible destination that a pattern covers."""
    matches: dict[str, Mapping[str, Any]] = {}
    for row in rows if patterns else ():
        for location in (row.get("requested_place"), *(revision["place"] for revision in row["revisions"])):
            if not location:
                continue
            item = key_patterns.find_item(location, patterns)
            if item:
                path = age_locations.get_file(location)
                matches[normalize_location(path)] = {"key": path, **derived_items.select_match_options(item)}
    return matches


def _find_archived_location(row: Mapping[str, Any], declared: Mapping[str, Any], host: str) -> str | None:
    """Return the path or URI from which the host last archived a key, or None if it is no place to restore the key to.

    The location must be in ``declared`` (the inventory's keys by location), and must not be a mere copy in a
    PKCS#12 file.
    ``row`` is the key's result from the module key_archive_info.
    """
    revisions = [revision for revision in row["revisions"] if revision["host"] == host]
    locations = [KeyLocation.parse(revision["place"]).declared_key for revision in revisions]
    if not locations:
        return None
    item = declared.get(normalize_location(locations[-1]))
    if reference.is_pkcs12(locations[-1]) and not (item and key_bundles.declares_format(item)):
        return None
    if item:
        return locations[-1]
    return spellings.choose(locations[-1], declared)


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"recovery_places": recovery_places}
