# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the keys of CAs on a retiring host. Neither its retirement nor a ban permits their destruction.

A key is a CA's if that is shown for any of its copies. A waiver counts only in the item of that very key, and not for
the item's predecessors or its successor.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import OperatorRequest, RemovalEvidence, RetiredHolder
from ....module_utils._pki.usage import ca_evidence
from ..._items.declarations import UNDECLARED, Declaration
from .retiring_keys import KeyToRemove

#: Why the certificates of a key that stays are not revoked.
OUTLIVING = "the CA's key stays, and other certificates may depend on it"


@dataclass(frozen=True)
class Division:
    """The keys of a retiring host, divided into those to remove and the CA keys that stay."""

    to_remove: list[KeyToRemove]
    kept: list[KeyToRemove]


def divide(keys: Sequence[KeyToRemove], declared: Sequence[Declaration], is_issuer: Callable[[str], bool]) -> Division:
    """Separate the CA keys that must not be destroyed. ``declared`` has the host's items."""
    items = {item.key: item for item in declared}
    ca_ids = {
        str(item.key.key_id) for item in keys if _is_ca(item, items.get(item.declared.path, UNDECLARED), is_issuer)
    }
    named_ids = {item.key.key_id for item in keys if _is_named(item, items.get(item.key.path, UNDECLARED))}

    division = Division([], [])
    for item in keys:
        key_id = item.key.key_id
        expected: list[type[RemovalEvidence]] = [RetiredHolder]
        if key_id in named_ids:
            expected.append(OperatorRequest)
        if key_id not in ca_ids:
            division.to_remove.append(item)
        elif removal_reasons.would_suffice(expected, is_ca=True, only_signs=True):
            # The waiver becomes the request. So none is added where it would also accept a loss of data.
            is_waived = item.is_waived or (key_id in named_ids and item.key.reason_to_keep is None)
            division.to_remove.append(replace(item, is_waived=is_waived))
        else:
            division.kept.append(item)
    return division


def explain_kept(item: KeyToRemove) -> Remedy:
    """Return the report's line for a CA's key that stays, with the way to remove it."""
    path = item.key.path
    if item.key.is_named:
        text = "set destroy_unarchived: true in its item"
        remedy = offer(text, "set_option", key=path, option="destroy_unarchived", value="true")
    else:
        remedy = Remedy("give it an item of its own with usage: certificate_signing and destroy_unarchived: true")
    return (
        f"{path}: the key {str(item.key.key_id)[:16]}... may be its CA's only one. If the CA is to go on, move it and "
        f"its records to another host, and run apply there. To destroy it, and revoke its certificate unless "
        "another host has provisioned an item for it, "
    ) + (remedy + ", and run retire_host again")


def _is_ca(item: KeyToRemove, declared: Declaration, is_issuer: Callable[[str], bool]) -> bool:
    """Return whether a key's usage, its certificate or an issuer shows that it is a CA's, and it is not archived."""
    key = item.key
    if key.receipt:
        return False
    if ca_evidence.USAGE in (key.usage, declared.usage):
        return True
    for certificate in key.certificates:
        if ca_evidence.is_ca_certificate(certificate.ca, certificate.key_usage, certificate.extended_key_usage):
            return True
    return is_issuer(key.path) or is_issuer(item.declared.path)


def _is_named(item: KeyToRemove, declared: Declaration) -> bool:
    """Return whether the key's own item, ``declared``, asks for its destruction."""
    return (item.is_waived and item.key.path == item.declared.path) or declared.is_absent
