#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask the agents of archived keys for a decision."""

from __future__ import annotations

DOCUMENTATION = r"""
module: decision_request
short_description: Ask the agents of archived keys for a decision
version_added: 1.0.0
description:
  - Asks the recovery agents to destroy the archive of some keys, or to lift a hold on them. It counts when a quorum of
    each key's agents has approved it with M(keyops.lifecycle.decision_approval).
  - Give RV(decision_id) to the agents out of band.
options:
  purpose:
    description: >-
      What is to be decided. V(protect) destroys shares without a post-quantum layer that are in the vault with it, too,
      or whose agent has been replaced.
    type: str
    choices: [destroy, lift_hold, protect]
    required: true
  keys:
    description: Key IDs.
    type: list
    elements: str
  key_owner:
    description: >-
      In place of O(keys), all keys of this owner. With neither, O(purpose=protect) is about every key that is not
      protected.
    type: str
  reason:
    description: Why, 1 to 500 characters. The agents see it, and it is signed.
    type: str
    required: true
  expires_in:
    description: How long the decision can be approved and carried out, such as V(7d).
    type: str
    default: 7d
  signing_key:
    description: Absolute path of the key that signs the decision, on this machine. It must not be an agent's.
    type: str
    required: true
  signing_key_passphrase:
    description: Passphrase of O(signing_key).
    type: str
  signing_certificate:
    description: PEM text of the certificate of O(signing_key).
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.decision_approval
  - module: keyops.lifecycle.key_destruction
  - module: keyops.lifecycle.key_hold
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Ask to destroy the keys of somebody whose data must go
  keyops.lifecycle.decision_request:
    vault:
      path: /srv/keyops/vault.db
    purpose: destroy
    key_owner: alice@example.com
    reason: retention is over, ticket 4713
    signing_key: /srv/keyops/office.key
    signing_certificate: "{{ lookup('ansible.builtin.file', '/srv/keyops/office.pem') }}"
"""

RETURN = r"""
id_file:
  description: File on the controller to which RV(decision_id) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
decision_id:
  description: What the agents approve. In check mode there is none.
  returned: success
  type: str
key_count:
  description: How many keys it is about.
  returned: success
  type: int
key_owners:
  description: Whose keys these are.
  returned: success
  type: list
  elements: str
summary:
  description: A few lines for people, by key. The wording may change.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import controller_only

ARGUMENT_SPEC = {
    **_options.VAULT,
    "purpose": {"type": "str", "choices": ["destroy", "lift_hold", "protect"], "required": True},
    "keys": {"type": "list", "elements": "str", "no_log": False},
    "key_owner": {"type": "str", "no_log": False},
    "reason": {"type": "str", "required": True},
    "expires_in": {"type": "str", "default": "7d"},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_certificate": {"type": "str", "required": True},
}


def main() -> None:
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
