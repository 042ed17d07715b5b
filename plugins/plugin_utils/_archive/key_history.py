# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find an owner's key history: every key that was ever archived for that owner, on any host.

Records are claims (see records.py). A false record can add a key ID to the list, for which no agent then has a share.
It cannot remove a key from the list.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import join_first
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import certificate_addresses, short_ids
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import email_addresses
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.freezes import RevisionsByKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

#: The number of keys whose records are read at once.
_KEYS_PER_BATCH = 500
_MAX_NAMED_OWNERS = 10


@dataclass(frozen=True)
class KeyHistory:
    """The archived keys of one owner.

    Attributes:
        revisions: The revisions of each key's record, sorted by key ID.
        unknown: The IDs of the keys without a valid revision, whose owner is therefore unknown.
        owners: All key owners in the vault.
        other_owners: If the owner's name is an email address, the owners of further keys with a certificate for it.
        other_key_ids: The IDs of those keys.
    """

    revisions: RevisionsByKey = field(repr=False)
    unknown: tuple[str, ...]
    owners: frozenset[str] = field(default=frozenset(), repr=False)
    other_owners: frozenset[str] = frozenset()
    other_key_ids: tuple[str, ...] = ()

    def select_by_address(self, key_owner: str, address: str) -> KeyHistory:
        """Return the history of those keys that have a certificate for an email address.

        Raises:
            ObjectNotFound: The owner has keys, but none for this address.
        """
        selected = {}
        addresses: set[str] = set()
        for key_id, revisions in self.revisions.items():
            key_addresses = certificate_addresses.collect(records.list_valid(revisions))
            addresses |= key_addresses
            if email_addresses.normalize(address) in key_addresses:
                selected[key_id] = revisions
        if self.revisions and not selected:
            remedy = offer("look the address up with the playbook status", "correct")
            nearest = suggest(address, addresses)
            raise ObjectNotFound(f"email: no key of {key_owner!r} has a certificate for {address!r}{nearest}; {remedy}")
        return replace(self, revisions=selected, other_owners=frozenset(), other_key_ids=())

    def explain_other_owners(self, key_owner: str) -> str:
        """Say how to request the keys that are certified for the owner's address, but archived for other owners."""
        names = sorted(self.other_owners)
        remedy = offer(f"Request them with keyops_key_owner={names[0]} and keyops_request_email={key_owner}", "correct")
        listed = join_first([repr(name) for name in names], _MAX_NAMED_OWNERS)
        return (
            f"Keys with a certificate for {key_owner!r} are archived for {listed}. {remedy} "
            "(in recover_data, the owner is keyops_data_owner)"
        )

    def explain_selection_by_id(self, address: str) -> str:
        """Return the error message for an address that is not an owner, in a task that cannot select by address."""
        owners = join_first([repr(name) for name in sorted(self.other_owners)], _MAX_NAMED_OWNERS)
        remedy = offer("Select them by ID instead", "correct")
        return (
            f"key_owner: the vault has no key of this owner. Keys with a certificate for {address!r} are archived for "
            f"{owners}. {remedy}, in the option keys or with -e keyops_decision_keys={','.join(self.other_key_ids)}"
        )

    def explain_unknown_owner(self, key_owner: str) -> str:
        """Return the error message for an owner without archived keys, which suggests a similar name."""
        if self.other_owners:
            return f"key_owner: the vault has no key of this owner. {self.explain_other_owners(key_owner)}"
        nearest = suggest(key_owner, self.owners)
        remedy = offer("look the owner up with the playbook status", "correct")
        return f"key_owner: the vault has no key of {key_owner!r}{nearest}; {remedy}"


def read(vault: Vault, key_owner: str) -> KeyHistory:
    """Return all archived keys whose archive record names this owner in any valid revision.

    The vault has no index by owner, so all records are read. That takes a few seconds for 10,000 keys.
    """
    own_revisions: dict[str, tuple[records.RevisionOrProblem, ...]] = {}
    without_owner: list[str] = []
    all_owners: set[str] = set()
    other_owners: set[str] = set()
    other_key_ids: list[str] = []
    listing = records.list_objects(vault)
    while key_ids := [key_id for key_id, _paths in islice(listing, _KEYS_PER_BATCH)]:
        for key_id, revisions in records.read_revisions(vault, key_ids).items():
            owners = collect_owners(revisions)
            all_owners |= owners
            if key_owner in owners:
                own_revisions[key_id] = revisions
            elif revisions and not owners:
                without_owner.append(key_id)
            elif certificate_addresses.is_certified_for(records.list_valid(revisions), key_owner):
                other_owners |= owners
                other_key_ids.append(key_id)
    return KeyHistory(
        own_revisions, tuple(without_owner), frozenset(all_owners), frozenset(other_owners), tuple(other_key_ids)
    )


def read_selected_keys(vault: Vault, key_ids: Iterable[str] | None, key_owner: str | None) -> RevisionsByKey:
    """Return, by key ID, all revisions of the archive records of the keys in ``key_ids``, or of all an owner's keys.

    Raises:
        OptionError: Both ``key_ids`` and ``key_owner`` are given, or neither.
        ObjectNotFound: A key or the owner is not in the vault.
    """
    if bool(key_ids) == bool(key_owner):
        raise OptionError("keys: give either keys or key_owner (all keys of that owner), not both")

    if key_owner:
        history = read(vault, key_owner)
        if not history.revisions and history.other_key_ids:
            raise ObjectNotFound(history.explain_selection_by_id(key_owner))
        if not history.revisions:
            raise ObjectNotFound(history.explain_unknown_owner(key_owner))
        return history.revisions

    checked_ids = [short_ids.require_full_key_id(vault, key_id, "keys") for key_id in key_ids or ()]
    revisions_by_key = records.read_revisions(vault, checked_ids)
    records.require_known(vault, revisions_by_key, "keys")
    return revisions_by_key


def collect_owners(revisions: Iterable[records.RevisionOrProblem]) -> set[str]:
    """Return the owners that any valid revision of a key's archive record names.

    All revisions count, so that another host cannot hide an archive from its owner by adding a later one.
    """
    return {revision.key_owner for revision in revisions if isinstance(revision, Record)}
