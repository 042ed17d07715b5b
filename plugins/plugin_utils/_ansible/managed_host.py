# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input of the operations: a host with all that a task knows apart from its options, and some of its keys."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.messages import Message
from ...module_utils._protocol.step import Step
from .._state.ledger.undeclared_keys import Coverage
from .._state.log.task_log import TaskLog
from .._state.vault.contract import Vault
from .._state.vault.required import require_vault
from .host_connection import HostConnection
from .host_reply import HostReply
from .hsm_keys import ReadSharedKeys

#: Returns the recovery groups of all hosts. The argument is whether the caller has no others (inventory_groups.py).
ReadGroups = Callable[[bool], Sequence[Mapping[str, Any]]]
#: Returns the key locations that the inventory declares for a host, including absent ones; None if they are unknown.
ListLocations = Callable[[str], Collection[Coverage] | None]


@dataclass(frozen=True)
class ManagedHost:
    """One host during one task. ``ControllerTask`` describes the other attributes.

    Attributes:
        name: Its name in the inventory.
        all_names: The names of all hosts in the inventory.
    """

    name: str
    all_names: Sequence[str] = field(repr=False)
    connection: HostConnection = field(repr=False)
    vault: Vault | None
    log: TaskLog
    policy: object = field(repr=False)
    check_mode: bool
    inventory: tuple[str, ...]
    playbook_dir: str
    lockstep: bool
    read_shared_keys: ReadSharedKeys = field(repr=False)
    read_inventory_groups: ReadGroups = field(repr=False)
    is_issuer: Callable[[str], bool] = field(repr=False)
    show: Callable[[str], None] = field(repr=False)
    explain_unreadable_lists: Callable[[], OptionError | None] = field(default=lambda: None, repr=False)
    find_unknown_variables: Callable[[], Sequence[Message]] = field(default=tuple, repr=False)
    has_fixed_crl_url: Callable[[str], bool] = field(default=lambda _location: False, repr=False)
    read_trusted_roots: Callable[[], object] = field(default=lambda: None, repr=False)
    list_key_locations: ListLocations = field(default=lambda _host: None, repr=False)
    is_offline: Callable[[str, str], bool] = field(default=lambda _host, _location: False, repr=False)
    read_disk_credential: Callable[[str], Mapping[str, object]] = field(default=lambda _device: {}, repr=False)
    transport: str = ""
    list_absent_keys: Callable[[str], Sequence[str]] = field(default=lambda _host: (), repr=False)

    @property
    def required_vault(self) -> Vault:
        """The vault, for code that runs only if there is one. Raises OptionError if there is none."""
        return require_vault(self.vault)


@dataclass(frozen=True)
class Placement:
    """What is known about the locations of a host's keys, beyond those that an operation is run for.

    Attributes:
        other_locations: The locations of the task's other keys on tokens.
        reserved_locations: The declared locations from which no archived key may move to a copy.
        corrections: By normalized location, the ID of the key that is expected there although the vault has no such
            note, or an empty string for none.
    """

    other_locations: Sequence[str] = ()
    reserved_locations: Sequence[str] = ()
    corrections: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class KeyJob[ItemT]:
    """The input of one operation. ``items`` are like those of its module's option ``keys``, and may have secrets."""

    host: ManagedHost
    items: Sequence[ItemT] = field(repr=False)

    def call[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run a step for these keys on the host, and return its reply. The arguments are those of ``CallStep``."""
        return self.host.connection.call(step, relay, predicting, keys=list(self.items), **option_overrides)
