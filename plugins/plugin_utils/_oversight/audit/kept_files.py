# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize what this collection keeps on purpose: old and unused certificates, predecessors and successors.

The host lists what its own records show (module_utils/_lifecycle/inspection/kept_files.py). The vault's record of a
rotation covers the rest, such as an adopted key's certificate. A name alone never suffices, and a certificate that is
also stored at any other path is not kept. Kept certificates remain evidence of a key's usage.
"""

from __future__ import annotations

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.private_key_info import PREDECESSOR, SUCCESSOR
from ..host_survey.survey import ObservedCertificate, ObservedKey
from .fleet_facts import ObservedVault


def find_unkept_path(certificate: ObservedCertificate, vault: ObservedVault | None) -> str | None:
    """Return the first path of a certificate or CSR at which this collection does not keep it, or None."""
    for path in (certificate.source, *certificate.other_paths):
        if path in certificate.kept_paths:
            continue
        has_name = KeyLocation.parse(path).is_predecessor(certificate.key_id)
        if not has_name or not _was_replaced(certificate.key_id, certificate.host, vault):
            return path
    return None


def is_kept(certificate: ObservedCertificate, vault: ObservedVault | None) -> bool:
    """Return whether a certificate or CSR is stored only where this collection keeps it on purpose."""
    return find_unkept_path(certificate, vault) is None


def is_predecessor(key: ObservedKey, vault: ObservedVault | None) -> bool:
    """Return whether a rotation on the key's host has replaced it, and keeps it at this location."""
    if key.kept_as == PREDECESSOR:
        return True
    if key.declared or not key.key_id or not KeyLocation.parse(key.path).is_named_after(key.key_id):
        return False
    return _was_replaced(key.key_id, key.host, vault)


def is_in_use(key: ObservedKey) -> bool:
    """Return whether a key is declared in ``keyops_keys`` itself, and is not a successor or predecessor of one."""
    return bool(key.declared) and key.kept_as not in (SUCCESSOR, PREDECESSOR)


def _was_replaced(key_id: str, host: str, vault: ObservedVault | None) -> bool:
    return vault is not None and vault.replacements.includes(host, key_id)
