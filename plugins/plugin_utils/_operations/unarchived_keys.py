# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that a token no longer has keys that are not archived, as when it was replaced or its store is not mounted.

- A CA's key is lost. Nothing can recover it, but its token may return, and a new key would start another CA.
- So is a key file with the option ``certificate_authority``.
- Any other key is generated again, with a warning.

The host's journal (token_users.py) has the former keys. For keys that an earlier release generated, the signing
register has those of CAs, and the recorded certificates have others.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key import KeyItem, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import spellings
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    key_notes,
    location_notes,
    observed_keys,
    signing_register,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_CA_USAGE = "certificate_signing"


def find_former(vault: Vault | None, host: str, items: Sequence[KeyItem], others: Collection[str]) -> dict[str, str]:
    """Return, by location, the ID of the key that the host last had on a token for each item that is to be present.

    Args:
        others: The host's other declared locations.
    """
    wanted = [item for item in items if item["state"] == "present" and token_users.is_tracked(item["key"])]
    if vault is None or not wanted:
        return {}

    declared = [*(item["key"] for item in items), *others]
    known = _select(token_users.read_recorded(vault, [host])[host], declared)
    unrecorded = [item for item in wanted if item["key"] not in known]
    if unrecorded and not standing.read_host(vault, host).is_rebuilt:
        earlier = _select(token_users.list_certified(observed_keys.read_all(vault, [host])[host]), declared)
        if any(item["usage"] == _CA_USAGE for item in unrecorded):
            earlier.update(_select(_read_registered_ca_keys(vault, host), declared))
        known = {**earlier, **known}
    return {item["key"]: known[item["key"]] for item in wanted if known.get(item["key"])}


def find_former_ca_files(vault: Vault | None, host: str, items: Sequence[KeyItem]) -> dict[str, str]:
    """Return, by path, the ID of the key that the host last had for each CA in a file. It may lack the certificate."""
    ca_items = [item for item in items if item["certificate_authority"] and item["state"] == "present"]
    paths = [item["key"] for item in ca_items if not token_users.is_tracked(item["key"])]
    if vault is None or not paths:
        return {}

    observed = observed_keys.read_all(vault, [host])[host]
    key_ids = {}
    for path in observed.keys() & set(paths):
        certificate = observed[path].certificate
        # A run that finds the key missing forgets its certificate. Only then is the whole register read.
        key_ids[path] = certificate.key_id if certificate else _read_registered_ca_keys(vault, host).get(path, "")
    return {path: key_id for path, key_id in key_ids.items() if key_id}


def _select(key_ids: Mapping[str, str], declared: Iterable[str]) -> dict[str, str]:
    """Return the key IDs of the declared locations, from those by stored location."""
    return {location: key_ids[stored] for location, stored in spellings.match(declared, key_ids).items()}


def _read_registered_ca_keys(vault: Vault, host: str) -> dict[str, str]:
    """Return, by location, the ID of the host's latest CA key; empty if it was removed on purpose."""
    key_ids = {}
    for entry in sorted(signing_register.iterate_proven(vault, host), key=lambda entry: entry.created):
        if entry.usage == _CA_USAGE:
            key_ids[entry.place] = entry.key_id
    if not key_ids:
        return {}

    successors = {note["key_id"]: note["successor"] for note in key_notes.read_replacements(vault, (), host)}
    removed = location_notes.find_removed_keys(vault)
    latest = {}
    for location, registered_id in key_ids.items():
        key_id = registered_id
        while key_id in successors:
            key_id = successors.pop(key_id)
        latest[location] = "" if (host, key_id) in removed else key_id
    return latest


def select_ca_keys(items: Iterable[KeyItem], former: Mapping[str, str]) -> dict[str, str]:
    """Return those of the former keys that are lost if they are missing."""
    locations = [item["key"] for item in items if item["usage"] == _CA_USAGE]
    return {location: former[location] for location in locations if location in former}


def warn_of_new_keys(rows: Iterable[Row], former: Mapping[str, str]) -> list[str]:
    """Return a warning for each key that is generated in place of a missing one."""
    warnings = []
    for row in rows:
        if row["action"] == "created" and row["key"] in former:
            warnings.append(
                f"{row['key']}: the token no longer has the key {former[row['key']][:16]}..., so a new key is "
                "generated. If the former token is gone for good, revoke that key's certificates at their CA. "
                "Otherwise attach it again, and run provision"
            )
    return warnings


def list_used_stores(vault: Vault, host: str, expected: Iterable[str]) -> set[str]:
    """Return the identities of the tokens on which a host should have keys. ``expected`` locates the archived ones."""
    recorded = token_users.read_recorded(vault, [host])[host]
    locations = [location for location, key_id in recorded.items() if key_id]
    locations += expected
    locations += token_users.list_certified(observed_keys.read_all(vault, [host])[host])
    return {KeyLocation.parse(location).store_identity for location in locations}
