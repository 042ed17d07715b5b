#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Complete the handover of a departing agent's shares to their successors."""

from __future__ import annotations

DOCUMENTATION = r"""
module: handover_completion
short_description: "Internal: Complete the handover of a departing agent's shares to their successors"
version_added: 1.0.0
description:
  - Adds handed-over shares to the archive, because agents cannot create records or shares in the vault. Run it after
    the departing agent has handed over their shares and the successor has accepted them. Each key gets a new record
    revision in which the successor replaces the departing agent. The sealed key, the group and all other shares are
    unchanged.
  - With O(group), it completes the resharing of a recovery group, once all new agents have their shares and one agent
    has verified them. Keys that do not meet these conditions keep their old agents.
  - A vault server requires the duty C(migrator), which can read what agents have signed and create records and shares.
  - A handover does not revoke the old shares. Together with a copy of the vault, they still count towards a quorum for
    the same keys as before. Use M(keyops.lifecycle.key_rotation) to protect new data.
  - If some keys cannot be completed, the others are still stored, and the task fails with C(HandoverIncomplete) and
    returns RV(results).
options:
  agent:
    description: Name or agent ID of the departing agent in the records. Either this or O(group) is needed.
    type: str
  group:
    description: Name of the recovery group that was reshared. O(recovery_groups) must contain its new configuration.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.group_policy
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_handover
  - module: keyops.lifecycle.share_takeover
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Complete the handover from anna to berta
  keyops.lifecycle.handover_completion:
    vault:
      path: /srv/keyops/vault.db
    agent: anna
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
results:
  description: One item for each revision that names the departing agent, or the old group.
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
      description: Whether the successor was added to the record, or would be in check mode.
      type: bool
      returned: success
    key_owner:
      description: The key owner, according to the record.
      type: str
      returned: success
    usage:
      description: The key's usage.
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
      description: >-
        V(completed), or V(missing) if no successor has accepted a share of the key or the new shares have not been
        verified.
      type: str
      returned: success
group_id:
  description: >-
    The ID of the group as configured in O(recovery_groups). The old agents compare it before they release anything.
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

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.POLICY,
    "agent": {"type": "str"},
    "group": {"type": "str"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
