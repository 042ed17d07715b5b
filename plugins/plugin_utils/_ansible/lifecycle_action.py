# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The base class of all action plugins: everything between Ansible and the modules' entry files.

1. Options are validated before anything happens. Errors are built from a masked copy, so no message quotes a secret.
2. Every option that names a vault (``vault``, even from ``module_defaults``) is removed and never reaches a host.
   Neither does an issuer.
3. Modules are pipelined, or the task is refused. Without pipelining, the arguments, including passphrases, are written
   to a file on the host, which survives a killed run.
4. A host's reply is verified against its digest before it is used. Nothing in it can set variables, change the
   inventory or control the terminal: a host must not be able to influence the play that inspects it.
5. The task's own copy of its options is masked first, because callbacks receive it with the result. The module's
   options are masked once they are embedded in the module, because ANSIBLE_DEBUG prints them.
6. A task that changes a host first compares the vault with the host's receipts, and announces a vault that it creates.
7. A ``KeyopsError`` becomes one failed result with ``msg`` and ``error_class``. The result also has the changes that
   the host had already made: a generated key exists, even if the vault then failed.
8. A task that may use a shared HSM holds that HSM's lock (shared_hsms.py).
   No call uses one that has missed a deadline in the play (silent_hsms.py).
9. No call repeats a PIN that a token has rejected in this run (run_logins.py).
10. A failure is noted for the closing summary, unless ``no_log`` hides it (failure_notes.py).
11. Advice becomes a warning of the task, and a problem fails the run at its end (task_messages.py).
"""

from __future__ import annotations

import contextlib
import getpass
import json
import os
import socket
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache, partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from ansible import constants as C
from ansible.errors import AnsibleConnectionFailure, AnsibleError

from ...module_utils._base import (
    masking,
    messages,
    mistaken_secrets,
    option_specs,
    playbook_names,
    predictions,
    remedies,
)
from ...module_utils._base.errors import (
    AnsibleNotKnown,
    DigestMismatch,
    FormatError,
    KeyopsError,
    OptionError,
    PolicyError,
    VaultError,
    explain_lack_of_memory,
    require_libraries,
)
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._module import compute_result_digest
from ...module_utils._protocol.common import ArgumentSpec, TaskResult
from .._items import typed_values, unknown_names
from .._items.declarations import Declaration
from .._state.ledger.commands import format_command
from .._state.vault.contract import Vault
from .._state.vault.named import rename_option_in_errors
from .._state.vault.open import describe_missing, find_path_to_create, open_vault, report_network_storage
from .._state.vault.required import MISSING_VAULT
from .._state.vault.servers import outages
from .._state.vault.task_clients import TaskClients
from . import (
    advisory_policy,
    apply_calls,
    batch_sizes,
    blank_variables,
    controller_paths,
    empty_passphrases,
    expected_heads,
    fact_names,
    failure_notes,
    host_remedies,
    hsm_keys,
    id_file,
    key_lists,
    log_signers,
    misspelt_variables,
    named_hosts,
    omitted_options,
    run_heads,
    run_logins,
    run_problems,
    scheduled_run,
    shared_hsms,
    silent_hsms,
    stray_secrets,
    sudo_settings,
    task_messages,
    unreadable_lists,
    validation,
    variable_names,
    vault_remedies,
    vault_waits,
    worker_imports,
)
from .controller_task import ControllerTask
from .declared_issuers import DeclaredIssuers
from .disk_variable import DiskVariable
from .failures import Failure
from .guards import Guards
from .host_reply import AnyHostReply, HostFailed, HostReply, KeysFailed, SendStep
from .host_vaults import SELECTOR, HostVaults
from .module_calls import IS_COMPLETE
from .module_runner import LATE_IMPORTS, ModuleRunner, require_evaluated
from .variable_scope import VariableScope

if TYPE_CHECKING:
    from .._items.declarations import Declaration
    from .chain_files import ChainFiles

#: What a call raises if its host does not answer.
HostUnreachable = AnsibleConnectionFailure
#: Its base class, which a call also raises if Ansible cannot start the module, as when sudo asks for a password.
CallFailed = AnsibleError

_imports = worker_imports.WorkerImports([*worker_imports.list_modules(), *LATE_IMPORTS])

run_problems.fail_at_exit()


class Guard(Protocol):
    """The interface of ``_custody.archive.vault_guard.VaultGuard``."""

    def __init__(self, call: SendStep, host: str, inventory: Sequence[str], params: Mapping[str, Any]) -> None:
        """Prepare to check that the task's vault (key archive) is the one in which ``host`` archived the task's keys.

        ``call`` runs the task's module on that host. ``inventory`` has the ``-i`` values for commands in error
        messages, and ``params`` the task's options.
        """

    def include(self, keys: Sequence[str]) -> None:
        """Treat the receipts of these other keys of the host like those of the task's keys."""

    def require_no_receipts(self, path: str) -> None:
        """Raise an error if receipt files on the host show that it has archived the task's keys before.

        Call this before creating a new vault (key archive) at ``path``, since the keys are then in another one.
        """

    def watch(self, vault: Vault) -> None:
        """Make the next module run on the host check that the host archived its keys in this vault, not another."""

    def call(self, step: str | None, relay: object = None, predicting: bool = False, **changed: object) -> AnyHostReply:
        """Run the named step of the task's module on the host, or the whole module for None, and return its reply.

        The first call also checks that the host archived its keys in the task's vault, not another. ``relay`` is the
        step's input, ``predicting`` forces check mode, and ``changed`` overrides task options.
        """


class LifecycleAction(ModuleRunner):
    """Base of all action plugins. Subclasses set ``argument_spec``, ``declared_guards`` and ``process``."""

    #: By key reference, the failures of the items that a role has left out of the option ``keys``.
    _mistakes: Mapping[str, Failure] = MappingProxyType({})
    #: If False, the module does all its work on the controller.
    _requires_connection = True
    _supports_check_mode = True
    _supports_async = False
    #: The module's options as the user sees them, including ``vault`` if it has one.
    argument_spec: ClassVar[dict[str, Any]] = {}
    #: What the action can destroy, and which rules of a policy apply. Deliberately without a default.
    declared_guards: ClassVar[Guards]
    #: The task fails without a vault.
    vault_required = False
    #: The vault is always opened read-only.
    only_reads_vault = False
    #: The task only adds notes that it can do without, so a vault that cannot be opened for writing is just read.
    accepts_read_only_vault = False
    #: With ``vault.create``, a missing vault is created. Only modules that start an archive do this.
    may_make_vault = False
    #: With ``vault.create``, a missing vault counts as empty in check mode: an earlier task would have created it.
    presumes_vault = False
    #: With ``vault.create``, a missing vault always counts as empty; the entry file decides whether that can be right.
    accepts_missing_vault = False
    #: The task revokes certificates, which a missing vault must not stop. It is reported as a problem instead.
    reports_missing_vault = False
    #: For modules that change a host: the class that first compares the vault with the host's receipts.
    vault_guard: ClassVar[type[Guard] | None] = None
    #: An unreachable host is a ``HostFailed``, so that the entry file can report what was not done.
    fails_if_unreachable = False
    #: The option ``policy`` never fails the task, not even if its file is empty.
    policy_only_warns = False
    #: If False, the task never opens a token, even if its options name one.
    opens_tokens = True
    #: Return values that a person or a job needs intact; they are also written to a file (id_file.py).
    recorded: ClassVar[tuple[str, ...]] = ()
    #: The options that are paths on the controller. The entry file receives them as absolute paths.
    path_options: ClassVar[tuple[str, ...]] = ()

    #: An action that runs this one may have it call another function than that of its entry file.
    entry: Callable[[ControllerTask[Any, Any]], TaskResult] | None = None
    #: Whether a routine or an errand runs this action. That learns how far it came, and decides whether its host fails.
    is_called = False
    #: What the vault of this action shares with those of the others that the same task runs.
    vault_clients: TaskClients | None = None

    #: The options as the user gave them. The task itself keeps only a masked copy.
    _user_options: dict[str, Any]
    _vaults: Sequence[Any] = ()
    _host_vaults: HostVaults | None = None
    _sharing: shared_hsms.DeclaredSharing
    #: The names of the shared HSMs whose locks the task holds.
    _shared_hsms: frozenset[str] = frozenset()
    #: The host's keys on those HSMs.
    _shared_keys: frozenset[hsm_keys.SharedKey] = frozenset()
    #: What the host has changed in this task: ``changed``, ``results``, ``diff``. Empty if nothing.
    _host_changes: Mapping[str, Any] = MappingProxyType({})

    @staticmethod
    def process(task: ControllerTask[Any, Any]) -> TaskResult:
        """Do the module's work on the controller, and return the task's result.

        This default only runs the module once on the host, and returns its result.
        """
        return dict(task.send(None).raw)

    @classmethod
    def prepare_worker(cls) -> None:
        """Initialize OpenSSL, and import what earlier workers of this run had to import themselves."""
        worker_imports.initialize_tls()
        _imports.load()

    def run(self, tmp: Any = None, task_vars: dict[str, Any] | None = None) -> TaskResult:
        """Validate the options, open the vaults, run ``process``, and return the task's result or failure."""
        self._variables = task_vars or {}
        try:
            self._user_options = self._take_and_mask_options(self._mask)
            self._require_plugin_members()
            super().run(tmp, task_vars)
            with playbook_names.use(apply_calls.is_task_of_apply(self._variables)):
                return self._run_and_note_failure()
        except AnsibleNotKnown as error:
            return Failure.of_error(error).build_result()
        except Exception as error:
            if self.is_called or str(error):  # Ansible reports an exception only by its text
                raise
            raise AnsibleError(
                f"Internal error {type(error).__name__}: please report it, with the output of -vvv"
            ) from error

    def _run_and_note_failure(self) -> TaskResult:
        with self._share_host_process(), self._share_vault_waits():
            result = self._run_with_messages()
        if result.get("failed") and not (self.is_called or self._hides_result or self._ignores_failure):
            is_for_all = self._runs_once and self._is_in_lockstep()
            host = failure_notes.ALL_HOSTS if is_for_all else str(self._variables.get("inventory_hostname"))
            failure_notes.add(self._variables, host, result)
        if isinstance(result.get("msg"), str) and not self.is_called:
            result["msg"] = remedies.break_lines(result["msg"])
        return result

    def _run_with_messages(self) -> TaskResult:
        """Run the task, and publish what it has reported."""
        host = str(self._variables.get("inventory_hostname"))
        with task_messages.collect(self._templar, self._variables) as reported:
            try:
                result = self._run_and_catch_errors()
            except Exception:  # a host that becomes unreachable still has its messages
                self._display_warnings(task_messages.publish({}, reported, host, self._hides_result))
                raise
        if self._host_vaults is not None:
            is_selected = SELECTOR in self._variables
            result = vault_remedies.redirect_with_messages(result, reported, self._host_vaults, is_selected)
        if not self._is_check_mode:  # what a predicting call has assumed does not matter: the real call checks it
            reported = [message for message in reported if message.id != predictions.MISSING_PREREQUISITE]
        result = task_messages.publish(result, reported, host, self._hides_result)
        if not self.is_called:  # otherwise the calling task has them in its result
            self._display_warnings(result)
        return result

    def _display_warnings(self, result: TaskResult) -> None:
        """Display them at once: Ansible hides those of a task that is ok with ``display_ok_hosts=false``."""
        for warning in result.get("warnings") or ():
            self._warn(warning)

    def _share_vault_waits(self) -> contextlib.AbstractContextManager[None]:
        """Return a context in which the task's hosts wait together for a vault server that is down."""
        if self.is_called:  # the calling task has entered it
            return contextlib.nullcontext()
        return outages.enter(vault_waits.identify_task(self._find_task_origin(), self._variables))

    def _run_and_catch_errors(self) -> TaskResult:
        try:
            with contextlib.ExitStack() as resources:
                resources.callback(_imports.report)
                resources.enter_context(scheduled_run.enter(self._variables))
                require_evaluated(self._user_options)
                self._inherit_options()
                stray_secrets.report()
                require_libraries()
                if self._requires_connection:
                    self._require_pipelining()
                    if not (self.is_called or self._runs_once):
                        misspelt_variables.require_no_refusal(self._variables)
                self._lock_shared_hsms(resources)
                run_entry = self.entry or self._run_entry_file
                return self._finish(run_entry(self._build_controller_task(resources)))
        except HostFailed as error:
            result = self._finish(self._add_failure_context(error.result))
            if self.is_called:
                result[IS_COMPLETE] = isinstance(error, KeysFailed)
            return result
        except KeyopsError as error:
            return self._finish(self._add_failure_context(Failure.of_error(error).build_result()))
        except MemoryError:
            failure = {"failed": True, "msg": explain_lack_of_memory("the controller"), "error_class": "HostError"}
            return self._finish(self._add_failure_context(failure))
        except AnsibleConnectionFailure as error:
            # A playbook cannot rescue an unreachable host, and Ansible ends the run if that host is its whole batch.
            if not self._variables.get(batch_sizes.IN_BATCHES) or self._ignores_unreachable:
                raise
            return self._finish(self._add_failure_context(self._describe_unreachable(error)))

    def _lock_shared_hsms(self, locks: contextlib.ExitStack) -> None:
        """Wait until no other task uses the shared HSMs that this one may use; ``locks`` releases them."""
        self._sharing = shared_hsms.DeclaredSharing(self._templar, self._variables)
        if self.opens_tokens:
            self._shared_keys = frozenset(self._sharing.list_keys(self._get_target_host(), self._user_options))
            self._shared_hsms = frozenset(key.hsm for key in self._shared_keys)
            locks.enter_context(shared_hsms.hold(self._shared_hsms, self._is_check_mode))

    def _is_delegated_outside_inventory(self) -> bool:
        """Return whether the module runs on a host whose connection settings and other variables this run lacks."""
        host = self._delegated_host
        if host is None or named_hosts.is_controller(host):
            return False
        return host not in self._variables.get("groups", {}).get("all", ())

    def _describe_unreachable(self, error: AnsibleConnectionFailure) -> TaskResult:
        """Return the failed result for a host that does not answer."""
        reach = remedies.offer("the host is unreachable", "reach_host", host=self._get_target_host())
        return Failure(f"{reach.text}: {error}", "HostError", remedies=reach.steps).build_result()

    def _run_entry_file(self, task: ControllerTask[Any, Any]) -> TaskResult:
        """Run the module's controller-side code, ``process``. An action that needs play variables overrides this."""
        return self.process(task)

    def _may_create_vault(self) -> bool:
        """Return whether this task may create a missing vault. Override this if that depends on the options."""
        return self.may_make_vault

    def _add_failure_context(self, failure: TaskResult) -> TaskResult:
        """Add the changes that the host had already made to a failed result, and report mistyped variables.

        A mistyped variable leaves a setting missing, which may have caused the failure.
        """
        failure = {**self._host_changes, **failure}
        if self._host_changes:
            failure["changed"] = True
        if "error_class" in failure:  # Ansible's headline would be the host's message, without what was added to it
            failure.pop("exception", None)
        if "msg" in failure:
            failure["msg"] = blank_variables.explain(str(failure["msg"]), self._variables)
        messages.report(*misspelt_variables.find(self._variables))
        return failure

    def _mask(self, options: dict[str, Any]) -> dict[str, Any]:
        """Return a copy of the options without secrets."""
        return masking.mask(self.argument_spec, options)

    def _build_controller_task(self, open_vaults: contextlib.ExitStack) -> ControllerTask[Any, Any]:
        """Validate the options, open the vaults, and return the input for the module's controller-side code.

        The vaults are registered with ``open_vaults``, which closes them.
        """
        self._user_options, unencrypted_keys = empty_passphrases.remove_intended(
            self._user_options, self._templar, self._variables
        )
        params = self._validate_options()
        typed_values.refuse_numeric_owner(params.get("key_owner"), self._variables)
        vault_options = {name: params.pop(name, None) for name in option_specs.list_vault_options(self.argument_spec)}
        signing_key = _load_log_signing_key(vault_options)
        host = self._get_target_host()
        inventory = _list_inventory_arguments(self._variables)
        self._host_vaults = HostVaults(self._templar, self._variables, vault_options.get("vault"))

        def call(step: str | None, relay: object = None, predicting: bool = False, **changed: object) -> AnyHostReply:
            """Run the task's module on the host and return its reply; ``step`` selects a part of its work.

            ``relay`` is the input for that part, ``predicting`` forces check mode, and ``changed`` overrides task
            options.
            """
            with self._check_mode(predicting):
                return self._call_host({**params, **changed, "policy": None}, step, relay)

        guard = None
        if self.vault_guard and vault_options["vault"]:
            guard = self.vault_guard(call, host, inventory, params)
            if self.is_called:
                guard.include(unreadable_lists.list_keys_in_same_vault(self._templar, self._variables))
        new_path = None
        if self._may_create_vault():
            new_path = find_path_to_create(vault_options.get("vault") or {})
        if guard and new_path:
            guard.require_no_receipts(new_path)
        vaults = {name: self._open_named_vault(open_vaults, name, options) for name, options in vault_options.items()}

        def is_authentic(event: bytes) -> bool:
            scope = VariableScope(self._templar, self._variables)
            return log_signers.is_authentic(scope, signing_key, event)

        for vault in vaults.values():
            if isinstance(vault, Vault):
                vault.evidence.is_authentic = is_authentic
        if guard and not new_path:
            guard.watch(vaults["vault"])

        issuers = DeclaredIssuers(self._templar, self._variables)
        return ControllerTask(
            params=params,
            vault=vaults.get("vault"),
            check_mode=self._is_check_mode,
            host=host,
            actor=f"{getpass.getuser()}@{socket.gethostname()}",
            send=guard.call if guard else call,
            log_signing_key=signing_key,
            vaults=vaults,
            policy=params.get("policy"),
            inventory=inventory,
            hosts=self._variables.get("groups", {}).get("all", ()),
            uses_other_vault=self._host_vaults.uses_other_vault,
            read_shared_keys=self._sharing.read,
            list_key_locations=self._sharing.list_locations,
            list_absent_keys=self._sharing.list_absent,
            list_unchecked_keys=self._sharing.list_unchecked,
            read_inventory_groups=self._read_inventory_groups,
            is_issuer=partial(issuers.is_issuer, host),
            has_fixed_crl_url=partial(issuers.has_fixed_crl_url, host),
            is_offline=issuers.is_offline,
            is_offline_host=issuers.is_offline_host,
            read_disk_credential=lambda device: DiskVariable(self._templar, self._variables).read_credential(device),
            find_chain_files=partial(self._find_chain_files, host),
            list_declared_keys=self._list_declared_keys,
            unencrypted_keys=unencrypted_keys,
            read_default_issuer=self._read_default_issuer,
            read_trusted_roots=cache(self._read_trusted_roots),
            find_unknown_variables=partial(misspelt_variables.find, self._variables),
            explain_unreadable_lists=cache(self._explain_unreadable_lists),
            transport=self._transport,
            show=self._show,
            playbook_dir=str(self._variables.get("playbook_dir", "")),
            lockstep=self._is_in_lockstep(),
        )

    def _read_inventory_groups(self, is_required: bool) -> list[Mapping[str, Any]]:
        # Not at the top: it loads the code for agents' certificates, and few runs remove a key.
        from . import inventory_groups

        return inventory_groups.read(self._templar, self._variables, is_required)

    def _find_chain_files(self, host: str) -> ChainFiles:
        # Not at the top: the schema of keyops_keys is slow to load, and only a recovery needs it here.
        from . import chain_files

        return chain_files.find(self._templar, self._variables, host)

    def _list_declared_keys(self, options: Collection[str]) -> list[Declaration]:
        # Not at the top, for the same reason.
        from . import role_keys

        return role_keys.list_items(self._templar, self._variables, options)

    def _read_trusted_roots(self) -> object:
        """Return the value of ``keyops_trusted_roots``, or raise OptionError if it is a fact or cannot be evaluated."""
        name = "keyops_trusted_roots"
        omitted_options.refuse_facts(["trusted_roots"], self._variables)
        return VariableScope(self._templar, self._variables).evaluate_fully(self._variables.get(name), name)

    def _read_default_issuer(self) -> object:
        return VariableScope(self._templar, self._variables).read("keyops_issuer")

    def _take_mistakes(self) -> None:
        """Move the failures that the filter _usable_keys has added to the option ``keys`` into ``_mistakes``."""
        items = self._user_options.get("keys")
        if variable_names.KEYS_OF_ROLE not in self._variables or not isinstance(items, list):
            return
        member = variable_names.ITEM_FAILURE
        failed = [item for item in items if isinstance(item, Mapping) and member in item]
        if failed:
            self._mistakes = {item["key"]: Failure.read(item[member]) for item in failed}
            self._user_options = {**self._user_options, "keys": [item for item in items if item not in failed]}

    def _explain_unreadable_lists(self) -> OptionError | None:
        """Return why the task may not know all keys of its role: for a list, or for an item with a mistake."""
        if variable_names.KEYS_OF_ROLE not in self._variables:  # the user's own task names its keys
            return None
        error = unreadable_lists.explain(self._templar, self._variables)
        if not self._mistakes:
            return error
        joined = Failure.join([*self._mistakes.values(), *([Failure.of_error(error)] if error else [])])
        return OptionError(joined.message, joined.remedy) if joined else None

    def _call_host(self, params: dict[str, Any], step: str | None, relay: object) -> AnyHostReply:
        """Run the module on the host, and return its reply after checking its digest for changes in transit.

        ``params`` are the module's options, ``step`` names the part of its work to run, and ``relay`` is the input for
        it.
        """
        module, spec = self._select_module(step)
        arguments = _select_host_options(spec, params)
        if step is not None:
            arguments["step"] = step
        if relay is not None:
            arguments["relay"] = json.dumps(relay)
        # If the run has other playbooks, one of them may create what this task needs.
        if self._is_check_mode and params.get("_standalone") and self._is_in_only_playbook():
            arguments["standalone"] = True
        if playbook_names.is_apply():
            arguments["_is_apply"] = True
        if messages.list_accepted():
            arguments["_accepted"] = json.dumps(messages.list_accepted())
        host = self._get_target_host()
        own_host = str(self._variables.get("inventory_hostname"))
        if self._uses_sudo and sudo_settings.claim_check(own_host, host, [arguments, relay]):
            arguments["_lists_sudo"] = True
        send = partial(self._send_arguments, module, arguments)
        used_hsms = silent_hsms.find_used(self._shared_keys, arguments, relay)
        try:
            with silent_hsms.watch(used_hsms, host, self._variables):
                result = run_logins.call(host, self._shared_keys, [arguments, relay], send)
        except AnsibleConnectionFailure as error:
            if not self.fails_if_unreachable:
                raise
            result = self._describe_unreachable(error)
        if listing := result.pop("sudo_listing", None):
            sudo_settings.report_input_log(listing, own_host, host)
        messages.report(*task_messages.read_from_host(result.pop("messages", [])))
        messages.report(*(messages.Message("warning-of-ansible", text) for text in result.pop("warnings", ())))
        if result.get("failed") or "digest" not in result:
            result.pop("results", None)
            host_remedies.restrict(result)
            if "msg" in result and self._is_delegated_outside_inventory():
                result["msg"] = f"{named_hosts.describe_absent(self._get_target_host())}. {result['msg']}"
            raise HostFailed({**result, "failed": True})
        answer = result.pop("relay", None)
        if not isinstance(result.get("results"), list):
            raise FormatError("the host's reply has no results; check the host's Python interpreter, and run again")
        if result.pop("digest") != compute_result_digest(result["results"], answer):
            raise DigestMismatch("the host's reply was altered in transit (digest mismatch) and was discarded")
        host_remedies.restrict([result, answer])
        if result.get("changed") and not self._is_check_mode:
            changes = {name: result[name] for name in ("changed", "results", "diff") if result.get(name)}
            self._host_changes = {**self._host_changes, **changes}
        return HostReply(bool(result.get("changed")), result["results"], answer, result)

    def _select_module(self, step: str | None) -> tuple[str, ArgumentSpec]:
        """Return the module that runs a step on the host, and the options that it receives."""
        return self._action_name, self.argument_spec

    def _send_arguments(self, module: str, arguments: dict[str, Any], logins: str | None) -> TaskResult:
        """Run the module with these arguments, and with the internal option ``logins`` if that is set."""
        if logins is not None:
            arguments = {**arguments, "logins": logins}
        return self.run_module(module, arguments, self._variables)

    def mask_module_options(self, options: dict[str, Any]) -> None:
        """Mask the secrets in a module's options in place, once Ansible has built the payload for the host."""
        own = {name: value for name, value in options.items() if name in self.argument_spec}
        options.update(masking.mask(self.argument_spec, own))
        if "relay" in options:  # the key of a post-quantum layer may be in it
            options["relay"] = masking.MASK
        if "logins" in options:  # with its keys, PINs could be guessed from the host's reply
            options["logins"] = masking.MASK

    def _validate_options(self) -> dict[str, Any]:
        """Return the task's validated options with their defaults, and report misleading values.

        Raises:
            OptionError: An option is invalid.
            PolicyError: The option ``policy`` comes from an empty YAML file.
        """
        params, advice = validation.read(self.argument_spec, self._user_options)
        messages.report(*advice)
        is_empty = self._user_options.get("policy", {}) in (None, "")
        if is_empty and self._uses_from_yaml("policy", self._variables):
            if not self.policy_only_warns:
                raise PolicyError("policy: the policy file is empty; restore it. For no policy, set policy: null")
            messages.report(advisory_policy.EMPTY_FILE)
            params["policy"] = None
        if params.get("_reads_policy") and advisory_policy.VARIABLE in self._variables:
            params["policy"] = advisory_policy.read(self._templar, self._variables)
        for name in self.path_options:
            if params[name]:
                params[name] = controller_paths.resolve(params[name])
        return params

    def _inherit_options(self) -> None:
        """Add the host's vault and policy to the options of a user's task that omits them."""
        module = self._action_name.rpartition(".")[2]
        omitted = self.argument_spec.keys() - self._user_options.keys()
        names = omitted_options.list_inherited(module, omitted, self._variables)
        if not names or self.is_called or omitted_options.is_own_task(self._task_file):
            return
        omitted_options.refuse_facts(names, self._variables)

        values = {}
        if "vault" in names:
            values["vault"] = omitted_options.read_vault(self._templar, self._variables, module)
        if "policy" in names and self.policy_only_warns:
            values["policy"] = advisory_policy.read(self._templar, self._variables)
        elif "policy" in names:
            values["policy"] = omitted_options.read_policy(self._templar, self._variables)
        self._user_options = self._user_options | {name: value for name, value in values.items() if value is not None}

    def _gather_names(self, declared: Sequence[Declaration]) -> dict[str, unknown_names.Names]:
        """Return, by key reference, the declared names that need the host's facts.

        The host is called only if there are any.
        """
        locations = [item.key for item in declared if item.has_unknown_names]
        if not locations:
            return {}
        if self._get_target_host() != self._variables.get("inventory_hostname"):
            raise OptionError("keyops_keys: a delegated task gathers no facts for names; gather them in the play")
        facts = self.gather_facts(fact_names.SUBSETS, self._variables)
        readable = unreadable_lists.separate_for_task(self._variables).variables
        lists = key_lists.select(readable)
        names = fact_names.resolve(self._templar, lists.variables, facts)
        return {location: names[location] for location in locations if location in names}

    def _open_named_vault(self, open_vaults: contextlib.ExitStack, name: str, options: dict[str, Any] | None) -> Any:
        """Open the vault that one option names, and register it with ``open_vaults``. Return None if it is not set."""
        mistaken_secrets.check_header_secret(f"{name}.token", (options or {}).get("token"))
        with rename_option_in_errors(name):
            vault = self._open_vault(name, options)
        if vault is not None:
            open_vaults.callback(vault.close)
            self._vaults = [*self._vaults, vault]
        if isinstance(vault, Vault) and options:
            if name != "source":  # a migration from there is the remedy
                report_network_storage(options)
            expected_heads.watch(self._templar, self._variables, options, vault)
            open_vaults.callback(run_heads.note, vault)
        return vault

    def _open_vault(self, name: str, options: dict[str, Any] | None) -> Any:
        """Open the vault that ``options`` describes, or return None if it is optional and not set.

        Check mode and the action's class attributes determine whether it is read-only, and whether it may be missing.
        """
        if options is None:
            if self.vault_required:
                raise OptionError(MISSING_VAULT)
            return None
        # The playbook creates only keyops_vault, and not the source of a migration, for example.
        command = format_command(_list_inventory_arguments(self._variables), "vault") if name == "vault" else ""
        if self.reports_missing_vault and not options.get("create"):
            options = {**options, "create": True}
            missing_path = find_path_to_create(options)
            if missing_path:
                messages.report(describe_missing(missing_path, command))
        check_mode = self._is_check_mode
        make = self._may_create_vault() or (self.presumes_vault and check_mode)
        is_read_only = check_mode or self.only_reads_vault
        allow_missing = self.accepts_missing_vault and not make
        try:
            return open_vault(options, is_read_only, make, allow_missing, command, self.vault_clients)
        except VaultError:
            if is_read_only or not self.accepts_read_only_vault or options.get("url"):  # a server refuses only writes
                raise
            return open_vault(options, True, make, allow_missing, command, self.vault_clients)

    def _record_ids(self, result: TaskResult) -> TaskResult:
        """Append the IDs that the task returns to a file on the controller, because Ansible may mask them in output.

        The class attribute ``recorded`` names these return values. The result is returned with the file's path added.
        """
        values = {name: result[name] for name in self.recorded if result.get(name) is not None}
        module = self._action_name.rpartition(".")[2]
        host = str(self._variables.get("inventory_hostname"))
        path = id_file.record(module, host, values, self._is_check_mode)
        return {**result, "id_file": path} if path else result

    def _finish(self, result: TaskResult) -> TaskResult:
        """Return the task's result for the user, without secrets or internal data."""
        if self.recorded:
            result = self._record_ids(result)
        internal = {"relay", "digest"}.difference(self.recorded)
        result = {name: value for name, value in result.items() if name not in internal}
        result["invocation"] = {"module_args": self._mask(self._user_options)}

        for vault in self._vaults:
            messages.report(*vault.list_messages())
        return result


def _list_inventory_arguments(variables: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the values of ``-i`` for printed commands; none if the working directory's ansible.cfg has them.

    A command from a CI job's log then works in every clone of the repository.
    """
    sources = tuple(map(str, variables.get("ansible_inventory_sources") or ()))
    is_configured = "ANSIBLE_INVENTORY" not in os.environ and sources == tuple(C.DEFAULT_HOST_LIST)
    if is_configured and os.path.isfile("ansible.cfg") and "ANSIBLE_CONFIG" not in os.environ:
        return ()
    return sources


def _load_log_signing_key(vaults: Mapping[str, dict[str, Any] | None]) -> Any:
    """Load the private key that signs log events, from the first vault whose options name one; or return None."""
    for name, options in vaults.items():
        path = (options or {}).get("log_signing_key")
        if options and path:
            return read_private_key(path, options.get("log_signing_key_passphrase"), f"{name}.log_signing_key")
    return None


def _select_host_options(spec: ArgumentSpec, options: dict[str, Any]) -> dict[str, Any]:
    """Return the options to send to a host, without unset ones and ``no_log`` dictionaries such as an issuer."""

    def select_suboptions(option: ArgumentSpec, value: Any) -> Any:
        """Return an option's value without the suboptions that are unset or must not be sent to a host."""
        if "options" not in option:
            return value
        if isinstance(value, dict):
            return _select_host_options(option["options"], value)
        return [_select_host_options(option["options"], item) for item in value]

    selected = {}
    for name, option in spec.items():
        is_secret_dictionary = option.get("no_log") and option.get("type") == "dict"
        if options.get(name) is not None and not is_secret_dictionary:
            selected[name] = select_suboptions(option, options[name])
    return selected
