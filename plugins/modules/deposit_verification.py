#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify a deposit, and sign a receipt."""

from __future__ import annotations

DOCUMENTATION = r"""
module: deposit_verification
short_description: "Internal: Verify a deposit, and sign a receipt"
version_added: 1.0.0
description:
  - An escrow agency runs this on its own machine, without the owner's vault. It compares every object of the deposit
    with the signed manifest, and checks that each key has its sealed key and the shares of all the agency's agents.
  - It then writes a signed receipt, to be returned to the owner.
options:
  depositor_certificate:
    description: PEM text of the certificate that signs the owner's deposits, received from the owner in person.
    type: str
    required: true
  receipt:
    description: Path of the receipt.
    type: path
    required: true
  signing_key:
    description: Path of the key that signs the receipt, on this machine.
    type: str
    required: true
  signing_key_passphrase:
    description: Passphrase of O(signing_key).
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.escrow_deposit
  - module: keyops.lifecycle.deposit_receipt
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Verify the deposit of Example Ltd
  keyops.lifecycle.deposit_verification:
    vault:
      path: /srv/escrow/example.db
    depositor_certificate: "{{ lookup('ansible.builtin.file', 'example-deposits.pem') }}"
    receipt: /srv/escrow/example.receipt
    signing_key: /srv/escrow/signing.key
"""

RETURN = r"""
group:
  description: Name of the recovery group.
  returned: success
  type: str
created:
  description: When the owner wrote the deposit, UTC.
  returned: success
  type: str
key_count:
  description: Number of keys in the deposit.
  returned: success
  type: int
id_file:
  description: File on the controller to which RV(digest) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
digest:
  description: SHA-256 digest over all objects.
  returned: success
  type: str
key_owners:
  description: The owners of the keys.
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
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "depositor_certificate": {"type": "str", "required": True},
    "receipt": {"type": "path", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
