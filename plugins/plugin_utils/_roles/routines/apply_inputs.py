# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the variables of the roles apply, provision and rotate into the inputs of their routine.

As templates in the task, they would cost each step more than a task of its own, because each worker compiles them anew.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypedDict, cast

from ....module_utils._base.errors import OptionError
from ..._ansible.role_variables import RoleVariables
from ..._certificates import issuers
from ..._items.exports import exported_keys
from ..._lifecycle.rotation.actions import SCOPES
from ..errands import calls
from ..errands.running import RESULTS

if TYPE_CHECKING:
    from ..._oversight.report.registered import ApplyResult

#: By option of applied_keys, its variable. Each role has a default for these.
_COMMON_OPTIONS = {
    "keys": "__keyops_keys",
    "disks": "__keyops_disks",
    "ahead": "keyops_rotate_ahead",
    "key_owner": "keyops_key_owner",
    "recovery_groups": "keyops_recovery_groups",
    "minimum_threshold": "keyops_minimum_threshold",
    "on_refusal": "keyops_on_refusal",
    "vouched_certificates": "keyops_vouched_certificates",
}
_RENEWAL_OPTIONS = {"only": "keyops_rotate_only", "key_ids": "keyops_rotate_key_ids"}
#: The options whose variables may be undefined.
_OPTIONAL_COMMON_OPTIONS = {"notify_tasks": "keyops_rotation_notify", "settling_time": "keyops_settling_time"}
_OPTIONAL_RENEWAL_OPTIONS = {"keep": "keyops_rotate_keep"}
#: The options whose variables may also be empty.
_TIMES = {"before": "keyops_rotate_before", "renew_before": "keyops_renew_before"}


class Inputs(TypedDict, total=False):
    """The role's variables, before the modules validate them."""

    options: calls.ApplyOptions
    tokens: list[Any]
    recovers: bool
    #: The play has batches, so the keys on shared HSMs are switched in a later play with all hosts.
    defers_shared_keys: bool
    #: In that later play, the host's result of its batch. Only the first step may use it.
    earlier_result: ApplyResult


def read(role: str, variables: RoleVariables) -> Inputs:
    """Return the inputs for a role, or raise OptionError if one of its variables cannot be evaluated."""
    scope = SCOPES[role]
    options = variables.read_all(_COMMON_OPTIONS) | variables.read_defined(_OPTIONAL_COMMON_OPTIONS)
    issuer = variables.read("keyops_issuer")
    issuers.check_default(issuer)
    if issuer:
        options["issuer"] = issuer
    if scope.renews:
        options |= variables.read_all(_RENEWAL_OPTIONS) | variables.read_defined(_OPTIONAL_RENEWAL_OPTIONS)
        options |= {option: time for option, time in variables.read_defined(_TIMES).items() if time}
    options |= _read_role_options(role, variables)

    inputs = Inputs(
        options=cast("calls.ApplyOptions", options),
        recovers=role == "apply" and variables.is_true("keyops_apply_recover"),
        defers_shared_keys=variables.is_true("__keyops_defers_shared_keys"),
    )
    if scope.provides:
        inputs["tokens"] = variables.read("keyops_tokens")
    if variables.is_true("__keyops_switches_shared_keys"):
        inputs["earlier_result"] = variables.get_result(RESULTS[role])
    return inputs


def _read_role_options(role: str, variables: RoleVariables) -> Mapping[str, Any]:
    """Return the options in which the roles differ."""
    if role == "rotate":
        return {"exports": _read_exports(variables), "compromised": variables.read("__keyops_stolen") or []}
    keeps_delivered = not variables.is_true("keyops_remove_delivered", default=True)
    if role == "provision":
        return {"exports": [] if keeps_delivered else _read_exports(variables)}
    return {"exports": _read_exports(variables), "keeps_delivered": keeps_delivered}


def _read_exports(variables: RoleVariables) -> list[dict[str, Any]]:
    exports = variables.read("keyops_exports") or []
    try:
        return exported_keys(exports)
    except KeyError, TypeError:
        raise OptionError("keyops_exports: each item needs dest, and keys with the option key") from None
