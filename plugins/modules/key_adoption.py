#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a host's existing keys as keyops_keys, for review."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_adoption
short_description: "Internal: Write a host's existing keys as keyops_keys, for review"
version_added: 1.0.0
description:
  - Runs on the controller only, once per host, so do not delegate it. It writes the proposals of
    M(keyops.lifecycle.private_key_info) to C(HOST.yml), in the form of a C(host_vars) file.
  - Keys that cannot be adopted are commented out. Text from the host is never evaluated as a template.
  - If a rotation could not keep a key's access, format or links, the task warns, and the item gets a comment.
  - An item gets C(issuer=false) unless the host's C(keyops_issuer) may replace its certificate.
  - An edited file is never replaced. If the proposal has changed since it was written, the new one goes to
    C(HOST.yml.new), with a warning.
  - If the search was incomplete, the task fails and writes nothing.
  - The task warns about each search path that the search reports as missing. If no other directory was searched, it
    fails and writes nothing.
options:
  found:
    description:
      - The result of M(keyops.lifecycle.private_key_info) with C(search.propose). Only C(proposals), C(searched) and
        C(not_looked_at) are used.
    type: dict
    required: true
  adopt_dir:
    description: Path of a directory on the controller. It is created if it is missing.
    type: path
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.private_key_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Search the host
  keyops.lifecycle.private_key_info:
    search:
      paths: [/etc]
      propose: true
  register: found

- name: Write its keyops_keys
  keyops.lifecycle.key_adoption:
    found: "{{ found }}"
    adopt_dir: /srv/ansible/keyops-adopt
"""

RETURN = r"""
file:
  description: Path of the file with the proposal.
  returned: success
  type: str
adopted:
  description: Paths of the keys that the proposal lists.
  returned: success
  type: list
  elements: str
not_adopted:
  description: For each key that is commented out, its path and the first reason.
  returned: success
  type: list
  elements: str
to_review:
  description: For each proposed item that needs an addition, its path and what it lacks.
  returned: success
  type: list
  elements: str
  version_added: 3.0.0
not_looked_at:
  description: What the search skipped or could not read, one sentence each.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "found": {"type": "dict", "required": True},
    "adopt_dir": {"type": "path", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
