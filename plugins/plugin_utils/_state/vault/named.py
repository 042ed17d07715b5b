# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Distinguish several vaults by their addresses, and by the option names in their error messages.

Backends always call the option ``vault`` in their messages. If it has another name, the messages are rewritten.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace

from ....module_utils._base import option_specs, remedies
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from . import backends
from .contract import Paths, Vault

_SUBOPTIONS = "|".join(option_specs.VAULT["vault"]["options"])
#: Matches "vault" in ``vault.path`` and the like, and in a leading ``vault:``, but not in vault.example.com.
_OPTION_NAME = re.compile(rf"\bvault(?=\.(?:{_SUBOPTIONS})\b)|^vault(?=:)")


@contextmanager
def rename_option_in_errors(name: str, always: bool = False) -> Iterator[None]:
    """Replace the option name ``vault`` with ``name`` in the messages of errors that the block raises.

    Args:
        always: Also prefix every message that does not begin with ``name``. Use this if several vaults are open.
    """
    try:
        yield
    except KeyopsError as error:
        error.cause = _OPTION_NAME.sub(name, error.cause)
        if always and not error.cause.startswith(name):
            error.cause = f"{name}: {error.cause}"
        error.args = (remedies.format_line(error.cause, error.remedy), *error.args[1:])
        raise


def describe_address(options: Mapping[str, object]) -> str:
    """Return a vault's backend and location as text for messages and the event log, without any credential.

    Raises:
        OptionError: The options are invalid.
    """
    backend = backends.select(options)
    return f"{backend.name} {backend.describe_location(options)}"


class NamedVault(Vault):
    """A wrapper that names the vault's option, such as ``source``, in all errors and messages."""

    def __init__(self, vault: Vault, name: str, address: str) -> None:
        """Wrap a vault so that its errors and messages name the module option ``name``, such as ``source``.

        ``address`` describes the vault's backend and location.
        """
        self.name = name
        self.address = address
        self._vault = vault

    def close(self) -> None:
        """Close the wrapped vault."""
        self._vault.close()

    def require_writable(self) -> None:
        """Raise VaultError if the wrapped vault is read-only."""
        with rename_option_in_errors(self.name, always=True):
            self._vault.require_writable()

    def list_messages(self) -> Sequence[Message]:
        """Return the wrapped vault's messages, reworded to name its module option, such as ``source``."""
        found = self._vault.list_messages()
        return [replace(message, cause=_OPTION_NAME.sub(self.name, message.cause)) for message in found]

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Store the objects in the wrapped vault, and return the paths that were newly created."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.create(objects)

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist in the wrapped vault."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.exists(paths)

    def find_intact(self, paths: Iterable[str]) -> frozenset[str]:
        """Return the given paths whose objects are intact in the wrapped vault."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.find_intact(paths)

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the given objects that exist in the wrapped vault, by path."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.read(paths)

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` of the wrapped vault's sorted paths under a prefix that are greater than ``after``."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.list(prefix, after, limit)

    def _list_level(self, prefix: str) -> Iterator[str]:
        """Yield the wrapped vault's names directly below a prefix."""
        with rename_option_in_errors(self.name, always=True):
            yield from self._vault.list_level(prefix)

    def list_invalid_names(self, prefix: str, limit: int = 100) -> Paths:
        """Return up to ``limit`` entries under a prefix whose names are not valid object paths."""
        with rename_option_in_errors(self.name, always=True):
            return self._vault.list_invalid_names(prefix, limit)

    def _destroy(self, paths: Paths) -> None:
        """Permanently destroy the contents of the given objects in the wrapped vault."""
        with rename_option_in_errors(self.name, always=True):
            self._vault.destroy(paths)
