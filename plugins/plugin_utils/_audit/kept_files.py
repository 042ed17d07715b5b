# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize what this collection keeps on purpose: old and unused certificates, predecessors and successors.

The host lists what its own records show (module_utils/_inspection/kept_files.py). The vault's record of a rotation
covers the rest, such as an adopted key's certificate. A name alone never suffices, and a certificate that is also
stored at any other path is not kept. Kept certificates remain evidence of a key's usage.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import PREDECESSOR, SUCCESSOR
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import ObservedVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._host_survey.survey import (
    ObservedCertificate,
    ObservedKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import key_notes


def find_unkept_path(certificate: ObservedCertificate, vault: ObservedVault | None) -> str | None:
    """Return the first path of a certificate or CSR at which this collection does not keep it, or None."""
    suffix = f".{certificate.key_id[:16]}"
    for path in (certificate.source, *certificate.other_paths):
        if path in certificate.kept_paths:
            continue
        if not path.endswith(suffix) or not _was_replaced(certificate.key_id, certificate.host, vault):
            return path
    return None


def is_kept(certificate: ObservedCertificate, vault: ObservedVault | None) -> bool:
    """Return whether a certificate or CSR is stored only where this collection keeps it on purpose."""
    if not certificate.kept_paths and certificate.key_id[:16] not in certificate.source:
        return False  # This is the usual case, and is checked several times for each key.
    return find_unkept_path(certificate, vault) is None


def is_predecessor(key: ObservedKey, vault: ObservedVault | None) -> bool:
    """Return whether a rotation on the key's host has replaced it, and keeps it at this location."""
    if key.kept_as == PREDECESSOR:
        return True
    if key.declared or not key.key_id or not key_notes.is_kept_for_decryption(key.location, key.key_id):
        return False
    return _was_replaced(key.key_id, key.host, vault)


def is_in_use(key: ObservedKey) -> bool:
    """Return whether a key is declared in ``keyops_keys`` itself, and is not a successor or predecessor of one."""
    return bool(key.declared) and key.kept_as not in (SUCCESSOR, PREDECESSOR)


def _was_replaced(key_id: str, host: str, vault: ObservedVault | None) -> bool:
    return vault is not None and key_notes.build_replacement_path(key_id, host) in vault.replacements
