#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give LUKS volumes archived recovery keys, and check their keyslots."""

from __future__ import annotations

DOCUMENTATION = r"""
module: disk_keys
short_description: Give LUKS volumes archived recovery keys, and check their keyslots
version_added: 1.1.0
description:
  - Generates a recovery key in systemd's format on the host, archives it, adds it to a keyslot and tests the slot. The
    key is not stored on the host, and never reaches the controller in plaintext.
  - Later runs compare the keyslot with the one that was tested, which needs no credential.
  - A key is replaced if it is stale or compromised, or if M(keyops.lifecycle.key_archive) would archive it again. Its
    keyslot is removed only after the new key and the configured credential have each opened another one.
  - M(keyops.lifecycle.applied_keys) includes this module's work. Only the
    latter replaces a key that a quorum has released.
requirements:
  - cryptsetup 2.4 or later on the host
options:
  key_owner:
    description: The owner of the keys, whom the recovery agents see. The roles use the host's name.
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.disks
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Give the data volume an archived recovery key
  keyops.lifecycle.disk_keys:
    disks:
      - device: /dev/disk/by-partlabel/data
        key_file: /etc/cryptsetup-keys.d/data.key
    key_owner: "{{ inventory_hostname }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault:
      path: /srv/keyops/vault.db
  become: true
"""

RETURN = r"""
results:
  description: One item per disk, with the retired ones last.
  returned: unless the options, the vault or the host have a problem
  type: list
  elements: dict
  contains:
    key:
      description: The device.
      type: str
      returned: always
    uuid:
      description: The UUID of the volume, or null.
      type: str
      returned: always
    key_id:
      description: The ID of its disk key, or null.
      type: str
      returned: always
    slot:
      description: The number of the keyslot, or null.
      type: int
      returned: always
    state:
      description: V(valid), V(stale), V(unprotected), V(not_checked) or V(retired).
      type: str
      returned: always
    action:
      description: V(none), V(enrolled), V(replaced), V(retired), or V(cleaned) if only an old slot was removed.
      type: str
      returned: always
    reason:
      description: Why the volume needed a new key, or empty.
      type: str
      returned: always
    changed:
      description: Whether there was an action.
      type: bool
      returned: always
    error:
      description: The C(class) and C(message) of its problem, or null.
      type: dict
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: DiskError
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.STATE_DIR,
    **option_specs.POLICY,
    **option_specs.DISKS,
    "key_owner": {"type": "str", "required": True, "no_log": False},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import disk_keys

    run_module(ARGUMENT_SPEC, disk_keys.run)


if __name__ == "__main__":
    main()
