# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask a vault file which keys the post-quantum layer does not protect yet."""

from __future__ import annotations

from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention.layer_coverage import Coverage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def count_unprotected_keys(vault_path: Path) -> int:
    """Return the number of keys for which the vault has a quorum of shares without the layer."""
    with open_vault({"path": str(vault_path)}, True) as vault:
        coverage = Coverage(vault)
        pages = current_revisions.iterate_valid_and_current(vault)
        return sum(len(coverage.find_unprotected_keys(valid)) for valid, _current in pages)
