#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prove that a recovery agent can still decrypt their shares."""

from __future__ import annotations

DOCUMENTATION = r"""
module: agent_proof
short_description: "Internal: Prove that a recovery agent can still decrypt their shares"
version_added: 1.0.0
description:
  - Decrypts a sample of the agent's shares, verifies each against its archive record, and answers a challenge to the
    agent's encryption key. It then signs a proof, which M(keyops.lifecycle.fleet_audit) evaluates.
  - Runs on the agent's own machine, with C(connection=local); other connections are rejected. No decrypted data leaves
    the machine, and no key is recovered.
  - If a key is missing or damaged and the signing key still works, a failed proof is recorded. It cancels earlier ones.
  - Run it periodically, and after every change of the agent's machine or smart card, so that a lost agent key is
    detected before it is needed.
options:
  sample:
    description: Number of record revisions, chosen at random, whose shares are decrypted.
    type: int
    default: 20
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.own_agent
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_handover
  - module: keyops.lifecycle.recovery_approval
  - module: keyops.lifecycle.fleet_audit
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Prove that my keys still work
  keyops.lifecycle.agent_proof:
    vault:
      path: /srv/keyops/vault.db
    agent: anna
    encryption_key: /home/anna/keyops/encryption.key
    signing_key: /home/anna/keyops/signing.key
"""

RETURN = r"""
agent_id:
  description: ID of the agent.
  returned: success
  type: str
shares:
  description: Number of revisions that include the agent.
  returned: success
  type: int
opened:
  description: Number of sampled shares that were decrypted and verified.
  returned: success
  type: int
results:
  description: One item for each share of the sample.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    record:
      description: Number of the revision of the key's record.
      type: int
      returned: success
    group:
      description: Name of the recovery group.
      type: str
      returned: success
    problem:
      description: Why the share could not be decrypted or does not match the record. V(null) if it is valid.
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.AGENT_KEYS,
    "sample": {"type": "int", "default": 20},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import agent_proof

    run_module(ARGUMENT_SPEC, agent_proof.run)


if __name__ == "__main__":
    main()
