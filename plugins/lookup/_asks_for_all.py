# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return whether the first host of a batch can ask the CAs for all hosts that have nothing else to do."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _asks_for_all
short_description: "Private: Return whether the first host can ask the CAs for all idle hosts"
version_added: 1.6.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - The keyword C(run_once) evaluates it in Ansible's main process. It therefore takes constant time, and is the same
    for all hosts of a batch.
  - Only speed depends on it, because the loop of errands runs whatever is left unanswered.
options:
  _terms:
    description: The name of a routine.
    required: true
"""

EXAMPLES = r"""
- name: Show whether one host is enough
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._asks_for_all', 'rotate') }}"
"""

RETURN = r"""
_raw:
  description: Whether the first host has posted each errand that any host has sent as its last.
  type: list
  elements: bool
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils._roles.errands.board import Board


class LookupModule(LookupBase):
    """The lookup plugin ``_asks_for_all``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[bool]:
        """Return a list with the answer for the current batch and the routine in ``terms``."""
        first_host = str((variables or {})["ansible_play_batch"][0])
        return [Board(str(terms[0]), first_host).has_all_final_errands()]
