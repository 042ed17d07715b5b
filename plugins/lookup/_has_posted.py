# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether the last step of a routine has left its host waiting."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _has_posted
short_description: "Private: Return whether the last step of a routine has left its host waiting"
version_added: 1.4.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - It is false after a step that has not run, so the loop of errands ends even in a play that ignores errors.
options:
  _terms:
    description: The name of a routine.
    required: true
"""

EXAMPLES = r"""
- name: Show whether the host needs another round
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._has_posted', 'provision') }}"
"""

RETURN = r"""
_raw:
  description: Whether the host has a posting that no round has planned.
  type: list
  elements: bool
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils._roles.errands.board import Board


class LookupModule(LookupBase):
    """The lookup plugin ``_has_posted``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current host and the routine in ``terms``."""
        host = str((variables or {})["inventory_hostname"])
        return [Board(str(terms[0]), host).has_new_posting()]
