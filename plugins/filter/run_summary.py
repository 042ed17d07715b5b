# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Summarize what the roles did, by key. plugin_utils/_oversight/report/summary.py writes the lines."""

from __future__ import annotations

DOCUMENTATION = r"""
name: run_summary
short_description: "Internal: Summarize what the roles did, by key"
version_added: 1.0.0
description:
  - Returns a line for each of up to ten keys, then the number of the others. Keys that need attention come first.
  - If there are more keys, those whose problem has the same cause count as one.
  - Every service that was not notified is named.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: hostvars, steps, check_mode
options:
  _input:
    description: The names of the hosts.
    type: list
    elements: str
    required: true
  hostvars:
    description: The variable C(hostvars), which has the results that the roles registered.
    type: dict
    required: true
  steps:
    description: The work to report.
    type: list
    elements: str
    choices: [apply, provision, archive, rotate, deliver, request, approve, recover, decrypt]
    required: true
  check_mode:
    description: Whether the results are predictions.
    type: bool
    default: false
  explain:
    description: Whether the line of each failure is followed by indented lines with its cause and remedy.
    type: bool
    default: false
    version_added: 1.2.0
"""

EXAMPLES = r"""
- name: Summarize by key
  ansible.builtin.debug:
    msg: "{{ ansible_play_hosts_all | keyops.lifecycle.run_summary(hostvars, ['provision'], ansible_check_mode) }}"
  run_once: true
"""

RETURN = r"""
_value:
  description: The lines.
  type: list
  elements: str
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from ..plugin_utils._oversight.report import play_hosts, summary


def run_summary(
    hosts: Iterable[str],
    hostvars: Mapping[str, Any],
    steps: Sequence[str],
    check_mode: bool = False,
    explain: bool = False,
) -> list[str]:
    """Return lines that tell what a playbook run did to each key, from the results registered in ``hostvars``.

    Keys with problems come first. After ten keys, one line counts the rest. ``steps`` names the work to report, such as
    ``provision`` or ``rotate``. With ``explain``, indented lines give the cause and remedy of each failure.
    """
    summarized = []
    for name in hosts:
        variables = hostvars[name]
        summarized.append(play_hosts.Host(name, variables, False, play_hosts.read_deferred_failure(variables)))
    keys = summary.read_keys(summarized, steps, explain)
    return summary.format_keys(keys, check_mode, explain) or [summary.describe_no_change(check_mode)]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"run_summary": run_summary}
