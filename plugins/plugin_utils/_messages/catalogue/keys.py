# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about generating, replacing and removing keys."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "unarchivable-new-key",
        Kind.REFUSAL,
        "A decryption key is not generated, because its host has no recovery group",
        "Set `keyops_vault` and `keyops_recovery_groups` for the host, or `archive: false` in the item",
        is_acceptable=False,
    ),
    Entry(
        "unarchivable-key",
        Kind.PROBLEM,
        "A decryption key exists on a host without a recovery group. It gets no successor",
        "Set `keyops_vault` and `keyops_recovery_groups` for the host, or `archive: false` in the item",
        is_acceptable=False,
    ),
    Entry(
        "key-of-another-owner",
        Kind.REFUSAL,
        "An item names a new `key_owner` for an existing key, which is neither archived nor certified for that owner",
        "Replace the key. If the owner was only renamed, set `former_owner` in the item",
        is_acceptable=False,
    ),
    Entry(
        "ineffective-extractable",
        Kind.REFUSAL,
        "A signing key on a token is not generated, because its item's `extractable` would have no effect",
        "Remove the option. For a CA's key, you can allow it in the policy instead",
        is_acceptable=False,
    ),
    Entry("kept-differing-key", Kind.ADVICE, "An existing key differs from its item, and `regenerate` keeps it"),
    Entry(
        "kept-ca-key",
        Kind.ADVICE,
        "A CA's old key is kept",
        "Once no certificate depends on it, give it an item with `state: absent`",
    ),
    Entry(
        "kept-banned-ca-key",
        Kind.ADVICE,
        "A CA's banned key is kept, because only a run that names it destroys it",
        "Run `compromise` for that key",
    ),
    Entry(
        "key-not-proven-dispensable",
        Kind.ADVICE,
        "A key is kept, because nothing proves that it is dispensable",
        "If it is, give it an item with `state: absent`",
    ),
    Entry(
        "kept-unchecked-key",
        Kind.ADVICE,
        "A key is not removed, because it is not the one that the run has checked",
        "Find out what has put it there, and run again",
    ),
    Entry(
        "key-without-delivered-copy",
        Kind.ADVICE,
        "A delivered key is kept on the station, because its export is no usable copy of it",
        "Add an export that its owner can open",
    ),
)
