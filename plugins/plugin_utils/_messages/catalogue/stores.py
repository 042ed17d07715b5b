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
        "Every user can read a key file, so a rotation refuses it",
        "Set `mode` in the item",
    ),
    Entry(
        "wide-key-file-mode",
        Kind.ADVICE,
        "A key file's mode is wider than 0660, although other users cannot read it",
        "Set `mode` in the item",
    ),
    Entry(
        "hard-linked-key-file",
        Kind.ADVICE,
        "A key file has other hard links, so a rotation refuses it",
        "Remove the links, or replace them with symbolic links",
    ),
    Entry(
        "pem-named-like-keystore",
        Kind.REFUSAL,
        "A new key file is named like a keystore, but would be PEM",
        "For a PKCS#12 keystore, end the name in .p12 or .jks, and give the same path as `certificate`",
    ),
    Entry(
        "obstructed-switch",
        Kind.REFUSAL,
        "A due key only gets a new certificate, because it cannot be replaced safely, as with other hard links",
        "Correct the cause that the message names, and run again",
        is_acceptable=False,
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
    Entry("lost-traditional-format", Kind.ADVICE, "A key file changes from a traditional format to PKCS#8"),
    Entry("unreadable-old-key", Kind.ADVICE, "An old key's file cannot be read, so it is neither archived nor removed"),
    Entry(
        "unchanged-old-passphrase",
        Kind.ADVICE,
        "An old key's file cannot be decrypted, so its passphrase is not changed",
    ),
    Entry("file-named-like-old-key", Kind.ADVICE, "A file has the name of an old key, but does not contain that key"),
    Entry("unarchived-age-identity", Kind.ADVICE, "An age identity file has a line that cannot be archived"),
    Entry(
        "unannounced-age-recipient",
        Kind.ADVICE,
        "No recipient is announced for an age identity file, whose identity in use is unsupported",
    ),
    Entry("commented-age-identity", Kind.ADVICE, "An age identity is commented out", "Remove the `#`"),
    Entry(
        "malformed-age-file",
        Kind.ADVICE,
        "An age identity file has spaces or a byte order mark, which age refuses",
        "Remove them",
    ),
    Entry(
        "recovered-identity-not-in-use",
        Kind.ADVICE,
        "A recovered age identity is stored after the unsupported one in use",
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
        "A token cannot hold all certificates of a delivered key",
        "Give them to the owner separately",
    ),
    Entry("leftover-token-entry", Kind.ADVICE, "A token has a harmless leftover entry that cannot be removed"),
    Entry(
        "partly-written-key", Kind.ADVICE, "An interrupted run has left a part of a key on a token, which is removed"
    ),
    Entry(
        "key-cannot-unwrap",
        Kind.ADVICE,
        "An archived key on a token cannot unwrap, although its item has `unwrap`",
        "Rotate it; or remove it and recover it again with this option",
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
        "A new RSA signature key on a token cannot sign with RSA-PSS, which TLS 1.3 needs",
        "For TLS, set `algorithm: ec-p256`",
    ),
    Entry(
        "unsigned-token-csr",
        Kind.ADVICE,
        "A key on a token cannot sign, so its CSR is unsigned",
        "If the CA refuses that, supply a signed CSR or rotate the key",
    ),
    Entry(
        "sealed-key-not-stored",
        Kind.ADVICE,
        "A recovered key is sealed to the current groups, and the vault lacks that revision",
        "Run `archive`",
    ),
    Entry("ignored-extractable", Kind.ADVICE, "An item's `extractable` has no effect on its key", "Remove the option"),
    Entry(
        "unextractable-ca-key",
        Kind.PROBLEM,
        "A CA's item has `extractable`, but the vendor's backup may omit its key",
        "Allow it in the policy and rotate the key, or remove the option",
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
        Kind.ADVICE,
        "A rotation gives a CA another key that its device's backup omits",
        "Set `extractable: true`, allow that in the policy, and replace the key again; or set `extractable: false`",
    ),
    Entry(
        "skipped-token-rehearsal", Kind.ADVICE, "Check mode skips the rehearsal on a token, because it generates keys"
    ),
    Entry(
        "foreign-rehearsal-keys",
        Kind.ADVICE,
        "A token has test keys that may come from another host's rehearsal",
        "Rehearse on that host again, or delete them with the token's own tool",
    ),
    Entry(
        "recovered-without-certificate",
        Kind.ADVICE,
        "A recovered key file lacks its certificate, because the archive has none",
    ),
    Entry(
        "token-not-erased",
        Kind.ADVICE,
        "A token is not erased despite `reinitialize`, because its keys are in use",
        "Remove `reinitialize` and `destroy_objects` from its item",
    ),
    Entry(
        "missing-used-token",
        Kind.REFUSAL,
        "No token is initialised in place of a missing one on which the vault knows keys of the host",
        "Attach the token or mount its store. If it is gone, set `lost: replace`, or accept this to recover its keys",
    ),
)
