# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rows of the tables in docs/reference/policy.md, from the guards that the actions declare."""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards

_PACKAGE = "ansible_collections.keyops.lifecycle.plugins.action"
_ACTIONS = Path(__file__).resolve().parents[3] / "plugins/action"


def list_checks() -> Iterator[list[str]]:
    """Yield each check's subject, modules, rules, effect and exceptions."""
    for check, modules in _list_declared(guards.PolicyCheck):
        rules = ", ".join(f"`{rule}`" for rule in check.rules)
        yield [check.subject, modules, rules, "refused" if check.refuses else "a warning", check.exceptions]


def list_exemptions() -> Iterator[list[str]]:
    """Yield each exemption's subject, modules and reason."""
    for exemption, modules in _list_declared(guards.PolicyExemption):
        yield [exemption.subject, modules, exemption.reason]


def _list_declared(kind: type) -> list[tuple]:
    """Return the declarations of one kind in the order of guards.py, each with the modules that have it."""
    modules = {guard: [] for guard in vars(guards).values() if isinstance(guard, kind)}
    for path in sorted(_ACTIONS.glob("*.py")):
        action = importlib.import_module(
            f"ansible_collections.keyops.lifecycle.plugins.action.{path.stem}"
        ).ActionModule
        for guard in action.declared_guards.policy:
            if isinstance(guard, kind):
                modules[guard].append(f"`{path.stem}`")
    return [(guard, ", ".join(names)) for guard, names in modules.items()]
