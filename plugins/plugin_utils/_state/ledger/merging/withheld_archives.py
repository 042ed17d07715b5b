# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the revisions, sealed keys and shares of a trusted copy that must not enter the vault.

1. A key that the vault has since registered as a signing key is not archived.
2. Nothing comes back that either side has destroyed or retired.
3. A revision keeps its number, because signed statements and marks name it. If the vault has used that number for
   another revision, this one and all later ones stay in the copy.
4. A deposit lacks the other groups' shares, so its revisions would be damaged ones in a vault.

The result is the same before and after any write of a merge, so an interrupted merge continues alike.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import chain, islice

from .....module_utils._base.formats import paths
from .....module_utils._base.formats.record import Record
from ...vault import numbered
from ...vault.contract import Vault
from .. import decisions, destroyed_archives, records, retired_revisions, signing_register
from .outcomes import Reason

_KEYS_PER_BATCH = 100


def find(copy: Vault, vault: Vault) -> dict[str, Reason]:
    """Return the reason for each such object, by path. A share is listed under its path without the layer."""
    is_deposit = records.find_deposited_group(copy) is not None
    withheld: dict[str, Reason] = {}
    listing = records.list_objects(copy)
    while batch := dict(islice(listing, _KEYS_PER_BATCH)):
        valid = records.read_valid(copy, batch)
        ended_in_copy = _find_ended(copy, batch)
        refusals = dict.fromkeys(batch, Reason.DEPOSIT) if is_deposit else {}  # 4
        refusals.update(dict.fromkeys(_find_ended(vault, batch) - ended_in_copy, Reason.DESTROYED))  # 2
        refusals.update(
            dict.fromkeys(_find_signing(vault, valid) - _find_signing(copy, valid), Reason.SIGNING_KEY)
        )  # 1
        copy_series = numbered.read(copy, paths.record, batch)
        vault_series = numbered.read(vault, paths.record, batch)

        for key_id, revisions in valid.items():
            shared = numbered.count_shared(copy_series[key_id], vault_series[key_id])
            retired_in_copy = _find_retired(copy, revisions)
            retired_in_vault = _find_retired(vault, [revision for revision in revisions if revision.number <= shared])
            retired_since = retired_in_vault - retired_in_copy

            reason = refusals.get(key_id)
            if any(revision.number > shared and revision.sealed_key in retired_since for revision in revisions):  # 2
                reason = reason or Reason.DESTROYED
            if key_id in ended_in_copy and _is_held_since(copy, vault, key_id):
                reason = reason or Reason.DESTROYED  # a revision without shares must not supersede the held one
            if shared < len(vault_series[key_id]):  # 3
                reason = reason or Reason.COLLISION
            if reason:
                withheld.update(dict.fromkeys(_list_later(key_id, revisions, shared, len(copy_series[key_id])), reason))

            if key_id in ended_in_copy or refusals.get(key_id) is Reason.DESTROYED:  # 2
                destroyed = _list_ciphertexts(revisions)
            else:
                destroyed = _list_retired_shares(revisions, retired_in_copy | retired_in_vault)
            withheld.update(dict.fromkeys(destroyed, Reason.DESTROYED))
    return withheld


def _find_ended(vault: Vault, key_ids: Collection[str]) -> frozenset[str]:
    """Return the keys whose archives are destroyed, or are being destroyed."""
    marked = destroyed_archives.find_marked(vault, key_ids)
    return destroyed_archives.find(vault, marked).union(decisions.find_approved_for_destruction(vault, marked))


def _is_held_since(copy: Vault, vault: Vault, key_id: str) -> bool:
    """Return whether the vault has a hold on a key of which the copy knows nothing."""
    holds = decisions.read_holds(vault, [key_id])[key_id]
    return numbered.count_shared(decisions.read_holds(copy, [key_id])[key_id], holds) < len(holds)


def _find_signing(vault: Vault, valid: records.ValidRevisions) -> set[str]:
    keys = {key_id: revisions[0].public_key for key_id, revisions in valid.items() if revisions}
    return set(signing_register.find_covering(vault, keys))


def _find_retired(vault: Vault, revisions: Sequence[Record]) -> set[str]:
    """Return the sealed keys of those revisions that are marked as retired."""
    sealed_keys = {(revision.key_id, revision.number): revision.sealed_key for revision in revisions}
    return {sealed_keys[marked] for marked in retired_revisions.find_marked(vault, sealed_keys)}


def _list_retired_shares(revisions: Sequence[Record], sealed_keys: Collection[str]) -> set[str]:
    return retired_revisions.list_share_paths(revision for revision in revisions if revision.sealed_key in sealed_keys)


def _list_later(key_id: str, revisions: Sequence[Record], shared: int, last: int) -> set[str]:
    """Return the paths of the revisions after the number ``shared``, and of the objects that only they name."""
    earlier = [revision for revision in revisions if revision.number <= shared]
    record_paths = {paths.record(key_id, number) for number in range(shared + 1, last + 1)}
    return record_paths | (_list_ciphertexts(revisions) - _list_ciphertexts(earlier))


def _list_ciphertexts(revisions: Iterable[Record]) -> set[str]:
    return set(chain.from_iterable(map(records.list_object_paths, revisions)))
