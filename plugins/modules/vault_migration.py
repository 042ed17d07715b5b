#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Move a vault with everything in it to another one."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_migration
short_description: Move a vault with everything in it to another one
version_added: 1.0.0
description:
  - Runs on the controller only. Copies every object of O(source) to O(destination), compares all of them, and continues
    the event log there.
  - Nothing is overwritten. An object that both have is compared. If it differs, or the destination has an object that
    the source lacks, the task fails before it writes, and names the object.
  - You can run it again at any time, even after it was killed; it goes on where it ended.
  - At the end, both logs get the same event C(migrate), which says where the vault continues. Before you start, stop
    all plays, timers and agents that use the source. Anything that they write during the copy is copied, too. But if
    they write after that event, the task fails with C(VaultStillUsed).
  - From then on O(source) takes no new keys and no new requests; what it has can be read and recovered.
  - The names of destroyed objects are taken and destroyed in the destination.
  - The credential for O(source) must be able to read and list everything and to create events. The one for
    O(destination) must be able to create, read and list everything, and to destroy where the source has names of
    destroyed objects.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.vault.migration
  - keyops.lifecycle.attributes
attributes:
  diff_mode:
    description: RV(results) counts what was or would be copied. There is no other difference.
    support: none
seealso:
  - module: keyops.lifecycle.lifecycle_log_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Move the vault from the controller's file to the cluster
  keyops.lifecycle.vault_migration:
    source:
      path: /srv/keyops/vault.db
    destination:
      backend: openbao
      url: https://vault.example.com:8200
      ca_cert: /etc/keyops/vault-ca.pem
      auth_method: approle
      role_id: "{{ keyops_migrator_role_id }}"
      secret_id: "{{ keyops_migrator_secret_id }}"
  register: migration
"""

RETURN = r"""
results:
  description: One row for each kind of object.
  returned: success
  type: list
  elements: dict
  contains:
    prefix:
      description: What the names of these objects begin with.
      type: str
      returned: success
      sample: records/
    objects:
      description: How many names the source has, those of destroyed objects among them.
      type: int
      returned: success
    copied:
      description: How many this run copied, or would copy in check mode.
      type: int
      returned: success
    destroyed:
      description: How many of the names are those of destroyed objects.
      type: int
      returned: success
id_file:
  description: File on the controller to which RV(head) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
head:
  description: >-
    The last event of both logs, in check mode of the source's. Keep it elsewhere, and give it to the option
    O(keyops.lifecycle.lifecycle_log_info#module:expected_heads) of M(keyops.lifecycle.lifecycle_log_info).
  returned: success
  type: dict
  contains:
    number:
      description: Number of the event.
      type: int
      returned: success
    digest:
      description: SHA-256 digest of the event.
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import controller_only

ARGUMENT_SPEC = {
    "source": {**_options.VAULT["vault"], "required": True},
    "destination": {**_options.VAULT["vault"], "required": True},
}


def main() -> None:
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
