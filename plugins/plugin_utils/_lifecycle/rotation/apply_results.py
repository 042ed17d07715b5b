# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine what the provisioning and the rotation of the role apply have done with each key."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._certificates import issuers
from ..._items.declarations import Declaration
from ..provisioning.pass_results import ProvisionedValues
from ..provisioning.provision_results import ProvisionedKey
from .rotation_results import RotatedValues


def add_rotation(
    described: Mapping[str, ProvisionedKey], rotation: RotatedValues, declared: Sequence[Declaration], issuer: object
) -> dict[str, ProvisionedKey]:
    """Return the keys after the rotation that has followed their provisioning. ``issuer`` is their default."""
    items = {item.key: item for item in declared}
    keys = dict(described)
    for row in rotation.get("results", ()):
        key = row["key"]
        if row["key_id"] is None:
            continue
        outcome = rotation["outcomes"].get(key, {})
        new_key_id = outcome.get("key_id")
        is_rotated = key in rotation["switched"] or new_key_id not in (None, row["key_id"])
        unchanged = _describe_unchanged(items[key], row["key_id"], issuer)
        before = keys.get(key, unchanged)
        certificate = before["certificate"] or unchanged["certificate"]
        is_certified = bool(certificate) and (is_rotated or outcome.get("outcome") == "renewed")
        keys[key] = ProvisionedKey(
            key_id=new_key_id if is_rotated else row["key_id"],
            certificate=certificate,
            key_changed=before["key_changed"] or is_rotated,
            certificate_changed=before["certificate_changed"] or is_certified,
            changed=before["changed"] or is_rotated or is_certified,
        )
    return keys


def add_recovered(
    described: Mapping[str, ProvisionedKey], key_ids: Mapping[str, str], declared: Sequence[Declaration], issuer: object
) -> dict[str, ProvisionedKey]:
    """Return the keys, with those in ``key_ids`` marked as changed by their recovery. Check mode adds them."""
    keys = dict(described)
    for item in declared:
        if item.key in key_ids:
            before = keys.get(item.key) or _describe_unchanged(item, key_ids[item.key], issuer)
            keys[item.key] = {**before, "key_changed": True, "changed": True}
    return keys


def list_unfinished(values: ProvisionedValues, keys: Sequence[str]) -> list[str]:
    """Return those of the keys that provisioning has left without the key or without the certificate."""
    unfinished = {*values.get("failed_keys", ()), *values.get("staged", ())}
    for row in values.get("certified", {}).get("results", []):
        if row["problem"] and not row["changed"]:
            unfinished.add(str(row["key"]))
    generated = {row["key"] for row in values.get("generated", {}).get("results", []) if row["key_id"]}
    return [key for key in keys if key in unfinished or key not in generated]


def _describe_unchanged(item: Declaration, key_id: str, issuer: object) -> ProvisionedKey:
    certificate = item.certificate if issuers.get_issuer(item, issuer) is None else item.choose_certificate_path()
    return ProvisionedKey(
        key_id=key_id, certificate=certificate, key_changed=False, certificate_changed=False, changed=False
    )
