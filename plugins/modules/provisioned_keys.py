#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, archive and request certificates for the keys of a host, with as few calls of the host as possible."""

from __future__ import annotations

DOCUMENTATION = r"""
module: provisioned_keys
short_description: Generate and archive the keys of a host, and request certificates for them, in one pass
version_added: 1.0.0
description:
  - Does what M(keyops.lifecycle.private_key), M(keyops.lifecycle.key_archive) and M(keyops.lifecycle.csr) do one after
    the other, with the same options and results.
  - A host that has all its keys is called once instead of three times. This is what the role
    P(keyops.lifecycle.provision#role) runs over a fleet. For anything else use the three modules.
  - Where an archived key is lost, the other keys are done before the task fails with RV(error_class=KeyLost).
    Any other failure ends the task at once, and what is behind it is not done.
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.provisioned_keys
  - keyops.lifecycle.provisioned_keys.archive
  - keyops.lifecycle.provisioned_keys.request
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: A second run with the same options changes nothing, except with O(generate[].regenerate=always).
    support: partial
    details:
      - O(generate[].regenerate=always) makes a new key on every run.
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_archive
  - module: keyops.lifecycle.csr
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Provision the keys of a host
  keyops.lifecycle.provisioned_keys:
    generate: "{{ keyops_keys | keyops.lifecycle.key_options('private_key') }}"
    archive: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') }}"
    request: "{{ keyops_keys | keyops.lifecycle.key_options('csr') }}"
    key_owner: mail.example.com
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault:
      path: /srv/keyops/vault.db
"""

RETURN = r"""
generated:
  description:
    - What M(keyops.lifecycle.private_key) returns for O(generate).
    - RV(archived) and RV(requested) have the same members.
  returned: when it got that far
  type: dict
  contains:
    changed:
      description: Whether a key was generated, replaced or removed, or would be.
      type: bool
      returned: always
    skipped:
      description: That there were no such keys.
      type: bool
      returned: when there were none
    results:
      description: One item per item of the option.
      type: list
      elements: dict
      returned: when there were any
archived:
  description: What M(keyops.lifecycle.key_archive) returns for O(archive).
  returned: when it got that far
  type: dict
requested:
  description: What M(keyops.lifecycle.csr) returns for O(request).
  returned: when it got that far
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: KeyLost
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.RECOVERY_GROUPS,
    **_options.STATE_DIR,
    **_options.POLICY,
    **_options.PROVISIONED_KEYS,
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.provision import provisioned_keys

    run_module(ARGUMENT_SPEC, provisioned_keys.run)


if __name__ == "__main__":
    main()
