# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Complete ACME orders and fetch their certificates."""

from __future__ import annotations

DOCUMENTATION = r"""
module: acme_certificates
short_description: Complete ACME orders and fetch their certificates
version_added: 1.0.0
description:
  - Runs on the controller only, after the challenges of M(keyops.lifecycle.acme_order) are published.
  - M(keyops.lifecycle.key_certificate) validates and installs the certificates.
options:
  orders:
    description: The C(results) of M(keyops.lifecycle.acme_order), unchanged.
    type: list
    elements: dict
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.acme
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
attributes:
  idempotent:
    description: A second run returns the same certificates, and also reports a change.
    support: none
seealso:
  - module: keyops.lifecycle.acme_order
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Fetch the certificates
  keyops.lifecycle.acme_certificates:
    acme: "{{ keyops_issuer.acme }}"
    orders: "{{ ordered.results }}"
  register: fetched
"""

RETURN = r"""
results:
  description: One item per item of O(orders), in the same order.
  returned: success, and when an order failed
  type: list
  elements: dict
  contains:
    issued:
      description: The certificate and its chain in PEM. V(null) if the order failed, and in check mode.
      type: str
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
    "orders": {"type": "list", "elements": "dict", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
