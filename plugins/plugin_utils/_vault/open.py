# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""From the option ``vault`` to an open vault."""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    OptionError,
    VaultReadOnly,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import sqlite_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.carried import open_request
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths, Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.named import place_of
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.server_options import read_server_options
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.sqlite import SqliteVault

# The client of a server takes a while to load, and its workers share their login. So it is loaded before Ansible forks.
# Only the workers know the option: whoever has installed the library is taken to use it.
if importlib.util.find_spec("hvac"):
    importlib.import_module("ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.openbao")


def open_vault(
    options: Mapping[str, object] | None, check_mode: bool = False, make: bool = True, allow_missing: bool = False
) -> Vault:
    """The vault that the option ``vault`` names.

    Args:
        options: the validated value of the option ``vault``.
        check_mode: open for reading only and make nothing.
        make: a missing SQLite vault is made; in check mode it behaves as an empty one. Otherwise it must be there: a
            mistyped path must not look like a vault that holds nothing.
        may_miss: a missing SQLite vault is an ``EmptyVault``, and is not made.

    Raises:
        OptionError: when the option is missing or incomplete.
        VaultUnavailable: when there is none, and none may be made.
        VaultError: when the vault cannot be opened.
    """
    if not options:
        raise OptionError("vault: this needs a vault; set for example vault: {backend: sqlite, path: /absolute/path}")
    if options.get("backend") == "openbao":
        vault = _open_openbao(options, check_mode)
    elif options.get("backend") == "request_file":
        vault = _open_carried(options, check_mode)
    elif options.get("url"):
        raise OptionError("vault.url: it is for a vault server; set vault.backend to openbao, or remove it")
    else:
        vault = _open_sqlite(options, check_mode, make, allow_missing)
    vault.place = place_of(options)
    return vault


def _open_carried(options: Mapping[str, object], check_mode: bool) -> Vault:
    return open_request(options.get("path"), writable=not check_mode)


def _open_openbao(options: Mapping[str, object], check_mode: bool) -> Vault:
    # Imported here because it needs the optional library hvac.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.servers.openbao import OpenBaoVault

    return OpenBaoVault(read_server_options(options, os.environ), writable=not check_mode)


def find_path_to_create(options: Mapping[str, object]) -> str | None:
    """Return the path of a SQLite vault that is missing and may be created; None for any other vault."""
    if options.get("backend") != "sqlite" or options.get("url") or options.get("create") is False:
        return None
    path = _read_path(options)
    if _exists(path):
        return None
    return path


def _read_path(options: Mapping[str, object]) -> str:
    path = options.get("path")
    if not isinstance(path, str) or not os.path.isabs(path) or path.endswith("/") or "\0" in path:
        raise OptionError("vault.path: the SQLite vault needs the absolute path of its file")
    return os.path.normpath(path)


def _exists(path: str) -> bool:
    # An empty file is what a run leaves that was killed before it made the tables.
    return sqlite_file.check(path) and os.path.getsize(path) > 0


def _open_sqlite(options: Mapping[str, object], check_mode: bool, may_create: bool, allow_missing: bool) -> Vault:
    path = _read_path(options)
    if _exists(path):
        return SqliteVault(path, writable=not check_mode)

    if options.get("create") is False:
        raise VaultUnavailable(
            f"vault.path: there is no vault at {path}, and vault.create is false. Correct the path; only to start a "
            "new, empty vault there, set create: true in keyops_vault"
        )
    if allow_missing or (may_create and check_mode):
        return EmptyVault()
    if not may_create:
        raise explain_missing(path)

    sqlite_file.make(path)
    sqlite_file.check(path)
    return SqliteVault(path)


def announce_creation(path: str, check_mode: bool) -> str:
    """Return the warning about a vault that a task creates."""
    action = "would be created" if check_mode else "was created"
    return (
        f"A new, empty vault {action} at {path}. If you have a vault already, stop and correct keyops_vault. "
        "Otherwise add create: false to keyops_vault once it exists, so that a wrong path fails"
    )


def explain_missing(path: str) -> VaultUnavailable:
    """That there is no SQLite vault at a path."""
    return VaultUnavailable(f"vault.path: there is no vault at {path}; specify the one that key_archive created")


class EmptyVault(Vault):
    """What a vault that was never made looks like in check mode."""

    def close(self) -> None:
        return

    def require_writable(self) -> None:
        """As in the contract."""
        raise VaultReadOnly("nothing is created in check mode")

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        raise VaultReadOnly("nothing is created in check mode")

    def _exists(self, paths: Paths) -> frozenset[str]:
        return frozenset()

    def _read(self, paths: Paths) -> dict[str, bytes]:
        return {}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        return []

    def _destroy(self, paths: Paths) -> None:
        raise VaultReadOnly("nothing is destroyed in check mode")
