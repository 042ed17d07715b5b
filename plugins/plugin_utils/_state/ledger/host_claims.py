# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Label the unverified claims that a host makes about keys in the shared event log.

A host can claim to have done something with any key. The claim is believed for a key that the host has archived, or has
added to the signing register with a proof of possession. For any other key, the event attributes the claim to the host.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ..vault.contract import Vault
from . import holders, records
from .key_evidence import KeyEvidence
from .records import RevisionsByKey


def list_event_keys(
    vault: Vault, host: str, keys: Sequence[tuple[str, str]], revisions_by_key: RevisionsByKey | None = None
) -> list[tuple[str, str]]:
    """Return a host's (key ID, text) pairs for the event log, marking texts about other hosts' keys as unverified.

    Such a text gets the prefix "the host says:". A key is the host's own if the host has archived it or registered it
    as a signing key. The order of ``keys`` is kept.
    """
    key_ids = [key_id for key_id, _text in keys]
    own_key_ids = find_keys_of_host(vault, host, key_ids, revisions_by_key)

    event_keys = []
    for key_id, text in keys:
        if key_id in own_key_ids:
            event_keys.append((key_id, text))
        else:
            event_keys.append((key_id, label_as_claim(text)))
    return event_keys


def label_as_claim(text: str) -> str:
    """Label a log event's text as the host's unverified claim."""
    return f"the host says: {text}"


def find_keys_of_host(
    vault: Vault, host: str, key_ids: Iterable[str], revisions_by_key: RevisionsByKey | None = None
) -> frozenset[str]:
    """Return the given key IDs that this host has archived, or has registered in the vault as signing keys.

    Args:
        revisions_by_key: By key ID, any archive record revisions that the caller has already read.
    """
    candidates = sorted(set(key_ids))
    if not candidates:
        return frozenset()

    revisions = dict(revisions_by_key or {})
    unread = [key_id for key_id in candidates if key_id not in revisions]
    revisions.update(records.read_revisions(vault, unread))
    archives = {key_id: records.list_valid(revisions[key_id]) for key_id in candidates if revisions[key_id]}
    return holders.select_proven(KeyEvidence(vault, candidates, archives), host)
