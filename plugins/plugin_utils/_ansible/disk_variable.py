# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_disks`` without its credentials, and the credential of one disk when a keyslot has to change.

An expression that builds the list, such as ``{{ common + own }}``, can only be evaluated as a whole. If that fails, it
is evaluated again without the credentials that fail in the variables that it names.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import OptionError
from .variable_scope import NOT_SEARCHED, VariableScope

VARIABLE = "keyops_disks"
#: The ``passphrase`` of an item whose credential, of either kind, is left to ``read_credential``.
UNEVALUATED = "(from keyops_disks)"

_CREDENTIALS = ("passphrase", "key_file")


class DiskVariable:
    """One host's list of disks, as it was written."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], name: str = VARIABLE) -> None:
        """Prepare to read the list ``name`` from unevaluated variables."""
        self._templar = templar
        self._variables = variables
        self._name = name
        self._scope = VariableScope(templar, variables)
        #: The templates of the credentials that fail, by the text that stands for each in an expression.
        self._withheld: dict[str, object] = {}

    def read(self) -> object:
        """Return the list for the option ``disks``, which validates it. Raise OptionError if it cannot be evaluated."""
        items = self._read_written()
        if not isinstance(items, list):
            return items
        return [self._evaluate_item(item) if isinstance(item, Mapping) else item for item in items]

    def read_without_credentials(self) -> list[dict[str, object]]:
        """Return the items without ``passphrase`` and ``key_file``, or raise OptionError."""
        return [self._evaluate_public(item) for item in self._list_written()]

    def read_credential(self, device: str) -> dict[str, object]:
        """Return whichever of ``passphrase`` and ``key_file`` a device's item has, or raise OptionError."""
        for item in self._list_written():
            if self._evaluate_public(item).get("device") == device:
                return self._scope.evaluate(self._get_credential(item), self._name)
        return {}

    def _evaluate_item(self, item: Mapping[str, object]) -> dict[str, object]:
        credential = self._get_credential(item)
        if not all(self._is_literal(value) for value in credential.values()):
            credential = {"passphrase": UNEVALUATED}
        return {**self._evaluate_public(item), **credential}

    def _evaluate_public(self, item: Mapping[str, object]) -> dict[str, object]:
        public = {option: item[option] for option in item if option not in _CREDENTIALS}
        return self._scope.evaluate(public, self._name)

    def _get_credential(self, item: Mapping[str, object]) -> dict[str, object]:
        credential = {option: item[option] for option in _CREDENTIALS if option in item}
        for option, value in credential.items():
            if isinstance(value, str):
                credential[option] = self._withheld.get(value, value)
        return credential

    def _is_literal(self, value: object) -> bool:
        """Return whether a value needs neither evaluation nor the password of Ansible Vault."""
        if isinstance(value, str):
            return not self._scope.is_template(value)
        return value is None or isinstance(value, (int, float))

    def _list_written(self) -> list[Mapping[str, object]]:
        items = self._read_written()
        if not isinstance(items, list) or not all(isinstance(item, Mapping) for item in items):
            raise OptionError(f"{self._name}: it must be a list of dictionaries")
        return items

    def _read_written(self) -> object:
        try:
            return self._scope.read_list(self._name)
        except OptionError:
            rewritten: dict[str, object] = {}
            self._visit(self._name, rewritten)
            return VariableScope(self._templar, {**self._variables, **rewritten}).read_list(self._name)

    def _visit(self, name: str, rewritten: dict[str, object]) -> None:
        """Add a variable, and those that it names, to ``rewritten`` without the credentials that fail."""
        if name in rewritten or name in NOT_SEARCHED or name not in self._variables:
            return
        rewritten[name] = self._variables[name]  # variables may name each other
        rewritten[name] = self._withhold(self._variables[name], rewritten)

    def _withhold(self, value: object, rewritten: dict[str, object]) -> object:
        if isinstance(value, list):
            return [self._withhold(member, rewritten) for member in value]
        if not isinstance(value, Mapping):
            for name in self._scope.list_identifiers(value):
                self._visit(name, rewritten)
            return value
        return {
            option: self._replace_if_failing(member) if option in _CREDENTIALS else self._withhold(member, rewritten)
            for option, member in value.items()
        }

    def _replace_if_failing(self, template: object) -> object:
        try:
            self._scope.evaluate_fully(template, self._name)
        except OptionError:  # ``read_credential`` reports the cause
            text = f"{UNEVALUATED} {len(self._withheld)}"
            self._withheld[text] = template
            return text
        return template
