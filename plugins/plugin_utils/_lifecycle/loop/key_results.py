# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The documented result ``by_key``, from which a caller writes its configuration."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TypedDict

from ..._certificates import issuers
from ..._items.declarations import Declaration
from ..provisioning.provisioning_pass import NEW_KEY_ACTIONS
from .results import KeyValues


class ProvisionedKey(TypedDict):
    """One key after the role. In check mode, a key that would be generated has no ID."""

    key_id: str | None
    #: The path of its certificate, if its item has one.
    certificate: str | None
    key_changed: bool
    certificate_changed: bool
    changed: bool


def describe(
    values: KeyValues, recovered: Mapping[str, str], declared: Sequence[Declaration], issuer: object
) -> dict[str, ProvisionedKey]:
    """Return, by the option ``key`` of its item, each key that is to exist. ``issuer`` is their default."""
    described = _add_rotation(_describe_upkeep(values, declared), values, declared, issuer)
    return _add_recovered(described, recovered, declared, issuer)


def _describe_upkeep(values: KeyValues, declared: Sequence[Declaration]) -> dict[str, ProvisionedKey]:
    certificates = {row["key"]: row for row in values.get("certified", {}).get("results", [])}
    present = {item.key: item for item in declared if item.is_present}
    described = {}
    for row in values.get("generated", {}).get("results", []):
        if row["key"] not in present:
            continue
        certificate = certificates.get(row["key"])
        key_changed = row["action"] in NEW_KEY_ACTIONS
        certificate_changed = bool(certificate and certificate["changed"])
        described[row["key"]] = ProvisionedKey(
            key_id=row["key_id"],
            certificate=certificate["certificate"] if certificate else present[row["key"]].certificate,
            key_changed=key_changed,
            certificate_changed=certificate_changed,
            changed=key_changed or certificate_changed,
        )
    return described


def _add_rotation(
    described: Mapping[str, ProvisionedKey], rotation: KeyValues, declared: Sequence[Declaration], issuer: object
) -> dict[str, ProvisionedKey]:
    """Return the keys with their renewals."""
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


def _add_recovered(
    described: Mapping[str, ProvisionedKey], key_ids: Mapping[str, str], declared: Sequence[Declaration], issuer: object
) -> dict[str, ProvisionedKey]:
    """Return the keys, with those in ``key_ids`` marked as changed by their recovery. Check mode adds them."""
    keys = dict(described)
    for item in declared:
        if item.key in key_ids:
            before = keys.get(item.key) or _describe_unchanged(item, key_ids[item.key], issuer)
            keys[item.key] = {**before, "key_changed": True, "changed": True}
    return keys


def _describe_unchanged(item: Declaration, key_id: str, issuer: object) -> ProvisionedKey:
    certificate = item.certificate if issuers.get_issuer(item, issuer) is None else item.choose_certificate_path()
    return ProvisionedKey(
        key_id=key_id, certificate=certificate, key_changed=False, certificate_changed=False, changed=False
    )
