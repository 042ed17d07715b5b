#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put certificates beside their keys on PKCS#11 tokens."""

from __future__ import annotations

DOCUMENTATION = r"""
module: hsm_certificate
short_description: Put certificates beside their keys on PKCS#11 tokens
version_added: 1.0.0
description:
  - Writes the certificate of a key onto the token that the key is on, with the key's ID and label. Programs that use
    smart cards look for it there.
  - A certificate of another key is an error. A certificate that the key had there before is removed. So is that of a
    key which had the same label and is gone, as after a rotation.
options:
  keys:
    description: The keys and their certificates.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: The C(pkcs11:) URI of the key.
        type: str
        required: true
      pin:
        description: User PIN of the token. A C(pin-source=file:) in the URI does the same.
        type: str
      certificate:
        description: Absolute path of a file with the key's certificate, in PEM. What follows the first one is left out.
        type: path
        required: true
extends_documentation_fragment:
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_certificate
  - module: keyops.lifecycle.key_export
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Put the certificate beside the key that the card has made
  keyops.lifecycle.hsm_certificate:
    keys:
      - key: pkcs11:token=anna;object=sign?module-path=/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so
        pin: "{{ anna_pin }}"
        certificate: /srv/station/anna-sign.pem
"""

RETURN = r"""
results:
  description: One row per item, in its order. All of it is public.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: The URI, as given.
      type: str
      returned: always
    certificate:
      description: The file of the certificate.
      type: str
      returned: always
    changed:
      description: Whether the token changed, or would.
      type: bool
      returned: always
    token:
      description: Label of the token. None in check mode when there is none yet; so are the next four.
      type: str
      returned: always
    serial:
      description: Serial number of the token.
      type: str
      returned: always
    object:
      description: Label of the key.
      type: str
      returned: always
    id:
      description: ID of the key on the token, in hex.
      type: str
      returned: always
    signs:
      description: Whether the token lets the key sign.
      type: bool
      returned: always
    key_id:
      description: Key ID of the key.
      type: str
      returned: always
    archived:
      description: Whether this host has the receipt of the key's archive.
      type: bool
      returned: always
    subject:
      description: Subject of the certificate.
      type: str
      returned: always
    serial_number:
      description: Serial number of the certificate, in hex.
      type: str
      returned: always
    not_after:
      description: When the certificate ends (UTC).
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: KeyNotFound
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.STATE_DIR,
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            "key": {"type": "str", "required": True, "no_log": False},
            "pin": {"type": "str", "no_log": True},
            "certificate": {"type": "path", "required": True},
        },
    },
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.tokens import hsm_certificate

    run_module(ARGUMENT_SPEC, hsm_certificate.run)


if __name__ == "__main__":
    main()
