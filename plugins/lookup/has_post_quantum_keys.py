# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether a host declares a post-quantum key."""

from __future__ import annotations

DOCUMENTATION = r"""
name: has_post_quantum_keys
short_description: "Internal: Check whether a host declares ML-DSA or ML-KEM keys"
version_added: 1.1.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Returns whether the C(algorithm) of an item of C(keyops_keys) is post-quantum. The items' other options, such as
    passphrases, are not evaluated, unless an expression builds the list.
  - The result is false if the list cannot be evaluated yet.
"""

EXAMPLES = r"""
- name: Show whether the host needs cryptography 50
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle.has_post_quantum_keys') }}"
"""

RETURN = r"""
_raw:
  description: Whether the host declares such a key.
  type: list
  elements: bool
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..module_utils._base.algorithms import is_post_quantum
from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import unreadable_lists
from ..plugin_utils._ansible.ansible_internals import get_templar


class LookupModule(LookupBase):
    """The lookup plugin ``has_post_quantum_keys``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host."""
        try:
            scope = unreadable_lists.open_scope(get_templar(self), variables or {})
            items = scope.read_items("keyops_keys", ["algorithm"])
        except OptionError:  # the list may depend on later tasks; whatever uses the keys fails with the cause
            return [False]
        return [any(is_post_quantum(str(item.get("algorithm"))) for item in items)]
