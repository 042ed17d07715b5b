# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates at an ACME server."""

from __future__ import annotations

DOCUMENTATION = r"""
module: acme_revocation
short_description: Revoke certificates at an ACME server
version_added: 1.0.0
description:
  - Runs on the controller only. Requests are signed with the account key, so the certificates' private keys are not
    needed.
  - Certificates that this server did not issue are reported and left alone.
options:
  certificates:
    description: The certificates to revoke, as PEM text.
    type: list
    elements: str
    required: true
  reason:
    description: The revocation reason. If the server refuses it, the request is repeated without one, with a warning.
    type: str
    choices: [keyCompromise, cessationOfOperation]
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.acme
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
attributes:
  check_mode:
    description: Can run in check mode.
    details: ACME cannot tell whether a certificate is revoked, so each one that would be submitted is a change.
    support: partial
seealso:
  - module: keyops.lifecycle.vault_revocation
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Revoke a certificate
  keyops.lifecycle.acme_revocation:
    acme: "{{ keyops_issuer.acme }}"
    certificates: ["{{ lookup('ansible.builtin.file', 'www.pem') }}"]
    reason: keyCompromise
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
        - V(revoked) includes certificates that were already revoked; in check mode, those that would be submitted.
        - V(unknown) means that this server did not issue the certificate, or that this account may not revoke it.
        - OpenBao, HashiCorp Vault and step-ca answer with an internal error for another CA's certificate, which is
          V(failed).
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
    **option_specs.ACME,
    "certificates": {"type": "list", "elements": "str", "required": True},
    "reason": {"type": "str", "choices": ["keyCompromise", "cessationOfOperation"], "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
