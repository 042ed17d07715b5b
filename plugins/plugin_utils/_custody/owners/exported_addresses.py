# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to export a person's certificate that has none of the addresses that its item of ``keyops_keys`` requests."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.formats import canonical
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.export.export_failures import ExportFailures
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


def check(requested: Mapping[str, frozenset[str]], keys: Sequence[FactsRow], failures: ExportFailures) -> None:
    """Fail each export with a key whose current certificate has none of its requested addresses."""
    for key in keys:
        addresses = requested.get(key["key"])
        if not addresses or key["format"] == "pkcs8":  # that format has no certificate
            continue
        certificates = key_certificates.parse_all(map(canonical.decode_base64, key["local_certificates"]))
        own = [certificate.der for certificate in certificates if certificate.key_id == key["key_id"]]
        if own and addresses.isdisjoint(certified_names.read_certificate(own[0]).addresses):
            with failures.catch(key["position"]):
                messages.refuse(_build_refusal(key["key"], addresses), CertificateRefused)


def _build_refusal(key: str, addresses: frozenset[str]) -> messages.Message:
    remedy = "Have the CA's profile copy the addresses from the CSR, remove the key's certificate, and request it again"
    return messages.Message(
        "export-without-address",
        f"{key}: its certificate has none of the requested addresses ({', '.join(sorted(addresses))}), so mail "
        "programs would not use it, and it is not exported",
        offer(remedy, "correct"),
        place=key.partition("?")[0],
    )
