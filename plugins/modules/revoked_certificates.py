#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates with a CA's key, and keep its CRL current."""

from __future__ import annotations

DOCUMENTATION = r"""
module: revoked_certificates
short_description: Revoke certificates with a CA's key, and keep its CRL current
version_added: 1.0.0
description:
  - Runs on the host that has the CA's key, in a file or on a PKCS#11 token. Delegate the task to that host.
  - Revokes any certificate that the CA has signed, recorded or not, and writes C(crl.pem) and C(crl.der). The playbook
    C(apply) publishes the CRL if the CA's issuer has the option C(crl_directory).
  - For O(reason=keyCompromise), it also revokes its recorded certificates of the same keys, even if it has issued
    none of the given ones.
  - Without O(certificates) it refreshes the CRL if that is due.
  - A key that a rotation has replaced still revokes its certificates and signs its own CRL, unless O(vault) bans it.
  - Before the first CRL, it imports the CA's earlier CRLs from the directory of O(certificate).
  - With O(vault), it signs no CRL and fails if the vault notes a revocation that the CA's records lack. It still
    records the revocations of O(certificates).
options:
  certificates:
    description: The certificates to revoke, in PEM format. Those of other issuers are reported and skipped.
    type: list
    elements: str
    default: []
  reason:
    description:
      - The reason code in the CRL.
      - V(keyCompromise) also revokes the other recorded certificates of the same keys, and the CA never certifies
        these keys again. It replaces an earlier reason.
    type: str
    choices: [keyCompromise, cessationOfOperation]
    default: cessationOfOperation
  create_crl:
    description:
      - Whether a task without O(certificates) signs the first CRL of a CA that has no records.
      - With V(false), such a CA is left unchanged, and so is one whose certificate lacks the key usage C(cRLSign).
    type: bool
    default: true
    version_added: 1.1.0
  days:
    description:
      - The validity period of the certificates that the CA issues.
      - If it is set, the task warns some months before the expiry of the CA's own certificate begins to shorten them.
        It also records in O(vault) when the CA and its CRL expire, for M(keyops.lifecycle.archive_status).
    type: int
    version_added: 1.1.0
  vault:
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.ca
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.signed_certificates
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Revoke the certificate of a stolen key
  keyops.lifecycle.revoked_certificates:
    key: /srv/ca/ca.key
    certificate: /srv/ca/ca.pem
    certificates: ["{{ lookup('ansible.builtin.file', 'web.pem') }}"]
    reason: keyCompromise
  delegate_to: ca.example.com
"""

RETURN = r"""
results:
  description: One item per item of O(certificates), in the same order. The task fails if one has failed.
  returned: unless an option is invalid
  type: list
  elements: dict
  contains:
    digest:
      description: SHA-256 of the certificate's DER, in hexadecimal.
      type: str
      returned: always
    state:
      description: V(revoked) if the CRL lists it, V(unknown) if this CA did not sign it, or V(failed).
      type: str
      returned: always
    changed:
      description: Whether this task added it to the CRL, or changed its reason.
      type: bool
      returned: always
    problem:
      description: Why it failed, or V(null).
      type: str
      returned: always
    remedies:
      description: The steps that RV(results[].problem) offers, for a program. See C(docs/reference/errors.md).
      type: list
      elements: dict
      returned: if it offers any
    recorded:
      description: Whether the CA has recorded the revocation, so that its next CRL will list it.
      type: bool
      returned: if the CRL is withheld
      version_added: 1.1.0
    crl:
      description: Path of the CRL that lists it.
      type: str
      returned: if it is from a former key or name of the CA
      version_added: 1.3.0
    other_crls:
      description: Paths of further CRLs to publish, such as those that list other certificates of a compromised key.
      type: list
      elements: str
      returned: if there are any
      version_added: 2.0.0
former_crls:
  description: Paths of the CRLs of the CA's former keys and names, in PEM. Each has C(crl.der) in its directory.
  returned: if the CA has a former key or name
  type: list
  elements: str
  version_added: 1.3.0
serials:
  description: All serial numbers that this task added to the CRL or whose reason it changed, in hexadecimal.
  returned: with RV(crl)
  type: list
  elements: str
crl:
  description: Path of the CRL in PEM. C(crl.der) is in the same directory.
  returned: on success, unless the current key has issued none of the certificates, or O(create_crl=false) skips the CA
  type: str
next_update:
  description: When the CRL expires. V(null) in check mode if there is none yet.
  returned: with RV(crl)
  type: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: IssuerRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.CA,
    **option_specs.VAULT,
    "certificates": {"type": "list", "elements": "str", "default": []},
    "reason": {"type": "str", "choices": ["keyCompromise", "cessationOfOperation"], "default": "cessationOfOperation"},
    "create_crl": {"type": "bool", "default": True},
    "days": {"type": "int"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import revoked_certificates

    run_module(ARGUMENT_SPEC, revoked_certificates.dispatch)


if __name__ == "__main__":
    main()
