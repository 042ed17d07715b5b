#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find what a scheduled job cannot read."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _check_job
short_description: "Private: Find what a scheduled job cannot read"
version_added: 1.6.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - The role C(schedule) runs it with the job's user, working directory and environment.
options:
  playbook:
    description: The job's playbook.
    type: str
    required: true
  report:
    description:
      - The absolute path of a temporary file for the runner. It is written in check mode too.
      - It receives a JSON object with the lists C(obstacles) and C(warnings).
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Find what the job cannot read
  keyops.lifecycle._check_job:
    playbook: keyops.lifecycle.archive
    report: /var/lib/keyops/schedule/archive/report.json
  run_once: true
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "playbook": {"type": "str", "required": True},
    "report": {"type": "str", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
