# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is known of each vault backend without opening a vault. Other code asks here, and tests no backend's name.

An address is a backend's name, a space and a location. Events store addresses, so their text must never change.
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Mapping

#: Equal for all spellings of a vault's path or URL.
Location = tuple[str, ...]


class Backend(ABC):
    """One value of the option ``vault.backend``."""

    name: str
    #: Whether the whole vault is one file. It has no logins, so whoever opens it may read and destroy every object.
    is_local_database = False
    #: Whether the client in servers/ can connect to it, to configure the server or to use its PKI engine.
    has_server_api = False

    @abstractmethod
    def describe_location(self, options: Mapping[str, object]) -> str:
        """Return the location in a vault's address, without any credential. Raise OptionError for invalid options."""

    @abstractmethod
    def locate(self, options: Mapping[str, object]) -> Location:
        """Return the location of the vault that these options describe. They need not be valid."""


class _Sqlite(Backend):
    """A file on the controller, whose location is the option ``path``."""

    name = "sqlite"
    is_local_database = True

    def describe_location(self, options: Mapping[str, object]) -> str:
        return os.path.realpath(str(options.get("path")))

    def locate(self, options: Mapping[str, object]) -> Location:
        path = os.path.expanduser(os.path.expandvars(str(options.get("path"))))
        return (os.path.realpath(path),)


class _OpenBao(Backend):
    """OpenBao or HashiCorp Vault. server_options.py is imported where it is used, because it loads TLS support."""

    name = "openbao"
    has_server_api = True

    def describe_location(self, options: Mapping[str, object]) -> str:
        from .servers.server_options import read_server_options

        server = read_server_options(options, os.environ)
        location = f"{server.url} mount {server.mount}"
        if server.namespace:
            location += f" namespace {server.namespace}"
        return location

    def locate(self, options: Mapping[str, object]) -> Location:
        from .servers.server_options import locate_server

        return locate_server(options, os.environ)


SQLITE: Backend = _Sqlite()
OPENBAO: Backend = _OpenBao()
BACKENDS = {backend.name: backend for backend in (SQLITE, OPENBAO)}


def select(options: Mapping[str, object]) -> Backend:
    """Return the backend that the option ``vault`` names, or else the default. Validation reports an unknown name."""
    return BACKENDS.get(str(options.get("backend")), SQLITE)


def find_by_address(address: str) -> Backend | None:
    """Return the backend that an address names, if any."""
    return BACKENDS.get(address.partition(" ")[0])
