#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, archive and certify the keys of a host in one task."""

from __future__ import annotations

DOCUMENTATION = r"""
module: provisioned_keys
short_description: "Internal: Generate, archive and certify the keys of a host in one task"
version_added: 1.0.0
description:
  - Does the work of M(keyops.lifecycle.private_key), M(keyops.lifecycle.key_archive), M(keyops.lifecycle.csr) and
    M(keyops.lifecycle.key_certificate), in this order and with the same options, checks and results. It then adds the
    new certificates to the archive records.
  - A host that already has all its keys and certificates is contacted only once. The role
    P(keyops.lifecycle.provision#role) uses this module.
  - For O(serve), it only reports whether M(keyops.lifecycle.key_services) has work to do.
  - If a key has a problem, the other keys are processed before the task fails and names it. A mistake in the options,
    and a failure of the vault or the host, stop the task at once.
  - A decryption key is generated only if the task archives it, or if its item of O(keys) has C(archive=false). An
    existing one that the task does not archive fails the run at its end.
  - No key is generated if it is certain that its certificate could not be obtained or installed.
  - A new file for both a signing key and its certificate is completed in O(certify[].rotation_dir), if that is set, and
    only then moved to its path.
options:
  keys:
    description:
      - The host's keys, like C(keyops_keys) of the role P(keyops.lifecycle.provision#role).
      - Use either this list, or O(generate), O(archive), O(request), O(certify) and O(serve).
    type: list
    elements: dict
    version_added: 1.0.0
  issuer:
    description: The default issuer of O(keys), like C(keyops_issuer).
    type: dict
    version_added: 1.0.0
  notifies:
    description: Whether RV(services_outdated) covers all O(keys), and not only those that name services or copies.
    type: bool
    default: false
    version_added: 1.0.0
  ahead:
    description: >-
      A warning names each certificate that is due for renewal, as M(keyops.lifecycle.key_rotation_info) decides with
      this option.
    type: str
    default: 30d
    version_added: 1.1.0
  _apply:
    description: Private. The role P(keyops.lifecycle.apply#role) sets it. It may change in any release.
    type: dict
    version_added: 1.7.0
  _trust_scope:
    description: Private. The roles set it. It may change in any release.
    type: str
    version_added: 2.0.0
extends_documentation_fragment:
  - keyops.lifecycle.disks
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.provisioned_keys
  - keyops.lifecycle.provisioned_keys.archive
  - keyops.lifecycle.provisioned_keys.request
  - keyops.lifecycle.provisioned_keys.certify
  - keyops.lifecycle.provisioned_keys.serve
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: A second run with the same options changes nothing, except with O(generate[].regenerate=always).
    support: partial
    details:
      - O(generate[].regenerate=always) generates a new key on every run.
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_archive
  - module: keyops.lifecycle.csr
  - module: keyops.lifecycle.key_certificate
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Provision the keys of a host
  keyops.lifecycle.provisioned_keys:
    keys: "{{ keyops_keys }}"
    issuer: "{{ keyops_issuer }}"
    key_owner: mail.example.com
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault:
      path: /srv/keyops/vault.db
"""

RETURN = r"""
generated:
  description:
    - What M(keyops.lifecycle.private_key) returns for O(generate).
    - RV(archived), RV(requested) and RV(certified) have the same members.
  returned: when this step was reached
  type: dict
  contains:
    changed:
      description: Whether a key was generated, replaced or removed, or would be.
      type: bool
      returned: always
    skipped:
      description: Whether the step was skipped because it had no keys.
      type: bool
      returned: when the step had no keys
    results:
      description: One item per item of the option.
      type: list
      elements: dict
      returned: when the step had keys
archived:
  description: What M(keyops.lifecycle.key_archive) returns for O(archive).
  returned: when this step was reached
  type: dict
requested:
  description: What M(keyops.lifecycle.csr) returns for O(request).
  returned: when this step was reached
  type: dict
certified:
  description: >-
    What M(keyops.lifecycle.key_certificate) returns for O(certify). Its member C(waiting) has the CSRs of issuers that
    require further tasks; the role P(keyops.lifecycle.provision#role) runs those. With O(keys), each has a
    C(round), which is higher than that of its CA's own CSR.
  returned: when this step was reached
  type: dict
  version_added: 1.0.0
services_outdated:
  description: Whether M(keyops.lifecycle.key_services) must run for O(serve).
  returned: when this step was reached
  type: bool
  version_added: 1.0.0
changed_keys:
  description: The keys to pass as O(keyops.lifecycle.key_services#module:changed_keys).
  returned: when this step was reached
  type: list
  elements: str
  version_added: 1.1.0
staged:
  description: The keys that wait in O(certify[].rotation_dir) for their first certificate. A later run moves them.
  returned: when there are any
  type: list
  elements: str
  version_added: 1.1.0
unchecked_cas:
  description:
    - The CAs on other hosts that the inventory declares and a predicted certificate needs, but that this run would not
      create in time. The prediction holds only if they exist.
    - Each has its C(host) and C(certificate), the keys in C(needed_by), and the C(obstacle) to its creation.
  returned: in check mode, when there are any
  type: list
  elements: dict
  version_added: 1.2.0
failed_keys:
  description: The keys that have a problem.
  returned: when a step has failed
  type: list
  elements: str
  version_added: 1.1.0
key_errors:
  description: For each of RV(failed_keys), the C(class) and C(message) of its first problem.
  returned: when a step has failed
  type: dict
  version_added: 1.3.0
disks:
  description: The RV(keyops.lifecycle.disk_keys#module:results) of M(keyops.lifecycle.disk_keys) for O(disks).
  returned: when there are disks, and this step was reached
  type: list
  elements: dict
  version_added: 1.1.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: KeyLost
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.STATE_DIR,
    **option_specs.POLICY,
    **option_specs.DISKS,
    **option_specs.PROVISIONED_KEYS,
    **option_specs.DECLARED_KEYS,
    "_apply": {"type": "dict"},
    "_trust_scope": {"type": "str"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import provisioned_keys

    run_module(ARGUMENT_SPEC, provisioned_keys.run)


if __name__ == "__main__":
    main()
