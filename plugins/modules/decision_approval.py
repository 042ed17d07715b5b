#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Approve a decision about archived keys, as one of their agents."""

from __future__ import annotations

DOCUMENTATION = r"""
module: decision_approval
short_description: "Internal: Approve a decision about archived keys, as one of their agents"
version_added: 1.0.0
description:
  - Runs on the agent's own machine, with C(connection=local); other connections are rejected. No share is decrypted.
  - For the purpose V(protect), it first verifies that the agent's post-quantum key can decrypt the post-quantum layer
    of each of their shares.
  - In check mode it shows what the decision is about, and signs nothing.
options:
  decision_id:
    description: The decision's ID, which the agent received out of band.
    type: str
    required: true
  agent:
    description: The agent's name in the recovery groups.
    type: str
    required: true
  post_quantum_key:
    description: >-
      Path of the agent's ML-KEM key, for the purpose V(protect). The default is C(post-quantum.key) in the directory of
      O(signing_key).
    type: path
  post_quantum_key_passphrase:
    description: Passphrase of O(post_quantum_key). The default is O(signing_key_passphrase).
    type: str
  encryption_key:
    description: >-
      Path or C(pkcs11:) URI of the agent's encryption key. A decision with the purpose V(retire_revision) needs it,
      because the agent first decrypts their new shares.
    type: str
    version_added: 1.1.0
  encryption_key_passphrase:
    description: Passphrase of O(encryption_key).
    type: str
    version_added: 1.1.0
  encryption_key_pin:
    description: PIN of the token that has O(encryption_key).
    type: str
    version_added: 1.1.0
  wrapping_key:
    description: Path or C(pkcs11:) URI of the agent's wrapping key, for new shares of keys from tokens.
    type: str
    version_added: 1.1.0
  wrapping_key_passphrase:
    description: Passphrase of O(wrapping_key).
    type: str
    version_added: 1.1.0
  wrapping_key_pin:
    description: PIN of the token that has O(wrapping_key).
    type: str
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.decision_request
  - module: keyops.lifecycle.key_destruction
  - module: keyops.lifecycle.key_hold
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Approve a decision
  keyops.lifecycle.decision_approval:
    vault:
      path: /srv/keyops/vault.db
    decision_id: "{{ decision_id }}"
    agent: anna
    signing_key: /home/anna/keyops/signing.key
"""

RETURN = r"""
decision_id:
  description: The decision ID.
  returned: success
  type: str
purpose:
  description: The purpose of the decision.
  returned: success
  type: str
reason:
  description: The reason given by the requester.
  returned: success
  type: str
key_count:
  description: Number of keys that the decision covers.
  returned: success
  type: int
covered_keys:
  description: C(key_id), C(key_owner), C(host) and C(key) (its location on that host) of each key of the decision.
  returned: success
  type: list
  elements: dict
  version_added: 1.1.0
key_owners:
  description: C(key_owner) and C(key_count) of each owner.
  returned: success
  type: list
  elements: dict
holds:
  description: C(reason) and C(key_count) of each hold that these keys have now.
  returned: success
  type: list
  elements: dict
former_agents:
  description: >-
    C(name) and C(key_count) of each agent who has been replaced and whose old shares will be destroyed. For the purpose
    V(protect).
  returned: success
  type: list
  elements: dict
requester:
  description: C(subject) and C(key_id) of the requester.
  returned: success
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "decision_id": {"type": "str", "required": True},
    **option_specs.AGENT_KEYS,
    "encryption_key": {"type": "str", "no_log": False},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import decision_approval

    run_module(ARGUMENT_SPEC, decision_approval.run)


if __name__ == "__main__":
    main()
