#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report PKCS#11 tokens, their objects, and the key attributes that they enforce."""

from __future__ import annotations

DOCUMENTATION = r"""
module: hsm_info
short_description: Report PKCS#11 tokens, their objects, and the key attributes that they enforce
version_added: 1.0.0
description:
  - Reports the tokens of PKCS#11 libraries, with their mechanisms and objects, but never a sensitive value.
  - With O(tokens[].probe) it tests whether a token enforces the attributes of its keys. A signing key must not decrypt,
    its usage must not change, not even in a copy, and a key that must not leave the token must stay there. The test
    uses session objects and leaves nothing on the token.
  - With O(tokens[].rehearse) it tests which operations of this collection work on a token, and with which options.
  - Set environment variables that the library needs, such as E(SOFTHSM2_CONF), with the task keyword C(environment).
    For the NSS softokn, E(NSS_LIB_PARAMS) specifies the location of the database.
options:
  tokens:
    description: The tokens to report.
    type: list
    elements: dict
    required: true
    suboptions:
      uri:
        description:
          - A PKCS#11 URI (RFC 7512) with C(module-path), such as
            V(pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so).
          - Without C(token), C(serial), C(manufacturer) and C(model) it matches all tokens of the library.
          - C(pin-source=file:/path) names a file on the host with the user PIN. A C(pin-value) is rejected.
        type: str
        required: true
      pin:
        description:
          - The user PIN. Without it, private objects are not visible.
          - The PIN is tried once, and not at all if a wrong one could lock the token.
          - Before the login, the module waits for other runs with the same library and O(state_dir), so that they do
            not exhaust the PIN retry counter between them.
        type: str
      probe:
        description: >-
          Whether to test what the token enforces. The test generates RSA keys on the token, which takes a few seconds.
        type: bool
        default: false
      rehearse:
        description:
          - Whether to rehearse generation, a CSR, rotation, archiving and recovery with test keys. This needs the PIN
            and room for four key pairs, but no vault, agents or CA. It can take several minutes on a slow device.
          - The test keys are destroyed, also after a failure. After an interruption, the next rehearsal with the same
            O(state_dir) destroys them.
          - Nothing is rehearsed in check mode, in an audit, or on a smart card where a test key could overwrite
            another key.
        type: bool
        default: false
        version_added: 1.3.0
  _skips_offline_tokens:
    description: Internal. Leave out an absent token of an offline CA, instead of failing.
    type: bool
    version_added: 1.4.0
extends_documentation_fragment:
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
requirements:
  - python-pkcs11 >= 0.9
seealso:
  - module: keyops.lifecycle.hsm_token
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: List the tokens of a library
  keyops.lifecycle.hsm_info:
    tokens:
      - uri: pkcs11:?module-path=/usr/lib/softhsm/libsofthsm2.so
  register: seen

- name: Test what a token enforces before generating keys on it
  keyops.lifecycle.hsm_info:
    tokens:
      - uri: pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so&pin-source=file:/etc/keyops/pin
        probe: true
  register: probed
  failed_when: probed is failed or (probed.results[0].tokens[0].probe | selectattr('outcome', 'eq', 'fails'))

- name: Find out which operations work on a device
  keyops.lifecycle.hsm_info:
    tokens:
      - uri: pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so&pin-source=file:/etc/keyops/pin
        rehearse: true
  register: rehearsed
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
    library:
      description: Path of the PKCS#11 library.
      type: str
      returned: always
    tokens:
      description: The tokens that the URI names.
      type: list
      elements: dict
      returned: always
      contains:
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
        mechanisms:
          description: The supported PKCS#11 mechanisms, without the C(CKM_) prefix.
          type: list
          elements: str
          returned: always
        objects:
          description: The objects on the token that this login may see.
          type: list
          elements: dict
          returned: always
          contains:
            kind:
              description: The object's class, such as V(private_key) or V(certificate).
              type: str
              returned: always
            label:
              description: The object's label.
              type: str
              returned: always
            id:
              description: The object's ID in lower-case hex.
              type: str
              returned: always
            key_type:
              description: The PKCS#11 key type. V(null) for objects that are not keys.
              type: str
              returned: always
            key_id:
              description:
                - The key ID, the lower-case hex SHA-256 of the DER public key.
                - Null if the token does not show the public key.
              type: str
              returned: always
            attributes:
              description: The key's usage and protection attributes, by lower-case attribute name.
              type: dict
              returned: always
              sample: {sign: true, decrypt: false, extractable: false, modifiable: false}
        probe:
          description: What the token enforces. Empty without O(tokens[].probe).
          type: list
          elements: dict
          returned: always
          contains:
            name:
              description: >-
                Name of the tested property, stable across releases. One of V(signing_key_does_not_decrypt),
                V(decryption_key_does_not_sign), V(signing_key_does_not_agree), V(agreement_key_does_not_sign),
                V(usage_cannot_be_changed), V(copies_keep_usage), V(copies_stay_inside), V(sensitive_is_not_read),
                V(unextractable_is_not_wrapped) and V(wrap_with_trusted).
              type: str
              returned: always
              sample: copies_keep_usage
            outcome:
              description: V(holds), V(fails), or V(unknown) where the token lacks what the test needs.
              type: str
              returned: always
            detail:
              description: What the token did.
              type: str
              returned: always
        rehearsal:
          description: One item per kind of test key and operation. Empty without O(tokens[].rehearse) or in check mode.
          type: list
          elements: dict
          returned: always
          version_added: 1.3.0
          contains:
            operation:
              description: V(generation), V(csr) or V(rotation); for a nonsigning key also V(archiving) or V(recovery).
              type: str
              returned: always
            usage:
              description: V(signature), which stands for all signing usages, V(key_transport) or V(key_agreement).
              type: str
              returned: always
            algorithm:
              description: The algorithm of the test key.
              type: str
              returned: always
              sample: ec-p256
            outcome:
              description: >-
                V(works), V(works_with) if it needs options, V(not_possible), or V(not_tested) where a test key could
                overwrite another key.
              type: str
              returned: always
            options:
              description: The options that a key's item needs. Empty unless the outcome is V(works_with).
              type: dict
              returned: always
              sample: {through_memory: true}
            detail:
              description: The outcome in words, with the options or the reason.
              type: str
              returned: always
              sample: "works with through_memory: true"
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: WrongPin
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.STATE_DIR,
    "tokens": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **option_specs.TOKEN,
            "probe": {"type": "bool", "default": False},
            "rehearse": {"type": "bool", "default": False},
        },
    },
    "_skips_offline_tokens": {"type": "bool"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import hsm_info

    run_module(ARGUMENT_SPEC, hsm_info.run)


if __name__ == "__main__":
    main()
