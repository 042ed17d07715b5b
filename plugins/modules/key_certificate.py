#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put certificates beside their keys once they are checked."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_certificate
short_description: Put certificates beside their keys once they are checked
version_added: 1.0.0
description:
  - An existing certificate is kept if it is valid and for the key of the request. One that this module installed is
    replaced when the request has changed since. One that another tool installed is only reported if it differs.
  - A replaced certificate is kept in C(certificates/) of the state directory.
  - A new certificate is compared with the request first. It must be for the same key, valid now, and signed by its
    issuer, if the issuer's certificate is known. Its key usage and extended key usage must allow no more than the key's
    usage. So an archived key never gets a certificate that signs. It must have every requested extended key usage.
    A warning reports whatever else the issuer changed.
  - A refused certificate changes nothing; the others are put beside their keys. It is kept in C(refused/) of the state
    directory. Until the CSR or O(keys[].issuer_id) changes, or another certificate is given, the task then fails for
    that key, also in check mode, instead of reporting a missing certificate.
  - In check mode it reports which certificates are missing, with the requests to sign.
  - M(keyops.lifecycle.csr) makes sure that a request belongs to its key.
  - The role P(keyops.lifecycle.certify#role) has the missing certificates issued and uses this module.
options:
  presume_requests:
    description: In check mode, presume that a request which differs from its item would have been rewritten.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.key_certificate
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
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
- name: See whether the certificate is missing
  keyops.lifecycle.key_certificate:
    keys:
      - path: /etc/keyops/web.csr
        certificate: /etc/keyops/web.pem
  check_mode: true
  register: missing

- name: Have it signed
  keyops.lifecycle.signed_certificates:
    key: /srv/ca/ca.key
    certificate: /srv/ca/ca.pem
    requests: "{{ missing.results | map(attribute='request') }}"
  delegate_to: ca.example.com
  register: signed
  when: missing is changed

- name: Put it beside its key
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
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: O(keys[].key).
      type: str
      returned: always
    path:
      description: Path of the request.
      type: str
      returned: always
    certificate:
      description: Path of the certificate.
      type: str
      returned: always
    changed:
      description: Whether a certificate was put there, or is missing in check mode.
      type: bool
      returned: always
    problem:
      description: Why the one that was there could not stay, or that there was none. V(null) for one that is kept.
      type: str
      returned: always
    replaced:
      description: Path of the copy of the certificate that was replaced, or V(null).
      type: str
      returned: always
    key_id:
      description: Key ID of the request's key. V(null) in check mode when there is no request yet.
      type: str
      returned: always
    usage:
      description: The key's usage.
      type: str
      returned: always
    request:
      description: The request in PEM. V(null) if it has a challenge password, and in check mode if there is none yet.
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
      description: When it begins (UTC).
      type: str
      returned: always
    not_after:
      description: When it ends (UTC).
      type: str
      returned: always
    key_usage:
      description: The bits of the key usage by their names in RFC 5280.
      type: list
      elements: str
      returned: always
    extended_key_usage:
      description: The purposes, by name where it is known, otherwise as OID.
      type: list
      elements: str
      returned: always
waiting:
  description:
    - The items of RV(results) whose O(keys[].issuer) needs tasks of its own.
    - Each also has C(batch), which is the same on all hosts whose CSRs one call of a CA can sign, and otherwise empty.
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

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.POLICY,
    **_options.STATE_DIR,
    **_options.CERTIFIED_KEYS,
    "presume_requests": {"type": "bool", "default": False},
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify import key_certificate

    run_module(ARGUMENT_SPEC, key_certificate.run)


if __name__ == "__main__":
    main()
