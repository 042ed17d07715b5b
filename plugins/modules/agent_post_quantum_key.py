#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate a recovery agent's ML-KEM key and certificate on the agent's own machine."""

from __future__ import annotations

DOCUMENTATION = r"""
module: agent_post_quantum_key
short_description: "Internal: Generate a recovery agent's ML-KEM key and certificate on the agent's own machine"
version_added: 1.0.0
description:
  - With the certificate in O(keyops.lifecycle.key_archive#module:recovery_groups[].agents[].post_quantum_certificate),
    the agent's shares get a post-quantum layer.
  - An existing key or certificate is kept, even if another tool created it.
  - Requires cryptography 48 or later on this machine.
  - The role P(keyops.lifecycle.agent#role) uses this module.
options:
  key:
    description: Absolute path of the key.
    type: path
    required: true
  passphrase:
    description: Passphrase that encrypts O(key).
    type: str
  certificate:
    description: Absolute path of the certificate, in PEM.
    type: path
    required: true
  algorithm:
    description: Parameter set of a new key. The module warns if an existing key is weaker.
    type: str
    choices: [ml-kem-768, ml-kem-1024]
    default: ml-kem-768
  signing_key:
    description: Key reference of the agent's signing key, a path or a C(pkcs11:) URI. It signs the certificate.
  signing_certificate:
    description: Path of the agent's signing certificate, whose subject is copied to the new certificate.
    type: path
    required: true
  days:
    description: Validity period of the certificate, in days.
    type: int
    default: 1095
  required:
    description: >-
      Whether to fail if the cryptography library on this machine is too old. With V(false), the module warns and
      creates nothing.
    type: bool
    default: true
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.agent_certificates
  - module: keyops.lifecycle.recovery_approval
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Generate a post-quantum key
  keyops.lifecycle.agent_post_quantum_key:
    key: /home/anna/keyops/post-quantum.key
    passphrase: "{{ passphrase }}"
    certificate: /home/anna/keyops/post-quantum.pem
    signing_key: /home/anna/keyops/signing.key
    signing_key_passphrase: "{{ passphrase }}"
    signing_certificate: /home/anna/keyops/signing.pem
"""

RETURN = r"""
results:
  description: The key and its certificate. Empty with O(required=false) where the library is too old.
  returned: success
  type: list
  elements: dict
  contains:
    path:
      description: Path of the file.
      type: str
      returned: always
    changed:
      description: Whether the file was created, or would be in check mode.
      type: bool
      returned: always
    certificate:
      description: The certificate in PEM format. V(null) in check mode if it does not exist yet.
      type: str
      returned: for the certificate
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: MissingLibrary
"""

from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    "key": {"type": "path", "required": True, "no_log": False},
    "passphrase": {"type": "str", "no_log": True},
    "certificate": {"type": "path", "required": True},
    "algorithm": {"type": "str", "choices": ["ml-kem-768", "ml-kem-1024"], "default": "ml-kem-768"},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_key_pin": {"type": "str", "no_log": True},
    "signing_certificate": {"type": "path", "required": True},
    "days": {"type": "int", "default": 1095},
    "required": {"type": "bool", "default": True},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import agent_post_quantum_key

    run_module(ARGUMENT_SPEC, agent_post_quantum_key.run)


if __name__ == "__main__":
    main()
