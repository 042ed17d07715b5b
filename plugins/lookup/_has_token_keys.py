# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether a host declares a key on a token."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _has_token_keys
short_description: "Private: Check whether a host declares keys on tokens"
version_added: 1.7.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - Returns whether the C(key) of an item of C(keyops_keys) is a C(pkcs11:) URI. The items' other options, such as
    PINs, are not evaluated, unless an expression builds the list.
  - The result is false if the list cannot be evaluated yet.
"""

EXAMPLES = r"""
- name: Show whether the host needs python-pkcs11
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._has_token_keys') }}"
"""

RETURN = r"""
_raw:
  description: Whether the host declares such a key.
  type: list
  elements: bool
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import unreadable_lists
from ..plugin_utils._ansible.ansible_internals import get_templar


class LookupModule(LookupBase):
    """The lookup plugin ``_has_token_keys``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host."""
        try:
            scope = unreadable_lists.open_scope(get_templar(self), variables or {})
            items = scope.read_items("keyops_keys", ["key"])
        except OptionError:  # the list may depend on later tasks; whatever uses the keys fails with the cause
            return [False]
        return [any(str(item.get("key")).lower().startswith("pkcs11:") for item in items)]
