# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's keys and settings as one kind of run sees them, for a comparison with another kind.

No secret option is evaluated. Each is replaced with a label first, so that it stays unevaluated even in a list that an
expression builds.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Any

from .._items import declarations
from . import key_lists, role_lists, role_secrets, written_values
from .lookup_trials import Trial
from .variable_names import KEYS
from .variable_scope import VariableScope


class Version:
    """One version.

    Attributes:
        variables: The host's variables as they were written.
        items: The unevaluated items by the identity of their keys' locations.
    """

    def __init__(self, templar: Any, lists: key_lists.Lists, directory: str | None = None) -> None:
        """Join the lists for a playbook in this directory, by default that of the run. Raise OptionError on failure."""
        self.variables = lists.variables
        self._secrets: dict[str, object] = {}
        rewriter = role_secrets.Rewriter(lists.variables, self._label)
        for name in (*lists.names, *role_lists.ITEM_DEFAULTS.values()):
            rewriter.visit(name)
        trial_templar = Trial(templar, lists.variables, directory).create_templar()
        labelled = replace(lists, variables=rewriter.variables)
        self._joined = key_lists.join(trial_templar, labelled, protects_secrets=False)
        self._scope = VariableScope(trial_templar, self._joined)
        self.items = key_lists.index(self._scope)

    def read_key(self, location: str) -> str:
        """Return the key of an item for a message."""
        return str(self._scope.expand(self.items[location]["key"], KEYS)).partition("?")[0]

    def read_item(self, location: str, skipped: Collection[str] = ()) -> dict[str, object]:
        """Return an item's public options with their defaults, except the skipped ones, or raise OptionError."""
        options = self._evaluate_public_options(self._add_defaults(location), "", skipped)
        return {**options, "issuer": options.get("issuer") or None}

    def read_setting(self, name: str) -> object:
        """Return the public part of a variable, or raise OptionError."""
        return self._evaluate_public(self.variables.get(name), name, ()) or None

    def read_secrets(self, location: str) -> dict[str, object]:
        """Return an item's unevaluated secrets by names such as ``issuer.authority.pin``, or raise OptionError."""
        return dict(self._find_secrets(self._add_defaults(location), ""))

    def _label(self, secret: object) -> object:
        if written_values.is_literal(secret):
            return secret
        label = f"(secret {len(self._secrets)})"
        self._secrets[label] = secret
        return label

    def _add_defaults(self, location: str) -> dict[str, Any]:
        item = {name: value for name, value in self.items[location].items() if name != declarations.ROLE}
        item.setdefault("key_owner", self._joined.get("keyops_key_owner", self._joined["inventory_hostname"]))
        if declarations.may_have_request(item):
            item.setdefault("issuer", self._joined.get("keyops_issuer"))
        return item

    def _find_secrets(self, options: Mapping[str, object], prefix: str) -> Iterator[tuple[str, object]]:
        for name, value in options.items():
            if written_values.is_secret(name):
                yield f"{prefix}{name}", self._secrets.get(value, value) if isinstance(value, str) else value
                continue
            expanded = self._scope.expand(value, f"{prefix}{name}") if isinstance(value, str) else value
            if isinstance(expanded, Mapping):
                yield from self._find_secrets(expanded, f"{prefix}{name}.")

    def _evaluate_public(self, value: object, name: str, skipped: Collection[str]) -> object:
        value = self._scope.expand(value, name) if isinstance(value, str) else value
        if isinstance(value, Mapping):
            return self._evaluate_public_options(value, f"{name}.", skipped)
        if isinstance(value, list):
            return [self._evaluate_public(member, name, skipped) for member in value]
        return value

    def _evaluate_public_options(
        self, options: Mapping[str, object], prefix: str, skipped: Collection[str]
    ) -> dict[str, object]:
        public = [name for name in options if not (written_values.is_secret(name) or name in skipped)]
        return {name: self._evaluate_public(options[name], f"{prefix}{name}", skipped) for name in public}
