# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about CAs and their CRLs."""

from __future__ import annotations

from .entry import Entry, Kind

_CORRECT_CAUSE = "Correct the cause that the message names, and run again"

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "unread-earlier-crl",
        Kind.REFUSAL,
        "A CA signs no first CRL, because a file that may be an earlier CRL of it is damaged or unreadable",
        "Replace the file with an intact copy, or move it out of the directory of the CA certificate",
    ),
    Entry(
        "relative-ca-records",
        Kind.REFUSAL,
        "A CA signs no first CRL, because its option `records` is relative, and its revocations may be elsewhere",
        "Set `records` to an absolute path",
    ),
    Entry(
        "missing-ca-records",
        Kind.PROBLEM,
        "The records of a CA with a `crl_url` are missing, so its published CRL is not renewed",
        "Restore the records, or sign a new CRL from the last published one with `revoked_certificates`",
    ),
    Entry(
        "unwritable-ca-records",
        Kind.REFUSAL,
        "A CA cannot write its records, so it could not revoke. It issues no first certificate, but still renews",
        "Set the CA's option `records` to a writable directory",
    ),
    Entry(
        "forgotten-revocation",
        Kind.REFUSAL,
        "A CA signs no CRL, because its records lack a revocation that the vault notes",
        "Restore the records, or copy the last published CRL into the directory of the CA certificate",
        is_acceptable=False,
    ),
    Entry(
        "stolen-key-not-fully-revoked",
        Kind.ADVICE,
        "Another certificate of a stolen key is not revoked, or may not be",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "former-crl-not-renewed",
        Kind.ADVICE,
        "A former key of a CA has not renewed its CRL",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "former-key-revocation-lost",
        Kind.ADVICE,
        "The revocation of a certificate from a former key that cannot sign was not recorded",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "unshared-revocation",
        Kind.ADVICE,
        "The CRL of one key of a CA lacks a revocation of its other keys",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "removable-former-ca-key",
        Kind.ADVICE,
        "All recorded certificates of a CA's former key have expired",
        "Give the key an item of its own with `state: absent`",
        is_about_host=False,
    ),
    Entry(
        "root-keeps-serial-number",
        Kind.ADVICE,
        "A renewed root keeps its serial number, which NSS rejects while it has the old root",
        "remove the old root there before you import this one",
    ),
    Entry(
        "root-changes-serial-number",
        Kind.ADVICE,
        "A renewed root could not keep a serial number that its certificates may name",
        "Reissue them, and until then have clients trust the old root too, which is kept in certificates/ in the "
        "state directory",
    ),
    Entry(
        "expiring-ca-path",
        Kind.ADVICE,
        "One of several certification paths of a CA expires soon",
        "Once none needs this one, remove it from the file that issuer.authority.certificate names",
        is_about_host=False,
    ),
    Entry(
        "expiring-issuing-ca",
        Kind.ADVICE,
        "A CA's certificate expires soon, or has expired",
        "Renew it in the file that issuer.authority.certificate names, or configure a new CA, and have clients trust "
        "it",
        is_about_host=False,
    ),
    Entry(
        "unusable-issuing-ca",
        Kind.ADVICE,
        "A CA's settings or certificate cannot be read",
        "Correct issuer.authority",
        is_about_host=False,
    ),
    Entry("unknown-ca-host", Kind.ADVICE, "The inventory lacks the host of a CA", is_about_host=False),
    Entry(
        "unusable-former-ca-key",
        Kind.ADVICE,
        "The note or the certificate of a CA's former key is unreadable, so that key cannot revoke",
        "Restore the file from a backup",
        is_about_host=False,
    ),
    Entry(
        "unusable-former-ca-name",
        Kind.ADVICE,
        "The chain of a CA's former name is unreadable, so no CRL is signed under that name",
        "Restore the file from a backup",
        is_about_host=False,
    ),
    Entry(
        "unread-ca-history",
        Kind.ADVICE,
        "The former keys or names of a CA could not be searched for",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "unread-former-ca-records",
        Kind.ADVICE,
        "The records of another key of a CA cannot be read",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "new-ca-records",
        Kind.ADVICE,
        "A CA starts its records",
        "If this CA has been used before, restore its records before you publish a CRL, which would lack the earlier "
        "revocations. Keep the directory between runs and back it up; in AWX or CI, set the CA's option records to a "
        "persistent directory",
        is_about_host=False,
    ),
    Entry(
        "no-ca-records",
        Kind.ADVICE,
        "A CA with a `crl_url` has no records, and is not known to have signed a CRL",
        "If it has been used before, restore them; in AWX or CI, set the CA's option records to a persistent directory",
        is_about_host=False,
    ),
    Entry(
        "uncompared-ca-records",
        Kind.PROBLEM,
        "A CA has started new records, and the vault could not be asked whether it has signed CRLs before",
        "If this CA has been used before, restore its records before you publish its CRL. Run again once the vault is "
        "available",
    ),
    Entry(
        "crl-without-vault",
        Kind.REFUSAL,
        "A CA signs no first CRL, because the vault that notes its revocations is missing. It still renews a CRL",
        "Correct `vault.path`, or restore the vault. For a new vault, run the playbook `vault` first",
    ),
    Entry(
        "relative-records-path",
        Kind.ADVICE,
        "The option `records` of a CA on the controller is a relative path",
        "Set `records` to an absolute path",
        is_about_host=False,
    ),
    Entry(
        "imported-revocations",
        Kind.ADVICE,
        "A CA has imported revocations from one of its earlier CRLs",
        is_about_host=False,
    ),
    Entry(
        "skipped-earlier-crl",
        Kind.ADVICE,
        "A file that may be an earlier CRL of a CA is damaged or unreadable, and was not imported",
        "Replace the file with an intact copy, or move it out of the directory of the CA certificate",
        is_about_host=False,
    ),
    Entry(
        "unlistable-serial-number",
        Kind.ADVICE,
        "An earlier CRL revokes a serial number that no new CRL can list",
        "If those certificates have not expired, replace the CA",
        is_about_host=False,
    ),
    Entry(
        "late-revocations",
        Kind.ADVICE,
        "A new CRL publishes revocations of an earlier run that was interrupted",
        is_about_host=False,
    ),
    Entry(
        "late-revocations-not-noted",
        Kind.ADVICE,
        "The vault could not note revocations that a new CRL lists",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "shared-crl-url",
        Kind.ADVICE,
        "Certificates of two keys of a CA name the same `crl_url`",
        "Put `{key_id}` into `crl_url`, and renew the new key's certificates",
        is_about_host=False,
    ),
    Entry(
        "shared-issuer-name",
        Kind.ADVICE,
        "A `crl_file` has the CRLs of several keys with one name, which Java and rustls cannot tell apart",
        "Add `{key_id}` to that CA's names",
        is_about_host=False,
    ),
    Entry(
        "hidden-revocations",
        Kind.PROBLEM,
        "In a `crl_file`, the latest CRL of a CA lacks revocations of its former key, so GnuTLS accepts those "
        "certificates",
        "Restore that CA's records, or revoke the former key's certificate with the playbook compromise",
    ),
    Entry(
        "offline-ca-needed",
        Kind.ADVICE,
        "The CRL or the certificate of an offline CA is due",
        "Bring its host and key online, and run the printed command",
        is_about_host=False,
    ),
    Entry(
        "ca-not-reached",
        Kind.ADVICE,
        "The host of a CA was not reached, and its CRL is not due yet",
        "If this CA is kept offline, set `offline: true`",
        is_about_host=False,
    ),
    Entry(
        "crl-not-predicted",
        Kind.ADVICE,
        "Check mode cannot examine the CRL of a CA that a real run would renew first",
        is_about_host=False,
    ),
    Entry(
        "malformed-ca-copy",
        Kind.ADVICE,
        "The vault's copy of a CA was not updated, because its host's report is malformed",
        is_about_host=False,
    ),
    Entry(
        "unrecorded-pki-engine",
        Kind.ADVICE,
        "The vault could not record the mount of a PKI engine for the status",
        is_about_host=False,
    ),
    Entry(
        "engine-crl-not-rebuilt",
        Kind.ADVICE,
        "A PKI engine has revoked certificates, but has not rebuilt its CRL",
        "Have an administrator run `bao read MOUNT/crl/rotate`",
        is_about_host=False,
    ),
    Entry(
        "revoked-without-reason",
        Kind.ADVICE,
        "An ACME server has refused the reason of a revocation, and has revoked without one",
        is_about_host=False,
    ),
    Entry(
        "incomplete-name-constraints",
        Kind.REFUSAL,
        "A CA gets no first certificate, because its `permitted` names leave a type of name unlimited",
        "Mention host names, IP addresses, email addresses and URIs in `permitted` or `excluded`",
    ),
    Entry(
        "fixed-crl-url",
        Kind.REFUSAL,
        "A CA's key is not replaced, because its successor's CRL would have the same URL. Its certificate is renewed",
        "Put `{key_id}` into `crl_url`",
    ),
)
