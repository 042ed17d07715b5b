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
        "A file that is not a key's own certificate or CSR could not be read. A key whose usage nothing confirms is "
        "refused",
    ),
    Entry(
        "refused-keys-skipped",
        Kind.ADVICE,
        "As you asked with `on_refusal: skip`, keys that may not be archived are left out",
    ),
    Entry(
        "old-key-stays-unarchived",
        Kind.ADVICE,
        "An old key stays on its host and is rightly not archived: it may sign, or a quorum has destroyed its archive",
    ),
    Entry(
        "old-key-refused",
        Kind.PROBLEM,
        "An old decryption key is not archived to today's agents, so its file may be the only copy",
        "Correct the cause, or move the key to a safe location",
    ),
    Entry(
        "signing-key-not-compared",
        Kind.ADVICE,
        "`archive` cannot read a declared signing key. It has no work for that key, which is never archived",
        "Correct the cause, and run this again",
    ),
    Entry(
        "signing-key-not-registered",
        Kind.ADVICE,
        "A signing key is rightly not archived. The vault cannot note it in the signing register, which is only an "
        "additional guard. Later runs try again",
    ),
    Entry(
        "receipts-name-missing-events",
        Kind.ADVICE,
        "A host's receipts name lost events of a vault for whose rollback the run fails already, or you have accepted "
        "one",
        "Check it with lifecycle_log_info and against copies kept elsewhere",
    ),
    Entry(
        "archived-key-overwritten",
        Kind.PROBLEM,
        "Another key has overwritten a declared, archived key",
        "Recover the former key, or set `lost: replace` for one run",
    ),
    Entry(
        "former-key-is-back",
        Kind.ADVICE,
        "You have put back a key that a rotation had replaced, and it works. If it has overwritten an archived key, "
        "the run also fails with `archived-key-overwritten`, unless you have given that key up or are replacing this "
        "one",
    ),
    Entry(
        "former-hosts-key-missing",
        Kind.ADVICE,
        "A host's own key is archived. A former host had another at that location for the same owner, which stays "
        "recoverable",
        "Recover that key, or retire the former host",
    ),
    Entry(
        "token-key-generated-again",
        Kind.ADVICE,
        "A reinstalled host has neither its unarchived token key nor that key's certificate, so it gets a new key "
        "like a new host",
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
        "A key's file has legacy ciphers, and recovery would write ones that its application may not read",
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
        "A key is archived. Its file also has content that is not a key, such as DH parameters, which no archive keeps",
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
        "A matched key is archived and recoverable, but only to another path, since no request can name its own",
        "Rename the file",
    ),
    Entry(
        "banned-key-deleted",
        Kind.ADVICE,
        "An item's banned key has rightly been deleted, so there is nothing to archive",
        "Run the playbook or the play that provisions the item, which generates a new key",
    ),
    Entry(
        "matched-keys-are-gone",
        Kind.ADVICE,
        "The latest archived key that a pattern had matched is gone, perhaps on purpose. It stays recoverable",
        "To recover one, run the playbook request with its path in keyops_request_places",
    ),
    Entry(
        "matched-keys-overwritten",
        Kind.ADVICE,
        "An application has put new keys in place of some that a wildcard had matched. Both are archived and "
        "recoverable",
        "To recover one, request it with keyops_request_key_ids, and recover it with keyops_recover_into, which needs "
        "a passphrase of its own",
    ),
    Entry(
        "import-list-world-readable",
        Kind.PROBLEM,
        "An import's list has the passwords of keys, and every user of its host can read it",
        "Run `chmod o-r` on it",
    ),
    Entry(
        "import-has-dual-use-keys",
        Kind.PROBLEM,
        "An import has left out keys that decrypt data, because they may also sign",
        "Keep the old archive for them, and move their files and rows out of the import",
    ),
    Entry(
        "import-has-refused-keys",
        Kind.PROBLEM,
        "An import has refused keys that may decrypt data",
        "Correct the cause that the report gives, or move their files and rows out, and keep the old archive for them",
    ),
)
