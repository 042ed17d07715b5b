#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take over the shares of a departing recovery agent."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_takeover
short_description: "Internal: Take over the shares of a departing recovery agent"
version_added: 1.0.0
description:
  - The successor of a recovery agent decrypts the shares from M(keyops.lifecycle.share_handover), verifies each against
    the digest in the key's archive record, and signs for those that match.
  - With O(group), an agent who received new shares from M(keyops.lifecycle.share_repair) does the same, and releases
    their share to the prover. The prover runs the module last, decrypts a quorum of shares, and signs if all new shares
    are consistent with each other and with the old ones.
  - Runs on the successor's own machine, with C(connection=local); other connections are rejected.
  - If some keys cannot be processed, the results for the others are stored, and the task fails with
    C(HandoverIncomplete) and returns RV(results).
options:
  predecessor:
    description: Name or agent ID of the departing agent in the recovery groups. Either this or O(group) is required.
    type: str
  group:
    description: Name of the recovery group that received new shares.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.own_agent
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_handover
  - module: keyops.lifecycle.handover_completion
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Take over the shares of my predecessor
  keyops.lifecycle.share_takeover:
    vault:
      path: /srv/keyops/vault.db
    agent: berta
    predecessor: anna
    encryption_key: /home/berta/keyops/encryption.key
    signing_key: /home/berta/keyops/signing.key
"""

RETURN = r"""
results:
  description: One item for each share.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    record:
      description: Revision of the key's archive record.
      type: int
      returned: success
    changed:
      description: Whether it was taken over, or would be.
      type: bool
      returned: success
    group:
      description: Name of the recovery group.
      type: str
      returned: success
    problem:
      description: Why it was not taken over; null when it was.
      type: str
      returned: success
agent_id:
  description: ID of this agent.
  returned: success
  type: str
awaited:
  description: >-
    Names of the other agents of the new group who have not taken over their shares yet. The prover is listed last.
  returned: when O(group) is given
  type: list
  elements: str
summary:
  description: What was done, one line for each of the first ten keys.
  returned: success
  type: list
  elements: str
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
    "predecessor": {"type": "str"},
    "group": {"type": "str"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import share_takeover

    run_module(ARGUMENT_SPEC, share_takeover.run)


if __name__ == "__main__":
    main()
