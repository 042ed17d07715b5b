# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about CSRs, certificates and their issuers."""

from __future__ import annotations

from .entry import Entry, Kind

_CORRECT_CAUSE = "Correct the cause that the message names, and run again"

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "csr-awaits-archive",
        Kind.ADVICE,
        "Check mode has found no archive of a decryption key, without which a real run writes no CSR",
    ),
    Entry(
        "omitted-common-name",
        Kind.ADVICE,
        "A server's alternative names omit its common name",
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
        "Java or GnuTLS takes a common name for a host name that the CA's name constraints forbid",
        "If such a program must accept the certificate, change its names",
    ),
    Entry(
        "lifetime-rejected-by-clients",
        Kind.ADVICE,
        "A server's certificate lasts longer than macOS and iOS accept",
        "If they connect to it, have the CA issue for fewer days, as with the issuer's days, and replace it",
        is_about_host=False,
    ),
    Entry(
        "algorithm-rejected-by-clients",
        Kind.ADVICE,
        "Some browsers reject the algorithm of a server's key",
        "If they connect to it, rotate to a key with algorithm: ec-p256",
        is_about_host=False,
    ),
    Entry(
        "short-lived-certificate",
        Kind.ADVICE,
        "A certificate can become due and expire between two daily runs",
        "Renew more often than daily, or have the CA issue for at least three days",
    ),
    Entry(
        "certificate-differs-from-csr",
        Kind.ADVICE,
        "A CA has changed the subject, usages or validity of a certificate, or its names",
    ),
    Entry(
        "certificate-lacks-requested-content",
        Kind.ADVICE,
        "A CA has left out or changed a requested extension",
    ),
    Entry(
        "certificate-lacks-names",
        Kind.REFUSAL,
        "A certificate lacks a requested name. If no better one can stay in use, it is installed, and is a problem",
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
        "Unlike the one in use, a new certificate does not verify against `keyops_trusted_roots`",
        "Add its root there once its peers trust it, or correct the issuer",
    ),
    Entry("unused-certificates-in-reply", Kind.ADVICE, "A CA's reply has certificates that are not part of the chain"),
    Entry(
        "unverified-signature",
        Kind.REFUSAL,
        "The controller's library cryptography cannot verify a signature in a new certificate's chain",
        "Upgrade it on the controller, or have the CA sign with another algorithm",
    ),
    Entry(
        "possession-not-challenged",
        Kind.ADVICE,
        "A key with an unsigned CSR is certified although it could not be challenged",
    ),
    Entry(
        "unverified-shared-certificate",
        Kind.ADVICE,
        "Hosts that share a decryption key have different certificates",
        "Have the issuer append that, or copy one certificate to all these hosts",
    ),
    Entry(
        "foreign-certificate-differs",
        Kind.ADVICE,
        "Another tool's certificate is kept, although it differs from the item",
        "Correct the item, or replace the key with the printed command",
    ),
    Entry(
        "foreign-certificate-lacks-names",
        Kind.PROBLEM,
        "Another tool's certificate lacks names of its item, and the declared one could break its clients",
        "Correct the item, or renew the certificate with the printed command",
    ),
    Entry(
        "foreign-certificate-replaced",
        Kind.ADVICE,
        "A valid certificate of another key is replaced, and kept in the state directory",
    ),
    Entry(
        "uncompared-certificate",
        Kind.ADVICE,
        "A certificate is kept, although the library cryptography cannot parse it",
        "Replace the key with the printed command",
    ),
    Entry(
        "certificate-from-other-issuer",
        Kind.ADVICE,
        "A certificate is from another issuer than the item's",
        "Run `apply`",
    ),
    Entry(
        "unmet-ca-limits",
        Kind.ADVICE,
        "A CA's certificate lacks the declared path length or name constraints",
        "Run `apply`, or ask its issuer for a certificate with these limits",
    ),
    Entry(
        "kept-placeholder",
        Kind.ADVICE,
        "A self-signed certificate stays in service, although a CA is configured",
        "Give the key a `purpose`, and run `apply`",
    ),
    Entry(
        "rejected-certificate-retried",
        Kind.ADVICE,
        "A certificate that a service has rejected is installed again",
        "If it is rejected again, correct the service",
    ),
    Entry(
        "possible-former-host-name",
        Kind.ADVICE,
        "The inventory lacks a recorded user of a key on a token",
        "If that is the host's former name, retire it with `retire_host`",
        is_about_host=False,
    ),
    Entry("pending-request-not-checked", Kind.ADVICE, "Check mode does not ask a CA about a request that it holds"),
    Entry(
        "abandoned-ca-request",
        Kind.ADVICE,
        "A request that a CA holds is for another CSR or issuer, and is not followed further",
        "Have the CA deny it, or revoke its certificate if it is issued",
    ),
    Entry(
        "certificate-not-downloaded",
        Kind.ADVICE,
        "AD CS has issued a certificate, but its download has failed",
        "Run again",
    ),
    Entry("leftover-ca-reply", Kind.ADVICE, "The file with a CA's reply could not be removed", "remove it"),
    Entry("no-chain-to-copy", Kind.ADVICE, "The file `chain` is not written, because the certificate has no chain"),
    Entry(
        "certificate-not-put-on-token",
        Kind.ADVICE,
        "A new certificate could not be stored on its key's token",
        _CORRECT_CAUSE,
    ),
    Entry(
        "expiring-requester-certificate",
        Kind.ADVICE,
        "The certificate that a CA has issued for signing recovery requests expires soon, or has expired",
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
        "An ACME server has given no renewal information, so only the expiry date counts",
    ),
    Entry(
        "leftover-acme-challenges",
        Kind.ADVICE,
        "The files of ACME challenges could not be removed from the webroot",
        "remove them",
    ),
    Entry(
        "unusable-acme-state",
        Kind.ADVICE,
        "The controller ignores a damaged file with an ACME server's delay, failure or renewal information",
        is_about_host=False,
    ),
    Entry(
        "unwritable-acme-state",
        Kind.ADVICE,
        "The controller cannot store an ACME server's delay, failure or renewal information",
        "set XDG_STATE_HOME to a writable directory that persists",
        is_about_host=False,
    ),
)
