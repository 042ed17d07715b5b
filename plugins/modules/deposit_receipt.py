#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify and store an escrow agency's receipt for a deposit."""

from __future__ import annotations

DOCUMENTATION = r"""
module: deposit_receipt
short_description: "Internal: Verify and store an escrow agency's receipt for a deposit"
version_added: 1.0.0
description:
  - Verifies an escrow agency's receipt and stores it in the vault. Returns the keys of the agency's group whose newest
    revision is not in that deposit, or that the current escrow agents cannot decrypt with it.
options:
  receipt:
    description: Path of the receipt on the controller.
    type: path
    required: true
  certificate:
    description: PEM text of the certificate that signs the agency's receipts, handed over in person.
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.escrow_deposit
  - module: keyops.lifecycle.deposit_verification
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Store the notary's receipt
  keyops.lifecycle.deposit_receipt:
    vault:
      path: /srv/keyops/vault.db
    receipt: /srv/keyops/deposits/notary.receipt
    certificate: "{{ lookup('ansible.builtin.file', 'notary.pem') }}"
"""

RETURN = r"""
group:
  description: Name of the recovery group.
  returned: success
  type: str
deposited:
  description: When the deposit was written, UTC.
  returned: success
  type: str
key_count:
  description: Number of keys in the deposit.
  returned: success
  type: int
results:
  description: The keys that are not current in the deposit.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    key_owner:
      description: The key owner, according to the record.
      type: str
      returned: success
    host:
      description: Inventory name of the host that it was archived from.
      type: str
      returned: success
    key:
      description: Its location on that host.
      type: str
      returned: success
    state:
      description: >-
        V(absent) if the key is not in the deposit, V(outdated) if it has a newer revision, V(unusable) if the current
        escrow agents cannot decrypt it.
      type: str
      returned: success
    archived:
      description: When the key was archived (UTC).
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
    **option_specs.VAULT,
    **option_specs.CURRENT_GROUPS,
    "receipt": {"type": "path", "required": True},
    "certificate": {"type": "str", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
