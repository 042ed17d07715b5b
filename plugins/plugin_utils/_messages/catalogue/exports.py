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
        "`keyops_exports` is empty, so there is nothing to deliver",
    ),
    Entry(
        "export-for-leaver",
        Kind.ADVICE,
        "An export's recipient must get no keys any more, because the operator has since recorded that they have "
        "left. That later order is obeyed, and all other exports are done",
        "Remove the export. If it is meant for another person, name them as key_owner",
    ),
    Entry(
        "export-against-policy",
        Kind.ADVICE,
        "An export is done as ordered, although it violates a rule that the policy only recommends and does not "
        "enforce",
    ),
    Entry(
        "export-addresses-not-checked",
        Kind.PROBLEM,
        "The addresses in the exported certificates are not checked, because an item is invalid",
        "Correct that item of `keyops_keys`",
    ),
    Entry(
        "export-chain-not-read",
        Kind.ADVICE,
        "One source of CA certificates cannot be read on the controller, so exports use the others. An export that "
        "lacks one has its own message",
    ),
    Entry(
        "export-without-chain",
        Kind.ADVICE,
        "An export has its keys and their certificates, and can be imported. No source knows their CA's certificate, "
        "so it does not add that",
        "Name it in the key's option `chain`, or give it to the owner separately",
    ),
    Entry(
        "export-not-completed",
        Kind.PROBLEM,
        "An earlier export lacks certificates, and cannot be written again",
        "Correct the cause that the message names",
    ),
    Entry(
        "ml-kem-in-older-profile",
        Kind.ADVICE,
        "An ML-KEM key is exported with the profile that its item asks for. The programs that need that profile may "
        "not know ML-KEM",
        "Export their keys to a separate file",
    ),
    Entry(
        "delivered-export-changed",
        Kind.ADVICE,
        "A delivery is complete, and its file has been taken or changed since. It is not written again",
    ),
    Entry(
        "former-card-not-revoked",
        Kind.PROBLEM,
        "A person has a new card, but a certificate of the card that it replaces is still valid",
        "Run `compromise` with the former card's key",
    ),
    Entry(
        "item-of-leaver-skipped",
        Kind.ADVICE,
        "An item gets no key and no certificate, because its owner's departure is recorded. If a service or a server "
        "needs one, the run fails instead",
        "Set `state: absent` in the item, or give it another `key_owner`",
    ),
    Entry(
        "key-stays-with-leaver",
        Kind.ADVICE,
        "A leaver's key stays archived for them, as it must, although its item names another owner. If that is "
        "another person, `apply` replaces the key or fails, and `archive` fails until then",
        "Replace the key, or remove it with `state: absent`",
    ),
    Entry(
        "items-not-decrypted",
        Kind.ADVICE,
        "Some mails or files of a source were not decrypted. The task fails for that, unless the operator has "
        "accepted it or set `on_failure: report`",
    ),
    Entry(
        "decryption-key-not-recovered",
        Kind.ADVICE,
        "A requested key was not recovered, and the data is decrypted with the others, as the operator has asked with "
        "`on_missing_key: report`",
    ),
    Entry(
        "summary-not-in-log",
        Kind.PROBLEM,
        "A recovery of data is closed, but the event log has no event for its summary",
        "Move the directory away, and decrypt the data again with a new request, which is logged",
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
