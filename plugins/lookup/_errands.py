# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return what a host must do in the present round of errands."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _errands
short_description: "Private: Return what a host must do in the present round of errands"
version_added: 1.4.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - Its first use after a step plans the round for all hosts of the batch.
options:
  _terms:
    description: The name of a routine.
    required: true
"""

EXAMPLES = r"""
- name: Show whether the host needs another step
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._errands', 'provision').continues }}"
"""

RETURN = r"""
_raw:
  description: The C(Work) of C(plugins/plugin_utils/_roles/errands/running.py).
  type: list
  elements: dict
"""

from typing import Any

from ansible.errors import AnsibleTemplatePluginError
from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import StateError
from ..plugin_utils._roles.errands import running


class LookupModule(LookupBase):
    """The lookup plugin ``_errands``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[running.Work]:
        """Return a list with the current host's work for the routine in ``terms``."""
        try:
            return [running.describe_work(str(terms[0]), variables or {})]
        except StateError as error:
            raise AnsibleTemplatePluginError(str(error)) from None
