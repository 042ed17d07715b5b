#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Issue a recovery agent's certificates on the agent's own machine."""

from __future__ import annotations

DOCUMENTATION = r"""
module: agent_certificates
short_description: "Internal: Issue a recovery agent's certificates on the agent's own machine"
version_added: 1.0.0
description:
  - Issues a recovery agent's self-signed signing certificate, and the encryption and wrapping certificates, which are
    signed with the same key. The contents are taken from the CSRs.
  - An existing certificate is kept, regardless of its issuer. To use your own CA, put its certificates at these paths.
  - The role P(keyops.lifecycle.testing#role) uses this module. A real agent runs C(keyops-agent enrol).
options:
  signing_request:
    description: Path of the signing key's CSR.
    type: path
    required: true
  signing_certificate:
    description: Path of the signing certificate.
    type: path
    required: true
  encryption_request:
    description: Path of the encryption key's CSR.
    type: path
    required: true
  encryption_certificate:
    description: Path of the encryption certificate.
    type: path
    required: true
  wrapping_request:
    description: Path of the wrapping key's CSR. Required with O(wrapping_certificate).
    type: path
  wrapping_certificate:
    description:
      - Path of the wrapping certificate, for keys that are archived from tokens.
      - If omitted, no wrapping certificate is issued.
    type: path
  encryption_key:
    description:
      - Key reference of the agent's encryption key.
      - If set, the module encrypts a test message to the certificate and decrypts it with this key, in the same way as
        a share. If the test fails, no certificate is written. This detects smart cards that lack the required
        decryption mechanism.
    type: str
  encryption_key_passphrase:
    description: Passphrase of O(encryption_key) in a file.
    type: str
  encryption_key_pin:
    description: User PIN of the card that O(encryption_key) is on.
    type: str
  wrapping_key:
    description: Key reference of the wrapping key, which is tested in the same way. Requires O(wrapping_certificate).
    type: str
  wrapping_key_passphrase:
    description: Passphrase of O(wrapping_key) in a file.
    type: str
  wrapping_key_pin:
    description: User PIN of the card that O(wrapping_key) is on.
    type: str
  days:
    description: Validity period of the certificates, in days.
    type: int
    default: 1095
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.csr
  - module: keyops.lifecycle.recovery_approval
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Certify the keys of an agent
  keyops.lifecycle.agent_certificates:
    signing_key: /home/anna/keyops/signing.key
    signing_key_passphrase: "{{ passphrase }}"
    signing_request: /home/anna/keyops/signing.csr
    signing_certificate: /home/anna/keyops/signing.pem
    encryption_request: /home/anna/keyops/encryption.csr
    encryption_certificate: /home/anna/keyops/encryption.pem
    wrapping_request: /home/anna/keyops/wrapping.csr
    wrapping_certificate: /home/anna/keyops/wrapping.pem
"""

RETURN = r"""
results:
  description: >-
    The signing certificate, the encryption certificate and, with O(wrapping_certificate), the wrapping certificate.
  returned: success
  type: list
  elements: dict
  contains:
    path:
      description: Path of the certificate.
      type: str
      returned: always
    changed:
      description: Whether the file was created, or would be in check mode.
      type: bool
      returned: always
    certificate:
      description: The certificate in PEM format. V(null) in check mode if it does not exist yet.
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: WrongPassphrase
"""

from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_key_pin": {"type": "str", "no_log": True},
    "signing_request": {"type": "path", "required": True},
    "signing_certificate": {"type": "path", "required": True},
    "encryption_request": {"type": "path", "required": True},
    "encryption_certificate": {"type": "path", "required": True},
    "wrapping_request": {"type": "path"},
    "wrapping_certificate": {"type": "path"},
    "encryption_key": {"type": "str", "no_log": False},
    "encryption_key_passphrase": {"type": "str", "no_log": True},
    "encryption_key_pin": {"type": "str", "no_log": True},
    "wrapping_key": {"type": "str", "no_log": False},
    "wrapping_key_passphrase": {"type": "str", "no_log": True},
    "wrapping_key_pin": {"type": "str", "no_log": True},
    "days": {"type": "int", "default": 1095},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import agent_certificates

    run_module(ARGUMENT_SPEC, agent_certificates.run, required_together=[("wrapping_request", "wrapping_certificate")])


if __name__ == "__main__":
    main()
