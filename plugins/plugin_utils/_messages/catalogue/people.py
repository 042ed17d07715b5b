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
)
