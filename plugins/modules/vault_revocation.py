# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates with the PKI secrets engine of a vault server."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_revocation
short_description: Revoke certificates with the PKI secrets engine of a vault server
version_added: 1.0.0
description:
  - Runs on the controller only, and does not need the certificates' private keys.
  - Certificates that this engine did not issue are reported and skipped, even if a serial number matches.
  - The engine records no revocation reason.
options:
  mount:
    description: Path of the PKI secrets engine. O(vault.mount) refers to the archive and is not used here.
    type: str
    default: pki
  certificates:
    description: The certificates to revoke, in PEM format.
    type: list
    elements: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.vault_certificates
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Revoke a certificate
  keyops.lifecycle.vault_revocation:
    vault:
      backend: openbao
      url: https://vault.example.com:8200
      token: "{{ issuer_token }}"
    certificates: ["{{ lookup('ansible.builtin.file', 'web.pem') }}"]
"""

RETURN = r"""
results:
  description: One item per item of O(certificates), in the same order.
  returned: success, and when a revocation failed
  type: list
  elements: dict
  contains:
    digest:
      description: SHA-256 of the certificate's DER, in hexadecimal.
      type: str
      returned: always
    state:
      description:
        - V(revoked) includes certificates that were already revoked, and expired ones, which need no revocation.
        - V(unknown) means that this engine did not issue the certificate.
      type: str
      choices: [revoked, unknown, failed]
      returned: always
    changed:
      description: Whether this task revoked it.
      type: bool
      returned: always
    problem:
      description: Why it was not revoked, or V(null).
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: NotRevoked
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "mount": {"type": "str", "default": "pki"},
    "certificates": {"type": "list", "elements": "str", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
