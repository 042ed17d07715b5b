# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Withhold a role's secret if its file is missing, or is in the installed collection.

In the collection's playbooks, a relative path in a lookup starts at their own directory. The lookup ``file`` then fails
for all keys of the host, and ``password`` invents another secret. So such a secret is replaced with a placeholder
before Ansible evaluates it (withheld_secrets.py). Any other secret stays as it was written.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from ...module_utils._base import withheld_secrets
from ...module_utils._base.formats.names import escape_controls
from . import written_values
from .lookup_trials import FILE_LOOKUPS, Trial
from .role_lists import RoleList

_REMEDY = "Give the lookup the absolute path of the file that the role's own play uses"


class Rewriter:
    """Replaces the secret options in unevaluated values, and in the variables from which those are built."""

    def __init__(self, variables: Mapping[str, Any], replace_secret: Callable[[object], object]) -> None:
        """Prepare to put ``replace_secret(value)`` in place of each secret."""
        self._original = variables
        self._replace_secret = replace_secret
        self._rewritten: dict[str, object] = {}

    @property
    def variables(self) -> dict[str, Any]:
        """All variables, with the replacements so far."""
        return {**self._original, **self._rewritten}

    def visit(self, name: str) -> None:
        """Replace the secrets in a variable."""
        if name in self._original and name not in self._rewritten and written_values.is_searched(name):
            self._rewritten[name] = self._original[name]  # variables may name each other
            self._rewritten[name] = self.rewrite(self._original[name])

    def rewrite(self, value: object) -> object:
        """Return a value with its secrets replaced."""
        if isinstance(value, Mapping):
            return {
                option: self._replace_secret(member) if written_values.is_secret(option) else self.rewrite(member)
                for option, member in value.items()
            }
        if isinstance(value, list):
            return [self.rewrite(member) for member in value]
        return self._rewrite_scalar(value)

    def _rewrite_scalar(self, value: object) -> object:
        for name in written_values.trace(value, {}).names:
            self.visit(name)
        return value


class _Guard(Rewriter):
    """Withholds secrets, also where an expression sets them, as in ``combine({'passphrase': secret})``."""

    def __init__(self, templar: Any, variables: Mapping[str, Any]) -> None:
        super().__init__(variables, lambda secret: check(templar, secret, variables))
        self._templar = templar

    def _rewrite_scalar(self, value: object) -> object:
        if isinstance(value, str) and any(map(written_values.is_secret, re.findall(r"\w+", value))):
            checked = check(self._templar, value, self._original)
            if isinstance(checked, (Mapping, list)):
                return checked
        return super()._rewrite_scalar(value)


def protect(
    templar: Any, variables: Mapping[str, Any], roles: Mapping[str, RoleList]
) -> tuple[Mapping[str, Any], Mapping[str, RoleList]]:
    """Return a host's variables, and the roles of its lines, with placeholders for the secrets that are withheld."""
    sources = [[variables.get(line), role.item_defaults] for line, role in roles.items()]
    if not written_values.trace(sources, variables).lookups & FILE_LOOKUPS:
        return variables, roles
    guard = _Guard(templar, variables)
    protected = {}
    for line, role in roles.items():
        guard.visit(line)
        defaults = {option: guard.rewrite(value) for option, value in role.item_defaults.items()}
        protected[line] = replace(role, item_defaults=defaults)
    return guard.variables, protected


def check(templar: Any, secret: object, variables: Mapping[str, Any], directory: str | None = None) -> object:
    """Return what Ansible may evaluate for a secret: the secret as it was written, its value, or a placeholder.

    Args:
        directory: The playbook's directory, if it is not that of this run.
    """
    if not written_values.trace(secret, variables).lookups & FILE_LOOKUPS:
        return secret
    trial = Trial(templar, variables, directory, reads_passwords=False)
    trial.evaluate(secret)
    if trial.refused:
        return _withhold(_describe_collection_file(trial.refused[0]))
    if trial.has_failed and trial.missing:
        return _withhold(f"a lookup does not find {trial.missing[-1]}, the file with its secret")
    if not trial.diverted:
        return secret

    # The result may not depend on the invented password: Jinja also runs the lookup in ``given | default(lookup())``.
    placeholder = _withhold(_describe_collection_file(trial.diverted[0]))
    first, second = (Trial(templar, variables, directory).evaluate(secret) for _attempt in range(2))
    return _keep_equal_parts(first, second, placeholder) if first else placeholder


def _keep_equal_parts(first: object, second: object, placeholder: str) -> object:
    if isinstance(first, Mapping) and isinstance(second, Mapping):
        return {name: _keep_equal_parts(member, second.get(name), placeholder) for name, member in first.items()}
    if isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        return [_keep_equal_parts(one, other, placeholder) for one, other in zip(first, second, strict=True)]
    return first if first == second else placeholder


def _describe_collection_file(path: str) -> str:
    return f"a lookup would take its secret from {path}, which is in the installed collection"


def _withhold(cause: str) -> str:
    return withheld_secrets.build(escape_controls(f"{cause}. {_REMEDY}"))
