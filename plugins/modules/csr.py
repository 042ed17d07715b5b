#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate certificate signing requests (CSRs) that match the key's usage."""

from __future__ import annotations

DOCUMENTATION = r"""
module: csr
short_description: Generate certificate signing requests (CSRs) that match the key's usage
version_added: 1.0.0
description:
  - Generates PKCS#10 certificate signing requests (CSRs) for any number of private keys, in files or on PKCS#11 tokens.
  - The key's usage determines the key usage extension and restricts the extended key usages, so a CSR cannot request
    more than the key is intended for.
  - A nonsigning key signs only its own CSR, as proof of possession. The CSR is written only if the host has an archive
    receipt for the key and, if O(vault) is set, the vault contains that archive.
  - A signing key on a token signs its CSR on the token. A nonsigning key on a token cannot sign, so its CSR is created
    when the key is generated (see the option C(request) of M(keyops.lifecycle.private_key)). This module writes that
    CSR once the host has the receipt. If the options differ from it, and O(keys[].path) has no matching CSR of the key
    either, the CSR is unsigned and there is a warning.
  - An existing CSR is kept if it matches the options and its signature is valid. Otherwise it is replaced. The task
    fails if the path contains anything other than a CSR.
  - ML-KEM, X25519 and X448 keys cannot sign. Such a key in a file gets an unsigned CSR (RFC 5272), which the issuer
    C(authority) of M(keyops.lifecycle.key_certificate) accepts after a challenge. For another CA, see
    O(keys[].possession), or issue the certificate from the public key that M(keyops.lifecycle.private_key_info)
    returns.
extends_documentation_fragment:
  - keyops.lifecycle.csr
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_archive
  - module: keyops.lifecycle.private_key_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Generate the CSRs of a mail server
  keyops.lifecycle.csr:
    keys:
      - key: /etc/keyops/tls.key
        path: /etc/keyops/tls.csr
        subject:
          O: Example, Inc.
          CN: mail.example.com
        subject_alt_name:
          - DNS:mail.example.com
          - DNS:imap.example.com
        extended_key_usage:
          - serverAuth
      - key: /etc/keyops/smime.key
        path: /etc/keyops/smime.csr
        passphrase: "{{ smime_passphrase }}"
        subject: CN=Mail Robot,O=Example
        subject_alt_name:
          - email:robot@example.com
        extended_key_usage:
          - emailProtection
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: The key reference.
      type: str
      returned: always
    path:
      description: Path of the CSR.
      type: str
      returned: always
    changed:
      description: Whether the CSR was written or its mode or owner changed, or would be in check mode.
      type: bool
      returned: always
    key_id:
      description: The key ID. V(null) in check mode when the key does not exist yet, as are the following facts.
      type: str
      returned: always
    usage:
      description: The key's usage.
      type: str
      returned: always
      sample: key_transport
    algorithm:
      description: The key's algorithm.
      type: str
      returned: always
      sample: rsa-3072
    subject:
      description: The subject (RFC 4514).
      type: str
      returned: always
      sample: CN=Mail Robot,O=Example
    subject_alt_name:
      description: The subject alternative names, sorted.
      type: list
      elements: str
      returned: always
    key_usage:
      description: The key usage bits, named as in RFC 5280.
      type: list
      elements: str
      returned: always
      sample: [keyEncipherment, dataEncipherment]
    extended_key_usage:
      description: The extended key usages, by name if known, otherwise as OIDs.
      type: list
      elements: str
      returned: always
    certificate_authority:
      description: Whether the CSR requests a CA certificate.
      type: bool
      returned: always
    extensions:
      description: The value of each additional extension by its OID, in hexadecimal. C(tls_feature) is one of them.
      type: dict
      returned: always
      sample: {"1.3.6.1.5.5.7.1.24": "3003020105"}
    request:
      description: >-
        The CSR in PEM format. V(null) if it has a challenge password, and in check mode if it would be written.
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: NotArchivedRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {**option_specs.VAULT, **option_specs.STATE_DIR, **option_specs.POLICY, **option_specs.CSR_KEYS}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import csr

    run_module(ARGUMENT_SPEC, csr.run)


if __name__ == "__main__":
    main()
