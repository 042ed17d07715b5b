#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Converge the archive to the inventory's recovery groups."""

from __future__ import annotations

DOCUMENTATION = r"""
module: recovery_agents
short_description: "Internal: Converge the archive to the inventory's recovery groups"
version_added: 1.0.0
description:
  - Stores the agents' replies, compares all archive records with O(recovery_groups), completes the changes that have
    all required signatures, and writes the letters that are due. Agents answer letters with the command
    C(keyops-agent).
  - The module changes agents and thresholds, adds post-quantum layers, requests proofs, and arranges the destruction of
    replaced shares. It also writes the letters for pending recovery requests and decisions.
  - After a waiting period, it retires revisions whose group has lost its quorum, if their keys were archived again.
  - Runs on the controller. Repeat the task until RV(converged) is true. On a vault server, it requires the duty
    C(migrator).
options:
  letters_dir:
    description:
      - Path of a directory on the controller. Letters are written to its C(outbox). Replies are read from its
        C(inbox), and removed once they are stored, stale or duplicates.
      - The default is C(letters) next to a SQLite vault. With a vault server, no files are written by default.
    type: path
  proof_sample:
    description:
      - Asks every agent for a new proof now, in which they decrypt this number of their shares, or V(all) of them.
        Later runs remember the request, and destroy no replaced shares until it is answered.
      - The same value means the same request until a week after its last answer. Another value replaces the request.
    type: str
    version_added: 2.0.0
  unfreeze:
    description: ID of a frozen key that the agents are asked to unfreeze. Later runs remember it.
    type: str
  write_off:
    description:
      - Key IDs, owners or hosts. Those of their keys that nobody can recover are written off, with O(reason) in the
        event log. This destroys nothing.
      - The status then lists such a key and passes, and the key holds up no change of agents.
    type: list
    elements: str
    default: []
    version_added: 1.1.0
  reason:
    description: The reason for O(unfreeze), which the agents sign, or for O(write_off).
    type: str
  expected_heads:
    description: Heads that the event log must contain before shares are destroyed.
extends_documentation_fragment:
  - keyops.lifecycle.options.expected_heads
  - keyops.lifecycle.options.group_policy
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.vault.destroyer
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.archive_status
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Replace Anna, who has lost her keys, with Berta
  keyops.lifecycle.recovery_agents:
    vault:
      path: /srv/keyops/vault.db
    recovery_groups:
      - name: office
        agents: "{{ lookup('keyops.lifecycle.agents', 'agents') }}"
        lost: [anna]
        successors: {anna: berta}
  register: agents
  failed_when: not agents.converged
"""

RETURN = r"""
converged:
  description: Whether the vault matches the inventory and no required reply is outstanding.
  returned: success
  type: bool
results:
  description: One item per pending letter.
  returned: success
  type: list
  elements: dict
  contains:
    agent:
      description: Name of the addressee.
      returned: success
      type: str
    step:
      description: What they are asked to do, such as V(hand_over) or V(prove).
      returned: success
      type: str
    sent:
      description: When the letter was written, in UTC.
      returned: success
      type: str
    state:
      description: V(awaited), V(declined) or V(failed).
      returned: success
      type: str
    reason:
      description: Why the agent declined, or what failed.
      returned: success
      type: str
    files:
      description: Paths of the letter, usually one.
      returned: success
      type: list
      elements: str
    new:
      description: Whether this run wrote these files, or is the first to report those that a recovery request wrote.
      returned: success
      type: bool
    optional:
      description: Whether the letter only gives an old agent the chance to approve or object, and needs no reply.
      returned: success
      type: bool
      version_added: 1.1.0
codes:
  description: The codes that the officer reads to the agents by telephone, by subject, or V(null).
  returned: success
  type: dict
problems:
  description: Problems that letters cannot solve, each with its remedy.
  returned: success
  type: list
  elements: str
lines:
  description: What was done, the plan, and whose replies are outstanding. The wording may change.
  returned: success
  type: list
  elements: str
id_file:
  description: The file on the controller that also has RV(codes), in case Ansible masks them.
  returned: when there are codes
  type: str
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
    **option_specs.POLICY,
    "destroyer_vault": option_specs.VAULT["vault"],
    "letters_dir": {"type": "path"},
    "proof_sample": {"type": "str"},
    "unfreeze": {"type": "str"},
    "write_off": {"type": "list", "elements": "str", "default": []},
    "reason": {"type": "str"},
    **option_specs.EXPECTED_HEADS,
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
