#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a playbook has hosts to work on."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _require_hosts
short_description: "Private: Check that a playbook has hosts to work on"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It fails unless the hosts that the later plays need exist, and C(--limit) includes them. Run it once, in a play over
    C(localhost:all). If the limit leaves the playbook no work, it also sets C(keyops_result), since no later task will.
  - Like the keyword C(hosts), it reads C(keyops_host) and C(keyops_hosts) from extra variables and the variables of the
    play, and not from the inventory.
options:
  runs_on:
    description:
      - The hosts that the later plays need. V(controller) needs C(localhost).
      - V(hosts) needs a host of C(keyops_hosts), which defaults to all hosts except C(localhost), and only warns if
        the limit excludes them all. It also fails if C(keyops_serial) is not a valid batch size.
      - V(controller_and_hosts) needs C(localhost). C(keyops_hosts) must match a host, which the limit may exclude.
      - V(host) needs the one host in C(keyops_host), and V(named_hosts) all that it lists. V(former_hosts) is like
        V(named_hosts), but needs C(localhost) instead of those that the inventory no longer has.
    type: str
    required: true
    choices: [controller, controller_and_hosts, hosts, host, named_hosts, former_hosts]
  variables:
    description:
      - The variables that a host of the inventory must have.
      - With O(runs_on=hosts), it warns if the limit includes no such host of C(keyops_hosts). If the limit excludes
        some hosts, it then fails only if no host has the variables and a variable's name is mistyped.
    type: list
    elements: str
    default: []
  needs_policy:
    description: Whether, with C(keyops_strict), an ignored C(keyops_policy) next to the user's playbook is an error.
    type: bool
    default: false
  result_of:
    description: The name of the playbook, if it sets C(keyops_result).
    type: str
  is_part:
    description: Whether another playbook continues after this one, so that no result is published.
    type: bool
    default: false
  owes_verdict:
    description: Whether the playbook works on the fleet, and therefore ends with a verdict on its hosts.
    type: bool
    default: false
    version_added: 1.7.0
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check that there are hosts to work on
  keyops.lifecycle._require_hosts:
    runs_on: hosts
  run_once: true
"""

RETURN = r"""
owes_verdict:
  description: Whether the playbook has hosts to work on, so that a scheduled job must demand its verdict.
  returned: success
  type: bool
  version_added: 1.7.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "runs_on": {
        "type": "str",
        "required": True,
        "choices": ["controller", "controller_and_hosts", "hosts", "host", "named_hosts", "former_hosts"],
    },
    "variables": {"type": "list", "elements": "str", "default": []},
    "needs_policy": {"type": "bool", "default": False},
    "result_of": {"type": "str"},
    "is_part": {"type": "bool", "default": False},
    "owes_verdict": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
