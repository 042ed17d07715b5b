# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note each revocation that an issuer reports, so that the status, the audit and rotations know of it.

An incident also notes its revocations once it has logged them (key_notes.py). Only those notes bind a CA.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import RevocationRow
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import EmptyVault

_FORMAT = "keyops-reported-revocation/1"


def find(vault: Vault, digests: Iterable[str]) -> set[str]:
    """Return those of the certificate digests that an issuer or an incident has noted as revoked."""
    digests_by_path = {}
    for digest in digests:
        digests_by_path[paths.revocation(digest)] = digest
        digests_by_path[paths.reported_revocation(digest)] = digest
    return {digests_by_path[path] for path in vault.exists(digests_by_path)}


def record(vault: Vault | None, digests: Collection[str]) -> list[str]:
    """Note that these certificates are revoked. Return a warning if that fails, since they are revoked anyway."""
    if not digests or vault is None or isinstance(vault, EmptyVault):
        return []
    try:
        new = set(digests) - find(vault, digests)
        if new:
            vault.create({paths.reported_revocation(digest): notes.dump(_FORMAT) for digest in new})
    except VaultError as error:
        return [f"the status and the audit may not show that {len(digests)} certificate(s) are revoked: {error}"]
    return []


def list_digests(rows: Iterable[RevocationRow]) -> list[str]:
    """Return the digests of the certificates that an issuer has revoked, or will list on its next CRL."""
    return [row["digest"] for row in rows if row["state"] == "revoked" or row.get("recorded")]
