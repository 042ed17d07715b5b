# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about archiving and importing keys."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES = (
    Entry(
        "vouched-key-with-unread-evidence",
        Kind.REFUSAL,
        "Only `accept_declared_usage` confirms a key's usage, and a file that may show that it signs cannot be read",
        "Make that file readable or move it away, or give the key a certificate or CSR for encryption only",
    ),
    Entry(
        "evidence-not-examined",
        Kind.ADVICE,
        "A file or directory that may show a key's usage was not read",
    ),
    Entry(
        "refused-keys-skipped",
        Kind.ADVICE,
        "With `on_refusal: skip`, keys that may not be archived were left out",
    ),
    Entry(
        "old-keys-not-examined",
        Kind.ADVICE,
        "The old keys that a rotation has left cannot be read, so they do not follow a change of agents",
        "Correct the cause, and run this again",
    ),
    Entry(
        "old-key-refused",
        Kind.ADVICE,
        "An old key that a rotation has left may not be archived to the current groups",
    ),
    Entry(
        "signing-key-not-compared",
        Kind.ADVICE,
        "A declared signing key cannot be read, so it was not compared with the signing register",
        "Correct the cause, and run this again",
    ),
    Entry(
        "signing-key-not-registered",
        Kind.ADVICE,
        "A signing key could not be added to the signing register",
    ),
    Entry(
        "receipts-name-missing-events",
        Kind.ADVICE,
        "A host's receipts name events that the vault's log lacks",
        "Check it with lifecycle_log_info and against copies kept elsewhere",
    ),
    Entry(
        "archived-key-overwritten",
        Kind.PROBLEM,
        "An unknown key has overwritten a declared, archived key",
        "Recover the former key, or set `lost: replace` for one run",
    ),
    Entry(
        "former-key-is-back",
        Kind.ADVICE,
        "A key that a rotation had replaced is back at its location, and the later key is lost",
    ),
    Entry(
        "former-hosts-key-missing",
        Kind.ADVICE,
        "A host that has left the inventory had a key at the same location for the same owner",
        "Recover that key, or retire the former host",
    ),
    Entry(
        "token-key-generated-again",
        Kind.ADVICE,
        "A token has lost a key that is not archived, and a new one is generated",
        "Revoke the former key's certificates, or attach its token again",
    ),
    Entry(
        "recovery-changes-format",
        Kind.PROBLEM,
        "Recovery would write another kind of file than the one that has the key",
        "Set `format` in an item with `match`, or else give the key's own path as `certificate`",
    ),
    Entry(
        "recovery-changes-ciphers",
        Kind.PROBLEM,
        "A keystore has legacy ciphers, and recovery would write ones that its application may not read",
        "Set `profile: legacy` in the item",
    ),
    Entry(
        "recovery-changes-alias",
        Kind.PROBLEM,
        "An item's `alias` differs from the name of the key in its keystore",
        "Remove `alias` from the item",
    ),
    Entry(
        "recovery-encrypts-file",
        Kind.PROBLEM,
        "A key is unencrypted DER, and recovery would encrypt it with its item's `passphrase`",
        "Give the file an item without `passphrase`, or encrypt it",
    ),
    Entry(
        "file-content-not-archived",
        Kind.ADVICE,
        "An archived key's file has content that recovery will not restore, such as DH parameters",
        "Keep that content in a separate file, or in your configuration management",
    ),
    Entry(
        "pattern-skips-keys",
        Kind.PROBLEM,
        "A key is not archived, because it is behind a link that a pattern matches, or one level deeper",
        "Give both levels in `match`, or add an item for the files that the links lead to",
    ),
    Entry(
        "pattern-directory-missing",
        Kind.PROBLEM,
        "`archive` does not find the directory of a pattern",
        "Correct `key` in the item, or start the application. If the keys are lost, recover them",
    ),
    Entry(
        "match-is-no-key-file",
        Kind.ADVICE,
        "A pattern matches a link, a directory or a public file, which hides no key or is skipped on purpose",
    ),
    Entry(
        "matches-only-in-subdirectories",
        Kind.ADVICE,
        "A pattern would match only in subdirectories, whose files have other items or are skipped on purpose",
        "Give both levels in `match`",
    ),
    Entry(
        "match-has-unusable-path",
        Kind.ADVICE,
        "A recovery request could not name the path of a matched key",
        "Rename the file",
    ),
    Entry(
        "banned-key-deleted",
        Kind.ADVICE,
        "An item has no key to archive, because its key was banned and has been deleted",
        "Run the playbook or the play that provisions the item, which generates a new key",
    ),
    Entry(
        "matched-keys-are-gone",
        Kind.ADVICE,
        "Archived keys that a pattern had matched are no longer on the host",
        "To recover one, run the playbook request with its path in keyops_request_places",
    ),
    Entry(
        "matched-keys-overwritten",
        Kind.ADVICE,
        "Other keys have overwritten archived keys that a wildcard had matched",
        "To recover one, request it with keyops_request_key_ids, and recover it with keyops_recover_into, which "
        "needs a passphrase of its own",
    ),
    Entry(
        "lost-key-without-item",
        Kind.ADVICE,
        "An archived key has no item, and its file is gone",
        "Add an item for it, with `state: absent` to give it up",
    ),
    Entry(
        "undeclared-key-unrecoverable",
        Kind.ADVICE,
        "An archived key has no item, and today's agents cannot recover it",
        "Add it to `keyops_keys`",
    ),
    Entry(
        "undeclared-ca-needs-crl",
        Kind.ADVICE,
        "A CA's key has no item, and its CRL is due",
        "Add it to `keyops_keys`",
    ),
    Entry(
        "undeclared-keys-not-checked",
        Kind.ADVICE,
        "A host's keys without an item could not be checked",
        "Correct the cause, and run this again",
    ),
    Entry(
        "import-list-not-utf8",
        Kind.PROBLEM,
        "An import's list is not UTF-8 and was read as Windows-1252, so keys may be archived for misspelt owners",
        "Save it as CSV UTF-8",
    ),
    Entry(
        "import-list-world-readable",
        Kind.ADVICE,
        "Every user of the host can read the passwords in an import's list",
        "Run `chmod o-r` on it",
    ),
    Entry(
        "import-has-dual-use-keys",
        Kind.ADVICE,
        "An import has left out keys that both decrypt and sign",
        "keep the old archive for them",
    ),
    Entry(
        "import-has-refused-keys",
        Kind.PROBLEM,
        "An import has refused keys that may decrypt data",
        "Correct the cause that the report gives, or move their files and rows out, and keep the old archive for them",
    ),
)
