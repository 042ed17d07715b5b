# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the email addresses in the certificates of archived keys."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import email_addresses


def collect(revisions: Sequence[Record]) -> set[str]:
    """Return the normalized addresses in all certificates of a key's archive records."""
    addresses: set[str] = set()
    for der in _list_certificates(revisions):
        addresses |= email_addresses.parse(der)
    return addresses


def is_certified_for(revisions: Sequence[Record], name: str) -> bool:
    """Return whether a name is an address in a key's certificates. Certificates without its bytes are not parsed."""
    address = email_addresses.normalize(name)
    if "@" not in address or not address.isascii():
        return False
    if not any(address.encode() in der.lower() for der in _list_certificates(revisions)):
        return False
    return address in collect(revisions)


def _list_certificates(revisions: Sequence[Record]) -> set[bytes]:
    certificates: set[bytes] = set()
    for revision in revisions:
        certificates.update(revision.certificates)
    return certificates
