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
        "A file that may be an earlier CRL is damaged or unreadable. A CA signs no first CRL then. One that imports "
        "lost revocations still renews its CRL",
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
        "stale-published-crl",
        Kind.PROBLEM,
        "The CRL at a `crl_url` lacks a revocation or is overdue, or the first one could not be written to "
        "`crl_directory`",
        "Set `crl_directory`, have the URL serve that directory, and run again. The `place` is the URL",
        is_about_host=False,
    ),
    Entry(
        "unconfirmed-published-crl",
        Kind.ADVICE,
        "A CRL was not written to `crl_directory`, or its `crl_url` gives none, but no CRL that was seen there is "
        "overdue",
        _CORRECT_CAUSE,
        is_about_host=False,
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
        "former-crl-not-renewed",
        Kind.ADVICE,
        "A former key of a CA has not renewed its CRL, which is not overdue yet, or no longer needed",
        _CORRECT_CAUSE,
        is_about_host=False,
    ),
    Entry(
        "overdue-former-crl",
        Kind.PROBLEM,
        "A former key of a CA cannot renew its CRL, which is overdue",
        "Restore the key, or replace its certificates and remove its own certificate",
        is_about_host=False,
    ),
    Entry(
        "unshared-revocation",
        Kind.PROBLEM,
        "A revocation has not reached the CRLs of all keys of its CA, so GnuTLS may accept that certificate",
        "Correct the cause that the message names, and repeat the revocation",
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
        "A root was renewed with the same serial number, which its certificates need. NSS imports it only in place of"
        " the old root",
        "remove the old root there before you import this one",
    ),
    Entry(
        "root-changes-serial-number",
        Kind.ADVICE,
        "A root was renewed with a new serial number, as RFC 5280 demands. The old root stays valid for any "
        "certificates of other tools that name the old number",
        "Reissue them, and until then have clients trust the old root too, which is kept in certificates/ in the "
        "state directory",
    ),
    Entry(
        "expiring-ca-path",
        Kind.ADVICE,
        "One certification path of a CA expires soon, and another stays valid",
        "Once none needs this one, remove it from the file that issuer.authority.certificate names",
        is_about_host=False,
    ),
    Entry(
        "expiring-issuing-ca",
        Kind.ADVICE,
        "A CA's certificate expires soon, but is not overdue yet",
        "Renew it in the file that issuer.authority.certificate names, or configure a new CA, and have clients trust "
        "it",
        is_about_host=False,
    ),
    Entry(
        "overdue-issuing-ca",
        Kind.PROBLEM,
        "An issuing CA's certificate is overdue or has expired, and the run has not renewed it",
        "Renew it in the file that issuer.authority.certificate names, or configure a new CA, and have clients trust "
        "it",
        is_about_host=False,
    ),
    Entry(
        "earlier-ca-certificate-lacks-limits",
        Kind.PROBLEM,
        "An intermediate CA has a new limit, but an earlier certificate without it is still valid",
        "Revoke that certificate, and run `apply`",
    ),
    Entry(
        "unusable-issuing-ca",
        Kind.ADVICE,
        "A CA's settings or certificate cannot be read. The run fails if it needs a certificate or a published CRL "
        "from that CA",
        "Correct issuer.authority",
        is_about_host=False,
    ),
    Entry(
        "unknown-ca-host",
        Kind.ADVICE,
        "The inventory lacks the host of a CA, so Ansible connects to it by name. If that fails, so does the work "
        "that needs the CA",
        is_about_host=False,
    ),
    Entry(
        "unreadable-ca-history",
        Kind.PROBLEM,
        "A file of a CA's former keys or names is damaged or unreadable, so a CRL may be missing or incomplete",
        "Restore the file from a backup, or make it readable",
        is_about_host=False,
    ),
    Entry(
        "new-ca-records",
        Kind.ADVICE,
        "A CA starts its records, and no vault shows that it has had any, or you have ordered a new CRL with "
        "`revoked_certificates`. Otherwise the run fails. No CRL is signed that lacks a revocation which the vault "
        "notes",
        "Keep the directory between runs and back it up; in AWX or CI, set the CA's option records to a persistent "
        "directory. If this CA was used without this vault, restore its records before you publish a CRL",
        is_about_host=False,
    ),
    Entry(
        "restarted-ca-records",
        Kind.PROBLEM,
        "A CA has had to start its records anew, so it no longer knows its earlier certificates, and its CRL may lack "
        "revocations",
        "Copy the records back from a backup, and keep them in a persistent directory. If no copy is left, run this "
        "again",
        is_about_host=False,
    ),
    Entry(
        "no-ca-records",
        Kind.ADVICE,
        "A CA with a `crl_url` has no records yet, and nothing shows that it has ever signed a CRL",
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
        "The option `records` of a CA on the controller is a relative path, which works only from this directory. "
        "Elsewhere, the CA refuses to start a CRL",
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
        "unlistable-serial-number",
        Kind.PROBLEM,
        "An earlier CRL revokes a serial number that no new CRL can list",
        "If those certificates have not expired, replace the CA. Then move that CRL out of the directory of the CA "
        "certificate",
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
        Kind.PROBLEM,
        "A new CRL lists revocations of an earlier run, but the vault could not note them, and no later run does",
        "Once the vault is available, revoke those certificates again, which notes them",
        is_acceptable=False,
    ),
    Entry(
        "shared-crl-url",
        Kind.PROBLEM,
        "New certificates name the `crl_url` at which clients expect the CRL of the CA's former key",
        "Put `{key_id}` into `crl_url`, and renew the new key's certificates",
        is_about_host=False,
    ),
    Entry(
        "shared-issuer-name",
        Kind.ADVICE,
        "A `crl_file` correctly has the CRLs of several keys with one name. That matters only if Java or rustls reads"
        " it, which no run can check",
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
        "The CRL or the certificate of an offline CA is due, and runs fail once it is overdue. Or nothing can be "
        "checked yet, because the CA has never been online with this vault",
        "Bring its host and key online, and run the printed command",
        is_about_host=False,
    ),
    Entry(
        "overdue-offline-ca",
        Kind.PROBLEM,
        "An offline CA is absent, and its CRL, its certificate or one that it must renew is overdue",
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
        "A CA has done its work, but its report is malformed, so the vault keeps the earlier dates. Runs and reports "
        "then find the CA due early, not late",
        is_about_host=False,
    ),
    Entry(
        "unrecorded-pki-engine",
        Kind.ADVICE,
        "The vault could not record the mount of a PKI engine for the status. The next run tries again",
        is_about_host=False,
    ),
    Entry(
        "engine-crl-not-rebuilt",
        Kind.PROBLEM,
        "A PKI engine has revoked certificates, but has not rebuilt its CRL",
        "Have an administrator run `bao read MOUNT/crl/rotate`",
        is_about_host=False,
    ),
    Entry(
        "revoked-without-reason",
        Kind.ADVICE,
        "A certificate is revoked, so clients reject it. Its ACME server refuses to record the reason code, which no "
        "run can change. A stolen key is banned all the same",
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
