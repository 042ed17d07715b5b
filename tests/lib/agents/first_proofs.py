# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a vault the signed proofs that a group in use has, without the cost of exchanging letters.

They are too old to be current, so the agents still count as unproven in reports, and still get letters.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.proof_statement import Proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import agent_proofs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def add(vault: Path | dict, agent_directories: Iterable[Path], passphrase: str | None = None) -> None:
    """Store a passed proof, signed a year ago, for each of these agents who has none.

    Args:
        vault: The path of a SQLite vault, or the option ``vault`` with a login that may store proofs.
        passphrase: That of the agents' signing keys.
    """
    options = vault if isinstance(vault, dict) else {"backend": "sqlite", "path": str(vault)}
    with closing(open_vault(options)) as opened:
        add_to_open_vault(opened, agent_directories, passphrase)


def add_to_open_vault(vault: Vault, agent_directories: Iterable[Path], passphrase: str | None = None) -> None:
    """Do the same as ``add`` in a vault that is open."""
    created = times.format_time(times.now() - datetime.timedelta(days=365))
    password = passphrase.encode() if passphrase else None
    for directory in agent_directories:
        agent_id = identity.key_id_of_certificate(_read_certificate(directory / "encryption.pem"))
        if not agent_proofs.read(vault, {agent_id: _read_certificate(directory / "signing.pem")}):
            key = serialization.load_pem_private_key((directory / "signing.key").read_bytes(), password)
            agent_proofs.add(vault, agent_id, Proof(agent_id, created, shares=1, opened=1, failed=0).sign(key))


def _read_certificate(path: Path) -> bytes:
    return x509.load_pem_x509_certificate(path.read_bytes()).public_bytes(serialization.Encoding.DER)
