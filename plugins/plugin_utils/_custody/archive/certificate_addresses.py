# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the email addresses in the certificates of archived keys."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ....module_utils._base.formats.record import Record
from ..._certificates import email_addresses


def collect(revisions: Sequence[Record]) -> set[str]:
    """Return the normalized addresses in all certificates of a key's archive records."""
    addresses: set[str] = set()
    for der in list_certificates(revisions):
        addresses |= email_addresses.parse(der)
    return addresses


def collect_personal(revisions: Sequence[Record]) -> set[str]:
    """Return the addresses of a key's owner. A key that its host owns may be anybody's, so it has none."""
    return collect([revision for revision in revisions if revision.key_owner != revision.host])


def select_certified(certificates: Iterable[bytes], addresses: Collection[str]) -> set[str]:
    """Return those of the normalized addresses that are in a certificate. One without their bytes is not parsed."""
    encoded = [address.encode() for address in addresses if "@" in address and address.isascii()]
    certified: set[str] = set()
    for der in certificates:
        lowered = der.lower()
        if any(address in lowered for address in encoded):
            certified |= email_addresses.parse(der).intersection(addresses)
    return certified


def list_certificates(revisions: Sequence[Record]) -> set[bytes]:
    """Return the DER certificates in a key's archive records."""
    certificates: set[bytes] = set()
    for revision in revisions:
        certificates.update(revision.certificates)
    return certificates
