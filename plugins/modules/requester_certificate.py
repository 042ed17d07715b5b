#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certify the key that signs a host's recovery requests."""

from __future__ import annotations

DOCUMENTATION = r"""
module: requester_certificate
short_description: "Internal: Certify the key that signs a host's recovery requests"
version_added: 1.0.0
description:
  - Creates a self-signed certificate for the key, valid for one year. It is renewed 60 days before it expires, and when
    the key is replaced.
  - A CA-issued certificate is kept. The module warns if it expires soon, and fails if it belongs to a different key.
  - The role P(keyops.lifecycle.recovery#role) uses this module.
options:
  key:
    description: Absolute path of the requester's signing key.
    type: str
    required: true
  passphrase:
    description: Passphrase of O(key).
    type: str
  certificate:
    description: Absolute path of the certificate, in PEM.
    type: path
    required: true
  name:
    description: Common name of a new certificate. It is shown to the agents.
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.recovery_request
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Ensure that the requester has a valid certificate
  keyops.lifecycle.requester_certificate:
    key: /var/lib/keyops/requester.key
    certificate: /var/lib/keyops/requester.pem
    name: "{{ inventory_hostname }} recovery"
"""

RETURN = r"""
results:
  description: The certificate.
  returned: success
  type: list
  elements: dict
  contains:
    path:
      description: Its path.
      type: str
      returned: always
    changed:
      description: Whether the certificate was created, or would be.
      type: bool
      returned: always
    predicted:
      description: A certificate like the one that would be created, in PEM.
      type: str
      returned: in check mode, if the key exists and needs a certificate
      version_added: 1.1.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: WrongPassphrase
"""

from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    "key": {"type": "str", "required": True, "no_log": False},
    "passphrase": {"type": "str", "no_log": True},
    "certificate": {"type": "path", "required": True},
    "name": {"type": "str", "required": True},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import requester_certificate

    run_module(ARGUMENT_SPEC, requester_certificate.run)


if __name__ == "__main__":
    main()
