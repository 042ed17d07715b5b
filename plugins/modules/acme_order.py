# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Order certificates from an ACME server."""

from __future__ import annotations

DOCUMENTATION = r"""
module: acme_order
short_description: Order certificates from an ACME server
version_added: 1.0.0
description:
  - Runs on the controller only. Creates the account if the server has none for the key.
  - Publish the challenges that it returns, and then run M(keyops.lifecycle.acme_certificates). The role
    P(keyops.lifecycle.certify#role) does all this for an C(issuer) with C(acme).
  - If the server asks for a longer delay than O(acme.timeout), the controller stores it, and orders for the same names
    fail until it has passed.
options:
  orders:
    description: One item for each certificate.
    type: list
    elements: dict
    required: true
    suboptions:
      request:
        description: The CSR in PEM. Its DNS names and IP addresses are ordered.
        type: str
        required: true
      replaces:
        description: The C(renewal_id) that M(keyops.lifecycle.key_rotation_info) reports for the old certificate.
        type: str
      urgent:
        description: Send the order even if a scheduled job is backing off, because the same order has failed recently.
        type: bool
        default: false
extends_documentation_fragment:
  - keyops.lifecycle.acme
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: Each run places orders.
    support: none
seealso:
  - module: keyops.lifecycle.acme_certificates
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Order a certificate
  keyops.lifecycle.acme_order:
    acme:
      directory: https://acme.example.com/directory
      account_key: /srv/keyops/acme.key
      terms_agreed: true
      webroot: /var/www/html
    orders:
      - request: "{{ lookup('ansible.builtin.file', 'www.csr') }}"
  register: ordered
"""

RETURN = r"""
results:
  description: One item per item of O(orders), in the same order.
  returned: success, and when an order failed
  type: list
  elements: dict
  contains:
    request:
      description: The CSR, or V(null) if the order failed.
      type: str
      returned: always
    url:
      description: URL of the order. V(null) if it failed, and in check mode, in which the server is not contacted.
      type: str
      returned: always
    challenges:
      description: >-
        The challenges to publish, each with C(name) and C(value). For HTTP-01 they are the name and content of a file
        in C(.well-known/acme-challenge), and for DNS-01 those of a TXT record. Names that are already authorized have
        none.
      type: list
      elements: dict
      returned: always
    error:
      description: Why the order failed.
      type: str
      returned: if the order failed
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: IssuerRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.ACME,
    "orders": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "request": {"type": "str", "required": True},
            "replaces": {"type": "str"},
            "urgent": {"type": "bool", "default": False},
        },
    },
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
