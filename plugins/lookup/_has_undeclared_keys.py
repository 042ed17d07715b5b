# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether a vault may know keys of the host that none of its items declares."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _has_undeclared_keys
short_description: "Private: Return whether the vault may know keys that the host's items lack"
version_added: 1.6.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - It lets a role skip a host that has no work. Before any task starts, Ansible loads the host's connection plugin and
    evaluates its passwords, which the run may lack.
  - It only reads the vault, and does not contact the host.
options:
  _terms:
    description: The vault, as in the modules' option C(vault). With any other value, the result is false.
    required: true
"""

EXAMPLES = r"""
- name: Show whether the host has such keys
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._has_undeclared_keys', keyops_vault) }}"
"""

RETURN = r"""
_raw:
  description: Whether there are such keys. It is also true if the vault or the items cannot be read.
  type: list
  elements: bool
"""

import contextlib
from collections.abc import Mapping
from typing import Any

from ansible.plugins.lookup import LookupBase

from ..module_utils._base import mistaken_secrets, option_specs
from ..module_utils._base.errors import KeyopsError
from ..plugin_utils._ansible import validation
from ..plugin_utils._ansible.ansible_internals import get_templar
from ..plugin_utils._ansible.variable_scope import VariableScope
from ..plugin_utils._items import declarations
from ..plugin_utils._state.ledger import undeclared_keys
from ..plugin_utils._state.vault.open import open_vault
from ..plugin_utils._state.vault.servers import outages


class LookupModule(LookupBase):
    """The lookup plugin ``_has_undeclared_keys``."""

    def run(self, terms: list[object], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host and the vault in ``terms``."""
        if not isinstance(terms[0], Mapping):
            return [False]
        try:
            with outages.enter(outages.Task("lookup", waits=False)):  # the task does the waiting
                return [self._has_undeclared_keys(terms[0], variables or {})]
        except KeyopsError:  # the task meets the same error, and reports it
            return [True]

    def _has_undeclared_keys(self, vault_option: Mapping[str, object], variables: Mapping[str, Any]) -> bool:
        items = VariableScope(get_templar(self), variables).read_items("__keyops_keys", declarations.SELECTING_OPTIONS)
        declared = [item.coverage for item in declarations.read(items)]
        params, _advice = validation.read(option_specs.VAULT, {"vault": dict(vault_option)})
        mistaken_secrets.check_header_secret("vault.token", params["vault"]["token"])
        vault = open_vault(params["vault"], check_mode=True, may_create=False, allow_missing=True)
        with contextlib.closing(vault):
            return bool(undeclared_keys.read(vault, variables["inventory_hostname"], declared))
