# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse a PKCS#11 URI."""

from __future__ import annotations

DOCUMENTATION = r"""
name: pkcs11_uri
short_description: Parse a PKCS#11 URI
version_added: 1.0.0
description:
  - Returns the decoded attributes of a PKCS#11 URI (RFC 7512). The filter rejects the same URIs as the modules do.
  - It rejects unknown attributes, C(pin-value) (which would appear in logs), a C(pin-source) that runs a program,
    C(slot-id) (slot numbers are not stable) and C(module-name).
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: The URI.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Check that each token's library is installed
  ansible.builtin.stat:
    path: "{{ (item.key | keyops.lifecycle.pkcs11_uri).module_path }}"
  loop: "{{ keyops_keys | selectattr('key', 'match', 'pkcs11:') }}"
  loop_control:
    label: "{{ (item.key | keyops.lifecycle.pkcs11_uri).object }}"
"""

RETURN = r"""
_value:
  description:
    - The attributes. Those that are not in the URI are V(null).
    - C(token), C(serial), C(manufacturer) and C(model) of the token; C(object) (the label) and C(id) (in hex) of the
      key; C(module_path) of the library; C(pin_file), the path in C(pin-source).
  type: dict
"""

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import KeyReferenceError
from ..module_utils._base.locations import uri


def pkcs11_uri(value: str) -> dict[str, Any]:
    """Parse a PKCS#11 URI, and return its decoded attributes by name, with None for those that it lacks.

    Raises:
        AnsibleTemplatePluginError: The URI is one that the modules would refuse. The message does not quote it.
    """
    if not isinstance(value, str):
        raise AnsibleTemplatePluginError("pkcs11_uri: expected a PKCS#11 URI as a string")
    try:
        parsed = uri.parse(value)
    except KeyReferenceError as error:
        raise AnsibleTemplatePluginError(f"pkcs11_uri: {str(error).removeprefix('key: ')}") from None
    return {
        "token": parsed.token,
        "serial": parsed.serial,
        "manufacturer": parsed.manufacturer,
        "model": parsed.model,
        "object": parsed.label,
        "id": None if parsed.object_id is None else parsed.object_id.hex(),
        "module_path": parsed.module_path,
        "pin_file": parsed.pin_file,
    }


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"pkcs11_uri": pkcs11_uri}
