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
    Entry(
        "reappeared-replaced-key",
        Kind.ADVICE,
        "A key that a rotation has replaced is in use again",
        "Replace it again",
    ),
    Entry("unreadable-key-lists", Kind.ADVICE, "A search cannot read all of its host's lists of keys"),
    Entry(
        "former-certificates-valid",
        Kind.ADVICE,
        "A signing key has vanished and was generated anew, and the former key's certificates are still valid",
        "Unless the former key is destroyed, run the printed `compromise` command",
    ),
    Entry(
        "untrusted-own-root",
        Kind.ADVICE,
        "The root of a member's certificate is not in `keyops_trusted_roots`",
        "Add that root, or change the issuer",
    ),
    Entry("trust-file-awaits-key", Kind.ADVICE, "A `ca_file` or `crl_file` is not written until its key exists"),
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
        "A root or CRL that its CA no longer reports stays, because valid certificates depend on it",
        "Have those replaced",
    ),
    Entry(
        "unlisted-root-still-trusted",
        Kind.PROBLEM,
        "A `ca_file` keeps an unlisted root that has the name of a listed one, because valid certificates depend on it",
        "Have those replaced, or delete the root from the file",
    ),
    Entry(
        "dropped-trust-entry",
        Kind.ADVICE,
        "A `ca_file` or `crl_file` loses an unexpired entry. A copy of the file is kept",
    ),
    Entry(
        "outdated-trust-file", Kind.ADVICE, "A `ca_file` or `crl_file` keeps its entries for a CA that has not answered"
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
        "Members get nothing from a CA whose host is compromised or retired",
        "Replace that CA in the inventory",
        is_about_host=False,
    ),
    Entry(
        "unrenewed-trusted-crl", Kind.ADVICE, "The CRL of a CA that members trust was not renewed", is_about_host=False
    ),
    Entry(
        "unsearched-ca-inventory",
        Kind.ADVICE,
        "The inventory was not searched for the CAs whose CRLs are due",
        is_about_host=False,
    ),
    Entry(
        "ca-after-its-members",
        Kind.ADVICE,
        "A CA's host is in a later batch than some of its members",
        "List it first in keyops_hosts",
        is_about_host=False,
    ),
    Entry(
        "unread-people-ca",
        Kind.ADVICE,
        "Members get nothing new from a CA that serves only people, and could not be read",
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
        "A receipt on the host cannot be read, so it cannot show that a missing key was archived",
    ),
    Entry(
        "trust-entry-for-unknown-host",
        Kind.ADVICE,
        "Members keep a root or CRL on which only hosts outside the inventory depend",
        "If those hosts are gone, run `retire_host` for them",
        is_about_host=False,
    ),
)
