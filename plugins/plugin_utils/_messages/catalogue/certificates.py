# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about certificates, CAs and their CRLs."""

from __future__ import annotations

from .entry import Entry, Kind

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
)
