# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about people's keys, deliveries and imports."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "import-file-does-not-open",
        Kind.REFUSAL,
        "A file in an import's list does not open, and may show that a key in another file signs",
        "Correct its row or the file. Until then, nothing is archived",
    ),
    Entry(
        "unmapped-departure-column",
        Kind.REFUSAL,
        "A column that is not mapped may show that a person has left, or that their account is disabled",
        "Map the column in `keyops_people_columns`, or decline it with `enabled: []` or `left: []`",
        is_acceptable=False,
    ),
    Entry(
        "people-without-crl-url",
        Kind.REFUSAL,
        "The collection's own CA would give people certificates that name neither a CRL nor an OCSP responder",
        "Set the issuer's `crl_url`, or `crl_url: false`. Until then, nobody gets a first file",
        is_acceptable=False,
    ),
    Entry(
        "people-without-revocation-source",
        Kind.REFUSAL,
        "Another issuer gives people certificates that name neither a CRL nor an OCSP responder",
        "Have the CA add one. Until then, nobody gets a first file. The `place` is the entry, such as `smime_signing`",
    ),
    Entry(
        "import-without-owner-column",
        Kind.REFUSAL,
        "An import's list has no column `owner`, but an unknown column that may name the owners",
        "Rename that column, or add an empty column `owner`",
        is_acceptable=False,
    ),
    Entry(
        "import-owner-spellings",
        Kind.REFUSAL,
        "Owners in an import differ only in case, and would count as several people",
        "Give each owner one spelling in the list",
    ),
    Entry(
        "export-password-without-layer",
        Kind.REFUSAL,
        "The password of an exported ML-KEM key would be encrypted only with RSA or ECDH",
        "Give `password_to.post_quantum_certificate`, or `password`",
        is_acceptable=False,
    ),
    Entry(
        "export-without-address",
        Kind.REFUSAL,
        "The certificate of a key to deliver has none of the email addresses that its item requests",
        "Correct the CA's profile, and obtain a new certificate",
    ),
    Entry(
        "people-root-not-read",
        Kind.ADVICE,
        "One source of roots cannot be read, so people's files and pages get their root from the others. A file or "
        "page that lacks it has its own message",
        is_about_host=False,
    ),
    Entry(
        "page-without-root",
        Kind.ADVICE,
        "No source knows the root, so a person's page tells them to ask the help desk for its fingerprint",
        "For later pages, list its certificate file in keyops_trusted_roots",
        is_about_host=False,
    ),
    Entry(
        "file-omits-unvouched-ca",
        Kind.ADVICE,
        "A person's file has only trusted CA certificates, and leaves out one for which no issuer or trusted root "
        "vouches",
        "If you trust it, list its root in keyops_trusted_roots for later files",
        is_about_host=False,
    ),
    Entry(
        "file-without-certificate",
        Kind.PROBLEM,
        "A person's file has a key without a certificate, which most programs cannot import",
        "Archive that key again with its certificate, and order `keyops_people_add_device`",
    ),
    Entry(
        "file-without-chain",
        Kind.ADVICE,
        "A person's file has their keys and certificates, and can be imported. No source knows their CA's "
        "certificate, so the file does not add it",
        "For later files, list it in keyops_trusted_roots",
        is_about_host=False,
    ),
    Entry(
        "short-lifetime-for-people",
        Kind.ADVICE,
        "People's certificates have the lifetime that their issuer sets. It is so short that everyone often needs a "
        "new file",
        "Lengthen the lifetime, and replace the written files with `keyops_people_resend`",
        is_about_host=False,
    ),
    Entry(
        "renewal-for-people-waits",
        Kind.ADVICE,
        "A person's certificate is due but not overdue, and its renewal waits for that of the CA",
        is_about_host=False,
    ),
    Entry(
        "renewal-for-people-overdue",
        Kind.PROBLEM,
        "A person's certificate is overdue, and a new one would expire with the CA's",
        "Renew the CA's certificate, or configure another issuer",
    ),
    Entry(
        "help-desk-certificate-expires",
        Kind.ADVICE,
        "The help desk's certificate is due for renewal, but not overdue",
        "Renew it, and keep the former key until all its pages are printed",
        is_about_host=False,
    ),
    Entry(
        "help-desk-certificate-overdue",
        Kind.PROBLEM,
        "The help desk's certificate is overdue, and no file is delivered after its expiry",
        "Renew it, and keep the former key until all its pages are printed",
    ),
    Entry(
        "page-for-former-key",
        Kind.ADVICE,
        "A waiting page was written before the help desk changed its key, so the help desk prints it with its former "
        "key",
        "If that key is lost, order the delivery again",
        is_about_host=False,
    ),
    Entry(
        "delivered-keys-not-in-vault",
        Kind.PROBLEM,
        "The vault lacks keys that the station has delivered, so they can be neither recovered nor revoked",
        "Merge a newer copy of the vault, or run `compromise` with their certificates",
    ),
    Entry(
        "unknown-working-directory",
        Kind.PROBLEM,
        "The station has working directories for which the vault knows no delivery",
        "Merge a newer copy of the vault, or else delete these directories",
    ),
    Entry(
        "file-lost-with-station",
        Kind.ADVICE,
        "The station was rebuilt, so no run can check that a person's file was taken before. It counts as taken",
        "If it never arrived, order the delivery again",
        is_about_host=False,
    ),
    Entry(
        "foreign-path-in-note",
        Kind.ADVICE,
        "A run ignores a path in a person's note that is not their file or page, so nothing is sent or deleted by it",
        "Check who can write to the vault",
        is_about_host=False,
    ),
    Entry(
        "damaged-note-of-person",
        Kind.PROBLEM,
        "A person's note in the vault is damaged, so their earlier state applies",
        "Run `people` with their ID in `keyops_people_confirm`, and repeat any recent order for them",
    ),
    Entry(
        "unwanted-request-of-person",
        Kind.ADVICE,
        "A key was withdrawn before its delivery and is deleted, so the request that a CA still holds for it is no "
        "longer needed",
        "Have the request rejected at the CA",
        is_about_host=False,
    ),
    Entry(
        "repeated-order",
        Kind.ADVICE,
        "An order is given again with the same reason, which identifies it, so it is continued and not carried out "
        "twice. Once it has finished for all whom it names, repeating it fails if their files were taken or seven days "
        "have passed",
        "To start another order, give another `keyops_reason`",
        is_about_host=False,
    ),
    Entry(
        "order-not-started",
        Kind.PROBLEM,
        "An order is not started, because it has the reason of a finished one, and may mean a new event",
        "To start another order, give another `keyops_reason`. Otherwise omit the order",
        is_acceptable=False,
        is_about_host=False,
    ),
    Entry(
        "unfinished-order-continued",
        Kind.ADVICE,
        "An order joins an unfinished one with another reason, whose new keys have not left the station and so serve "
        "both",
        is_about_host=False,
    ),
    Entry(
        "order-for-leaver",
        Kind.ADVICE,
        "An order is repeated for a person who has left since, and who must get no keys",
        is_about_host=False,
    ),
    Entry(
        "order-for-other-station",
        Kind.PROBLEM,
        "An order is not done, because the run leaves out the station whose list has the person",
        "Repeat the order on that station",
    ),
    Entry(
        "undelivered-key-was-published",
        Kind.ADVICE,
        "A resend delivers only new keys, as ordered. If mail was already encrypted to the former key, an order for a "
        "device delivers that too",
        is_about_host=False,
    ),
    Entry(
        "history-without-keys",
        Kind.ADVICE,
        "A person needs no second file, because they have no old decryption key, apart from those that other messages "
        "name",
        is_about_host=False,
    ),
    Entry(
        "history-needs-new-request",
        Kind.ADVICE,
        "A person has further keys by now, so the run asks the agents to approve a new request with all of them",
        is_about_host=False,
    ),
    Entry(
        "history-omits-unimportable-key",
        Kind.ADVICE,
        "The file with a person's old keys is for mail programs, so it leaves out a key that none of them can import. "
        "That key stays recoverable",
        "Recover it with the playbook request",
        is_about_host=False,
    ),
    Entry(
        "history-omits-unavailable-key",
        Kind.ADVICE,
        "The file with a person's old keys leaves out one that was written off, destroyed or taken out of "
        "`former_owners` on purpose",
        is_about_host=False,
    ),
    Entry(
        "history-omits-frozen-key",
        Kind.PROBLEM,
        "The file with a person's old keys leaves out one that is frozen",
        "If the freeze is wrong, have the agents unfreeze it, and order the history again",
    ),
    Entry(
        "history-key-in-doubt",
        Kind.ADVICE,
        "The request for a person's old keys cautions the agents, who decide, that one was certified for an address "
        "that may be another person's",
        "The agents should approve only if it was theirs then",
        is_about_host=False,
    ),
    Entry(
        "keys-of-other-owners",
        Kind.ADVICE,
        "A new or changed row has an address of keys that are archived for other owners. They stay with those owners, "
        "and a departure or an order for a device fails for them",
        "If an owner is that very person, add it to their column former_owners",
        is_about_host=False,
    ),
    Entry(
        "order-omits-other-owners",
        Kind.PROBLEM,
        "An order for a device neither bans nor delivers keys with the person's address, because they are archived "
        "for another owner",
        "If that owner is the same person, add it to `former_owners`, and repeat the order",
    ),
    Entry(
        "key-of-person-spared",
        Kind.PROBLEM,
        "A key that was selected with a person's keys is not revoked, because it is a token's, a service's, a CA's or "
        "another owner's",
        "If it may be exposed, run `compromise` with that key",
    ),
    Entry(
        "self-signed-certificate-of-person",
        Kind.ADVICE,
        "A person's key has ended, and its certificate is self-signed. There is no CA to revoke it, and no run can "
        "check who trusts it",
        "Remove it wherever it is trusted",
        is_about_host=False,
    ),
    Entry(
        "departure-needs-manual-step",
        Kind.PROBLEM,
        "A person has left, but a key or certificate that may be theirs is still in use or valid",
        "Take the step that the message names",
    ),
    Entry(
        "copy-of-leaver-remains",
        Kind.ADVICE,
        "A departure is complete: it revokes certificates, and on purpose deletes no key, since data may still need "
        "it. The audit lists each copy (KL048), and the run fails for one that a server or another owner uses",
        "Once it is not needed, give it an item with `state: absent`, and apply that",
        is_about_host=False,
    ),
    Entry(
        "address-book-not-compared",
        Kind.PROBLEM,
        "A CA's records cannot be read, so the address book may have a certificate that only they show as revoked",
        "Restore the CA's records from a backup",
        is_about_host=False,
    ),
    Entry(
        "address-book-lacks-certificate",
        Kind.PROBLEM,
        "The address book lacks a person's current certificate, because the vault lacks it or nothing vouches for it",
        "List its CA's root in `keyops_trusted_roots`, or name the person in `keyops_people_resend`",
    ),
    Entry(
        "certificate-without-valid-row",
        Kind.ADVICE,
        "A certificate stays out of the address book, because the list does not give its address to that person. A "
        "missing or invalid row fails the run by itself",
        "Correct the row, or hand over the person's new file",
        is_about_host=False,
    ),
    Entry(
        "waiting-table-not-written",
        Kind.PROBLEM,
        "The table of waiting files was not written, and may be out of date",
        "Let the run write that file, and run this again",
    ),
    Entry(
        "waiting-file-elsewhere",
        Kind.PROBLEM,
        "The table of waiting files leaves out those that are not in the station's directories",
        "Move these files and pages out of their former directory, and hand them over yourself",
    ),
    Entry(
        "waiting-file-without-row",
        Kind.ADVICE,
        "The table of waiting files sends nothing to a person without a valid row. That row fails the run by itself, "
        "unless another station has it",
        is_about_host=False,
    ),
)
