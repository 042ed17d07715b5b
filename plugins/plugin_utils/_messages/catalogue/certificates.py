# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about CSRs, certificates and their issuers."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "csr-awaits-archive",
        Kind.ADVICE,
        "Check mode has found no archive of a decryption key, without which a real run writes no CSR",
    ),
    Entry(
        "omitted-common-name",
        Kind.ADVICE,
        "A server's certificate gets the alternative names that its item lists, which omit its common name",
        "Add it to the names if clients connect to it",
    ),
    Entry(
        "no-alternative-name",
        Kind.REFUSAL,
        "A new certificate names a host only in its common name, which TLS clients ignore",
        "For a server, set purpose: tls_server, or extended_key_usage: [serverAuth] in request; for a client, use "
        "clientAuth",
    ),
    Entry(
        "constrained-common-name",
        Kind.ADVICE,
        "A certificate has the requested names, and is valid by RFC 5280. Java and GnuTLS also apply the CA's name "
        "constraints to its common name",
        "If such a program must accept the certificate, change its names",
    ),
    Entry(
        "lifetime-rejected-by-clients",
        Kind.ADVICE,
        "A server's certificate has the lifetime that its issuer is set to. Only macOS and iOS demand a shorter one",
        "If they connect to it, have the CA issue for fewer days, as with the issuer's days, and replace it",
        is_about_host=False,
    ),
    Entry(
        "algorithm-rejected-by-clients",
        Kind.ADVICE,
        "A server's key has the algorithm that its item names. Some browsers do not support that",
        "If they connect to it, rotate to a key with algorithm: ec-p256",
        is_about_host=False,
    ),
    Entry(
        "short-lived-certificate",
        Kind.ADVICE,
        "A valid certificate has the short lifetime that its CA issues, and any run renews it once it is due. No run "
        "can see whether your schedule is frequent enough. `status` and the audit fail if it has expired",
        "Renew more often than daily, or have the CA issue for at least three days",
    ),
    Entry(
        "certificate-differs-from-csr",
        Kind.ADVICE,
        "A CA's profile has changed details of a certificate. It still has the requested key, names and purposes, "
        "or it would be refused",
    ),
    Entry(
        "certificate-lacks-requested-content",
        Kind.PROBLEM,
        "A certificate is installed although its CA has left out or changed an extension that its item requests",
        "Remove that from the item's `extensions` or `tls_feature`, or correct the CA and renew the certificate",
    ),
    Entry(
        "certificate-lacks-names",
        Kind.REFUSAL,
        "A certificate lacks a requested name or purpose. If no better one can stay in use, it is installed, and is a "
        "problem",
        "Remove what the CA does not certify from the item, or correct the CA and renew the certificate",
    ),
    Entry(
        "certificate-lacks-ca-limits",
        Kind.REFUSAL,
        "A CA's new certificate lacks the requested path length or name constraints",
        "Have its issuer grant these limits, or remove them from the item",
    ),
    Entry(
        "certificate-lacks-chain",
        Kind.REFUSAL,
        "A new certificate came without a chain, and the old chain has expired or does not verify it",
        "Have the CA's reply include the certificates of its issuers. If a root has issued it, list that in "
        "`keyops_trusted_roots`",
    ),
    Entry(
        "certificate-outside-trusted-roots",
        Kind.REFUSAL,
        "Unlike the one in use, a new certificate does not verify against the controller's system roots, or "
        "against `keyops_trusted_roots`",
        "Add its root there once its clients trust it, or correct the issuer",
    ),
    Entry(
        "unused-certificates-in-reply",
        Kind.ADVICE,
        "A CA's reply has further certificates that its chain does not need, and that are not installed",
    ),
    Entry(
        "unverified-signature",
        Kind.REFUSAL,
        "The controller's library cryptography cannot verify a signature in a new certificate's chain",
        "Upgrade it on the controller, or have the CA sign with another algorithm",
    ),
    Entry(
        "possession-not-challenged",
        Kind.ADVICE,
        "A key that cannot sign its CSR is certified as its item asks. Its host has no way to answer a challenge "
        "with it",
    ),
    Entry(
        "unverified-shared-certificate",
        Kind.ADVICE,
        "Hosts that share a decryption key each have their own valid certificate, because the issuer's reply lacks "
        "the CA's certificate",
        "Have the issuer append that, or copy one certificate to all these hosts",
    ),
    Entry(
        "foreign-certificate-kept",
        Kind.REFUSAL,
        "Another tool's certificate is not replaced, because its clients could reject the declared one, which has "
        "fewer names or another CA. That is a problem even before it is due",
        "Correct the item's names, or give the item an `issuer` of its own. To renew it yourself, set `issuer: false`",
        is_acceptable=False,
    ),
    Entry(
        "foreign-certificate-replaced",
        Kind.ADVICE,
        "The item's certificate is installed as declared. The file had one of another key, which is kept in the "
        "state directory",
    ),
    Entry(
        "csr-lacks-names",
        Kind.ADVICE,
        "A certificate that you renew yourself is due, and has names that its item lacks",
        "Add them to the item, unless no client needs them",
    ),
    Entry(
        "certificate-from-other-issuer",
        Kind.ADVICE,
        "A valid certificate is from the item's former issuer. The renewals of `apply` replace it",
        "Run `apply`",
    ),
    Entry(
        "root-has-other-issuer",
        Kind.PROBLEM,
        "A root stays self-signed, although its item or `keyops_issuer` names another issuer",
        "Set `issuer: self_signed` for its key, or remove the certificate and run `apply`",
    ),
    Entry(
        "unmet-ca-limits",
        Kind.ADVICE,
        "A CA's present certificate lacks limits that its item now declares, and that its issuer grants. The renewals "
        "of `apply` add them",
        "Run `apply`",
    ),
    Entry(
        "ca-lacks-limits",
        Kind.PROBLEM,
        "A CA's certificate lacks limits that its item declares, and no run can add them, because of its issuer",
        "Install a certificate with these limits, or correct the item",
    ),
    Entry(
        "rejected-certificate-retried",
        Kind.ADVICE,
        "A certificate that a service has rejected is tried again. The run fails if it is rejected again",
        "If it is rejected again, correct the service",
    ),
    Entry(
        "possible-former-host-name",
        Kind.ADVICE,
        "The inventory lacks a recorded user of a key on a token, which may be this host's former name. A step that"
        " could harm that user is refused",
        "If that is the host's former name, retire it with `retire_host`",
        is_about_host=False,
    ),
    Entry("pending-request-not-checked", Kind.ADVICE, "Check mode does not ask a CA about a request that it holds"),
    Entry(
        "abandoned-ca-request",
        Kind.ADVICE,
        "A new request has replaced one that a CA still holds for the item's former CSR or issuer",
        "Have the CA deny it, or revoke its certificate if it is issued",
    ),
    Entry(
        "certificate-not-downloaded",
        Kind.PROBLEM,
        "AD CS has issued a certificate, but its download has failed",
        "Run this again, which downloads it without a new request",
    ),
    Entry(
        "leftover-ca-reply",
        Kind.ADVICE,
        "A certificate is installed. The file with the CA's reply, which has no secret, could not be removed",
        "remove it",
    ),
    Entry(
        "no-chain-to-copy",
        Kind.ADVICE,
        "A self-signed certificate is complete without a chain, so there is nothing to write to the file `chain`",
    ),
    Entry(
        "chain-not-written",
        Kind.PROBLEM,
        "The file `chain` is missing or outdated, because the certificate's file has no chain",
        "Append the CA certificates to the certificate's file. If a root has issued it, remove `chain` from the item",
    ),
    Entry(
        "certificate-not-put-on-token",
        Kind.ADVICE,
        "A new certificate is in its file. An optional copy on the key's token was not updated; with "
        "`certificate_on_token`, that would fail the run",
        "Correct the cause that the message names, and run again",
    ),
    Entry(
        "expiring-requester-certificate",
        Kind.ADVICE,
        "The certificate that a CA has issued for signing recovery requests expires soon, or has expired. Requests "
        "are just as valid: the certificate only identifies their key, and its dates are not checked",
        "have a new one issued by its CA",
    ),
    Entry(
        "pki-engine-warning",
        Kind.ADVICE,
        "A PKI engine has signed a CSR with a warning of its own",
        is_about_host=False,
    ),
    Entry(
        "preferred-chain-not-offered",
        Kind.ADVICE,
        "An ACME server does not offer the preferred chain, so its default chain is used",
        is_about_host=False,
    ),
    Entry(
        "no-renewal-information",
        Kind.ADVICE,
        "An ACME server has given no renewal information this time. The certificate is still renewed by its expiry "
        "date",
    ),
    Entry(
        "leftover-acme-challenges",
        Kind.ADVICE,
        "The files of finished ACME challenges, which have no secret, could not be removed from the webroot",
        "remove them",
    ),
    Entry(
        "unusable-acme-state",
        Kind.ADVICE,
        "The controller ignores a damaged cache of an ACME server's answers, and asks the server again",
        is_about_host=False,
    ),
    Entry(
        "unwritable-acme-state",
        Kind.ADVICE,
        "The controller cannot cache an ACME server's answers, so the next run asks the server again",
        "set XDG_STATE_HOME to a writable directory that persists",
        is_about_host=False,
    ),
)
