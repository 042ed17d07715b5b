# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about keys' files and tokens."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "world-readable-key",
        Kind.PROBLEM,
        "Every user can read or change a key file. A rotation refuses one that they can read",
        "Set `mode` in the item",
    ),
    Entry(
        "wide-key-file-mode",
        Kind.ADVICE,
        "A key file's mode has needless bits beyond 0660, but other users can neither read nor change it",
        "Set `mode` in the item",
    ),
    Entry(
        "hard-linked-key-file",
        Kind.ADVICE,
        "A key file has other hard links. It works and is renewed, and the run fails once the key itself is due",
        "Remove the links, or replace them with symbolic links",
    ),
    Entry(
        "pem-named-like-keystore",
        Kind.REFUSAL,
        "A new key file is named like a keystore, but would be PEM",
        "For a PKCS#12 keystore, end the name in .p12 or .jks, and give the same path as `certificate`",
    ),
    Entry(
        "less-usable-key-refused",
        Kind.REFUSAL,
        "A key is not replaced, because SSH, TLS 1.3 or a service with an ACL or a label could not use the new key",
        "Correct the cause that the message names, and run again",
        is_acceptable=False,
    ),
    Entry(
        "less-usable-key-in-use",
        Kind.PROBLEM,
        "A key that could not stay is replaced by one that its programs may be unable to use",
        "Give the new key what it lacks by hand, or correct its item and rotate it again",
    ),
    Entry(
        "lost-traditional-format",
        Kind.ADVICE,
        "A rewritten key file is standard PKCS#8, since a traditional format cannot hold the key, its usage or its "
        "encryption",
    ),
    Entry(
        "unreadable-old-key",
        Kind.PROBLEM,
        "An old key cannot be read, so it is not archived to today's agents, re-encrypted or removed",
        "Give its passphrase as `old_passphrase`, or repair the file, or move it away",
    ),
    Entry(
        "file-named-like-old-key",
        Kind.ADVICE,
        "A file has the name of an old key, but does not contain that key, so no rotation removes it",
    ),
    Entry(
        "unarchived-age-identity",
        Kind.PROBLEM,
        "An age identity is not archived, because it is a plugin's, post-quantum or commented out",
        "Move it to a file without an item, and back that up yourself. If it is commented out, remove the `#`",
    ),
    Entry(
        "malformed-age-file",
        Kind.PROBLEM,
        "An age identity file has spaces or a byte order mark, which age refuses",
        "Remove them",
        is_acceptable=False,
    ),
    Entry(
        "recovered-identity-not-in-use",
        Kind.ADVICE,
        "A recovered age identity decrypts its data. It is stored below the unsupported identity in use, which stays "
        "in use",
        "To use it, move its line to the top",
    ),
    Entry(
        "outdated-certificate-on-token",
        Kind.PROBLEM,
        "A token has refused the renewed certificate of its key",
        "Replace or delete the certificate with the token's own tools",
    ),
    Entry(
        "certificate-omitted-from-token",
        Kind.ADVICE,
        "A key is delivered, and decrypts all its data. The token cannot hold its additional certificates, and no run "
        "can check whether the owner's programs want them",
        "Give them to the owner separately",
    ),
    Entry("leftover-token-entry", Kind.ADVICE, "A token has a harmless leftover entry that cannot be removed"),
    Entry(
        "partly-written-key", Kind.ADVICE, "An interrupted run has left a part of a key on a token, which is removed"
    ),
    Entry(
        "key-cannot-unwrap",
        Kind.PROBLEM,
        "An archived key on a token cannot unwrap, although its item has `unwrap`",
        "Remove the option, or rotate the key",
    ),
    Entry(
        "tls-key-without-pss",
        Kind.PROBLEM,
        "A new RSA authentication key on a token cannot sign with RSA-PSS, which TLS 1.3 needs",
        "Set `algorithm: ec-p256`",
    ),
    Entry(
        "token-key-without-pss",
        Kind.ADVICE,
        "A new RSA signature key on a token signs with PKCS #1 v1.5 only. Its item does not ask for TLS, which needs "
        "RSA-PSS",
        "For TLS, set `algorithm: ec-p256`",
    ),
    Entry(
        "unsigned-token-csr",
        Kind.ADVICE,
        "A decryption key on a token cannot sign, so its CSR is unsigned. If the CA refuses it, the run fails",
        "If the CA refuses that, supply a signed CSR or rotate the key",
    ),
    Entry(
        "sealed-key-not-stored",
        Kind.ADVICE,
        "A recovered key is also sealed to the current groups. The next `apply` stores that revision",
    ),
    Entry(
        "ignored-extractable",
        Kind.PROBLEM,
        "A key's item has `extractable`, but the key is not extractable, so the vendor's backup may omit it",
        "Remove the option. For a CA's key, you can instead allow it in the policy and rotate the key",
        is_acceptable=False,
    ),
    Entry(
        "undecided-ca-backup",
        Kind.REFUSAL,
        "A CA's key is not generated on a device whose backup would omit it",
        "Set `extractable: true` and allow that in the policy, or set `extractable: false`",
        is_acceptable=False,
    ),
    Entry(
        "ca-successor-without-backup",
        Kind.PROBLEM,
        "A rotation gives a CA another key that its device's backup omits",
        "Set `extractable: true`, allow that in the policy, and replace the key again; or set `extractable: false`",
        is_acceptable=False,
    ),
    Entry(
        "skipped-token-rehearsal", Kind.ADVICE, "Check mode skips the rehearsal on a token, because it generates keys"
    ),
    Entry(
        "foreign-rehearsal-keys",
        Kind.ADVICE,
        "A token has test keys that may come from another host's rehearsal. They protect nothing, and are left to "
        "that host",
        "Rehearse on that host again, or delete them with the token's own tool",
    ),
    Entry(
        "recovered-without-certificate",
        Kind.ADVICE,
        "A key is recovered without a certificate, because it had none when it was archived",
    ),
    Entry(
        "token-not-erased",
        Kind.PROBLEM,
        "A token's item has `reinitialize`, but the token is not erased, because its keys are in use",
        "Remove `reinitialize` and `destroy_objects` from its item",
    ),
    Entry(
        "missing-used-token",
        Kind.REFUSAL,
        "No token is initialised in place of a missing one on which the vault knows keys of the host",
        "Attach the token or mount its store. If it is gone, set `lost: replace`, or accept this to recover its keys",
    ),
)
