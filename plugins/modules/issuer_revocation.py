# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates at an issuer of any kind."""

from __future__ import annotations

DOCUMENTATION = r"""
module: issuer_revocation
short_description: Revoke certificates at an issuer of any kind
version_added: 1.1.0
description:
  - Runs on the controller only. The playbooks C(compromise) and C(retire_host) use it for each issuer of the inventory.
  - Certificates of other issuers are reported and skipped.
  - This module cannot run the file C(revoke) of an issuer of the kind C(tasks). Those playbooks and C(people) do.
  - An issuer of the kind C(adcs) cannot revoke. Its certificates fail, with the C(certutil) command as their problem.
  - With O(vault), an C(authority) signs no CRL if the vault notes a revocation that its records lack.
options:
  issuer:
    description: The issuer, in the same format as C(keyops_issuer) of the role P(keyops.lifecycle.certify#role).
    type: dict
    required: true
  certificates:
    description: The certificates to revoke, in PEM format.
    type: list
    elements: str
    required: true
  reason:
    description: The revocation reason, where the issuer records one.
    type: str
    choices: [keyCompromise, cessationOfOperation]
    required: true
  vault:
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.revoked_certificates
  - module: keyops.lifecycle.vault_revocation
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Revoke a certificate that is no longer used
  keyops.lifecycle.issuer_revocation:
    issuer: "{{ keyops_issuer }}"
    certificates: ["{{ lookup('ansible.builtin.file', 'web.pem') }}"]
    reason: cessationOfOperation
"""

RETURN = r"""
results:
  description: One item per item of O(certificates), like the C(results) of M(keyops.lifecycle.vault_revocation).
  returned: success, and when a revocation failed
  type: list
  elements: dict
waiting:
  description:
    - The kind of the issuer, if nothing was revoked because it requires another module.
    - V(authority) is a CA on a token or on another host, for M(keyops.lifecycle.revoked_certificates).
    - V(pki) is a PKI engine without a C(vault) of its own, for M(keyops.lifecycle.vault_revocation).
    - V(tasks) has a file C(revoke), which must run for each certificate whose state is V(failed).
  returned: on failure, for those issuers
  type: str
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
    "issuer": {"type": "dict", "required": True, "no_log": True},
    "certificates": {"type": "list", "elements": "str", "required": True},
    "reason": {"type": "str", "required": True, "choices": ["keyCompromise", "cessationOfOperation"]},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
