#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store certificates with their keys on PKCS#11 tokens."""

from __future__ import annotations

DOCUMENTATION = r"""
module: hsm_certificate
short_description: Store certificates with their keys on PKCS#11 tokens
version_added: 1.0.0
description:
  - Writes the certificate of a key onto the token that the key is on, with the key's ID and label. Programs that use
    smart cards look for it there.
  - The task fails if the certificate does not match the key. The key's previous certificate is removed from the token,
    as is that of a deleted key with the same label, for example after a rotation. The older certificates that
    M(keyops.lifecycle.key_export) has delivered with the key stay.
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
        description: User PIN of the token. Alternatively, use C(pin-source=file:) in the URI.
        type: str
      certificate:
        description: >-
          Absolute path of a file with the key's certificate, in PEM. Only the first certificate in the file is used.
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
- name: Store the certificate on the smart card that holds its key
  keyops.lifecycle.hsm_certificate:
    keys:
      - key: pkcs11:token=anna;object=sign?module-path=/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so
        pin: "{{ anna_pin }}"
        certificate: /srv/station/anna-sign.pem
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order. It contains only public information.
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
      description: >-
        Label of the token. This and the next four values are V(null) in check mode if the token does not exist yet.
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
      description: When the certificate expires (UTC).
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: KeyNotFound
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.STATE_DIR,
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
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import hsm_certificate

    run_module(ARGUMENT_SPEC, hsm_certificate.run)


if __name__ == "__main__":
    main()
