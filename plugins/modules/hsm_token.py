#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Initialise PKCS#11 tokens and set their PINs."""

from __future__ import annotations

DOCUMENTATION = r"""
module: hsm_token
short_description: Initialise PKCS#11 tokens and set their PINs
version_added: 1.0.0
description:
  - Initialises tokens of a PKCS#11 library, sets their user PIN, and changes PINs.
  - An existing token is never initialised again, unless O(tokens[].reinitialize) asks for it. A token with objects is
    wiped only if O(tokens[].destroy_objects) also names its serial number.
  - No PIN is tried more than once, and none at all if a wrong one could lock the token.
  - Set environment variables that the library needs, such as E(SOFTHSM2_CONF), with the task keyword C(environment).
options:
  tokens:
    description: The tokens.
    type: list
    elements: dict
    required: true
    suboptions:
      uri:
        description:
          - A PKCS#11 URI (RFC 7512) with C(token) and C(module-path), such as
            V(pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so).
          - C(token) is the label that a new token gets.
          - If several tokens are uninitialised, C(serial) names the one to initialise.
          - C(pin-source=file:/path) names a file on the host with the user PIN. A C(pin-value) is rejected.
        type: str
        required: true
      pin:
        description: The user PIN that the token should have. Required to initialise a token.
        type: str
      so_pin:
        description:
          - The security officer's PIN that the token should have. Required to initialise a token, and to set a missing
            user PIN.
        type: str
      old_pin:
        description: The previous user PIN. It is tried if the token rejects O(tokens[].pin).
        type: str
      old_so_pin:
        description:
          - The previous security officer (SO) PIN. Without this option, the security officer's PIN of an existing token
            is not checked.
          - Some new tokens come with such a PIN, for example openCryptoki's with V(87654321). It is changed to
            O(tokens[].so_pin) when the token is initialised.
        type: str
      reinitialize:
        description:
          - Initialises an existing token again, on every run.
          - The token must be empty, unless O(tokens[].destroy_objects) is set, too.
        type: bool
        default: false
      destroy_objects:
        description: >-
          The serial number of the token whose objects may be permanently destroyed by O(tokens[].reinitialize).
        type: str
  protected_keys:
    description:
      - The PKCS#11 URIs of keys that O(tokens[].reinitialize) must not destroy. Paths are ignored.
      - If it is set, even to an empty list, a token is kept, and the run fails, if it holds one of these keys, their
        successors or predecessors, or a key that O(vault) knows to be in use on any host. A vault that is known to be
        rolled back or migrated is then refused. The role C(provision) sets it.
      - With it, no token is initialised if O(vault) knows keys of this host on a missing token with the same label.
      - With it, a token that fails does not stop the others, unless it was to be erased. See RV(failed_tokens).
      - Without it, O(vault) is not used.
    type: list
    elements: str
    version_added: 1.2.0
  vault:
    version_added: 1.2.0
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes
requirements:
  - python-pkcs11 >= 0.9
attributes:
  check_mode:
    description: Can run in C(check_mode) and predict what would change.
    support: partial
    details:
      - It does not predict changes of PINs, because a wrong PIN counts against the retry limit.
  idempotent:
    description: A second run with the same options changes nothing.
    support: partial
    details:
      - O(tokens[].reinitialize) initialises the token on every run, unless O(protected_keys) prevents that.
seealso:
  - module: keyops.lifecycle.hsm_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Initialise a token
  keyops.lifecycle.hsm_token:
    tokens:
      - uri: pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so
        so_pin: "{{ ops_token_so_pin }}"
        pin: "{{ ops_token_pin }}"

- name: Change its user PIN
  keyops.lifecycle.hsm_token:
    tokens:
      - uri: pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so
        pin: "{{ ops_token_pin }}"
        old_pin: "{{ ops_token_pin_of_last_year }}"

- name: Wipe a token that is no longer needed
  keyops.lifecycle.hsm_token:
    tokens:
      - uri: pkcs11:token=test?module-path=/usr/lib/softhsm/libsofthsm2.so
        so_pin: "{{ test_token_so_pin }}"
        pin: "{{ test_token_pin }}"
        reinitialize: true
        destroy_objects: 5fbd0f5e5e648d7f
"""

RETURN = r"""
results:
  description: One item per item of O(tokens), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    uri:
      description: The PKCS#11 URI.
      type: str
      returned: always
    action:
      description: What was done, V(initialized), V(pin_set), V(pin_changed) or V(kept).
      type: str
      returned: always
    changed:
      description: Whether this run changed anything about the token, or would.
      type: bool
      returned: always
    slot_id:
      description: ID of the token's slot. It may change when tokens are added or removed.
      type: int
      returned: always
    slot_description:
      description: The library's description of the slot.
      type: str
      returned: always
    label:
      description: The token's label. Empty before it is initialised.
      type: str
      returned: always
      sample: ops
    manufacturer:
      description: The token's manufacturer.
      type: str
      returned: always
    model:
      description: The token's model.
      type: str
      returned: always
    serial:
      description: The token's serial number.
      type: str
      returned: always
    initialized:
      description: Whether the token is initialised.
      type: bool
      returned: always
    hardware_version:
      description: The token's hardware version.
      type: str
      returned: always
    firmware_version:
      description: The token's firmware version.
      type: str
      returned: always
    flags:
      description: The token's PKCS#11 flags, without the C(CKF_) prefix.
      type: list
      elements: str
      returned: always
      sample: [LOGIN_REQUIRED, TOKEN_INITIALIZED, USER_PIN_INITIALIZED]
failed_tokens:
  description: By URI, the C(class) and C(message) of the error of each failed token. RV(results) has the others.
  returned: on failure with O(protected_keys), if the other tokens were processed
  type: dict
  version_added: 1.2.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: TokenNotEmpty
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.STATE_DIR,
    "protected_keys": {"type": "list", "elements": "str", "no_log": False},
    "tokens": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **option_specs.TOKEN,
            "so_pin": {"type": "str", "no_log": True},
            "old_pin": {"type": "str", "no_log": True},
            "old_so_pin": {"type": "str", "no_log": True},
            "reinitialize": {"type": "bool", "default": False},
            "destroy_objects": {"type": "str"},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import hsm_token

    run_module(ARGUMENT_SPEC, hsm_token.run)


if __name__ == "__main__":
    main()
