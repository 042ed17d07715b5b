#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate and install certificates for private keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_certificate
short_description: Validate and install certificates for private keys
version_added: 1.0.0
description:
  - An existing certificate is kept if it is valid and matches the CSR's public key. If this module installed it, it is
    replaced when the CSR changes. If another tool installed it, differences are only reported.
  - A replaced certificate is kept in C(certificates/) of the state directory.
  - A new certificate is validated against the CSR before it is installed. It must have the same public key, be
    currently valid and, if the issuer's certificate is known, have a valid signature. Its key usage and extended key
    usage must not exceed the key's usage, so an archived key never gets a signing certificate. It must include every
    requested extended key usage; one of them is enough if the certificate in use is about to expire, or lacks the
    others too. The task then reports a problem. Any other change by the issuer causes a warning.
  - A refused certificate is not installed, but is saved in C(refused/) in the state directory. The other certificates
    are still installed. Until the CSR or O(keys[].issuer_id) changes, or another certificate is given, the task then
    fails for that key, also in check mode, instead of reporting a missing certificate.
  - Before a certificate is ordered, also in check mode, the module checks that its file can be written and that the
    issuer is usable. A problem of one item does not stop the others. The task then fails and names each.
  - An ML-KEM, X25519 or X448 key cannot sign its CSR. Before the issuer C(authority) gets that CSR, the key file in
    O(keys[].key) must answer a challenge from the controller. So must a decryption key in an HSM whose CSR is
    unsigned.
  - A certificate that a service rejected, or whose file could not be written, is kept in C(uninstalled/) in the state
    directory. It is installed instead of ordering another, unless it is due or revoked, or the CSR or
    O(keys[].issuer_id) has changed. Remove its file there to discard it.
  - In check mode it reports which certificates are missing, with the CSRs to sign.
  - M(keyops.lifecycle.csr) ensures that a CSR matches its key.
  - The role P(keyops.lifecycle.certify#role) obtains missing certificates from the issuer and installs them with this
    module.
options:
  presume_requests:
    description: In check mode, assume that a CSR that does not match its item would have been regenerated.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.key_certificate
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.csr
  - module: keyops.lifecycle.signed_certificates
  - module: keyops.lifecycle.vault_certificates
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check whether the certificate is missing
  keyops.lifecycle.key_certificate:
    keys:
      - path: /etc/keyops/web.csr
        certificate: /etc/keyops/web.pem
  check_mode: true
  register: missing

- name: Issue the certificate
  keyops.lifecycle.signed_certificates:
    key: /srv/ca/ca.key
    certificate: /srv/ca/ca.pem
    requests: "{{ missing.results | map(attribute='request') }}"
  delegate_to: ca.example.com
  register: signed
  when: missing is changed

- name: Install the certificate
  keyops.lifecycle.key_certificate:
    keys:
      - path: /etc/keyops/web.csr
        certificate: /etc/keyops/web.pem
        issued: "{{ signed.results[0].issued }}"
        issued_by: "{{ signed.results[0].issued_by }}"
  when: missing is changed
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order.
  returned: on success, and if the failure belongs to individual items
  type: list
  elements: dict
  contains:
    key:
      description: O(keys[].key).
      type: str
      returned: always
    path:
      description: Path of the CSR.
      type: str
      returned: always
    certificate:
      description: Path of the certificate.
      type: str
      returned: always
    changed:
      description: Whether a certificate was installed, or is missing in check mode.
      type: bool
      returned: always
    problem:
      description: Why a new certificate was needed. V(null) if the existing certificate is kept.
      type: str
      returned: always
    error:
      description: The C(class) and C(message) of the error that this item failed with, or V(null).
      type: dict
      returned: always
      version_added: 1.1.0
    held:
      description: >-
        V(null), unless the CA holds the request for approval or has denied it. It then has C(state) (V(pending) or
        V(denied)), the CA's C(reference), C(since) when, the CSR's C(key_id), and whether it is C(urgent), because the
        key has no certificate or one that is overdue. A pending request does not fail this module.
      type: dict
      returned: always
      version_added: 1.4.0
    replaced:
      description: Path of the copy of the certificate that was replaced, or V(null).
      type: str
      returned: always
    key_id:
      description: Key ID of the CSR's public key. V(null) in check mode if the CSR does not exist yet.
      type: str
      returned: always
    usage:
      description: The key's usage.
      type: str
      returned: always
    request:
      description: >-
        The CSR in PEM format. V(null) if it has a challenge password, and in check mode if there is none yet.
      type: str
      returned: always
    subject:
      description: The certificate's subject (RFC 4514). V(null) without a certificate, as are the following facts.
      type: str
      returned: always
    issuer:
      description: The issuer's name.
      type: str
      returned: always
    serial:
      description: The serial number in hexadecimal digits.
      type: str
      returned: always
    not_before:
      description: Start of the validity period (UTC).
      type: str
      returned: always
    not_after:
      description: End of the validity period (UTC).
      type: str
      returned: always
    key_usage:
      description: The key usage bits, named as in RFC 5280.
      type: list
      elements: str
      returned: always
    extended_key_usage:
      description: The extended key usages, by name if known, otherwise as OIDs.
      type: list
      elements: str
      returned: always
waiting:
  description:
    - The items of RV(results) whose O(keys[].issuer) requires additional tasks.
    - Each item also has C(batch). It has the same value on all hosts whose CSRs can be signed in one call to the CA,
      and is otherwise empty.
    - Each item also has C(issued_path), the path on the host to which your own tasks write the CA's response.
    - Each item also has C(is_renewal), which is V(false) for an item's first certificate.
    - An item has C(urgent) if O(keys[].urgent) is set or implied.
  returned: when there are any
  type: list
  elements: dict
  version_added: 1.0.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: CertificateRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.STATE_DIR,
    **option_specs.CERTIFIED_KEYS,
    "presume_requests": {"type": "bool", "default": False},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_certificate

    run_module(ARGUMENT_SPEC, key_certificate.run)


if __name__ == "__main__":
    main()
