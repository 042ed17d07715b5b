# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The error of a task that needs a vault and has none."""

from __future__ import annotations

from ....module_utils._base.errors import OptionError
from .contract import Vault

MISSING_VAULT = "vault: is required; for the embedded vault, set vault: {backend: sqlite, path: /path/to/vault.db}"


def require_vault(vault: Vault | None) -> Vault:
    """Return the vault; raise OptionError if the task has none."""
    if vault is None:
        raise OptionError(MISSING_VAULT)
    return vault
