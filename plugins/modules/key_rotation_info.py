#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report which keys are due for rotation, and the progress of each rotation."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_rotation_info
short_description: Report which keys are due for rotation, and the progress of each rotation
version_added: 1.0.0
description:
  - Checks each key, its successor, its predecessors and their certificates, and reports what is due and why. Nothing is
    changed.
  - A key is due if it is listed in O(key_ids), if it was generated before O(before), if its algorithm differs from
    O(keys[].algorithm), or if its certificate or the policy's C(originator_usage_period) expires soon. None of these
    conditions holds once the key is rotated, so the same options can be used again.
  - The role C(rotate) performs the entire rotation.
options:
  key_ids:
    description: IDs of keys to rotate.
    type: list
    elements: str
    default: []
  before:
    description: >-
      Rotate keys that were generated before this time (UTC, C(YYYY-MM-DDTHH:MM:SSZ)). It must not be in the future,
      because keys generated until then would be due again. If it is at most five seconds ahead, the module waits.
    type: str
  ahead:
    description: >-
      How long before its certificate or usage period expires a key becomes due, for example V(30d) or V(2mo). The value
      is limited to one third of that period, so that short-lived certificates are not replaced on every run.
    type: str
    default: 30d
  keep:
    description:
      - How long an old encryption key is kept on the host after it was replaced, for example V(90d).
      - If omitted, the policy's C(recipient_usage_period) applies, counted from the generation of the key. If neither
        is set, the key is kept indefinitely.
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.recovery_groups.removal
  - keyops.lifecycle.rotation
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_rotation
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check which keys are due
  keyops.lifecycle.key_rotation_info:
    vault:
      path: /srv/keyops/vault.db
    policy: nist-sp800-57
    keys:
      - key: /etc/keyops/mail.key
        certificate: /etc/keyops/mail.pem
        algorithm: rsa-3072
  register: rotation

- name: Show the reasons
  ansible.builtin.debug:
    msg: "{{ rotation.results | selectattr('state', 'eq', 'due') | items2dict('key', 'reasons') }}"
"""

RETURN = r"""
lost:
  description: >-
    A message that names the lost keys and the command to request their recovery. V(null) if no key is lost, or without
    O(vault). A lost key has the state V(missing) in RV(results).
  returned: success
  type: str
results:
  description: One item per item of O(keys), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: Path of the key.
      type: str
      returned: success
    state:
      description:
        - V(missing) means that there is no key, V(current) that there is nothing to do, and V(due) that a successor
          must be generated.
        - V(waiting) means that the successor exists but has no certificate, V(ready) that it can be activated, and
          V(switched) that it is active but the services have not loaded it yet.
        - V(renew) means that only the certificate is due, with O(keys[].reuse_key). V(shared) means that the key is
          due, but other hosts decrypt with the same key, or have it on a token.
      type: str
      returned: success
    reasons:
      description: Why the key is due.
      type: list
      elements: str
      returned: success
    problem:
      description: Why the successor's certificate cannot be used, or which hosts share the key.
      type: str
      returned: success
    needs_revocation:
      description: >-
        Whether the successor's certificate was refused although it belongs to the successor and has not expired. Have
        it revoked, and remove its file before you order another.
      type: bool
      returned: success
      version_added: 1.1.0
    key_id:
      description: Key ID of the key.
      type: str
      returned: success
    algorithm:
      description: Algorithm of the key.
      type: str
      returned: success
    usage:
      description: Usage of the key.
      type: str
      returned: success
    made:
      description: >-
        When the key was first known to exist (UTC). The time is taken from this host's archive record of the key, the
        record that its receipt names, or its entry in the signing register, but is never earlier than the time of the
        key file. Without any of these, the time of the key file is used.
      type: str
      returned: success
    not_after:
      description: When the certificate expires (UTC).
      type: str
      returned: success
    renewal_id:
      description: >-
        The certificate's identifier (RFC 9773) if O(keys[].acme) provides renewal information for it, or has issued it
        and is unavailable. Otherwise V(null).
      type: str
      returned: success
    next:
      description: Path of the successor.
      type: str
      returned: success
    next_key_id:
      description: Key ID of the successor.
      type: str
      returned: success
    old:
      description: >-
        The predecessors that are still on the host. A file that merely has a similar name is excluded and reported in a
        warning.
      type: list
      elements: dict
      returned: success
      contains:
        key:
          description: Path of the predecessor.
          type: str
          returned: success
        key_id:
          description: Its key ID.
          type: str
          returned: success
        replaced:
          description: When a rotation on this host replaced the key (UTC). If V(null), no rotation will remove it.
          type: str
          returned: success
        signs:
          description: Whether the key is known to have been used only for signing. A declared usage is not sufficient.
          type: bool
          returned: success
        retire:
          description: >-
            Whether the key is due for removal from this host. Always false for a signing key, for a key without a
            receipt, if there is no current key at the original path, and while a rotation is in progress.
          type: bool
          returned: success
key_ids:
  description: For each ID in O(key_ids), whether it is a current or replaced key of this host, or known to the vault.
  returned: success
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.STATE_DIR,
    **option_specs.CURRENT_GROUPS,
    **option_specs.ROTATED_KEYS,
    "key_ids": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "before": {"type": "str"},
    "ahead": {"type": "str", "default": "30d"},
    "keep": {"type": "str"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_rotation

    run_module(ARGUMENT_SPEC, key_rotation.run)


if __name__ == "__main__":
    main()
