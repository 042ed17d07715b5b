# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return the keywords of the plays of a scheduled job."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _batches
short_description: "Private: Return the keywords of the plays of a scheduled job"
version_added: 1.6.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
"""

EXAMPLES = r"""
- name: Show the sizes of the batches
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._batches').serial | default(0) }}"
"""

RETURN = r"""
_raw:
  description: The C(hosts) and C(serial) of the batches, and the last play's C(closing_hosts). Empty without a plan.
  type: list
  elements: dict
"""

from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils._lifecycle.batches import timetable
from ..plugin_utils._state.ledger.commands import format_pattern


class LookupModule(LookupBase):
    """The lookup plugin ``_batches``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[dict[str, object]]:
        """Return a list with the keywords."""
        planned = timetable.load()
        if not planned.batches:
            return [{}]
        keywords: dict[str, object] = {
            "hosts": format_pattern(planned.list_hosts()),
            "serial": [len(batch) for batch in planned.batches],
            "closing_hosts": format_pattern(planned.list_closing_hosts()),
        }
        return [keywords]
