# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input of a module's entry file on the controller. No other file sees it (tests/unit/test_layers.py)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from ...module_utils._base.errors import NotOnOwnMachine, OptionError
from ...module_utils._base.messages import Message
from ...module_utils._protocol.step import Step
from .._state.log.task_log import TaskLog
from .._state.vault.contract import Vault
from .._state.vault.required import require_vault
from .host_connection import HostConnection
from .host_reply import HostReply, SendStep
from .hsm_keys import ReadSharedKeys
from .managed_host import ListLocations, ManagedHost, ReadGroups

if TYPE_CHECKING:  # it imports Ansible, which the agents' CLI lacks
    from .._items.declarations import Declaration
    from .chain_files import ChainFiles


def _show_nothing(_line: str) -> None:
    """Discard a line of output; this is the default for a task without a display."""


@dataclass(frozen=True)
class ControllerTask[OptionsT, VaultT = Vault]:
    """One task of a play, typed by the module's options and by its vault.

    The second type is ``Vault`` by default, for an action with ``vault_required``. It is ``Vault | None`` if the option
    ``vault`` is optional, and ``Server`` for a ``VaultServerAction``.

    Attributes:
        params: The validated options with defaults, including secrets, but without those that name a vault.
        vault: The opened vault of the option ``vault``, or None if the task has none.
        check_mode: Whether to predict changes instead of making them.
        host: The inventory name of the host that the module runs on; with ``delegate_to``, the delegated one.
        actor: The user and machine that run the play, for the event log.
        send: The untyped transport to the host. Entry files use ``call``.
        log_signing_key: The private key that signs log events, from the first vault that names one; or None.
        vaults: Every opened vault, by the name of its option.
        policy: The option ``policy`` as the user wrote it, or None. Hosts never receive it.
        inventory: The play's inventory sources, as ``-i`` accepts them.
        hosts: The names of all hosts in the inventory.
        uses_other_vault: Returns whether one of those hosts is known to use a different vault than this task.
        read_shared_keys: Returns the keys that one of those hosts declares with ``shared_hsm``.
        list_key_locations: Returns the locations of all keys that one of those hosts declares; None if unknown.
        list_unchecked_keys: Returns those of its TLS keys that have services and no ``verify``.
        list_absent_keys: Returns those of its locations that have ``state: absent``.
        read_inventory_groups: Returns the recovery groups of all those hosts.
        is_issuer: Returns whether an issuer in the inventory signs with the key at a location on the task's host.
        has_fixed_crl_url: Returns whether such an issuer has a ``crl_url`` without ``{key_id}``.
        is_offline: Returns whether an issuer declares the CA offline that has this host and key location.
        is_offline_host: Returns whether a host of the inventory has only offline CAs.
        read_disk_credential: Evaluates the passphrase or key file of a device in the play's ``keyops_disks``.
        find_chain_files: Returns the host's declared files that may have CA certificates; None outside a play.
        unencrypted_keys: The locations of the task's keys whose items state that with ``passphrase: ''``.
        list_declared_keys: Returns some options of the keys that the host should have; nothing outside a role.
        read_default_issuer: Returns ``keyops_issuer`` with its members unevaluated, or None.
        read_trusted_roots: Returns the unvalidated value of ``keyops_trusted_roots``, or None.
        explain_unreadable_lists: Returns why a list is missing from those keys; None if they are complete.
        find_unknown_variables: Returns the problems of the misspelt variables that are not accepted.
        transport: Ansible's connection type; ``local`` is this machine.
        show: Displays a line to the user immediately, while the task continues.
        playbook_dir: The playbook's directory, in which a CA's files may be.
        lockstep: Whether all hosts of the play finish a task before any host starts the next.
    """

    params: OptionsT = field(repr=False)
    vault: VaultT
    check_mode: bool
    host: str
    actor: str
    send: SendStep = field(repr=False)
    log_signing_key: Any = field(default=None, repr=False)
    vaults: Mapping[str, VaultT] = field(default_factory=dict, repr=False)
    policy: Any = field(default=None, repr=False)
    inventory: tuple[str, ...] = ()
    hosts: Sequence[str] = ()
    uses_other_vault: Callable[[str], bool] = field(default=lambda _host: False, repr=False)
    read_shared_keys: ReadSharedKeys = field(default=lambda _host: (), repr=False)
    list_key_locations: ListLocations = field(default=lambda _host: None, repr=False)
    list_unchecked_keys: Callable[[str], Sequence[str]] = field(default=lambda _host: (), repr=False)
    list_absent_keys: Callable[[str], Sequence[str]] = field(default=lambda _host: (), repr=False)
    read_inventory_groups: ReadGroups = field(default=lambda _is_required: (), repr=False)
    is_issuer: Callable[[str], bool] = field(default=lambda _location: False, repr=False)
    has_fixed_crl_url: Callable[[str], bool] = field(default=lambda _location: False, repr=False)
    is_offline: Callable[[str, str], bool] = field(default=lambda _host, _location: False, repr=False)
    is_offline_host: Callable[[str], bool] = field(default=lambda _host: False, repr=False)
    read_disk_credential: Callable[[str], Mapping[str, object]] = field(default=lambda _device: {}, repr=False)
    find_chain_files: Callable[[], ChainFiles] | None = field(default=None, repr=False)
    unencrypted_keys: Collection[str] = ()
    list_declared_keys: Callable[[Collection[str]], list[Declaration]] = field(default=lambda _options: [], repr=False)
    read_default_issuer: Callable[[], object] = field(default=lambda: None, repr=False)
    read_trusted_roots: Callable[[], object] = field(default=lambda: None, repr=False)
    explain_unreadable_lists: Callable[[], OptionError | None] = field(default=lambda: None, repr=False)
    find_unknown_variables: Callable[[], Sequence[Message]] = field(default=tuple, repr=False)
    transport: str = ""
    show: Callable[[str], None] = field(default=_show_nothing, repr=False)
    playbook_dir: str = ""
    lockstep: bool = False

    def call[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run the task's module on the host for one of its named steps, and return the host's reply.

        Args:
            relay: The step's input, which is sent in addition to the task's options.
            predicting: Run the step in check mode, even if the task does not.
            option_overrides: Options that replace the task's for this call.

        Raises:
            HostFailed: The module failed on the host.
        """
        return self.send(step.name, relay, predicting, **option_overrides)

    @property
    def required_vault(self: ControllerTask[object, Vault | None]) -> Vault:
        """The vault, for code that runs only if there is one. Raises OptionError if there is none."""
        return require_vault(self.vault)

    @property
    def log(self: ControllerTask[object, Vault | None]) -> TaskLog:
        """The object with which this task appends events to the vault's event log."""
        return TaskLog(self.vault, self.actor, self.host, self.log_signing_key, self.check_mode)

    def describe_host(
        self: ControllerTask[object, Vault | None], connection: HostConnection | None = None
    ) -> ManagedHost:
        """Return the task's host as operations see it. By default, each of their steps is one call."""
        return ManagedHost(
            name=self.host,
            all_names=self.hosts,
            connection=connection or HostConnection(self.send),
            vault=self.vault,
            log=self.log,
            policy=self.policy,
            check_mode=self.check_mode,
            inventory=self.inventory,
            playbook_dir=self.playbook_dir,
            lockstep=self.lockstep,
            read_shared_keys=self.read_shared_keys,
            read_inventory_groups=self.read_inventory_groups,
            list_absent_keys=self.list_absent_keys,
            list_key_locations=self.list_key_locations,
            is_offline=self.is_offline,
            read_disk_credential=self.read_disk_credential,
            transport=self.transport,
            is_issuer=self.is_issuer,
            has_fixed_crl_url=self.has_fixed_crl_url,
            read_trusted_roots=self.read_trusted_roots,
            show=self.show,
            explain_unreadable_lists=self.explain_unreadable_lists,
            find_unknown_variables=self.find_unknown_variables,
        )

    def require_own_machine(self, module: str) -> None:
        """Raise NotOnOwnMachine unless the task uses ``connection: local``.

        ``module`` names a module that uses a key recovery agent's private keys, which must stay on that person's
        machine.
        """
        if self.transport != "local":
            raise NotOnOwnMachine(
                f"{module} must run on the agent's own machine, with connection: local (this task's connection is "
                f"{self.transport!r})"
            )
