#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the end of a batch, and decide whether the job has time for the next."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _end_batch
short_description: "Private: Record the end of a batch, and decide whether the job has time for the next"
version_added: 1.6.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - The last play then needs no task for the hosts that have succeeded.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Record the end of a batch, and decide whether the job has time for the next
  keyops.lifecycle._end_batch:
  run_once: true
"""

RETURN = r"""
is_too_late:
  description: Whether the later batches are left to the next run.
  returned: success
  type: bool
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC: dict[str, object] = {}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
