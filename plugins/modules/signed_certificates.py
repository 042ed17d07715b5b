#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign CSRs with a CA's key."""

from __future__ import annotations

DOCUMENTATION = r"""
module: signed_certificates
short_description: Sign CSRs with a CA's key
version_added: 1.0.0
description:
  - Runs on the host that has the CA's key, in a file or on a PKCS#11 token. Delegate the task to that host.
  - Each certificate takes its content from the CSR and gets a random serial number. The CA's own expiry, path length,
    name constraints and extended key usages are enforced. A CSR that violates them is refused; see O(on_refusal).
  - The certificates are recorded in O(records), and the CRL there is refreshed if that is due. If the default directory
    is read-only, they are issued with a warning instead. A key that was revoked as compromised is refused.
  - With O(vault), the CRL is withheld with a warning if the vault notes a revocation that the records lack.
  - Each run signs all CSRs again. M(keyops.lifecycle.key_certificate) reports which keys need a certificate, and
    installs the certificates.
  - The role P(keyops.lifecycle.certify#role) uses this module for an C(issuer) with C(authority).
options:
  requests:
    description: The CSRs, in PEM format.
    type: list
    elements: str
    required: true
  purpose:
    description:
      - What the certificates are for, if the CSRs do not state it. It sets the extended key usage, and the key usage of
        a CSR that has none. A CSR for a CA, or with a key usage that contradicts it, is refused.
      - Only V(tls_server) and V(tls_client) can be combined.
    type: list
    elements: str
    choices: [tls_server, tls_client, smime_encryption, smime_signing, code_signing]
    default: []
    version_added: 1.3.0
  names:
    description:
      - With O(purpose), the host names, IP addresses or email addresses for every certificate of this task. They
        replace the subject alternative names of the CSRs, but not their subjects.
      - By default, a server's CSR without alternative names gets its common name.
    type: list
    elements: str
    default: []
    version_added: 1.3.0
  days:
    description: Validity period of the certificates in days. It is limited by the expiry of the CA certificate.
    type: int
    default: 365
  extensions:
    description:
      - Additional extensions that the CSRs may request, as dotted OIDs. They are copied unchanged.
      - Subject alternative names, key usages and C(tls_feature) do not need to be listed.
    type: list
    elements: str
    default: []
  crl_url:
    description:
      - URL where you publish C(crl.der). The certificates name it as their CRL distribution point.
      - V(false) states that they need none. The playbook C(people) requires a URL, O(ocsp_url) or V(false).
    type: raw
  ca_issuers_url:
    description: URL where you publish the CA's certificate, for the authority information access extension.
    type: str
  ocsp_url:
    description: URL of your OCSP responder, for the authority information access extension.
    type: str
  on_refusal:
    description:
      - With V(fail), nothing is signed if the CA refuses one CSR.
      - With V(skip), the other CSRs are signed, and RV(results[].error) gives the reason for each refusal.
    type: str
    choices: [fail, skip]
    default: fail
    version_added: 1.0.0
  possession_verified:
    description:
      - States that each ML-KEM, X25519 and X448 key in O(requests) has answered a challenge. These keys cannot sign, so
        their CSRs prove nothing, and are refused without this option. It has no effect on other keys.
      - Set it only for the CSRs that M(keyops.lifecycle.key_certificate) has returned in C(waiting) for the issuer
        C(authority). That module has challenged their keys.
    type: bool
    default: false
    version_added: 1.1.0
  policy:
    description:
      - The key policy, a dictionary or the name of a built-in profile. The CA's key is compared with its rules for
        C(certificate_signing), which takes one more call to the host.
      - If the key violates an enforced rule that you wrote, every CSR that is not in O(renewals) is refused. Other
        violations cause warnings. See C(docs/reference/policy.md).
    type: raw
    version_added: 1.2.0
  renewals:
    description:
      - Those of O(requests) whose certificates replace earlier ones.
      - Neither O(policy) nor a read-only default of O(records) refuses them.
    type: list
    elements: str
    default: []
    version_added: 1.2.0
  vault:
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.ca
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: Each run signs new certificates.
    support: none
seealso:
  - module: keyops.lifecycle.csr
  - module: keyops.lifecycle.key_certificate
  - module: keyops.lifecycle.revoked_certificates
  - module: keyops.lifecycle.vault_certificates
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

- name: Sign it with the CA on another host
  keyops.lifecycle.signed_certificates:
    key: /srv/ca/ca.key
    certificate: /srv/ca/ca.pem
    requests: "{{ asked.results | map(attribute='request') }}"
  delegate_to: ca.example.com
  register: signed
"""

RETURN = r"""
results:
  description: One item per item of O(requests), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    issued:
      description: >-
        The certificate in PEM format, followed by the intermediate CA certificates. V(null) in check mode, which
        validates the CSRs but signs nothing.
      type: str
      returned: always
    issued_by:
      description: The CA certificate in PEM format.
      type: str
      returned: always
    error:
      description: Why the CA refused this CSR. RV(results[].issued) is then V(null).
      type: str
      returned: for a refused CSR, with O(on_refusal=skip)
    remedies:
      description: The steps that RV(results[].error) offers, for a program. See C(docs/reference/errors.md).
      type: list
      elements: dict
      returned: if it offers any
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: IssuerRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.SIGNING_CA,
    **option_specs.VAULT,
    **option_specs.POLICY,
    "purpose": {
        "type": "list",
        "elements": "str",
        "choices": ["tls_server", "tls_client", "smime_encryption", "smime_signing", "code_signing"],
        "default": [],
    },
    "names": {"type": "list", "elements": "str", "default": []},
    "possession_verified": {"type": "bool", "default": False},
    "renewals": {"type": "list", "elements": "str", "default": []},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import signed_certificates

    run_module(ARGUMENT_SPEC, signed_certificates.run)


if __name__ == "__main__":
    main()
