# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Base classes of the actions that only use a vault from the controller, and never contact a host."""

from __future__ import annotations

import os
from typing import Any

from ...module_utils._base.errors import OptionError
from .._state.vault import backends
from .._state.vault.servers.server import Server
from .._state.vault.servers.server_options import read_server_options
from .lifecycle_action import LifecycleAction


class VaultServerAction(LifecycleAction):
    """An action whose entry file gets a connection to a vault server instead of the archive."""

    _requires_connection = False

    def _open_vault(self, _name: str, options: dict[str, Any] | None) -> Server:
        """Return a client for the OpenBao server in the option ``vault``; raise OptionError for other backends."""
        if not options or not backends.select(options).has_server_api:
            raise OptionError(
                "vault.backend: this module requires a vault server; set vault: {backend: openbao, url: ...}"
            )
        return Server(read_server_options(options, os.environ))


class VaultInfoAction(LifecycleAction):
    """An action that opens the vault read-only."""

    _requires_connection = False
    vault_required = True
    only_reads_vault = True
    presumes_vault = True
