# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of applied_keys."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._protocol.common import ErrorRow, TaskResult
from ..modules.applied_keys import ARGUMENT_SPEC
from ..plugin_utils._ansible import (
    batch_sizes,
    expected_heads,
    fact_names,
    guards,
    item_origins,
    key_lists,
    late_warnings,
    run_files,
    run_notes,
    unreadable_lists,
)
from ..plugin_utils._ansible.ansible_internals import iterate_host_variables, read_registered
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.declared_cas import DeclaredCas
from ..plugin_utils._ansible.disk_variable import DiskVariable
from ..plugin_utils._ansible.host_reply import AnyHostReply
from ..plugin_utils._ansible.lifecycle_action import HostUnreachable, LifecycleAction
from ..plugin_utils._ansible.step_deadlines import ServiceOverdue
from ..plugin_utils._certificates import absent_cas
from ..plugin_utils._custody.disks.disk_guard import DiskVaultGuard
from ..plugin_utils._items import declarations, unknown_names
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._lifecycle.batches import timetable
from ..plugin_utils._lifecycle.declaration import declared_keys
from ..plugin_utils._lifecycle.loop import history
from ..plugin_utils._lifecycle.loop.history import HOST, Event, History, Move, Step
from ..plugin_utils._lifecycle.loop.world import Play
from ..plugin_utils._lifecycle.provisioning import service_states
from ..plugin_utils._lifecycle.rotation import actions
from ..plugin_utils._lifecycle.rotation.rotation_peers import Peers
from ..plugin_utils._state.vault.contract import Vault
from ..plugin_utils._tasks import applied_keys

#: By scope, the variable in which its role registers this module's result.
_RESULTS = {"apply": "keyops_provisioned", "provision": "keyops_provisioned", "rotate": "keyops_rotation"}
_ITEM_LISTS = ("keys", "certify", "archive")


class ActionModule(LifecycleAction):
    """Make a host match its keys, in one task."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(
        destroys=(guards.DECRYPTION_KEY, guards.KEYSLOT, guards.TOKEN_KEY, guards.SIGNING_KEY, guards.WAIVED_KEY),
        policy=(
            guards.KEY,
            guards.WAIVER,
            guards.NO_ARCHIVE,
            guards.ARCHIVING,
            guards.CSR,
            guards.CA_KEY,
            guards.CERTIFICATE,
        ),
    )
    vault_guard = DiskVaultGuard
    # A host without keys is usually not contacted, and may have a connection that cannot pipeline.
    _requires_connection = False
    #: By key reference, the names that the inventory leaves to the host's facts.
    _names: Mapping[str, unknown_names.Names] = MappingProxyType({})
    #: The items of the option ``keys``, with those names.
    _declared: Sequence[Declaration] = ()

    def run(self, tmp: Any = None, task_vars: dict[str, Any] | None = None) -> TaskResult:
        """Do the work, and add what the role and the other hosts need."""
        result = super().run(tmp, task_vars)
        self._add_recipients(result)
        return result

    def _add_recipients(self, result: TaskResult) -> None:
        """Set the fact keyops_age_recipients, which other hosts and later plays can read without a further task."""
        recipients = result.pop("_recipients", {})
        examined = set(result.pop("_examined", ()))
        own_keys = {item.key for item in self._declared if item.key in examined and item.options.get("format") == "age"}
        if not (recipients or own_keys):
            return
        name = f"age recipients {self._get_target_host()}"
        earlier = run_files.read(name) or {}
        recipients = {**{key: value for key, value in earlier.items() if key not in own_keys}, **recipients}
        run_files.write(name, recipients)
        result["ansible_facts"] = {"keyops_age_recipients": recipients}

    @property
    def _scope(self) -> actions.Scope:
        return actions.SCOPES[self._user_options.get("scope") or "apply"]

    def _read_history(self) -> History:
        """Return the events of the run's earlier tasks."""
        previous = self._user_options.get("previous")
        return History(history.load(previous if isinstance(previous, list) else ()))

    def _call_host(self, params: dict[str, Any], step: str | None, relay: object) -> AnyHostReply:
        self._require_pipelining()
        return super()._call_host(params, step, relay)

    def _may_create_vault(self) -> bool:
        """Allow creating the vault for the upkeep, or after a first task has found keys to rotate."""
        options = self._user_options
        if options.get("certify"):
            return bool(options.get("archive"))
        if self._scope.provides:
            return bool(options.get("keys") or options.get("disks"))
        return self._read_history().read(HOST).get("needs_vault", False)

    def _validate_options(self) -> dict[str, Any]:
        """Validate the options except the lists of items, which the modules that use them validate."""
        options = self._user_options
        declared = declared_keys.read(options.get("keys", []))
        for name in ("certify", "archive"):
            if not isinstance(options.get(name, []), list):
                raise OptionError(f"{name}: a list of keys was expected")
        self.accepts_missing_vault = not options.get("certify")
        self._names = self._find_names(declared)
        self._declared = fact_names.fill(declared, self._names)
        self._user_options = {name: value for name, value in options.items() if name not in _ITEM_LISTS}
        try:
            params = super()._validate_options()
        finally:
            self._user_options = options
        return {**params, **{name: options.get(name, []) for name in _ITEM_LISTS}}

    def _find_names(self, declared: Sequence[Declaration]) -> Mapping[str, unknown_names.Names]:
        """Return the names that need facts. A run gathers them once, and never to replace stolen keys."""
        earlier = self._read_history()
        if earlier.of(HOST, Step.FIND):
            return {key: names for event in earlier.events for key, names in event.details.get("names", {}).items()}
        if self._user_options.get("compromised") or self._user_options.get("certify"):
            return {}
        return self._gather_names(declared)

    def _run_entry_file(self, task: ControllerTask[Any, Vault | None]) -> TaskResult:
        expected_heads.report_rollback(task.vault)
        try:
            with late_warnings.assume_partial_list(self._scope.has_partial_lists):
                return applied_keys.run(task, self._describe_play(task))
        except HostUnreachable as error:
            has_begun = bool(self._read_history().of(HOST, Step.FIND))
            if has_begun or task.params["certify"] or self._host_changes or not self._scope.renews:
                raise
            if task.is_offline_host(task.host):
                return self._skip_offline_host(task, error)
            if any(item.usage == "certificate_signing" for item in self._declared):
                raise HostUnreachable(absent_cas.append_sentence(str(error), absent_cas.OPTION_HINT)) from None
            raise

    def _add_failure_context(self, failure: TaskResult) -> TaskResult:
        """Leave out the rows of the host's last step, because ``results`` has the plans of the renewals."""
        result = super()._add_failure_context(failure)
        if "results" not in failure:
            result.pop("results", None)
        return result

    def _skip_offline_host(self, task: ControllerTask[Any, Vault | None], error: HostUnreachable) -> TaskResult:
        """Return the result for an offline CA's host that is switched off, unless the run needs it."""
        params = task.params
        named = [*params["key_ids"], *params["compromised"]]
        is_selected = any(item.key in params["only"] for item in self._declared)
        if is_selected or not absent_cas.may_host_stay_absent(task.vault, task.host, task.is_offline, named):
            message = f"{str(error).rstrip()}. {absent_cas.NEEDED}, and repeat this command"
            raise HostUnreachable(message) from None
        task.show(f"{task.host} is unreachable and skipped, because its CA is offline.")
        return {"changed": False, "_events": history.dump([Event(Move(HOST, Step.FIND))])}

    def _describe_play(self, task: ControllerTask[Any, Vault | None]) -> Play:
        others = [name for name in self._variables.get("ansible_play_hosts_all", ()) if name != task.host]
        peers = Peers(
            names=others,
            has_later_batches=self._has_later_batches(),
            has_own_serial=not self._variables.get(batch_sizes.IN_BATCHES),
            are_sharers_in_batch=lambda: task.host in timetable.load().compared_hosts,
            list_keys=self._list_keys,
            have_all_answered=self._have_all_answered,
            uses_other_vault=task.uses_other_vault,
            batch=self._variables.get("ansible_play_batch", ()),
            read_result=self._read_result,
            scope=self._name_scope(),
            play=run_notes.name_play(self._variables),
            may_call_again=self._scope.has_partial_lists and "__keyops_role" not in self._variables,
        )
        read_origin = partial(item_origins.read, self._templar, self._variables)
        cas = DeclaredCas(self._templar, self._variables, task.transport == "local", task.lockstep)
        find_root_error = partial(self._find_undeclared_root, task)
        return Play(peers, self._declared, read_origin, cas, find_root_error, self._query_service, self._names)

    def _query_service(self, name: str) -> TaskResult:
        """Return a service's state. If that is unknown, the key proceeds, and its notification reports the cause."""
        try:
            return self._run_service_module(name, "started", is_query=True)
        except ServiceOverdue as overdue:
            return service_states.build_overdue_result(f"did not report its state within {overdue.seconds} seconds")

    def _find_undeclared_root(self, task: ControllerTask[Any, Vault | None]) -> ErrorRow | None:
        scope = task.params["trust_scope"]
        if scope is None:
            return None
        # Not at the top: most hosts have no ca_file or crl_file.
        from ..plugin_utils._lifecycle.trust import members

        return members.find_undeclared_root(self._templar, self._variables, task.transport == "local", scope)

    @property
    def _result_variable(self) -> str:
        return _RESULTS[self._user_options.get("scope") or "apply"]

    def _read_result(self, host: str) -> Mapping[str, Any]:
        """Return another host's latest result of this module."""
        result: Mapping[str, Any] = read_registered(host, self._variables, self._result_variable, {})
        return result

    def _name_scope(self) -> str:
        """Return ``Peers.scope``. A host that has a result already may be running the same play a second time."""
        play = run_notes.name_play(self._variables)
        if not play or self._result_variable in self._variables or self._host_vaults is None:
            return ""
        return f"{play} {self._host_vaults.location}"

    def _list_keys(self, host: str) -> Iterator[str]:
        """Yield the reference of each key, and the device of each disk, that a host declares."""
        [(_name, variables, _own)] = iterate_host_variables([host], self._variables)
        keys = unreadable_lists.evaluate_all(self._templar, variables)
        yield from (item.key for item in declarations.read_leniently(keys) if item.has_key)
        try:
            disks = DiskVariable(self._templar, variables).read_without_credentials()
        except OptionError:  # that host's own task reports it
            return
        yield from (str(item["device"]) for item in disks if "device" in item)

    def _has_later_batches(self) -> bool:
        remaining_hosts = self._variables.get("ansible_play_hosts", ())
        return bool(remaining_hosts) and remaining_hosts[-1] not in self._variables["ansible_play_batch"]

    def _have_all_answered(self) -> bool:
        """Return whether this is the play's last batch, and every other host with keys has a result."""
        variables = self._variables
        if not variables.get("ansible_play_hosts_all"):
            return True
        if self._has_later_batches():
            return False
        others = [name for name in variables["ansible_play_hosts"] if name != variables["inventory_hostname"]]
        others.reverse()  # the last host usually answers last, so its note serves all others
        return run_notes.find_host("no rotation result", others, self._find_unanswered) is None

    def _find_unanswered(self, hosts: Sequence[str]) -> str | None:
        """Return the first of these hosts that has keys, but no result."""
        for name, _variables, own in iterate_host_variables(hosts, self._variables):
            if self._result_variable not in own and key_lists.is_defined(own):
                return name
        return None
