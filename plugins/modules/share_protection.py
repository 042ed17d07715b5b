#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put the post-quantum layer around shares that are in the vault without it."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_protection
short_description: Put the post-quantum layer around shares that are in the vault without it
version_added: 1.0.0
description:
  - Shares of agents with a O(recovery_groups[].agents[].post_quantum_certificate) get their layer when a key is
    archived. This module adds it to the shares of keys that were archived before. It needs no host and no agent.
  - A run that was stopped goes on where it ended.
  - The shares without the layer stay until the agents have decided to destroy them, with a decision of the purpose
    V(protect) of M(keyops.lifecycle.decision_request).
  - With a vault server it takes the credential of the duty C(migrator).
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
- name: Protect what was archived before the agents had post-quantum keys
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
      description: How many of its shares got the layer, or would.
      type: int
      returned: always
key_count:
  description: How many keys the vault has records of.
  returned: success
  type: int
unprotected:
  description: >-
    How many of them could be opened from this vault by whoever breaks RSA and ECDH, because m shares of a group are
    there without the layer.
  returned: success
  type: int
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import controller_only

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.RECOVERY_GROUPS,
}


def main() -> None:
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
