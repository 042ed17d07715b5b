# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The one thin layer between Ansible and the flows on a host: builds AnsibleModule, calls one flow, maps the result.

Invariants:

- A flow's result holds no secret, so nothing in it is masked: Ansible's own masking replaces every substring that
  equals a secret argument and so destroys key IDs and base64. ``invocation`` is masked here, by whole values.
- What the module writes to the host's system log is masked in the same way. Ansible's masking misses passphrases with
  quotes or backslashes there, and shows short ones by the holes they leave.
- What is returned carries a digest, which the action verifies: if anything on the way rewrites it, it is refused.
- A ``KeyopsError`` becomes one sentence and its class. Anything else is a defect: its class and place are reported,
  never its message or its variables, which could hold material.
- The process leaves no core dump.
"""

from __future__ import annotations

import atexit
import gc
import json
import resource
import traceback
from typing import Any, Callable

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.keyops.lifecycle.plugins.module_utils import (
    _masking,
    _options,
    _predictions,
    _supported,
    _vault_match,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, require_libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec, TaskResult


class _Module(AnsibleModule):
    """An Ansible module that logs its invocation as it returns it: without secrets."""

    params: dict[str, Any]

    def _log_invocation(self) -> None:
        self.no_log_values.clear()
        params = self.params
        self.params = _mask_invocation(self.argument_spec, self.params)
        try:
            super()._log_invocation()
        finally:
            self.params = params


def run_module(argument_spec: ArgumentSpec, flow: Callable[[HostTask[Any]], AnyFlowResult], **kwargs: object) -> None:
    """Run one flow as an Ansible module and exit.

    Args:
        argument_spec: of the module; ``step`` and ``relay`` are added here.
        flow: the process on this host.
        kwargs: further arguments of AnsibleModule (``mutually_exclusive`` and the like).
    """
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    atexit.register(gc.freeze)  # skip garbage collection at exit
    spec = {**argument_spec, **_options.STEP}
    module = _Module(argument_spec=spec, supports_check_mode=True, **kwargs)
    # From here on only this file builds the result, without secrets: see above.
    module.no_log_values.clear()
    if module.check_mode:
        _predictions.begin()

    invocation = {"module_args": _mask_invocation(spec, module.params)}
    relay = json.loads(module.params["relay"]) if module.params["relay"] else None
    task = HostTask(module.params, module.check_mode, module.params["step"], relay)
    outcome = run_flow(flow, task)
    if isinstance(outcome, dict):
        return module.fail_json(invocation=invocation, **outcome)

    warnings = _supported.list_remarks("a host", _supported.HOSTS)
    warnings.extend(outcome.warnings)
    warnings.extend(_predictions.make_warnings())
    for warning in warnings:
        module.warn(warning)
    return module.exit_json(invocation=invocation, **_make_returned(module, outcome))


def controller_only(argument_spec: ArgumentSpec) -> None:
    """Be a module whose action plugin does all the work: where it gets as far as a host, it fails and says why."""
    module = AnsibleModule(argument_spec=argument_spec, supports_check_mode=True)
    module.fail_json(
        msg="This module runs only on the controller, and its action plugin was not found there. Install the "
        "complete collection keyops.lifecycle, and call the module from a playbook by its fully qualified name.",
        error_class="OptionError",
    )


def digest_of(results: object, relay: object) -> str:
    """The digest that goes with what a host returns."""
    return canonical.hash_bytes(json.dumps([results, relay], sort_keys=True).encode())


def run_flow(flow: Callable[[HostTask[Any]], AnyFlowResult], task: HostTask[Any]) -> AnyFlowResult | dict[str, Any]:
    """The flow's result, or ``msg`` and ``error_class`` of its failure."""
    try:
        require_libraries()
        return _vault_match.run_guarded(flow, task)
    except KeyopsError as error:
        return {"msg": str(error), "error_class": type(error).__name__}
    except Exception as error:  # noqa: BLE001 - a defect: report its line, since its message may contain secrets
        if isinstance(error, OSError) and error.errno:  # an errno and a path are not secret
            path = error.filename if isinstance(error.filename, str) else "a file of this task"
            return {"msg": str(explain_error(error, path)), "error_class": "FileError"}

        frame = traceback.extract_tb(error.__traceback__)[-1]
        line = f"{frame.filename.rsplit('/', 1)[-1]}:{frame.lineno}"
        message = (
            f"Internal error {type(error).__name__} at {line}. This is a defect of keyops.lifecycle: please report it."
        )
        return {"msg": message, "error_class": "InternalError"}


def _make_returned(module: AnsibleModule, outcome: AnyFlowResult) -> TaskResult:
    returned = {**outcome.extra, "changed": outcome.changed, "results": outcome.results}
    if outcome.diff and module._diff:
        returned["diff"] = outcome.diff
    returned["relay"] = outcome.relay
    returned["digest"] = digest_of(outcome.results, outcome.relay)
    return returned


def _mask_invocation(spec: ArgumentSpec, params: dict[str, Any]) -> dict[str, Any]:
    masked = _masking.mask(spec, params)
    return {name: value for name, value in masked.items() if name not in _options.STEP}
