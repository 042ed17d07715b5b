#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Make a host match its keys, in one task."""

from __future__ import annotations

DOCUMENTATION = r"""
module: applied_keys
short_description: "Internal: Make a host match its keys, in one task"
version_added: 2.0.0
description:
  - Observes the host, plans each key, and executes the plans with the checks of M(keyops.lifecycle.private_key),
    M(keyops.lifecycle.key_archive), M(keyops.lifecycle.csr), M(keyops.lifecycle.key_certificate) and
    M(keyops.lifecycle.key_rotation). A host with key files and nothing to do is contacted once.
  - It also removes old keys whose retention period has passed, and renews the CRL of a CA on the controller.
  - If a key has a problem, the other keys are processed before the task fails and names it.
  - A rotation locks the keys and checks that no other run has changed them. A key that another run has changed is left
    to that run, with a warning.
  - Services, task files, handlers, and a CA on a token or another host require the role
    P(keyops.lifecycle.apply#role). Without the role, a renewal succeeds only if it needs none of these.
options:
  scope:
    description: The actions that are allowed, named after the role that allows them.
    type: str
    choices: [apply, provision, rotate]
    default: apply
  keys:
    description: The host's keys, like C(keyops_keys) of the role P(keyops.lifecycle.apply#role).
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
  keeps_delivered:
    description: Whether the host keeps the keys that it has delivered, so that one of them is lost if it is missing.
    type: bool
    default: false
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
  handlers:
    description: Whether the play has a listener, which the role must run before an old key is destroyed.
    type: bool
    default: false
  previous:
    description: Internal. The role sets it to the events of the run so far. The task then returns only its new events.
    type: list
    elements: dict
  outage:
    description: Internal. The address of a vault that does not answer. The task then only renews overdue certificates.
    type: str
  trust_scope:
    description: Internal. The role sets it if it is going to write C(ca_file) or C(crl_file).
    type: str
  certify:
    description: >-
      Internal. Items of M(keyops.lifecycle.key_certificate) with the certificates that the role has obtained. The task
      then only installs these.
    type: list
    elements: dict
    default: []
  archive:
    description: Internal. Items of M(keyops.lifecycle.key_archive) for the keys whose records get those certificates.
    type: list
    elements: dict
    default: []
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
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Make the host match its keys
  keyops.lifecycle.applied_keys:
    keys: "{{ keyops_keys }}"
    issuer: "{{ keyops_issuer }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault:
      path: /srv/keyops/vault.db
"""

RETURN = r"""
generated:
  description: The C(results) of M(keyops.lifecycle.private_key) for the keys that were made to match their items.
  returned: unless O(scope=rotate)
  type: dict
archived:
  description: The same for M(keyops.lifecycle.key_archive).
  returned: unless O(scope=rotate)
  type: dict
requested:
  description: The same for M(keyops.lifecycle.csr).
  returned: unless O(scope=rotate)
  type: dict
certified:
  description: The same for M(keyops.lifecycle.key_certificate).
  returned: unless O(scope=rotate)
  type: dict
results:
  description: >-
    The keys as the run has found them, like RV(keyops.lifecycle.key_rotation_info#module:results). A key that cannot be
    read is only in RV(outcomes).
  returned: if the task has examined the keys for renewal
  type: list
  elements: dict
key_ids:
  description: As in M(keyops.lifecycle.key_rotation_info).
  returned: if the task has examined the keys for renewal
  type: dict
lost:
  description: As in M(keyops.lifecycle.key_rotation_info).
  returned: if the task has examined the keys for renewal
  type: str
outcomes:
  description:
    - By key reference, what has become of each key that was not simply left as it is, or would become of it.
    - C(outcome) is V(rotated), V(renewed), V(waiting) (for the operator to supply a certificate), V(delivered),
      V(overtaken) (by another run) or V(failed). C(key_id) is the ID of the new key, and C(error) has the C(class) and
      C(message) of a failure.
    - It is V(unconfirmed) if a service may still use the old key or certificate, and V(unobserved) if an earlier run
      has switched the key, and its services are still stopped.
    - C(doubt) has the message if a TLS server's stolen key was replaced, and its item names no service.
    - If the switch of a key on a shared HSM waits, C(outcome) is V(waiting) or V(failed), and C(waits_for) lists the
      hosts that are not ready.
  returned: unless the options are invalid
  type: dict
expires:
  description:
    - By key reference, when its certificate expires (UTC), or V(none) if it has none. A key that cannot be read is left
      out.
    - This is the new certificate if the run has put one into service, and otherwise the one that the run has found.
  returned: if the task has examined the keys for renewal
  type: dict
switched:
  description: The references of the keys that were rotated, or would be.
  returned: if the task has examined the keys for renewal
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
recorded:
  description: By key reference, V(archived) or V(registered) for each existing key that a restored vault lacked.
  returned: if there is any
  type: dict
removed:
  description: The old keys that were removed at the end of their retention period or as stolen, or would be.
  returned: if the task has examined the keys for renewal
  type: list
  elements: dict
disks:
  description: The RV(keyops.lifecycle.disk_keys#module:results) of M(keyops.lifecycle.disk_keys) for O(disks).
  returned: when there are disks, and this step was reached
  type: list
  elements: dict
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
    "scope": {"type": "str", "choices": ["apply", "provision", "rotate"], "default": "apply"},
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
    "keeps_delivered": {"type": "bool", "default": False},
    "key_owner": {"type": "str", "no_log": False},
    "minimum_threshold": {"type": "int", "default": 2},
    **option_specs.VOUCHED_CERTIFICATES,
    "on_refusal": {"type": "str", "choices": ["fail", "skip"], "default": "fail"},
    "notify_tasks": {"type": "str"},
    **option_specs.SETTLING_TIME,
    "handlers": {"type": "bool", "default": False},
    "previous": {"type": "list", "elements": "dict"},
    "outage": {"type": "str"},
    "trust_scope": {"type": "str"},
    "certify": {"type": "list", "elements": "dict", "default": [], "no_log": True},
    "archive": {"type": "list", "elements": "dict", "default": [], "no_log": True},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import applied_keys

    run_module(ARGUMENT_SPEC, applied_keys.run)


if __name__ == "__main__":
    main()
