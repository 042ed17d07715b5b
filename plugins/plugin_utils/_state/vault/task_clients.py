# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Share what is expensive about an open vault among the modules that one Ansible task runs for a host.

Each module still opens its own ``Vault``, which has its rights, its check mode and its evidence. Modules share a client
and a read cache only if their options are equal, so no module gets an answer that its own credential may not read.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING

from .read_cache import ReadCache

if TYPE_CHECKING:
    from .servers.server import Server
    from .servers.server_options import ServerOptions


class TaskClients:
    """The clients of vault servers, each with its connections, TLS context and login, and the vaults' read caches."""

    def __init__(self) -> None:
        self._servers: list[Server] = []
        self._caches: defaultdict[str, ReadCache] = defaultdict(ReadCache)

    def connect(self, options: ServerOptions) -> Server:
        """Return the client for these options. It stays open until ``close``.

        Raises:
            OptionError: A library is missing, or ``ca_cert`` is malformed.
        """
        # Imported here because it is slow to load, and a SQLite vault does not need it.
        from .servers.server import Server

        for server in self._servers:
            if server.options == options:
                return server
        self._servers.append(Server(options))
        return self._servers[-1]

    def get_cache(self, options: Mapping[str, object]) -> ReadCache:
        """Return the read cache for a validated value of the option ``vault``."""
        return self._caches[json.dumps(options, sort_keys=True)]

    def close(self) -> None:
        """Close all connections."""
        for server in self._servers:
            server.close()
