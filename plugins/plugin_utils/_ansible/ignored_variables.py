# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn if a user's task changes a key without the policy or the vault that its host has.

A module takes both only from its options. The variables are not evaluated, because the task may lack their secrets.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path

from . import guards

_COLLECTION = Path(__file__).parents[3]
#: The checks that change no key. A change of a recovery group also reads each host's policy itself.
_WITHOUT_KEY_CHANGE = (guards.GROUP_CHANGE, guards.REQUEST)
#: By option, what a task without it leaves out.
_CONSEQUENCES = {
    "policy": "no rule of the policy is checked",
    "vault": "it neither notices a lost or banned key, nor records anything in the vault",
}


def changes_keys(declared: guards.Guards) -> bool:
    """Return whether an action creates or changes a key, or its CSR, certificate or archive."""
    checks = [entry for entry in declared.policy if isinstance(entry, guards.PolicyCheck)]
    return any(check not in _WITHOUT_KEY_CHANGE for check in checks)


def is_own_task(task_file: str) -> bool:
    """Return whether a task is in this collection's roles or playbooks, which omit an option only on purpose."""
    if not task_file:
        return False
    path = Path(task_file).resolve()
    return any(path.is_relative_to((_COLLECTION / directory).resolve()) for directory in ("roles", "playbooks"))


def list_warnings(module: str, omitted: Collection[str], variables: Mapping[str, object]) -> list[str]:
    """Return a warning for each of the host's variables whose option is among those that the task has omitted."""
    warnings = []
    for option, consequence in _CONSEQUENCES.items():
        variable = f"keyops_{option}"
        if option in omitted and variables.get(variable):
            warnings.append(
                f"{module} ignores {variable}, because the task has no option {option}: {consequence}. Set the option "
                f"in the task, or in module_defaults for group/keyops.lifecycle.{option}. If that is intended, set "
                f"{option}: null"
            )
    return warnings
