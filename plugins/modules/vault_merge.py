#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge agents' signed statements from a copy of the vault."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_merge
short_description: "Internal: Merge agents' signed statements from a copy of the vault"
version_added: 1.0.0
description:
  - Adds the statements that agents have signed in a copy of the vault, such as handovers, approvals and proofs. The
    copy may be a deposit from which an escrow agency has released keys. The vault can remain in use meanwhile.
  - After a restore from backup, merging a newer copy restores holds and destruction marks. Its archives, bans and other
    notes cannot be verified. They are restored only together with O(accept_rollback), or with O(accept_new_vault) if
    the copy has another event log. RV(not_restored) names every object that stays in the copy.
  - A handover or takeover is skipped with a warning if it names a revision of a record that the vault lacks, or that
    differs there. The agents then repeat their steps.
  - Events that exist only in the copy are stored unchanged, separately from the vault's own log. One new event records
    the merge.
  - A statement is accepted only if it is signed by an agent who is named in an archive record or in O(recovery_groups),
    so the copy can travel over an untrusted channel if nothing is accepted with it. Existing objects in the vault are
    not changed.
options:
  copy:
    description: Path of the copy on the controller, a SQLite vault. Required unless something is accepted or dismissed.
    type: path
  accept_new_vault:
    description:
      - A reason for the event log. Accepts this vault for hosts whose receipts name none of its events, because their
        vault is lost or this one was restored from an older backup. Without that, tasks that would change such a
        host fail with the error class C(WrongVault).
      - If a SQLite vault is lost, first create the new one with the playbook C(vault).
    type: str
    version_added: 1.1.0
  accept_rollback:
    description:
      - Why the vault was restored from a backup. The reason is logged, and the controller stops expecting the lost
        events, so keys can be destroyed again. Give a newer copy with it, or place the lost holds again.
      - It also vouches for O(copy), whose bans become permanent. Do not combine it with a copy that others have had.
      - It does not vouch for the copy if this controller remembers heads of the log, misses none, and no rollback was
        accepted since the two logs diverged.
    type: str
  dismiss_bans:
    description:
      - The IDs of keys whose bans a merge has seen during a rollback and has not restored, and that are not wanted.
        Until then, such a ban fails the playbook C(status). A ban that the vault has is never lifted.
    type: list
    elements: str
    default: []
    version_added: 1.3.0
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_destruction
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Merge what Anna and Berta have signed
  keyops.lifecycle.vault_merge:
    vault:
      path: /srv/keyops/vault.db
    copy: /srv/keyops/returned.db
    recovery_groups: "{{ keyops_recovery_groups }}"
"""

RETURN = r"""
results:
  description: One item per agent whose statements were missing from the vault.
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
      description: Number of statements added.
      type: int
      returned: success
restored:
  description: One item per kind of object that was restored.
  returned: success
  type: list
  elements: dict
  version_added: 1.3.0
  contains:
    kind:
      description: The kind, such as V(record), V(ban) or V(signing_key).
      type: str
      returned: success
    count:
      description: Number of the copy's objects.
      type: int
      returned: success
not_restored:
  description: The objects of the copy that were not restored, or only in part. One item per kind and reason.
  returned: success
  type: list
  elements: dict
  version_added: 1.3.0
  contains:
    kind:
      description: As RV(restored[].kind), or V(unknown).
      type: str
      returned: success
    reason:
      description:
        - V(untrusted) if the object cannot be verified and the copy is not trusted, and V(rejected) if it has failed
          verification. V(unknown_signer) if no archive record and no recovery group names its signer.
        - V(collision) if the vault has another revision with the same number, and V(diverged) for a change of agents
          whose revision the vault lacks or has retired.
        - V(destroyed) if a decision has destroyed or retired the object, and V(revived) if it is destroyed in the copy
          but still in the vault.
        - V(signing_key) for the archive of a key that the vault has registered as a signing key, and V(deposit) if the
          copy is an escrow deposit, which has the shares of only one group.
        - V(superseded) if the vault has later information, and V(local) if the object describes only the copy.
        - V(repeat) for a recovery request, a decision, a letter or a waiting period, which must be started again.
        - V(unknown) if this release does not read the object.
      type: str
      returned: success
    paths:
      description: Paths of the objects in the copy.
      type: list
      elements: str
      returned: success
rejected:
  description: >-
    Paths of the objects in the copy that failed verification and were not merged. The playbook fails if there are any.
  returned: success
  type: list
  elements: str
left:
  description: What must still be done to merge the copy. Empty if nothing is left.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
summary:
  description: A human-readable summary by key. The wording may change.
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
    "copy": {"type": "path"},
    "accept_rollback": {"type": "str"},
    "accept_new_vault": {"type": "str"},
    "dismiss_bans": {"type": "list", "elements": "str", "default": []},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
