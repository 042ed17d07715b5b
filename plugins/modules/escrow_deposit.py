#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a deposit for an escrow agency."""

from __future__ import annotations

DOCUMENTATION = r"""
module: escrow_deposit
short_description: "Internal: Write a deposit for an escrow agency"
version_added: 1.0.0
description:
  - Writes a file with everything that one recovery group needs to recover keys if the organization that owns them no
    longer exists. The file is itself a vault, and the escrow agency uses it like any other.
  - The deposit contains all revisions of the keys that the group can recover, and only this group's shares. Recovering
    a key from it requires a quorum of the group's agents.
  - Each run writes the whole deposit. If nothing has changed since the last one, nothing is written.
  - A vault that is known to be rolled back or migrated is refused. An existing deposit that was written from events
    which the vault lacks is kept, with C(.kept-1) or the next free number appended to its name.
options:
  group:
    description: Name of the recovery group of the escrow agency, as in the records.
    type: str
    required: true
  dest:
    description: Path of the deposit on the controller.
    type: path
    required: true
  signing_key:
    description: Path of the key that signs the manifest of the deposit, on this machine.
    type: str
    required: true
  signing_key_passphrase:
    description: Passphrase of O(signing_key).
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.deposit_verification
  - module: keyops.lifecycle.deposit_receipt
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Write the deposit for the notary
  keyops.lifecycle.escrow_deposit:
    vault:
      path: /srv/keyops/vault.db
    group: notary
    dest: /srv/keyops/deposits/notary.db
    signing_key: /srv/keyops/deposits/signing.key
"""

RETURN = r"""
dest:
  description: Path of the deposit.
  returned: success
  type: str
key_count:
  description: Number of keys in the deposit.
  returned: success
  type: int
objects:
  description: Number of objects in the deposit.
  returned: success
  type: int
id_file:
  description: File on the controller to which RV(digest) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
digest:
  description: SHA-256 digest over all objects. The receipt contains the same digest.
  returned: success
  type: str
results:
  description: >-
    The keys in the deposit that the current escrow agents cannot decrypt, as M(keyops.lifecycle.deposit_receipt)
    returns them.
  returned: success
  type: list
  elements: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.CURRENT_GROUPS,
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "group": {"type": "str", "required": True},
    "dest": {"type": "path", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
