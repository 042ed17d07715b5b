# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a module's entry file gets on the controller. No other file sees it (tests/unit/test_layers.py)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import NotOnOwnMachine
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import OptionsT_co
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.step import ReplyT, RequestT, RowT, Step
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply, SendStep
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.task_log import TaskLog


def _show_nothing(_line: str) -> None:
    """For a task whose progress nobody watches."""


@dataclass(frozen=True)
class ControllerTask(Generic[OptionsT_co]):
    """One task of a play.

    Attributes:
        params: validated options with defaults, without those that name a vault; secrets are among them.
        vault: the opened vault of the option ``vault``, or None where the module has none or the task names none.
        check_mode: change nothing, predict.
        host: the inventory name of the host that the module runs on (the delegated one with ``delegate_to``).
        actor: who runs this, for the event log.
        send: the transport to the host. Entry files use ``call``.
        log_signing_key: cryptography private key object that signs events, or None; of the first vault that names one.
        vaults: every opened vault by the name of its option.
        policy: the option ``policy`` as the user wrote it, or None; hosts never see it.
        inventory: the inventories of the play, as ``-i`` takes them.
        hosts: the names of all hosts of the inventory.
        transport: how Ansible reaches the host; ``local`` is this machine.
        show: shows a line to the user at once, while the task goes on.
        warn: the same for a warning.
        playbook_dir: what relative paths on the controller start from.
        lockstep: all hosts of the play finish a task before any starts the next.
        expected: what belongs on the host (places.py), when it was read before; None: ask the vault.
    """

    params: OptionsT_co = field(repr=False)
    vault: Any
    check_mode: bool
    host: str
    actor: str
    send: SendStep = field(repr=False)
    log_signing_key: Any = field(default=None, repr=False)
    vaults: Mapping[str, Any] = field(default_factory=dict, repr=False)
    policy: Any = field(default=None, repr=False)
    inventory: tuple[str, ...] = ()
    hosts: Sequence[str] = ()
    transport: str = ""
    show: Callable[[str], None] = field(default=_show_nothing, repr=False)
    warn: Callable[[str], None] = field(default=_show_nothing, repr=False)
    playbook_dir: str = ""
    lockstep: bool = False
    expected: Mapping[str, str] | None = field(default=None, repr=False)

    def call(
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run one step of the module on the host.

        Args:
            predicting: Run the step in check mode, even if the task does not.
            option_overrides: Options that replace the task's for this call.

        Raises:
            HostFailed: The module failed on the host.
        """
        return self.send(step.name, relay, predicting, **option_overrides)

    @property
    def log(self) -> TaskLog:
        """Writes this task's events."""
        return TaskLog(self.vault, self.actor, self.host, self.log_signing_key, self.check_mode, self.warn)

    def require_own_machine(self, module: str) -> None:
        """Raise NotOnOwnMachine unless a module that uses an agent's keys runs on this machine."""
        if self.transport != "local":
            raise NotOnOwnMachine(
                f"{module} must run on the agent's own machine, with connection: local (this task's connection is "
                f"{self.transport!r})"
            )
