# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about renewing certificates, replacing keys, and keys that several hosts have."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "renewal-is-due",
        Kind.ADVICE,
        "A key is due but not overdue, and this run does not renew it: the playbook renews nothing, the key has no "
        "issuer, or an order after an edit of the issuer has failed",
        "Do what the message names, and schedule `apply`",
    ),
    Entry(
        "renewal-overdue",
        Kind.PROBLEM,
        "A key or its certificate is overdue, and the run has not renewed it",
        "Do what the message names, and run `apply`",
    ),
    Entry(
        "requested-renewal-not-done",
        Kind.PROBLEM,
        "A key cannot get the new certificate or the successor that a variable or its `algorithm` asks for",
        "Do what the message names, or withdraw that request",
    ),
    Entry(
        "certificate-lost",
        Kind.PROBLEM,
        "A key has lost its certificate, and the run cannot obtain one",
        "Install a certificate of the key, or set `request` and `issuer` in its item",
    ),
    Entry(
        "key-not-generated-yet",
        Kind.ADVICE,
        "A declared key has never existed, and the operator has chosen a playbook that generates none",
        "Run `apply`",
    ),
    Entry(
        "unapplied-change",
        Kind.ADVICE,
        "An item has changed in a way that makes no key due, and the operator has chosen a playbook that only renews",
        "Run `apply`",
    ),
    Entry(
        "overtaken-by-another-run",
        Kind.ADVICE,
        "Another run has changed a key meanwhile, so this run leaves the key to it",
    ),
    Entry(
        "absent-token-skipped",
        Kind.ADVICE,
        "A key on an absent token is skipped. It is neither due nor selected, and no service uses it",
    ),
    Entry(
        "deliveries-not-inspected",
        Kind.ADVICE,
        "The delivered keys could not be inspected. The run changes none of them, and fails for any that seems to "
        "be lost",
    ),
    Entry(
        "delivered-key-not-renewed",
        Kind.ADVICE,
        "`keyops_renew_before` asks for new certificates of the keys that are on hosts. This key is on none, because "
        "it was delivered to its owner, so there is nothing to renew",
    ),
    Entry(
        "certificate-not-installed",
        Kind.PROBLEM,
        "An item asks for a certificate, and has neither one nor an issuer. Its key is still generated and archived",
        "Set `keyops_issuer` or the item's `issuer`. To obtain the certificate yourself, set `issuer: false`",
        is_acceptable=False,
    ),
    Entry(
        "renewal-would-not-help",
        Kind.ADVICE,
        "A key stays as it is, because a renewal would gain nothing yet, or a CA must be named for it. Once it is "
        "overdue, or if a renewal was asked for, that is also a problem",
    ),
    Entry(
        "renewal-awaits-offline-ca",
        Kind.ADVICE,
        "A certificate is due but not overdue yet, and its CA is offline",
        "Bring the CA's host and key online, and run `apply`",
    ),
    Entry(
        "unusable-supplied-certificate",
        Kind.PROBLEM,
        "A key keeps its certificate, because the supplied one is unusable",
        "Replace or remove that file",
    ),
    Entry(
        "unrecoverable-key-in-use",
        Kind.PROBLEM,
        "A key is in use, but its archive cannot be recovered",
        "Replace the key, or run `apply` if it was written off. If it needs no archive, set `archive: false`",
    ),
    Entry(
        "renewed-instead-of-replaced",
        Kind.ADVICE,
        "A due certificate is renewed with its present key, which other hosts use too, or whose files cannot be "
        "renamed. The run fails if the key itself is overdue, or if its replacement was asked for",
    ),
    Entry(
        "key-selected-by-id",
        Kind.ADVICE,
        "A due key is not replaced, because its URI has `id=`. Once it is overdue, or if its replacement was asked "
        "for, that is also a problem",
        "Select the key by its label",
    ),
    Entry(
        "key-with-fixed-label",
        Kind.ADVICE,
        "Only a certificate was due, and it is renewed with its present key, whose token can have no successor. The "
        "run fails if the key itself is due, or if its replacement was asked for",
    ),
    Entry(
        "sharers-not-compared",
        Kind.ADVICE,
        "A due key without an archive is replaced, as its item asks. No other host is known to use it, and nothing "
        "more can be checked, because your play's `serial` hides the later hosts. The old key stays for its retention "
        "period",
        "Rotate it without batches, or set `split_shared: true` in its item",
    ),
    Entry(
        "unknown-sharer",
        Kind.REFUSAL,
        "A decryption key is not replaced, because a host that the inventory lacks may still use it",
        "Run `retire_host` for that host if it is gone, or set `split_shared: true` in the item",
        is_acceptable=False,
    ),
    Entry(
        "unusable-shared-key-replaced",
        Kind.ADVICE,
        "A banned or revoked decryption key is replaced at once, as it must be. The run cannot check a former "
        "sharer that the inventory lacks",
        "Share the new key with that host, or run `retire_host` for it if it is gone",
    ),
    Entry(
        "switch-awaits-hosts",
        Kind.ADVICE,
        "A rotation on a shared HSM has begun, and the first run in which all its hosts are ready finishes it. The "
        "others are outside this limit or batch, wait for their CA, or fail by themselves. The key in use stays valid"
        " and certified; the run fails once it is overdue",
        "Run `apply` for all hosts of the key together",
    ),
    Entry(
        "second-switch-postponed",
        Kind.ADVICE,
        "A key on a shared HSM is due, but not overdue, as soon as it is active. The next run switches it again",
        "Repeat the run",
    ),
    Entry(
        "successor-discarded",
        Kind.ADVICE,
        "A successor is discarded and another is generated, because it is banned, may have been stolen, or does not"
        " match its item",
    ),
    Entry(
        "successor-without-label",
        Kind.ADVICE,
        "An unused successor is left on a token that cannot activate it. The key in use is not affected",
        "Give it an item of its own with `state: absent`, and run `apply`",
    ),
    Entry(
        "stray-successor",
        Kind.ADVICE,
        "An unused successor is left outside `rotation_dir`. Rotations work without it",
        "Remove it with `private_key` and `state: absent`",
    ),
    Entry(
        "switched-key-lacks-certificate",
        Kind.ADVICE,
        "An interrupted rotation has put a key in use without its certificate. The run obtains another, or fails",
    ),
    Entry(
        "replaced-signing-key-kept",
        Kind.ADVICE,
        "A rotation is complete, and keeps the old signing key, because something may still need it",
    ),
    Entry(
        "old-signing-key",
        Kind.ADVICE,
        "A host keeps an old signing key that is no longer in use. Only the operator removes its only copy",
        "remove it with private_key if it is not needed",
    ),
    Entry(
        "unrecorded-predecessor",
        Kind.ADVICE,
        "A file that is named like a predecessor is left alone, because no rotation is known to have replaced it",
        "Remove it with `private_key` and `state: absent`",
    ),
    Entry(
        "predecessor-without-key",
        Kind.ADVICE,
        "A predecessor is kept while the key in use is missing. The missing key has its own message",
    ),
    Entry(
        "unrecoverable-old-key-kept",
        Kind.ADVICE,
        "The removal of an old key waits for its archive, which `apply` creates or updates by itself, or for its "
        "agents. `status` fails while they cannot recover an archived key, or after 30 days without their first "
        "proof. `compromise` fails for a stolen key that stays",
    ),
    Entry(
        "unarchived-old-key-kept",
        Kind.PROBLEM,
        "An old key is due for removal, but stays, because it has no usable archive and no run will create one",
        "Archive it, or set `old_keys: expendable` to lose it, or `old_keys: keep` to keep it",
    ),
    Entry(
        "disputed-retention-period",
        Kind.ADVICE,
        "An old key is kept, because its retention period has passed on only one of two clocks",
        "If a clock is wrong, correct it",
    ),
    Entry(
        "hidden-former-ca-key",
        Kind.PROBLEM,
        "A CA's former key neither revokes nor signs its CRL, because it is hidden in `rotation_dir`",
        "Move its files out of that directory",
    ),
    Entry(
        "cloned-signing-key",
        Kind.REFUSAL,
        "Two hosts have the same signing key. The clone's gets no first certificate, and none for other names",
        "Give the clone its own key",
    ),
    Entry(
        "cloned-decryption-key",
        Kind.PROBLEM,
        "Two hosts have the same decryption key under different names, so each can read the other's data",
        "Give the clone its own key with the printed command",
    ),
    Entry(
        "second-key-for-address",
        Kind.REFUSAL,
        "A decryption key is not generated, because another host has one for the same email address",
        "Recover that key to this host, or set `split_shared: true` in both items",
        is_acceptable=False,
    ),
    Entry(
        "second-key-for-owner",
        Kind.REFUSAL,
        "A decryption key is not generated, because an unknown host had one at that location for the same owner",
        "Recover that key to this host, or set `lost: replace` for one run if its data is not needed",
        is_acceptable=False,
    ),
    Entry(
        "split-address",
        Kind.PROBLEM,
        "Two hosts have different decryption keys for one email address",
        "Correct one `request`, share one key, or set `split_shared: true` in both items",
        is_acceptable=False,
    ),
    Entry(
        "own-key-for-address",
        Kind.ADVICE,
        "A host has its own decryption key for another host's email address, as `split_shared` allows. After an "
        "incident, the next run fails without that option",
        "If both must read the same mail, share one key",
        is_about_host=False,
    ),
    Entry(
        "keys-not-compared",
        Kind.PROBLEM,
        "The vault has failed during the comparison of a host's keys with those of other hosts",
        "Run this again once the vault answers",
    ),
)
