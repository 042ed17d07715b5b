# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about exports, the owners of keys, and the recovery of data."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "no-exports",
        Kind.ADVICE,
        "`keyops_exports` is empty, so no key is delivered",
    ),
    Entry(
        "export-for-leaver",
        Kind.ADVICE,
        "An export is skipped, because its owner has left",
        "Remove the export, or name its recipient as key_owner",
    ),
    Entry(
        "export-against-policy",
        Kind.ADVICE,
        "An export violates a rule that the policy does not enforce",
    ),
    Entry(
        "export-addresses-not-checked",
        Kind.ADVICE,
        "The addresses in the exported certificates are not checked, because an item is invalid",
    ),
    Entry(
        "export-chain-not-read",
        Kind.ADVICE,
        "A CA's certificates cannot be read on the controller, so an export may lack its chain",
    ),
    Entry(
        "export-without-chain",
        Kind.ADVICE,
        "An export lacks the certificate of a CA",
        "Name it in the key's option `chain`, or give it to the owner separately",
    ),
    Entry(
        "export-not-completed",
        Kind.ADVICE,
        "An earlier export lacks certificates, and cannot be written again",
    ),
    Entry(
        "ml-kem-in-older-profile",
        Kind.ADVICE,
        "An ML-KEM key is exported for programs that may be unable to import it",
        "Export their keys to a separate file",
    ),
    Entry(
        "delivered-export-changed",
        Kind.ADVICE,
        "An export was removed or changed after its key was deleted from the host",
    ),
    Entry(
        "item-of-leaver-skipped",
        Kind.ADVICE,
        "An item gets no key and no certificate, because its owner has left",
        "Set `state: absent` in the item, or give it another `key_owner`",
    ),
    Entry(
        "key-stays-with-leaver",
        Kind.ADVICE,
        "An item names a new owner, but its key stays archived for a person who has left",
        "Replace the key, or remove it with `state: absent`",
    ),
    Entry(
        "items-not-decrypted",
        Kind.ADVICE,
        "Some mails or files of a source were not decrypted",
    ),
    Entry(
        "decryption-key-not-recovered",
        Kind.ADVICE,
        "A requested key was not recovered, so the data was decrypted without it",
    ),
    Entry(
        "summary-not-in-log",
        Kind.ADVICE,
        "A recovery of data is closed, but the event log has no event for its summary",
    ),
    Entry(
        "export-without-certificate",
        Kind.REFUSAL,
        "A PKCS#12 file would have a key without a certificate, which most programs cannot import",
        "Name the key's `certificate`, or export it with `format: pkcs8`",
    ),
    Entry(
        "export-password-too-short",
        Kind.REFUSAL,
        "A given password has fewer than 12 characters, and the profile `windows` or `legacy` makes guesses cheap",
        "Give a longer `password`, or generate one with `password_to`",
    ),
)
