# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The thin layer between Ansible and a flow (a module's host side): build AnsibleModule, run the flow, map the result.

Invariants:

- A flow's result contains no secret, and is returned intact. Ansible registers the ``no_log`` options as secrets when
  it validates them, and masks them only in what it displays or logs.
- ``invocation`` and the entry in the host's system log are masked here, by whole values. Ansible alone would log the
  relay, and a key or PIN that was pasted into another option.
- The result carries a digest, which the action verifies, so a result that was rewritten in transit is refused.
- A ``KeyopsError`` is reported with its message and class. Any other exception is a defect: its class and source line
  are reported, but never its message or variables, which could contain key material.
- The process leaves no core dump.
- A missing private name of Ansible never means less masking (plugin_utils/_ansible/private_names.py).
"""

from __future__ import annotations

import atexit
import gc
import json
import resource
import traceback
from typing import Any, Callable

from ansible.module_utils.basic import AnsibleModule

from . import _vault_match
from ._base import (
    call_memory,
    fips,
    masking,
    messages,
    option_specs,
    playbook_names,
    predictions,
    rejected_pins,
    remedies,
    sudo_listing,
    supported,
)
from ._base.errors import AlgorithmUnavailable, KeyopsError, explain_lack_of_memory, require_libraries
from ._base.formats import canonical
from ._base.formats.names import escape_bytes
from ._base.fs import selinux_labels
from ._base.fs.safe_directories import explain_error
from ._base.host_task import AnyFlowResult, HostTask
from ._base.messages import Message
from ._base.remedies import Remedy
from ._protocol.common import ArgumentSpec, TaskResult

_REMEDY = "install a supported release (docs/reference/supported.md), or update keyops.lifecycle"
_NO_LOG_ENTRY = (
    "this ansible-core release lacks _log_invocation, which keyops.lifecycle uses to write a module's masked options "
    "to the system log. The run continues without that"
)


class _Module(AnsibleModule):
    """An Ansible module that masks secrets in the system log as it does in its result."""

    params: dict[str, Any]

    def log(self, *args: Any, **kwargs: Any) -> None:
        """Write to the system log, unless Ansible would bypass the masking in ``_log_invocation``."""
        if _can_mask_log():
            super().log(*args, **kwargs)

    def _log_invocation(self) -> None:
        """Write the module's options to the system log, with secrets masked as whole values."""
        params = self.params
        self.params = _mask_invocation(self.argument_spec, self.params)
        try:
            super()._log_invocation()
        finally:
            self.params = params

    def find_selinux_type(self, path: str, file_type: int) -> str | None:
        """Return the type that the SELinux policy gives a path, or None if it has no rule for it."""
        _user, _role, selinux_type, *_level = self.selinux_default_context(path, file_type)
        return selinux_type


def run_module(argument_spec: ArgumentSpec, flow: Callable[[HostTask[Any]], AnyFlowResult], **kwargs: object) -> None:
    """Run ``flow``, a module's host-side logic, as an Ansible module, and exit.

    Args:
        argument_spec: The module's options; ``step`` (the operation to run) and ``relay`` (its input) are added.
        kwargs: Further arguments of AnsibleModule, such as ``mutually_exclusive``.
    """
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    atexit.register(gc.freeze)  # skip garbage collection at exit; _importing.py has the measurement
    spec = {**argument_spec, **option_specs.STEP}
    module = _Module(argument_spec=spec, supports_check_mode=True, **kwargs)
    invocation = {"module_args": _mask_invocation(spec, module.params)}
    standalone = bool(module.params["standalone"])
    if module.check_mode and not standalone:
        predictions.enter_check_mode()

    relay = json.loads(module.params["relay"]) if module.params["relay"] else None
    task = HostTask(module.params, module.check_mode, module.params["step"], relay, standalone)
    find_type = module.find_selinux_type if module.selinux_enabled() else None
    with (
        rejected_pins.remembered(json.loads(module.params["logins"] or "[]")) as verdicts,
        playbook_names.use(bool(module.params["_is_apply"])),
        messages.collect(json.loads(module.params["_accepted"] or "[]")) as collector,
        selinux_labels.use_policy(find_type),
    ):
        if not _can_mask_log():
            messages.report(Message("ansible-lacks-feature", _NO_LOG_ENTRY, Remedy(_REMEDY)))
        outcome = run_flow(flow, task)
        supported.report_untested()  # now the flow has loaded its libraries
    for_action: dict[str, object] = {}
    if verdicts:
        for_action["logins"] = list(verdicts.values())
    if module.params["_lists_sudo"]:
        for_action["sudo_listing"] = sudo_listing.read()
    if collector.reported:
        for_action["messages"] = _escape_file_names([message.dump() for message in collector.reported])
    if isinstance(outcome, dict):
        return module.fail_json(invocation=invocation, **for_action, **_escape_file_names(outcome))

    result = _build_module_result(module, outcome)
    return module.exit_json(invocation=invocation, **for_action, **result)


def fail_as_controller_only(argument_spec: ArgumentSpec) -> None:
    """Fail with an explanation, because a module that only its action plugin implements has reached a host."""
    module = AnsibleModule(argument_spec=argument_spec, supports_check_mode=True)
    module.fail_json(
        msg="This module runs only on the controller, and its action plugin was not found there. Install the "
        "complete collection keyops.lifecycle, and call the module from a playbook by its fully qualified name.",
        error_class="OptionError",
    )


def compute_result_digest(results: object, relay: object) -> str:
    """Hash a host's results and its data for the controller (``relay``), to detect alteration in transit."""
    return canonical.hash_bytes(json.dumps([results, relay], sort_keys=True).encode())


def _escape_file_names(value: Any) -> Any:
    """Escape the bytes that are not UTF-8 in all texts of a result. Ansible would reject the whole result for one."""
    if isinstance(value, str):
        return escape_bytes(value)
    if isinstance(value, dict):
        return {_escape_file_names(name): _escape_file_names(member) for name, member in value.items()}
    if isinstance(value, (list, tuple)):
        return [_escape_file_names(member) for member in value]
    return value


def run_flow(flow: Callable[[HostTask[Any]], AnyFlowResult], task: HostTask[Any]) -> AnyFlowResult | dict[str, Any]:
    """Return ``flow(task)``, a module's host-side logic; on an exception, return the arguments for ``fail_json``."""
    try:
        require_libraries()
        with call_memory.use():
            return _vault_match.run_guarded(flow, task)
    except KeyopsError as error:
        return _describe_failure(error)
    except MemoryError:
        return {"msg": explain_lack_of_memory("the host"), "error_class": "HostError"}
    except Exception as error:  # noqa: BLE001 - a defect: report its line, since its message may contain secrets
        if isinstance(error, OSError) and error.errno:  # an errno and a path are not secret
            path = error.filename if isinstance(error.filename, str) else "a file of this task"
            return {**_describe_failure(explain_error(error, path)), "error_class": "FileError"}

        frame = traceback.extract_tb(error.__traceback__)[-1]
        line = f"{frame.filename.rsplit('/', 1)[-1]}:{frame.lineno}"
        if fips.is_refusal(error):
            message = fips.explain(f"an algorithm of this task (at {line})", fips.OTHER_KEY)
            return {"msg": message, "error_class": AlgorithmUnavailable.__name__}
        message = (
            f"Internal error {type(error).__name__} at {line}. This is a defect of keyops.lifecycle: please report it."
        )
        return {"msg": message, "error_class": "InternalError"}


def _describe_failure(error: KeyopsError) -> TaskResult:
    failure: TaskResult = {"msg": str(error), "error_class": type(error).__name__}
    if error.failed_keys:
        failure["failed_keys"] = list(error.failed_keys)
    if error.remedy.steps:
        failure["remedies"] = remedies.list_steps([error.remedy])
    return failure


def _build_module_result(module: AnsibleModule, outcome: AnyFlowResult) -> TaskResult:
    """Return the values for ``exit_json``, with a digest that reveals alteration in transit."""
    returned = {**outcome.extra, "changed": outcome.changed, "results": outcome.results}
    if outcome.diff and getattr(module, "_diff", True):  # Ansible displays it only with --diff
        returned["diff"] = outcome.diff
    returned["relay"] = outcome.relay
    returned = _escape_file_names(returned)
    returned["digest"] = compute_result_digest(returned["results"], returned["relay"])
    return returned


def _can_mask_log() -> bool:
    return hasattr(AnsibleModule, "_log_invocation")


def _mask_invocation(spec: ArgumentSpec, params: dict[str, Any]) -> dict[str, Any]:
    """Return the module's options with secrets masked, and without those that only its action plugin sets."""
    masked = masking.mask(spec, params)
    return {name: value for name, value in masked.items() if name not in option_specs.STEP}
