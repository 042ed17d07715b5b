#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Update copies of certificates, and report which services must reload their keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_services
short_description: "Internal: Update copies of certificates, and report which services must reload their keys"
version_added: 1.0.0
description:
  - A key becomes pending when it or its certificate changes, by any means. It remains pending until its services are
    observed with it. It is never pending while its certificate is missing or belongs to another key.
  - If a key's files have a problem, the other keys are processed before the task fails.
  - A key that this module sees for the first time is pending if this collection installed its certificate.
  - A key that M(keyops.lifecycle.key_recovery) has restored to an item of C(keyops_keys) is pending.
  - To reload and verify services, use the role P(keyops.lifecycle.services#role).
options:
  changed_keys:
    description: References of keys that are pending even if the module sees no change.
    type: list
    elements: str
    default: []
  manage_services:
    description: Internal. Whether to run M(ansible.builtin.service) for the services of the pending keys.
    type: bool
    default: false
    version_added: 1.1.0
  settling_time:
    description: Internal. The role's C(keyops_settling_time).
    type: float
    default: 10
    version_added: 1.2.0
  observed:
    description:
      - Internal. What the role P(keyops.lifecycle.services#role) has observed while it notified the services.
      - With it, the module runs O(keys[].verify), and restores a key or certificate that the services have rejected,
        unless O(vault) shows that it is banned or revoked.
    type: dict
    version_added: 1.1.0
  vault:
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.key_services
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_certificate
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Write the leaf certificate and the chain to separate files
  keyops.lifecycle.key_services:
    keys:
      - key: /etc/keyops/web.key
        certificate: /etc/keyops/web.pem
        leaf: /etc/apache2/web.crt
        chain: /etc/apache2/chain.crt
"""

RETURN = r"""
results:
  description: One item per item of O(keys), with its C(key), C(certificate), C(reload) and C(restart).
  returned: success
  type: list
  elements: dict
  contains:
    changed:
      description: Whether a copy was written.
      type: bool
      returned: always
    pending:
      description: Whether the services must be notified, or O(keys[].verify) has yet to pass.
      type: bool
      returned: always
    is_announced:
      description: Whether the key's rotation is unfinished, although its services need no further notification.
      type: bool
      returned: always
      version_added: 2.0.0
    only_check:
      description: Whether the key is pending only for that check, so that its services need no reload or restart.
      type: bool
      returned: always
      version_added: 2.0.0
    version:
      description: >-
        Digest of the key ID and the certificates. V(null) while they are not in a state that services can load.
      type: str
      returned: always
    key_id:
      description: Key ID, or V(null) if there is no key.
      type: str
      returned: always
    old_key_id:
      description: Key ID of the key that the services last loaded. V(null) for a new key with its first certificate.
      type: str
      returned: always
    error:
      description: The C(class) and C(message) of the problem with the key's files, or V(null).
      type: dict
      returned: always
      version_added: 1.1.0
services:
  description: The distinct services of the pending keys.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: FileError
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.STATE_DIR,
    **option_specs.SERVED_KEYS,
    "changed_keys": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "manage_services": {"type": "bool", "default": False},
    **option_specs.SETTLING_TIME,
    "observed": {"type": "dict"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_services

    run_module(ARGUMENT_SPEC, key_services.run)


if __name__ == "__main__":
    main()
