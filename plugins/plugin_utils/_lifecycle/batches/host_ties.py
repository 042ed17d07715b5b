# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from the inventory which hosts must be in one batch.

A *tie* is a value that such hosts have in common. No host or vault is asked, and no secret of a key is evaluated.
"""

from __future__ import annotations

import json
from collections.abc import Hashable, Mapping
from typing import Any

from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.errors import OptionError
from ..._ansible import host_samples, hsm_keys, unreadable_lists
from ..._ansible.ansible_internals import evaluate
from ..._ansible.variable_names import KEYS
from ..._ansible.variable_scope import VariableScope
from ..._items import typed
from ..._items.declarations import Declaration

#: The hosts of all CAs, which one batch creates and rotates from the root down.
CAS = "CAs"
#: The vault does not know who shares a decryption key that is not archived, so all hosts with one are compared.
UNARCHIVED_KEYS = "unarchived decryption keys"

_GROUPS = "keyops_recovery_groups"
_OPTIONS = ("key", "purpose", "usage", "state", "archive", "match", "shared_hsm", "split_shared")
_NAME_OPTIONS = ("names", "subject", "subject_alt_name")


class TieReader:
    """Reads the ties of many hosts, and evaluates the recovery groups that they have in common only once."""

    def __init__(self, templar: Any) -> None:
        self._templar = templar
        self._has_groups: dict[Hashable, bool] = {}

    def read(self, host: str, variables: Mapping[str, Any]) -> set[Hashable]:
        """Return a host's ties, from its unevaluated variables."""
        try:
            scope = unreadable_lists.open_scope(self._templar, variables)
            items = [Declaration(options) for options in scope.read_items(KEYS, _OPTIONS)]
            unevaluated_items: Any = scope.read_list(KEYS)
        except OptionError:  # the host's own task reports it
            return set()

        ties: set[Hashable] = set()
        for item, unevaluated in zip(items, unevaluated_items, strict=True):
            if item.is_absent or item.is_unmanaged or item.pattern:
                continue
            if item.usage == "certificate_signing":
                ties.add(CAS)
            if shared_key := hsm_keys.read_item(item.written):
                ties.add(shared_key)
            elif item.usage in SIGNING or typed.is_true(item.options.get("split_shared")):
                continue
            elif not (item.is_archived and self._archives(host, variables)):
                ties.add(UNARCHIVED_KEYS)
            elif names := _read_names(scope, unevaluated):  # the hosts of one key need the same certificate
                ties.add(names)
        return ties

    def _archives(self, host: str, variables: Mapping[str, Any]) -> bool:
        definition = host_samples.identify(host, variables, [_GROUPS])
        if definition not in self._has_groups:
            self._has_groups[definition] = bool(evaluate(self._templar, variables, _GROUPS))
        return self._has_groups[definition]


def _read_names(scope: VariableScope, item: Mapping[str, object]) -> str | None:
    """Return the names in an item's certificate as one text; None if it has none, or they need the host's facts."""
    options = dict(item)
    try:
        request = scope.expand(options.get("request"), KEYS)
        if isinstance(request, Mapping):
            options.update(request)
        names = [scope.evaluate_fully(options[name], KEYS) for name in _NAME_OPTIONS if name in options]
    except OptionError:
        return None
    return json.dumps(names, default=str) if any(names) else None
