#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign CSRs with the PKI secrets engine of a vault server."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_certificates
short_description: Sign CSRs with the PKI secrets engine of a vault server
version_added: 1.0.0
description:
  - Runs on the controller only, which submits the CSRs to the server. Hosts never receive the server's credentials.
  - The engine's role determines the content of the certificates. It must not grant a key more than its usage allows, so
    each usage needs its own role, with C(key_usage) and the extended key usages set.
  - Each run issues new certificates. M(keyops.lifecycle.key_certificate) reports which keys need a certificate, and
    validates and installs the certificates.
  - The roles do not use this module. For an C(issuer) with C(pki), M(keyops.lifecycle.key_certificate) submits
    the CSRs itself.
options:
  mount:
    description: Path of the PKI secrets engine. O(vault.mount) refers to the archive and is not used here.
    type: str
    default: pki
  role:
    description: Name of the engine's role.
    type: str
    required: true
  requests:
    description: The CSRs, in PEM format.
    type: list
    elements: str
    required: true
  days:
    description: Validity period of the certificates in days. The engine's role sets the default and the maximum.
    type: int
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: Each run issues new certificates.
    support: none
seealso:
  - module: keyops.lifecycle.csr
  - module: keyops.lifecycle.key_certificate
  - module: keyops.lifecycle.signed_certificates
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Create a CSR
  keyops.lifecycle.csr:
    keys:
      - key: /etc/keyops/web.key
        path: /etc/keyops/web.csr
        subject: CN=web.example.com
        subject_alt_name: [DNS:web.example.com]
        extended_key_usage: [serverAuth]
  register: asked

- name: Sign it on the vault server
  keyops.lifecycle.vault_certificates:
    vault:
      backend: openbao
      url: https://vault.example.com:8200
      token: "{{ token_that_may_have_certificates_signed }}"
    role: web
    requests: "{{ asked.results | map(attribute='request') }}"
  register: signed
"""

RETURN = r"""
results:
  description: One item per item of O(requests), in the same order.
  returned: success, and on failure if some CSRs were signed
  type: list
  elements: dict
  contains:
    issued:
      description: >-
        The certificate in PEM format, followed by the intermediate CA certificates. V(null) in check mode, in which the
        server is not contacted.
      type: str
      returned: always
    issued_by:
      description: The CA certificate in PEM format. V(null) in check mode.
      type: str
      returned: always
    error:
      description: Why this CSR was not signed. RV(results[].issued) and RV(results[].issued_by) are then V(null).
      type: str
      returned: if the CSR was not signed
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: IssuerRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = option_specs.PKI_ENGINE


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
