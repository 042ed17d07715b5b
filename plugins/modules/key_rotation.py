#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let the successors of keys take their places."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_rotation
short_description: Let the successors of keys take their places
version_added: 1.0.0
description:
  - Gives a successor, which M(keyops.lifecycle.private_key) made beside its key, the name of the key. The old key stays
    under a name of its own. Certificate and request change together with the key.
  - A successor takes its place when it is whole and has a valid certificate of its own. If it is nonsigning, the vault
    must also have its archive, and this host the receipt.
  - The certificate is validated as in M(keyops.lifecycle.key_certificate), and converted to PEM unless both it and the
    certificate in use are DER.
  - Otherwise only names change, each durably. A run that is killed at any moment leaves the old key, the new one, or
    both, and the next run finishes the work.
  - A switch is reported as changed until O(state=announced) says that the services know the new key. So if a run is
    killed before its handlers, the next run notifies them.
  - An old key that signs is destroyed when the services know the new one, which must be whole and in its place. Its
    certificate stays. One that decrypts stays until
    M(keyops.lifecycle.private_key) removes it, see RV(keyops.lifecycle.key_rotation_info#module:results[].old).
  - O(keys[].usage) alone never destroys a key. The key itself must state that it signs, and no certificate or request
    beside it, receipt or record may show that it could have encrypted. Otherwise it stays with its certificate, and a
    warning says so.
  - A new key gets mode, owner and group of the old key's file, unless its item says otherwise, and always its access
    control list and other extended attributes. The new certificate and request get those of the old ones.
  - The role P(keyops.lifecycle.rotate#role) does the whole work, from making the new key to removing the old one.
options:
  state:
    description:
      - V(switched) lets every successor that is ready take its place.
      - V(announced) notes that the services know the new keys.
    type: str
    choices: [switched, announced]
    default: switched
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.rotation
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_rotation_info
  - module: keyops.lifecycle.private_key
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Let the new key take its place
  keyops.lifecycle.key_rotation:
    vault:
      path: /srv/keyops/vault.db
    keys:
      - key: /etc/keyops/mail.key
        certificate: /etc/keyops/mail.pem
  notify: Reload the mail server

- name: Reload it now
  ansible.builtin.meta: flush_handlers

- name: Note that it has the new key
  keyops.lifecycle.key_rotation:
    vault:
      path: /srv/keyops/vault.db
    keys:
      - key: /etc/keyops/mail.key
        certificate: /etc/keyops/mail.pem
    state: announced
"""

RETURN = r"""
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
      description: As in M(keyops.lifecycle.key_rotation_info), after the work.
      type: str
      returned: success
    changed:
      description: Whether a successor took its place, or has taken it and the services do not know, or would.
      type: bool
      returned: success
    key_id:
      description: Key ID of the key now.
      type: str
      returned: success
    old_key_id:
      description: Key ID of the key that it replaced.
      type: str
      returned: success
    old:
      description: Where the old key is kept, or V(null).
      type: str
      returned: success
    certificate:
      description: Path of the certificate.
      type: str
      returned: success
    problem:
      description: Why a successor has to wait.
      type: str
      returned: success
refused_certificates:
  description: For each successor whose certificate exists and failed validation, the reason.
  returned: success, with O(state=switched)
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.POLICY,
    **_options.STATE_DIR,
    **_options.ROTATED_KEYS,
    "state": {"type": "str", "choices": ["switched", "announced"], "default": "switched"},
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.rotate import key_rotation

    run_module(ARGUMENT_SPEC, key_rotation.run)


if __name__ == "__main__":
    main()
