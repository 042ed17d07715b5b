# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the vault that the option ``vault`` specifies."""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Mapping

from ....module_utils._base import messages, portability
from ....module_utils._base.errors import OptionError, VaultReadOnly, VaultUnavailable, VaultUnsafe
from ....module_utils._base.remedies import offer
from . import backends, sqlite_file
from .contract import Paths, Vault
from .named import describe_address
from .servers.server_options import read_server_options
from .sqlite import SqliteVault
from .task_clients import TaskClients

# The server client is slow to import, and the workers share one login, so it is imported before Ansible forks.
# Only the workers know which backend is configured, so an installed urllib3 is taken to mean that a server is used.
if importlib.util.find_spec("urllib3"):
    importlib.import_module("ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.openbao")


def open_vault(
    options: Mapping[str, object] | None,
    check_mode: bool = False,
    may_create: bool = True,
    allow_missing: bool = False,
    create_command: str = "",
    clients: TaskClients | None = None,
) -> Vault:
    """Open and return the vault that the option ``vault`` specifies.

    Args:
        options: The validated value of the option ``vault``. If its ``create`` is false, as it is by default, a missing
            vault is always an error. A caller that names a file of its own, such as a deposit, omits ``create``.
        check_mode: Open the vault read-only, and create nothing.
        may_create: Create a missing SQLite vault; in check mode, treat it as empty. If false, the vault must exist, so
            that a mistyped path is not mistaken for an empty vault.
        allow_missing: Return an ``EmptyVault`` for a missing SQLite vault instead of creating it.
        create_command: The command that creates this vault, for the error if it is missing.
        clients: What the vault shares with the others that its task opens. By default, it shares nothing.

    Raises:
        OptionError: The option is missing or incomplete.
        VaultUnavailable: The vault does not exist and may not be created.
        VaultError: The vault cannot be opened.
    """
    if not options:
        raise OptionError("vault: this needs a vault; set for example vault: {backend: sqlite, path: /absolute/path}")
    if backends.select(options) is backends.OPENBAO:
        vault = _open_openbao(options, check_mode, clients)
    elif options.get("url"):
        raise OptionError("vault.url: it is for a vault server; set vault.backend to openbao, or remove it")
    elif not portability.IS_POSIX:
        raise OptionError("a SQLite vault cannot be opened on Windows; ask the officer to send the letter as a file")
    else:
        vault = _open_sqlite(options, check_mode, may_create, allow_missing, create_command)
    vault.address = describe_address(options)
    if clients:
        vault.task_cache = clients.get_cache(options)
    return vault


def _open_openbao(options: Mapping[str, object], check_mode: bool, clients: TaskClients | None) -> Vault:
    """Open a vault on an OpenBao or HashiCorp Vault server."""
    # Imported here because it needs the optional library urllib3.
    from .servers.openbao import OpenBaoVault

    server_options = read_server_options(options, os.environ)
    shared_server = clients.connect(server_options) if clients else None
    return OpenBaoVault(server_options, writable=not check_mode, shared_server=shared_server)


def find_path_to_create(options: Mapping[str, object]) -> str | None:
    """Return the path of a SQLite vault that is missing and may be created; None for any other vault."""
    if options.get("backend") != "sqlite" or options.get("url") or options.get("create") is False:
        return None
    path = _get_sqlite_path(options)
    if _sqlite_vault_exists(path):
        return None
    return path


def report_network_storage(options: Mapping[str, object]) -> None:
    """Report a problem if an existing SQLite vault is on a network file system."""
    if backends.select(options) is backends.OPENBAO:
        return
    path = _get_sqlite_path(options)
    network_storage = sqlite_file.find_network_storage(path) if os.path.exists(path) else None
    if network_storage:
        messages.report(network_storage)


def _get_sqlite_path(options: Mapping[str, object]) -> str:
    """Return the normalized path of a SQLite vault's file; raise OptionError unless it is an absolute file path."""
    path = options.get("path")
    if not isinstance(path, str) or not os.path.isabs(path) or path.endswith("/") or "\0" in path:
        raise OptionError("vault.path: the SQLite vault needs the absolute path of its file")
    return os.path.normpath(path)


def _sqlite_vault_exists(path: str) -> bool:
    """Return whether a non-empty SQLite vault file exists; raise VaultUnsafe if other users could tamper with it."""
    # A run that was killed before it created the tables leaves an empty file.
    return sqlite_file.check(path) and os.path.getsize(path) > 0


def _open_sqlite(
    options: Mapping[str, object], check_mode: bool, may_create: bool, allow_missing: bool, create_command: str
) -> Vault:
    """Open the SQLite vault that the options name, read-only in check mode.

    A missing vault is an error if the option ``create`` is false. Otherwise ``allow_missing`` gives an empty stand-in
    for it. Failing that, ``may_create`` creates it (a stand-in in check mode), or else VaultUnavailable is raised.
    """
    path = _get_sqlite_path(options)
    if _sqlite_vault_exists(path):
        return SqliteVault(path, writable=not check_mode)

    if options.get("create") is False:
        raise explain_missing(path, create_command)
    # A deposit, which omits ``create``, has only one writer, so a network file system cannot harm it.
    network_storage = sqlite_file.find_network_storage(path) if may_create and options.get("create") else None
    if network_storage:
        messages.refuse(network_storage, VaultUnsafe)
    if allow_missing or (may_create and check_mode):
        return EmptyVault()
    if not may_create:
        raise explain_missing(path, create_command)

    sqlite_file.create(path)
    sqlite_file.check(path)
    return SqliteVault(path)


def describe_missing(path: str, create_command: str) -> messages.Message:
    """Return the message for a SQLite vault that does not exist."""
    correct = offer("Correct the path, or restore the vault from a backup", "correct")
    run = f"run: {create_command}" if create_command else "run the playbook vault"
    create = offer(f"Only if you want a new vault, {run}", "run", playbook="vault")
    return messages.Message(
        "missing-vault",
        f"vault.path: there is no vault at {path}. A new vault cannot recover the keys that an old one has archived",
        correct + " (docs/reference/vault.md#the-right-vault). " + create,
        place=path,
    )


def explain_missing(path: str, create_command: str) -> VaultUnavailable:
    """Return the error for a SQLite vault that does not exist."""
    return describe_missing(path, create_command).build_error(VaultUnavailable)


class EmptyVault(Vault):
    """A read-only stand-in for a vault that has not been created, as in check mode."""

    def close(self) -> None:
        """Do nothing, because this stand-in for a missing vault holds no resources."""
        return

    def require_writable(self) -> None:
        """Raise VaultReadOnly, because this vault has no storage."""
        raise VaultReadOnly("nothing is created in check mode")

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Raise VaultReadOnly, because this stand-in for a missing vault has no storage."""
        raise VaultReadOnly("nothing is created in check mode")

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return no paths, because this stand-in for a missing vault has no objects."""
        return frozenset()

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return no contents, because this stand-in for a missing vault has no objects."""
        return {}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return no paths, because this stand-in for a missing vault has no objects."""
        return []

    def _destroy(self, paths: Paths) -> None:
        """Raise VaultReadOnly, because this stand-in for a missing vault has no storage."""
        raise VaultReadOnly("nothing is destroyed in check mode")
