# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hold back a new key whose certificate has none of the person's addresses. Dogtag can put a placeholder there.

The certificate stays in the delivery's working directory, so later runs order no other until the operator removes it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.remedies import offer
from ....module_utils._pki.discovery import describe
from ....module_utils._protocol.common import ErrorRow
from ..._certificates import email_addresses, issued
from .key_entries import KeyPaths


def list_errors(
    paths_by_entry: Mapping[str, KeyPaths], installed: Mapping[str, str], addresses: Collection[str]
) -> list[ErrorRow]:
    """Return an error for each certificate of a delivery that has none of the person's normalized addresses.

    Args:
        paths_by_entry: The files of the delivery's keys.
        installed: By location, each key's certificate as PEM.
    """
    errors: list[ErrorRow] = []
    for entry, paths in paths_by_entry.items():
        if paths.key not in installed:
            continue
        certificate = issued.read(installed[paths.key])
        certified = email_addresses.parse(certificate.facts.der)
        if not certified.isdisjoint(addresses):
            continue

        found = describe.escape_for_display(", ".join(sorted(certified))) or "no address"
        path = paths.certificate
        remedy = offer(f"remove {path} on the station to order another", "remove_file", path=path)
        cause = f"{entry}: the CA has certified {found} instead of {', '.join(addresses)}, so no file is delivered"
        correction = (
            f"Revoke that certificate (serial number {certificate.description['serial']}), have the CA's profile "
            "copy the addresses from the CSR, and then "
        )
        errors.append(CertificateRefused(cause, correction + remedy).build_row())
    return errors


def select_deliverable(certificates: Iterable[str], key_id: str, addresses: Collection[str]) -> list[str]:
    """Return PEM certificates without those of a new key that were held back. Those of CAs are kept."""
    selected = []
    for text in certificates:
        facts = issued.read(text).facts
        if facts.key_id != key_id or not email_addresses.parse(facts.der).isdisjoint(addresses):
            selected.append(text)
    return selected
