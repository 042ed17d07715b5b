#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate the keys of a host that are due, in one task."""

from __future__ import annotations

DOCUMENTATION = r"""
module: rotated_keys
short_description: "Internal: Rotate the keys of a host that are due, in one task"
version_added: 1.1.0
description:
  - Plans each key as M(keyops.lifecycle.key_rotation_info) does, and executes the plan with the checks of
    M(keyops.lifecycle.provisioned_keys), M(keyops.lifecycle.key_rotation) and M(keyops.lifecycle.private_key). A host
    with nothing to do is contacted once.
  - It also obtains missing certificates, removes old keys whose retention period has passed, and renews the CRL of a CA
    on the controller.
  - If a key has a problem, the other keys are processed before the task fails and names it.
  - Each call locks the keys and checks that no other run has changed them. A key that another run has changed is left
    to that run, with a warning.
  - Services, task files, handlers, and a CA on a token or another host require the role
    P(keyops.lifecycle.rotate#role). Without the role, the task succeeds only if it needs none of these.
options:
  keys:
    description: The host's keys, like C(keyops_keys) of the role P(keyops.lifecycle.rotate#role).
    type: list
    elements: dict
    default: []
  issuer:
    description: The default issuer of O(keys), like C(keyops_issuer).
    type: dict
  only:
    description: Consider only the keys with these references. One that no host of the play has is an error.
    type: list
    elements: str
    default: []
  key_ids:
    description: IDs of keys to rotate. One that neither a host of the play nor the vault knows is an error.
    type: list
    elements: str
    default: []
  before:
    description: Rotate keys that were generated before this time, as in M(keyops.lifecycle.key_rotation_info).
    type: str
  renew_before:
    description:
      - Renew the certificates that were installed before this time, and keep their keys. It is written like O(before),
        and must be in the past.
      - A CA's certificate is renewed only if O(only) names its key.
    type: str
    version_added: 1.7.0
  ahead:
    description: How long before its expiry a key is due at most, as in M(keyops.lifecycle.key_rotation_info).
    type: str
    default: 30d
  keep:
    description: How long an old encryption key is kept, as in M(keyops.lifecycle.key_rotation_info).
    type: str
  compromised:
    description:
      - IDs of stolen keys. Only the keys that are, replace or succeed one of these are considered.
      - A stolen key is removed as soon as it is replaced, unless it may be the only usable copy of a decryption key.
    type: list
    elements: str
    default: []
  exports:
    description: >-
      The keys that are delivered to their owners, as the filter P(keyops.lifecycle.exported_keys#filter) returns them.
      One that was delivered and then removed is not reported as missing.
    type: list
    elements: dict
    default: []
  key_owner:
    description: The person or service that the keys belong to. The default is the host's inventory name.
    type: str
  recovery_groups:
    description: The recovery groups, as in M(keyops.lifecycle.key_archive). Without any, no key is archived.
    type: list
    elements: dict
    default: []
  minimum_threshold:
    description: Recovery groups with a smaller threshold are refused.
    type: int
    default: 2
  vouched_certificates:
    description: The certificates that are ignored as evidence of usage, as in M(keyops.lifecycle.key_archive).
    type: list
    elements: raw
    default: []
    version_added: 1.7.0
  on_refusal:
    description: What happens if a successor is not eligible for archiving, as in M(keyops.lifecycle.key_archive).
    type: str
    choices: [fail, skip]
    default: fail
  notify_tasks:
    description: The role's C(keyops_rotation_notify).
    type: str
  settling_time:
    description: The role's C(keyops_settling_time).
    type: float
    default: 10
    version_added: 1.2.0
  handlers:
    description: Whether the play may have handlers that the role must run before an old key is destroyed.
    type: bool
    default: false
  previous:
    description: >-
      Internal. The role sets it, to an empty dictionary at first, and then to the state of the run and the results of
      its own tasks.
    type: dict
  _apply:
    description: Private. The role P(keyops.lifecycle.apply#role) sets it. It may change in any release.
    type: dict
    version_added: 1.7.0
extends_documentation_fragment:
  - keyops.lifecycle.disks
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_rotation_info
  - module: keyops.lifecycle.provisioned_keys
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Rotate the keys that are due
  keyops.lifecycle.rotated_keys:
    keys: "{{ keyops_keys }}"
    issuer: "{{ keyops_issuer }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault:
      path: /srv/keyops/vault.db
"""

RETURN = r"""
results:
  description: >-
    The keys as the run has found them, like RV(keyops.lifecycle.key_rotation_info#module:results). A key that cannot be
    read is only in RV(outcomes).
  returned: unless the host or the vault has failed
  type: list
  elements: dict
key_ids:
  description: As in M(keyops.lifecycle.key_rotation_info).
  returned: unless the host or the vault has failed
  type: dict
lost:
  description: As in M(keyops.lifecycle.key_rotation_info).
  returned: unless the host or the vault has failed
  type: str
outcomes:
  description:
    - By key reference, what has become of each key that was not simply left as it is, or would become of it.
    - C(outcome) is V(rotated), V(renewed), V(waiting) (for the operator to supply a certificate), V(delivered),
      V(overtaken) (by another run) or V(failed). C(key_id) is the ID of the new key, and C(error) has the C(class) and
      C(message) of a failure.
    - If the switch of a key on a shared HSM waits, C(outcome) is V(waiting) or V(failed), and C(waits_for) lists the
      hosts that are not ready.
  returned: unless the host or the vault has failed
  type: dict
expires:
  description:
    - By key reference, when its certificate expires (UTC), or V(none) if it has none. A key that cannot be read is left
      out.
    - This is the new certificate if the run has put one into service, and otherwise the one that the run has found.
  returned: unless the host or the vault has failed
  type: dict
switched:
  description: The references of the keys that were rotated, or would be.
  returned: unless the host or the vault has failed
  type: list
  elements: str
instructions:
  description: For each successor that this task has left waiting for a certificate, what to do.
  returned: if there is any
  type: list
  elements: str
not_notified:
  description: By key reference and service name, why a service was not notified of the key's change.
  returned: if there is any
  type: dict
  version_added: 1.2.0
recorded:
  description: By key reference, V(archived) or V(registered) for each existing key that a restored vault lacked.
  returned: if there is any
  type: dict
  version_added: 1.3.0
removed:
  description: The old keys that were removed at the end of their retention period or as stolen, or would be.
  returned: unless the host or the vault has failed
  type: list
  elements: dict
disks:
  description: The RV(keyops.lifecycle.disk_keys#module:results) of M(keyops.lifecycle.disk_keys) for O(disks).
  returned: when there are disks, and this step was reached
  type: list
  elements: dict
  version_added: 1.1.0
error_class:
  description: Class of the first error, stable across releases.
  returned: on failure
  type: str
  sample: ServiceError
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.DISKS,
    **option_specs.STATE_DIR,
    **option_specs.CURRENT_GROUPS,
    "keys": {"type": "list", "elements": "dict", "default": [], "no_log": True},
    "issuer": {"type": "dict", "no_log": True},
    "only": {"type": "list", "elements": "str", "default": []},
    "key_ids": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "before": {"type": "str"},
    "renew_before": {"type": "str"},
    "ahead": {"type": "str", "default": "30d"},
    "keep": {"type": "str"},
    "compromised": {"type": "list", "elements": "str", "default": []},
    "exports": {"type": "list", "elements": "dict", "default": []},
    "key_owner": {"type": "str", "no_log": False},
    "minimum_threshold": {"type": "int", "default": 2},
    **option_specs.VOUCHED_CERTIFICATES,
    "on_refusal": {"type": "str", "choices": ["fail", "skip"], "default": "fail"},
    "notify_tasks": {"type": "str"},
    **option_specs.SETTLING_TIME,
    "handlers": {"type": "bool", "default": False},
    "previous": {"type": "dict"},
    "_apply": {"type": "dict"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import rotated_keys

    run_module(ARGUMENT_SPEC, rotated_keys.run)


if __name__ == "__main__":
    main()
