# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize keys on tokens that have existed outside them, or may do so.

A token's attributes do not show an import: some libraries report an imported key as never extractable. The evidence is
therefore the first archive record, which outlasts the item's option, or else that option.
"""

from __future__ import annotations

from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.locations.location import KeyLocation
from ..host_survey.survey import ObservedKey
from .fleet_facts import ObservedVault


def is_extractable_ca_key(key: ObservedKey, usage: str | None) -> bool:
    """Return whether a token may wrap a CA's key. Only a certificate shows that an undeclared key is a CA's."""
    if not key.is_extractable:
        return False
    certificates = key.certificates + key.remote_certificates
    return usage == "certificate_signing" or any(certificate.ca for certificate in certificates)


def find_memory_evidence(key: ObservedKey, usage: str | None, vault: ObservedVault | None) -> str | None:
    """Return what shows that a decryption key has entered its token through a host's memory, or None."""
    if usage not in NONSIGNING or key.is_in_file:
        return None
    revisions = vault.records.get(key.key_id or "") if vault else None
    if revisions:
        first = revisions[0]
        if not first.wrapping and KeyLocation.parse(first.place).capabilities.wraps_keys:
            return "its archive record shows that it was generated in a host's memory"
    if key.declared.allows_memory and not key.is_extractable:  # a key is always imported as unextractable
        return "its item has through_memory, so it may have been generated or recovered in this host's memory"
    return None
