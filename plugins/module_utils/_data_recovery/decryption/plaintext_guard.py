# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ensure that plaintext is never replaced by ciphertext.

An output with failed items still contains ciphertext. It replaces an earlier output only if each key has decrypted at
least as many items as it did in that output. What counts is what the keys have decrypted, not which keys were given,
because a certificate or a token may be missing.
"""

from __future__ import annotations

from typing import TypedDict

from ..._base.errors import FileError
from ..._base.formats import canonical
from ..._protocol.data_recovery import SourceFacts
from .item_outcomes import DECRYPTED, FAILED, ItemOutcome, Tally


class Origin(TypedDict, total=False):
    """The record of how one file's output was decrypted; empty if there is no record."""

    #: The number of items that each key decrypted.
    key_ids: dict[str, int]
    #: The digest of the source, if all of it was decrypted.
    source: str


def require_no_loss(dest: str, earlier: Origin | SourceFacts, outcome: Tally | ItemOutcome) -> None:
    """Raise FileError if overwriting the decrypted file ``dest`` with this run's output could lose plaintext.

    That is so if this run has failures, and some key decrypted fewer messages than in the run that wrote ``dest``.

    Args:
        earlier: That run's number of decrypted messages by key, in ``key_ids``. Without ``key_ids``, any part of
            ``dest`` may be plaintext.
        outcome: This run's outcome for the file: the counts of its messages, or the outcome of its only one.
    """
    if isinstance(outcome, Tally):
        has_failures = outcome.counts[FAILED] > 0
        count_by_key = outcome.key_ids
    else:
        has_failures = outcome.status == FAILED
        count_by_key = dict.fromkeys(outcome.key_ids, 1)
    if not has_failures:
        return

    lacking_keys = []
    for key_id, earlier_count in earlier.get("key_ids", {}).items():
        if count_by_key.get(key_id, 0) < earlier_count:
            lacking_keys.append(key_id[:16])

    if lacking_keys or "key_ids" not in earlier:
        key_hint = f" (decrypted with key {', '.join(lacking_keys)})" if lacking_keys else ""
        raise FileError(
            f"{dest}: not replaced, because it may contain plaintext that this run cannot decrypt{key_hint}. Give all "
            "keys in one run, or use another dest"
        )


def build_origin(item: ItemOutcome, source: bytes) -> Origin:
    """Return a record of which keys decrypted a file, taken from its report entry ``item``, to store for later runs.

    If the whole file was decrypted, the record also has the digest of ``source``, its encrypted content.
    """
    origin = Origin(key_ids=dict.fromkeys(item.key_ids, 1))
    if item.status == DECRYPTED:
        origin["source"] = canonical.hash_bytes(source)
    return origin


def find_earlier_success(earlier: Origin, item: ItemOutcome, source: bytes) -> ItemOutcome | None:
    """Return a "decrypted" outcome to report instead of ``item`` if an earlier run fully decrypted the same file.

    Return None unless ``earlier``, that run's record, has the digest of ``source``, the file's encrypted content.
    """
    if earlier.get("source") != canonical.hash_bytes(source):
        return None
    return ItemOutcome(item.name, DECRYPTED, key_ids=tuple(earlier["key_ids"]), message_id=item.message_id)
