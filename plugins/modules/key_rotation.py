#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace keys with their successors."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_rotation
short_description: Replace keys with their successors
version_added: 1.0.0
description:
  - Renames a successor, which M(keyops.lifecycle.private_key) generated next to the current key, to the name of that
    key. The old key is kept under a different name. The certificate and CSR are switched together with the key.
  - A successor is activated once it is intact and has its own valid certificate. A nonsigning successor must also be
    archived in the vault, with a receipt on this host.
  - The certificate is validated as in M(keyops.lifecycle.key_certificate), and converted to PEM unless both it and the
    current certificate are DER. If it comes without a chain, the old chain is kept where it verifies the certificate.
  - The new key is written as DER if the old one is. A TLS key also keeps a traditional format (PKCS#1 or SEC1), if its
    O(keys[].usage) is V(authentication) and its certificate is limited to C(serverAuth) or C(clientAuth). Other keys
    need PKCS#8 for their usage mark, and get a warning.
  - If the path of the certificate or CSR is a symbolic link, its target is replaced. The switch is refused if another
    user could redirect that link, if one of the files is a mount point, if the key or certificate has other hard links
    and the key is not banned, or if every user can read the key and O(keys[].mode) is not set.
  - Apart from that, files are only renamed, and each rename is durable. An interrupted run leaves the old key, the new
    key, or both, and the next run completes the switch.
  - A switch is reported as changed until O(state=announced) confirms that the services have loaded the new key. If a
    run is interrupted before its handlers, the next run therefore notifies them.
  - The old key of a CA is kept, even if it is banned. If its token cannot keep it, the switch is refused.
  - An old signing key is destroyed once the services have loaded the new key, which must be intact and active. Its
    certificate is kept. An old encryption key is kept until M(keyops.lifecycle.private_key) removes it; see
    RV(keyops.lifecycle.key_rotation_info#module:results[].old).
  - O(keys[].usage) alone never causes a key to be destroyed. The key itself must be marked as a signing key, and no
    accompanying certificate or CSR, receipt or archive record may indicate that it could have been used for encryption.
    Otherwise the key and its certificate are kept, with a warning.
  - A new key inherits the mode, owner and group of the old key file, unless its item overrides them. It always inherits
    the ACL and other extended attributes. The new certificate and CSR inherit those of the old ones.
  - The role P(keyops.lifecycle.rotate#role) performs the entire rotation, from generating the new key to removing the
    old one.
options:
  state:
    description:
      - V(switched) activates every successor that is ready.
      - V(announced) records that the services have loaded the new keys.
    type: str
    choices: [switched, announced]
    default: switched
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.rotation
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_rotation_info
  - module: keyops.lifecycle.private_key
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Switch to the new key
  keyops.lifecycle.key_rotation:
    vault:
      path: /srv/keyops/vault.db
    keys:
      - key: /etc/keyops/mail.key
        certificate: /etc/keyops/mail.pem
  notify: Reload the mail server

- name: Reload the mail server now
  ansible.builtin.meta: flush_handlers

- name: Record that the mail server has loaded the new key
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
      description: The state after the task, as in M(keyops.lifecycle.key_rotation_info).
      type: str
      returned: success
    changed:
      description: >-
        Whether a successor was activated or would be. Also true if it was activated earlier and the services have not
        loaded it yet.
      type: bool
      returned: success
    key_id:
      description: Key ID of the current key.
      type: str
      returned: success
    old_key_id:
      description: Key ID of the key that it replaced.
      type: str
      returned: success
    old:
      description: Path of the old key, or V(null).
      type: str
      returned: success
    certificate:
      description: Path of the certificate.
      type: str
      returned: success
    problem:
      description: Why the successor cannot be activated yet.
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

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.STATE_DIR,
    **option_specs.ROTATED_KEYS,
    "state": {"type": "str", "choices": ["switched", "announced"], "default": "switched"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_rotation

    run_module(ARGUMENT_SPEC, key_rotation.run)


if __name__ == "__main__":
    main()
