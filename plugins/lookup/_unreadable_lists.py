# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return the failure of a host that has a list which cannot be read."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _unreadable_lists
short_description: "Private: Return the failure for the roles' lists that cannot be read"
version_added: 1.7.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - A role that has worked on the other keys of a host fails with the result at its end.
"""

EXAMPLES = r"""
- name: Show why some keys are skipped
  ansible.builtin.debug:
    msg: "{{ query('keyops.lifecycle._unreadable_lists') }}"
"""

RETURN = r"""
_raw:
  description: One failure with C(msg) and C(error_class), or none if the current host's lists can be read.
  type: list
  elements: dict
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils._ansible import unreadable_lists
from ..plugin_utils._ansible.ansible_internals import get_templar
from ..plugin_utils._ansible.failures import Failure, FailureValues


class LookupModule(LookupBase):
    """The lookup plugin ``_unreadable_lists``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[FailureValues]:
        """Return a list with the current host's failure, if it has one."""
        error = unreadable_lists.explain(get_templar(self), variables or {})
        return [Failure.of_error(error).dump()] if error else []
