# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the items of a key's successor and predecessors from the key's own item."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ....module_utils._base.algorithms import NONSIGNING, choose_outgoing_usage
from ....module_utils._base.formats import key_file_formats
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation, build_successor_name
from ....module_utils._lifecycle.rotation import rotation_files, switch_files
from ....module_utils._lifecycle.rotation.rotation_files import RotationPaths, build_base_path
from ..._items.declarations import Declaration

#: The options that a successor does not inherit.
_NOT_INHERITED = ("regenerate", "certificate", "certificates", "certificate_on_token", "old_passphrase")
#: The options of a key that also apply to its old keys.
_INHERITED = ("passphrase", "pin", "usage", "destroy_unarchived")
#: The options that say how a key is stored, and therefore its recovered successor and predecessors too.
_PROTECTING = (
    "passphrase",
    "pin",
    "mode",
    "owner",
    "group",
    "extractable",
    "through_memory",
    "unwrap",
    "certificate_on_token",
)


def build_successor_item(declared: Declaration, row: Mapping[str, Any], certificate: str | None) -> dict[str, Any]:
    """Return the inventory entry for the new key of a rotation, with its own key, CSR and certificate paths.

    Args:
        declared: The declaration of the current key, whose other options are copied.
        row: The current key's result from the module key_rotation_info.
        certificate: The path of the current key's certificate, if it has one.
    """
    item = declared.to_item()
    successor = {name: value for name, value in item.items() if name not in _NOT_INHERITED}
    location = KeyLocation.of_item(item)
    successor.update(key=row["next"], place=location.text, algorithm=item.get("algorithm", row.get("algorithm")))
    successor.pop("format", None)  # it waits in a PEM file, from which age takes no recipient
    files = RotationPaths(
        key=item["key"],
        certificate=certificate,
        request=declared.request.get("path"),
        rotation_dir=item.get("rotation_dir"),
    )
    if declared.has_request:
        successor["request"] = {**item["request"], "path": build_successor_name(build_base_path(files, "request"))}
    if location.capabilities.enforces_key_attributes and declared.usage not in NONSIGNING:
        successor["sealed"] = False  # it gets its label later
    if item.get("shared_hsm"):
        successor["lost"] = "replace"  # another host may have discarded the one that this host has archived
    if certificate:
        successor["certificate"] = build_successor_name(build_base_path(files, "certificate"))
    return successor


def build_outgoing_item(item: Mapping[str, Any], algorithm: str | None) -> dict[str, Any]:
    """Return the item of key_archive for a key of this algorithm that is about to be replaced.

    With the usage of its successor, the old key might be refused, and then replaced without an archive.
    """
    return {**item, "usage": choose_outgoing_usage(algorithm or "", item["usage"])}


def find_recovery_options(location: str, items: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the options for recovering a key to a location; ``items`` has the host's items by key reference.

    A successor or predecessor has no item, and is protected like its key. Otherwise it would be written unencrypted.
    Its certificate, without which some applications cannot decrypt, returns to where a rotation keeps it.
    """
    item = find_item(location, items)
    if _get_declared_location(location, items) in items:
        return item
    options = select_protection(item)
    if item.get("profile") == key_file_formats.LEGACY:
        options["profile"] = key_file_formats.LEGACY
    if certificate := _locate_rotated_certificate(location, item):
        options["certificate"] = certificate
    return options


def _locate_rotated_certificate(location: str, item: Mapping[str, Any]) -> str | None:
    """Return where a rotation keeps the certificate of an item's successor or predecessor, if that is a file."""
    rotated = KeyLocation.parse(location)
    if not item.get("certificate") or rotated.file is None:
        return None
    base = rotated.without_rotation_suffix
    rotation_dir = None if base == os.path.normpath(item["key"]) else os.path.dirname(base)
    files = RotationPaths(key=item["key"], certificate=item["certificate"], request=None, rotation_dir=rotation_dir)
    return build_base_path(files, "certificate") + location.removeprefix(base)


def find_item(location: str, items: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the item of the key that is at a location, or whose successor or predecessor is; or no options."""
    location = _get_declared_location(location, items)
    if location in items:
        return items[location]
    base = KeyLocation.parse(location).without_rotation_suffix
    if base == location:
        return {}
    if KeyLocation.parse(base).file is None:  # no other token or library may get an item's PIN
        return items.get(_get_declared_location(base, items)) or _find_by_name(base, items)
    return items.get(base) or _find_by_base_path(base, items.values())


def _find_by_name(location: str, items: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the item that adds an object ID to a location, or no options. Its old keys have other IDs."""
    by_name = {KeyLocation.parse(key).kind.locate_by_name(key) or key: item for key, item in items.items()}
    return by_name.get(_get_declared_location(location, by_name), {})


def _get_declared_location(location: str, declared: Collection[str]) -> str:
    """Return a location as an item's ``key`` has it: in its spelling, without a suffix that selects a file's key."""
    return KeyLocation.parse(location).file or spellings.find_equivalent(location, declared) or location


def select_protection(item: Mapping[str, Any]) -> dict[str, Any]:
    """Return those options of an item that protect its key."""
    return {name: item[name] for name in _PROTECTING if name in item}


def select_match_options(item: Mapping[str, Any]) -> dict[str, Any]:
    """Return those options of a pattern's item with which a match is recovered: its protection and its format."""
    form = {name: item[name] for name in ("format", "alias", "profile") if name in item}
    return {**select_protection(item), **form}


def _find_by_base_path(path: str, items: Iterable[Mapping[str, Any]]) -> Mapping[str, Any]:
    """Return the item whose key has this base path if the path's directory is its ``rotation_dir``, or no options."""
    for item in items:
        files = RotationPaths(key=item["key"], certificate=None, request=None, rotation_dir=os.path.dirname(path))
        if build_base_path(files, "key") == path:
            return item
    return {}


def build_removal_item(old: Mapping[str, Any], item: Mapping[str, Any]) -> dict[str, object]:
    """Return the ``state: absent`` entry with which the module private_key deletes an old key after a rotation.

    ``old`` describes the old key. ``item`` is the current key's inventory entry, whose passphrase, PIN and usage apply.
    """
    removed = {"key": old["key"], "state": "absent"}
    for name in _INHERITED:
        if item.get(name) is not None:
            removed[name] = item[name]
    is_predecessor = "replaced" in old  # the rows of successors and of a host's retirement lack it
    if old.get("expendable") or (is_predecessor and item.get("old_keys") == "expendable"):
        removed["destroy_unarchived"] = True
    if item.get("certificate") == item["key"] or old.get("_is_combined"):
        removed["certificate"] = old["key"]
    if certificates := _list_evidence(old, item):
        removed["certificates"] = certificates
    return removed


def _list_evidence(old: Mapping[str, Any], item: Mapping[str, Any]) -> list[str]:
    """Return the paths at which certificates and CSRs of an old key may be stored after a key rotation.

    These files show how the key was used, which is checked before it is deleted. ``old`` has the old key's location and
    ID. ``item`` is the current key's inventory entry, from whose paths the result is derived.
    """
    request = item.get("request")
    files: rotation_files.RotationPaths = {
        "key": item["key"],
        "certificate": item.get("certificate"),
        "request": request.get("path") if isinstance(request, Mapping) else request,
        "rotation_dir": item.get("rotation_dir"),
    }
    key_id = old.get("key_id") or ""
    if key_id and KeyLocation.parse(old["key"]).is_named_after(key_id):
        return rotation_files.list_old_public_files(files, key_id)
    public = switch_files.list_public_file_options(files)
    if KeyLocation.parse(old["key"]).is_successor:
        return [build_successor_name(rotation_files.build_base_path(files, option)) for option in public]
    paths = [rotation_files.get_path(files, option) for option in public]
    return [*paths, *item.get("certificates", ())]


def build_waiting_item(declared: Declaration, row: Mapping[str, Any]) -> dict[str, Any]:
    """Return the item of the key, successor or staged key whose CSR a waiting row of key_certificate describes."""
    item = declared.to_item()
    if "names" in row:
        item = declared.fill_names(row["names"]).to_item()
    waiting = dict(item)
    if row["key"] != item["key"]:
        waiting = {name: value for name, value in item.items() if name not in _NOT_INHERITED}
        waiting["key"] = row["key"]
        waiting["place"] = item["key"]
    if row["key"] != item["key"] and row["certificate"] == row["key"]:
        waiting.pop("rotation_dir", None)  # a staged key is already below it
    waiting["certificate"] = row["certificate"]
    waiting["request"] = {**item["request"], "path": row["path"]}
    for name in ("renew", "replaces"):
        if row.get(name):
            waiting[name] = row[name]
    return waiting
