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
        "A decryption key is not generated, because its host has no recovery group, or its task does not archive it",
        "Set `keyops_vault` and `keyops_recovery_groups` for the host, or `archive: false` in the item",
        is_acceptable=False,
    ),
    Entry(
        "unarchivable-key",
        Kind.PROBLEM,
        "A decryption key exists, but its host has no recovery group, or its task does not archive it",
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
    Entry(
        "kept-differing-key",
        Kind.ADVICE,
        "An existing key differs from its item, and is kept as the item's `regenerate` asks",
    ),
    Entry(
        "kept-ca-key",
        Kind.ADVICE,
        "A CA's old key is kept on purpose, since it must still sign CRLs for its certificates",
        "Once no certificate depends on it, give it an item with `state: absent`",
    ),
    Entry(
        "kept-banned-ca-key",
        Kind.ADVICE,
        "A CA's banned key is replaced and signs nothing. Its file is kept on purpose, since a ban is unsigned: only "
        "a run that names the key destroys it",
        "Run `compromise` for that key",
    ),
    Entry(
        "key-not-proven-dispensable",
        Kind.ADVICE,
        "A key that is not in use is kept on purpose, because nothing proves that it is dispensable",
        "If it is, give it an item with `state: absent`",
    ),
    Entry(
        "kept-unchecked-key",
        Kind.ADVICE,
        "A leftover key is kept on purpose, because it has changed since the run checked it. The next run decides anew",
        "Find out what has put it there, and run again",
    ),
    Entry(
        "key-without-delivered-copy",
        Kind.PROBLEM,
        "A key is not delivered, and stays on the station, because its export is no usable copy of it",
        "Add an export that its owner can open",
    ),
    Entry(
        "reappeared-replaced-key",
        Kind.ADVICE,
        "A restored backup has brought back a key that a rotation had replaced. It is not banned, and is renewed like"
        " any other",
        "Replace it again",
    ),
    Entry(
        "unreadable-key-lists",
        Kind.ADVICE,
        "A search has marked its result as incomplete, because it cannot read a list of keys. An audit or incident "
        "that uses the result fails",
    ),
    Entry(
        "former-certificates-valid",
        Kind.ADVICE,
        "A vanished signing key was generated anew, as on a rebuilt host. Nothing suggests a theft, so the former "
        "key's certificates are left to expire",
        "Unless the former key is destroyed, run the printed `compromise` command",
    ),
    Entry(
        "unused-certificates-valid",
        Kind.ADVICE,
        "A key was removed, or its new certificate lacks a name. Nothing suggests a theft, so the former certificates "
        "are left to expire",
        "Unless they are in use elsewhere, run the printed command, which revokes them and bans nothing",
    ),
    Entry(
        "untrusted-own-root",
        Kind.ADVICE,
        "A member trusts the listed roots, but its own certificate is from another. That is right if its peers have "
        "other roots, which no run can check",
        "Add that root, or change the issuer",
    ),
    Entry(
        "trust-file-awaits-key",
        Kind.ADVICE,
        "A `ca_file` or `crl_file` is not needed yet, because its key does not exist. It is written with the key",
    ),
    Entry(
        "predicted-blocked-reload",
        Kind.ADVICE,
        "Check mode finds services that cannot load new roots and CRLs, because their key is unusable",
        "Repair the key and its certificate",
    ),
    Entry(
        "unpredictable-crl-file",
        Kind.ADVICE,
        "Check mode cannot predict a `crl_file`, because a declared CA does not exist yet",
    ),
    Entry(
        "kept-trust-entry",
        Kind.ADVICE,
        "A CA that you still list has a new key. Members keep its former root or CRL so that certificates which are "
        "still valid keep working, and drop it after their renewal. A banned root never stays, and an overdue CRL "
        "fails the run",
        "To end the transition sooner, have those certificates replaced",
    ),
    Entry(
        "unlisted-root-still-trusted",
        Kind.PROBLEM,
        "A `ca_file` keeps an unlisted root that has the name of a listed one, because valid certificates depend on it",
        "Have those replaced, or delete the root from the file",
    ),
    Entry(
        "incomplete-kept-crl",
        Kind.PROBLEM,
        "A `crl_file` keeps the CRL of a CA's lost key, and that CRL lacks a revocation, so the member accepts a "
        "revoked certificate",
        "Add that key's last CRL and its certificate to `keyops_crls`, or have the certificates below it replaced",
    ),
    Entry(
        "dropped-trust-entry",
        Kind.ADVICE,
        "A `ca_file` or `crl_file` loses an unexpired entry that the inventory no longer supplies. A copy of the file"
        " is kept",
    ),
    Entry(
        "outdated-trust-file",
        Kind.ADVICE,
        "A `ca_file` or `crl_file` keeps its valid entries for a CA that has not answered. The run fails if a CRL is "
        "overdue, or in an incident",
    ),
    Entry(
        "overdue-trusted-crl",
        Kind.PROBLEM,
        "A CRL in a `crl_file` is overdue",
        "Run again with its CA online, or update its file in `keyops_crls`",
    ),
    Entry(
        "excluded-ca-host",
        Kind.ADVICE,
        "A CA whose host is compromised or retired is not asked, on purpose. A member that lists it as a root fails",
        "Replace that CA in the inventory",
        is_about_host=False,
    ),
    Entry(
        "unrenewed-trusted-crl",
        Kind.ADVICE,
        "A CA has not renewed its CRL, so members keep the last one. They fail once that is overdue, and an incident "
        "fails while a member's CRL lacks one of its revocations",
        is_about_host=False,
    ),
    Entry(
        "unsearched-ca-inventory",
        Kind.ADVICE,
        "The inventory could not be searched for the CAs whose CRLs are due. The run fails once a CRL that is in use "
        "is overdue",
        is_about_host=False,
    ),
    Entry(
        "ca-after-its-members",
        Kind.PROBLEM,
        "A CA's key was replaced after the batch of some of its members, which lack its new root or CRL",
        "Run this again. To avoid this, list the CA's host first in `keyops_hosts`",
    ),
    Entry(
        "unread-people-ca",
        Kind.ADVICE,
        "Members keep their entries of a CA that serves only people, and could not be read. They fail once its CRL is"
        " overdue, or in an incident",
        is_about_host=False,
    ),
    Entry(
        "banned-trusted-root",
        Kind.PROBLEM,
        "A `ca_file` has a root whose key is banned",
        "Remove it from `keyops_trusted_roots`. If it is a declared CA, run `apply` with that CA online",
    ),
    Entry(
        "foreign-trusted-root",
        Kind.REFUSAL,
        "A root that the inventory has never supplied is not dropped from a `ca_file`",
        "Add it to `keyops_trusted_roots`, or delete it from the file",
    ),
    Entry(
        "unread-receipt",
        Kind.ADVICE,
        "A receipt on the host cannot be read, so the vault alone decides whether a missing key was archived",
    ),
    Entry(
        "trust-entry-for-unknown-host",
        Kind.ADVICE,
        "Members keep a CA's former root or CRL so that valid certificates keep working on hosts that this inventory "
        "lacks, as in a job slice. No run can check whether those hosts still exist. A root that is banned, or that "
        "you have unlisted, never stays",
        "If those hosts are gone, run `retire_host` for them",
        is_about_host=False,
    ),
)
