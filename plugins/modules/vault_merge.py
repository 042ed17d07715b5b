#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take over what agents have signed in a copy of the vault."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_merge
short_description: Take over what agents have signed in a copy of the vault
version_added: 1.0.0
description:
  - Agents whose machines do not reach the vault work with a copy of its file. This module adds to the vault what they
    have signed there, such as handovers, approvals and proofs. The vault may have been in use meanwhile.
  - The copy may also be a deposit from which an escrow agency has released keys.
  - After a backup was restored, a newer copy brings back holds and destruction marks.
  - The events that only the copy has are kept beside the vault's own log, as they are, and one event says so.
  - It takes only statements that an agent has signed whom a record or O(recovery_groups) names, so the way of the copy
    need not be trusted. Nothing in the vault is changed.
options:
  copy:
    description: Absolute path of the copy on the controller, a SQLite vault. Required without O(accept_rollback).
    type: path
  accept_rollback:
    description:
      - Why the vault was restored from a backup. The reason is logged, and the controller stops expecting the events
        that were lost, so keys can be destroyed again. Merge a newer copy, or place lost holds again, first.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.handover_completion
  - module: keyops.lifecycle.key_destruction
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Take over what anna and berta have signed
  keyops.lifecycle.vault_merge:
    vault:
      path: /srv/keyops/vault.db
    copy: /srv/keyops/returned.db
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
results:
  description: One item for each agent who has signed something that the vault did not have.
  returned: success
  type: list
  elements: dict
  contains:
    agent:
      description: Name of the agent.
      type: str
      returned: success
    agent_id:
      description: The agent's ID.
      type: str
      returned: success
    statements:
      description: How many statements were added.
      type: int
      returned: success
rejected:
  description: Paths in the copy of what was not merged because it does not verify. The playbook fails if there are any.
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
    **_options.RECOVERY_GROUPS,
    "copy": {"type": "path"},
    "accept_rollback": {"type": "str"},
}


def main() -> None:
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
