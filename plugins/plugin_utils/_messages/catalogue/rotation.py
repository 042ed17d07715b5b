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
        "A certificate is due for renewal, and this run does not renew it",
        "Run `rotate`, and schedule it",
    ),
    Entry(
        "key-not-generated-yet",
        Kind.ADVICE,
        "A declared key does not exist, so there is nothing to rotate",
        "Run `provision`",
    ),
    Entry(
        "unapplied-change",
        Kind.ADVICE,
        "An item has changed in a way that makes no key due, so `rotate` does not apply the change",
        "Run `provision`",
    ),
    Entry(
        "overtaken-by-another-run",
        Kind.ADVICE,
        "Another run has changed a key meanwhile, so this run leaves the key to it",
    ),
    Entry(
        "absent-token-skipped",
        Kind.ADVICE,
        "A key is skipped, because its token is absent and no reason to renew it is known",
    ),
    Entry(
        "deliveries-not-inspected",
        Kind.ADVICE,
        "The delivered keys could not be inspected, so they may be reported as missing",
    ),
    Entry(
        "delivered-key-not-renewed",
        Kind.ADVICE,
        "`keyops_renew_before` does not apply to a key that was delivered to its owner",
    ),
    Entry(
        "certificate-not-installed",
        Kind.ADVICE,
        "A key has no certificate, and the run cannot obtain one",
        "Install a certificate of the key, or set `request` and `issuer` in its item",
    ),
    Entry("renewal-would-not-help", Kind.ADVICE, "A key or its certificate is due, but the run cannot change that"),
    Entry(
        "renewal-awaits-offline-ca",
        Kind.ADVICE,
        "A certificate is due but not overdue yet, and its CA is offline",
        "Bring the CA's host and key online, and run `rotate`",
    ),
    Entry(
        "unusable-supplied-certificate",
        Kind.ADVICE,
        "A key keeps its certificate, because the supplied one is unusable",
        "Replace or remove that file",
    ),
    Entry(
        "unrecoverable-key-in-use",
        Kind.ADVICE,
        "A key is in use, but its archive cannot be recovered",
        "Replace the key, or run `archive` if it was written off",
    ),
    Entry(
        "renewed-instead-of-replaced", Kind.ADVICE, "A due key cannot be replaced, so only its certificate is renewed"
    ),
    Entry(
        "key-selected-by-id",
        Kind.ADVICE,
        "A due key is not replaced, because its URI has `id=`, which a successor would not match",
        "Select the key by its label",
    ),
    Entry(
        "key-with-fixed-label",
        Kind.ADVICE,
        "Only a key's certificate is renewed, because its token can give no successor its label",
    ),
    Entry(
        "sharers-not-compared",
        Kind.ADVICE,
        "A key without an archive is replaced, although a host of a later batch may decrypt with it too",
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
        "A banned or revoked decryption key is replaced, although a host that the inventory lacks may still use it",
        "Share the new key with that host, or run `retire_host` for it if it is gone",
    ),
    Entry(
        "switch-awaits-hosts",
        Kind.ADVICE,
        "The switch of a key on a shared HSM waits for other hosts",
        "Run `rotate` for all hosts of the key together",
    ),
    Entry(
        "second-switch-postponed",
        Kind.ADVICE,
        "A key on a shared HSM is due as soon as it is active, but a run switches it only once",
        "Repeat the run",
    ),
    Entry(
        "successor-discarded",
        Kind.ADVICE,
        "A successor is not used, because it is banned, may have been stolen, or does not match its item",
    ),
    Entry(
        "successor-without-label",
        Kind.ADVICE,
        "A successor can never take the label of the key in use",
        "Give it an item of its own with `state: absent`, and run `provision`",
    ),
    Entry(
        "stray-successor",
        Kind.ADVICE,
        "A successor is outside `rotation_dir`, and is ignored",
        "Remove it with `private_key` and `state: absent`",
    ),
    Entry("successor-lacks-names", Kind.ADVICE, "A new certificate lacks names that the old one had"),
    Entry(
        "successor-names-not-compared",
        Kind.ADVICE,
        "The names of a certificate cannot be compared with those of its successor",
    ),
    Entry(
        "switched-key-lacks-certificate",
        Kind.ADVICE,
        "An interrupted rotation has put a key in use, and the host no longer has its certificate",
    ),
    Entry("replaced-signing-key-kept", Kind.ADVICE, "A replaced key is kept, although it is declared as a signing key"),
    Entry(
        "old-signing-key",
        Kind.ADVICE,
        "A host has the only copy of an old signing key, which no rotation removes",
        "remove it with private_key if it is not needed",
    ),
    Entry(
        "unrecorded-predecessor",
        Kind.ADVICE,
        "A key is named like a predecessor, but the host has no record that a rotation replaced it",
        "Remove it with `private_key` and `state: absent`",
    ),
    Entry("predecessor-without-key", Kind.ADVICE, "A predecessor is kept, because the key in use is missing"),
    Entry(
        "unrecoverable-old-key-kept",
        Kind.ADVICE,
        "An old key is due for removal, but is kept, because it could not be recovered afterwards",
    ),
    Entry(
        "disputed-retention-period",
        Kind.ADVICE,
        "An old key is kept, because its retention period has passed on only one of two clocks",
        "If a clock is wrong, correct it",
    ),
    Entry(
        "hidden-former-ca-key",
        Kind.ADVICE,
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
        Kind.ADVICE,
        "Two hosts have the same decryption key under different names, so each can read the other's data",
        "Give the clone its own key with `rotate`",
        is_about_host=False,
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
        "A host has its own decryption key for another host's email address, with `split_shared` or after an incident",
        "If both must read the same mail, share one key",
        is_about_host=False,
    ),
    Entry(
        "keys-not-compared",
        Kind.ADVICE,
        "A host's keys or email addresses were not compared with those of other hosts, because the vault failed",
    ),
)
