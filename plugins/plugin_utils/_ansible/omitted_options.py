# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a user's task the vault and the policy of its host, if it omits these options.

- Of the vault's logins, only that of the module's duty is evaluated.
- An option that the task has, even as null, is left as it is, and its variable is not evaluated.
- A host's facts supply neither: the controller would send its credentials to a server that the host has chosen.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from ...module_utils._base.errors import OptionError, PolicyError
from . import advisory_policy, duty_logins, host_vaults, vault_selection
from .variable_scope import VariableScope

_COLLECTION = Path(__file__).parents[3]
_MODULES_BY_DUTY = {
    "archiver": (
        "applied_keys",
        "csr",
        "disk_keys",
        "hsm_token",
        "issuer_revocation",
        "key_archive",
        "key_certificate",
        "key_export",
        "key_import",
        "key_rotation",
        "key_rotation_info",
        "key_services",
        "private_key",
        "revoked_certificates",
        "signed_certificates",
        "vault_certificates",
        "vault_revocation",
    ),
    "restorer": ("data_recovery", "decision_request", "key_hold", "key_recovery", "lost_key_info", "recovery_request"),
    "auditor": (
        "archive_status",
        "fleet_audit",
        "key_adoption",
        "key_archive_info",
        "lifecycle_log_info",
        "private_key_info",
    ),
    "migrator": ("escrow_deposit", "host_retirement", "key_compromise", "recovery_agents", "vault_merge"),
    "destroyer": ("key_destruction",),
}
#: A module that is not listed takes a deposit, or the login of an agent or an administrator. No host has those.
DUTIES = {module: duty for duty, modules in _MODULES_BY_DUTY.items() for module in modules}
#: Without the option, it applies to each archived key the policy of that key's own host.
_READS_POLICIES = "recovery_agents"


def is_own_task(task_file: str) -> bool:
    """Return whether a task is in this collection's roles or playbooks, which omit an option only on purpose."""
    if not task_file:
        return False
    path = Path(task_file).resolve()
    return any(path.is_relative_to((_COLLECTION / directory).resolve()) for directory in ("roles", "playbooks"))


def list_inherited(module: str, omitted: Collection[str], variables: Mapping[str, Any]) -> list[str]:
    """Return those of a module's omitted options for which the host has a variable."""
    names: dict[str, tuple[str | None, ...]] = {}
    if module in DUTIES:
        separate = duty_logins.SEPARATE_VARIABLES.get(DUTIES[module])
        names["vault"] = (duty_logins.VARIABLE, host_vaults.SELECTOR, separate)
    if module != _READS_POLICIES and not module.startswith("_"):
        names["policy"] = (advisory_policy.VARIABLE,)
    return [option for option in names if option in omitted and any(name in variables for name in names[option])]


def refuse_facts(options: Collection[str], variables: Mapping[str, Any]) -> None:
    """Raise OptionError if the variable for one of these options is a fact of the host."""
    for option in options:
        if f"keyops_{option}" in (variables.get("ansible_facts") or {}):
            raise OptionError(
                f"keyops_{option}: it comes from the host's facts; set it only in the inventory, or give the task the "
                f"option {option}"
            )


def read_vault(templar: Any, variables: dict[str, Any], module: str) -> object:
    """Return the vault with the login that the playbooks give this module, or None."""
    duty = DUTIES[module]
    if duty_logins.SEPARATE_VARIABLES.get(duty) in variables and host_vaults.SELECTOR not in variables:
        return duty_logins.read_separate_vault(VariableScope(templar, variables), duty)
    return vault_selection.find(templar, variables, duty) or None


def read_policy(templar: Any, variables: Mapping[str, Any]) -> object:
    """Return ``keyops_policy``, or None if it is null.

    Raises:
        OptionError: The variable cannot be evaluated.
        PolicyError: It comes from an empty YAML file.
    """
    scope = VariableScope(templar, variables)
    written = variables[advisory_policy.VARIABLE]
    policy = scope.evaluate_fully(written, advisory_policy.VARIABLE)
    if policy not in (None, ""):
        return policy
    if _uses_from_yaml(scope, written, variables):
        raise PolicyError("keyops_policy: the policy file is empty; restore it. For no policy, remove the variable")
    return None


def _uses_from_yaml(scope: VariableScope, written: object, variables: Mapping[str, Any]) -> bool:
    """Return whether a template, or a variable that it uses, applies the filter that turns an empty file into null."""
    pending = [written]
    visited: set[str] = set()
    while pending:
        names = set(scope.list_identifiers(pending.pop())) - visited
        visited |= names
        pending += [variables[name] for name in names if isinstance(variables.get(name), str)]
    return "from_yaml" in visited
