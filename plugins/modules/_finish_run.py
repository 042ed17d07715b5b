#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report how a playbook has ended."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _finish_run
short_description: "Private: Report how a playbook has ended"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It gives the verdict on the hosts, shows the summary, sets C(keyops_result), and warns of mistakes in the inventory.
    Run it once, in the section C(always) or in the last play. It never fails a host.
options:
  steps:
    description: The work to summarize. Without any, there is no summary.
    type: list
    elements: str
    choices: [prepare, apply, provision, archive, rotate, deliver, request, recover, decrypt]
    default: []
  result_of:
    description: The name of the playbook, if it sets C(keyops_result).
    type: str
  is_part:
    description: Whether another playbook continues after this one, so that no result is published.
    type: bool
    default: false
  after_batches:
    description: The kind of batches in which the hosts have run, if any. Their failures follow this task.
    type: str
    choices: [serial, scheduled]
  after_play:
    description: The name of the play without batches that has ended without giving the verdict.
    type: str
    version_added: 1.7.0
  searched_hosts:
    description: The hosts of the earlier plays of C(compromise), which the verdict counts instead of this play's.
    type: list
    elements: str
    version_added: 1.7.0
  warns_of_mistakes:
    description: Whether to warn of mistakes in the inventory, because no role does.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Summarize by key
  keyops.lifecycle._finish_run:
    steps: [rotate]
    result_of: rotate
  run_once: true
"""

RETURN = r"""
msg:
  description: The lines of the summary.
  returned: with O(steps)
  type: list
  elements: str
verdict:
  description: The numbers of hosts that are C(done), C(failed), C(unreachable), C(postponed) and C(unfinished).
  returned: unless the verdict is left to a later task
  type: dict
  version_added: 1.7.0
unfinished_hosts:
  description: The hosts that the user's own tasks have ended.
  returned: with RV(verdict)
  type: list
  elements: str
  version_added: 1.7.0
failures:
  description: By host, the failure with which the next task must fail a host that Ansible has not failed.
  returned: unless the verdict is left to a later play
  type: dict
  version_added: 1.7.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "steps": {
        "type": "list",
        "elements": "str",
        "choices": [
            "prepare",
            "apply",
            "provision",
            "archive",
            "rotate",
            "deliver",
            "request",
            "recover",
            "decrypt",
        ],
        "default": [],
    },
    "result_of": {"type": "str"},
    "is_part": {"type": "bool", "default": False},
    "after_batches": {"type": "str", "choices": ["serial", "scheduled"]},
    "after_play": {"type": "str"},
    "searched_hosts": {"type": "list", "elements": "str"},
    "warns_of_mistakes": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
