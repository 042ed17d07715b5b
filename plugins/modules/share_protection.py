#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add the post-quantum layer to existing shares."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_protection
short_description: "Internal: Add the post-quantum layer to existing shares"
version_added: 1.0.0
description:
  - The shares of agents with a O(recovery_groups[].agents[].post_quantum_certificate) get the layer when a key is
    archived. This module adds it to the shares of keys that were archived earlier. No host or agent is involved.
  - The layer protects ML-KEM keys and disk keys. A quantum computer needs no share to break an RSA, EC or X25519 key.
  - An interrupted run resumes where it stopped.
  - The unprotected shares remain until the agents decide to destroy them. Request that decision with
    M(keyops.lifecycle.decision_request) and the purpose V(protect).
  - On a vault server, the module requires the duty C(migrator).
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.agent_post_quantum_key
  - module: keyops.lifecycle.key_destruction
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Protect keys that were archived before the agents had post-quantum keys
  keyops.lifecycle.share_protection:
    vault:
      path: /srv/keyops/vault.db
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
results:
  description: One item for each agent with a post-quantum certificate.
  returned: success
  type: list
  elements: dict
  contains:
    name:
      description: Name of the agent.
      type: str
      returned: always
    agent_id:
      description: The agent's ID.
      type: str
      returned: always
    added:
      description: Number of the agent's shares to which the layer was added, or would be.
      type: int
      returned: always
key_count:
  description: Number of keys with an archive record in the vault.
  returned: success
  type: int
unprotected:
  description: >-
    Number of keys that an attacker who breaks RSA and ECDH could decrypt from this vault, because it holds a quorum of
    one group's shares without the layer.
  returned: success
  type: int
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
