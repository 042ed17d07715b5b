# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a person's exported certificate that has none of the addresses that its item of ``keyops_keys`` requests."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base.formats import canonical
from ....module_utils._lifecycle.pkcs12 import key_certificates
from ....module_utils._protocol.key_export import FactsRow
from ..._items.declarations import Declaration
from . import certified_names, declared_owners


def read_requested(items: Iterable[Declaration]) -> dict[str, frozenset[str]]:
    """Return, by key reference, the addresses that identify the holder of each certificate."""
    requested = {}
    for item in items:
        names = declared_owners.read_requested_names(item, has_owner=False)
        if names.is_personal and names.addresses:
            requested[item.key] = names.addresses
    return requested


def list_warnings(requested: Mapping[str, frozenset[str]], keys: Sequence[FactsRow]) -> list[str]:
    """Return a warning for each key to export whose current certificate has none of its requested addresses."""
    warnings = []
    for key in keys:
        addresses = requested.get(key["key"])
        if not addresses:
            continue
        certificates = key_certificates.parse_all(map(canonical.decode_base64, key["local_certificates"]))
        own = [certificate.der for certificate in certificates if certificate.key_id == key["key_id"]]
        if own and addresses.isdisjoint(certified_names.read_certificate(own[0]).addresses):
            warnings.append(
                f"{key['key']}: its certificate has none of the requested addresses ({', '.join(sorted(addresses))}), "
                "so mail programs will not use it. Have the CA's profile copy the addresses from the CSR, and deliver "
                "a new certificate"
            )
    return warnings
