#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Migrate the entire content of a vault to another vault."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_migration
short_description: "Internal: Migrate the entire content of a vault to another vault"
version_added: 1.0.0
description:
  - Runs on the controller only. Copies every object of O(source) to O(destination), compares all of them, and continues
    the event log there.
  - Nothing is overwritten. Objects that exist in both vaults are compared. If one differs, or the destination has an
    object that the source lacks, the task names the object and fails before writing anything.
  - You can run the task again at any time. An interrupted migration resumes where it stopped.
  - Finally, the same C(migrate) event, which names the destination, is appended to both logs. Before you start, stop
    all plays, timers and agents that use the source. Anything that they write during the copy is also copied, but if
    they write after that event, the task fails with C(VaultStillUsed).
  - After the migration, O(source) accepts no new keys or recovery requests. Its content can still be read and
    recovered.
  - Destroyed objects are also marked as destroyed in the destination, so their names cannot be reused.
  - The credential for O(source) must be able to read and list all objects and to create events. The credential for
    O(destination) must be able to create, read and list all objects, and to destroy objects if the source has destroyed
    ones.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.vault.migration
  - keyops.lifecycle.attributes
attributes:
  diff_mode:
    description: RV(results) counts what was or would be copied. No other diff is returned.
    support: none
seealso:
  - module: keyops.lifecycle.lifecycle_log_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Migrate the vault from a file on the controller to a cluster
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
      description: The common prefix of the names of these objects.
      type: str
      returned: success
      sample: records/
    objects:
      description: Number of objects in the source, including destroyed ones.
      type: int
      returned: success
    copied:
      description: Number of objects that this run copied, or would copy in check mode.
      type: int
      returned: success
    destroyed:
      description: Number of destroyed objects.
      type: int
      returned: success
id_file:
  description: File on the controller to which RV(head) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
head:
  description: >-
    The last event of both logs or, in check mode, of the source's log. Store it outside the vault, and pass it to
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

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "source": {**option_specs.VAULT["vault"], "required": True},
    "destination": {**option_specs.VAULT["vault"], "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
