#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put successors into the places of a leaving agent, or of a whole group."""

from __future__ import annotations

DOCUMENTATION = r"""
module: handover_completion
short_description: Put successors into the places of a leaving agent
version_added: 1.0.0
description:
  - Agents may create no records and no shares in the vault. When a leaving agent has handed its shares over and the
    successor has taken them, this module makes them part of the archive. Each key gets a new revision of its record,
    with the successor in the place of the leaving agent; sealed key, group and all other shares stay as they are.
  - With O(group), it does the same for a recovery group that has got new shares, when all its new agents have them, and
    one has proven them. Keys of which this is not so keep their old agents.
  - With a vault server it takes the credential of the duty C(migrator), which may read what agents have signed, and
    create records and shares.
  - This takes nothing back. Whoever has the leaving agent's old shares and a copy of the vault opens, with the other
    agents, what the agent could open before. M(keyops.lifecycle.key_rotation) protects new data.
  - If keys are left undone, the others are stored, and the task fails with C(HandoverIncomplete) and RV(results).
options:
  agent:
    description: Name or agent ID of the leaving agent in the records. Either this or O(group) is needed.
    type: str
  group:
    description: Name of the recovery group that has got new shares. O(recovery_groups) has it as it is to be.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_handover
  - module: keyops.lifecycle.share_takeover
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Put berta into the place of anna
  keyops.lifecycle.handover_completion:
    vault:
      path: /srv/keyops/vault.db
    agent: anna
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
results:
  description: One item for each revision that names the leaving agent, or the old group.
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
    changed:
      description: Whether the successor took its place, or would.
      type: bool
      returned: success
    key_owner:
      description: Whose key it is, as the record says.
      type: str
      returned: success
    usage:
      description: What the key is for.
      type: str
      returned: success
    host:
      description: Inventory name of the host that the key was archived from.
      type: str
      returned: success
    place:
      description: Key reference on that host.
      type: str
      returned: success
    state:
      description: V(completed); or V(missing) when no successor has taken a share of it, or new shares are not proven.
      type: str
      returned: success
group_id:
  description: The ID of the group as O(recovery_groups) has it. The old agents compare it before they release anything.
  returned: when O(group) is given
  type: str
summary:
  description: What was done, as a line for each of the first ten keys.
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
    **_options.RECOVERY_GROUPS,
    "agent": {"type": "str"},
    "group": {"type": "str"},
}


def main() -> None:
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
