#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archive nonsigning keys so that only a quorum of recovery agents can recover them."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_archive
short_description: Archive nonsigning keys so that only a quorum of recovery agents can recover them
version_added: 1.0.0
description:
  - Seals each key on its own host and stores the sealed key, one share per recovery agent and a record of public facts
    in the vault. Neither the vault, nor the controller, nor fewer agents than the threshold can read it.
  - Refuses every key that signs or authenticates, or that may do so, with the class of the refusal. There is no
    option to archive such a key.
  - A key on a token is wrapped inside it, so that its plaintext is never in the host's memory. Every agent then needs a
    O(recovery_groups[].agents[].wrapping_certificate).
  - A key is archived once. A second run stores nothing, unless its recovery groups, its owner or its certificates
    have changed. Then a new revision is added.
  - The host keeps a receipt. M(keyops.lifecycle.csr) and M(keyops.lifecycle.private_key) require it before a key is
    certified, replaced or removed.
options:
  _standalone:
    description: Internal. The playbook creates no key, directory or user, so check mode must not presume any.
    type: bool
    version_added: 1.4.0
  _registers_declared:
    description:
      - Internal. Also compare the signing keys in C(keyops_keys) with the signing register, and check the keys that
        the vault places on the host and that variable lacks.
    type: bool
    version_added: 1.4.0
extends_documentation_fragment:
  - keyops.lifecycle.key_archive
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.recovery_groups
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive_info
  - module: keyops.lifecycle.recovery_request
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Archive a key that is on a token
  keyops.lifecycle.key_archive:
    vault:
      path: /srv/keyops/vault.db
    key_owner: mail.example.com
    keys:
      - key: pkcs11:token=ops;object=mail?module-path=/usr/lib/softhsm/libsofthsm2.so
        pin: "{{ ops_pin }}"
    recovery_groups: "{{ keyops_recovery_groups }}" # each agent with its wrapping_certificate

- name: Move PKCS#12 files that were archived manually into the vault
  keyops.lifecycle.key_archive:
    vault:
      path: /srv/keyops/vault.db
    key_owner: anna@example.com
    keys:
      - key: /srv/old-keys/anna-2019.p12
        passphrase: "{{ old_passphrases['anna-2019'] }}"
        usage: key_transport
      - key: /srv/old-keys/anna-2021.p12
        passphrase: "{{ old_passphrases['anna-2021'] }}"
        usage: key_transport
    recovery_groups: "{{ keyops_recovery_groups }}"

- name: Archive the mail key
  keyops.lifecycle.key_archive:
    vault:
      backend: sqlite
      path: /srv/keyops/vault.db
    key_owner: mail.example.com
    keys:
      - key: /etc/keyops/mail.key
        certificates:
          - /etc/keyops/mail.pem
    recovery_groups:
      - name: security-office
        threshold: 2
        agents:
          - name: agent-1
            encryption_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-1/encryption.pem') }}"
            signing_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-1/signing.pem') }}"
          - name: agent-2
            encryption_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-2/encryption.pem') }}"
            signing_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-2/signing.pem') }}"
          - name: agent-3
            encryption_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-3/encryption.pem') }}"
            signing_certificate: "{{ lookup('ansible.builtin.file', 'agents/agent-3/signing.pem') }}"
"""

RETURN = r"""
matches:
  description: For each item with O(keys[].match), its C(key) and C(match), and the C(count) of its distinct keys.
  returned: when an item has O(keys[].match)
  type: list
  elements: dict
  version_added: 1.6.0
recipients:
  description:
    - By the path of each age identity file, the recipients of its archived identities. The one in use is the first.
    - Banned identities are left out. So is a file that has lost an identity, or whose first one is not archived.
  returned: when an age identity exists
  type: dict
  version_added: 1.1.0
results:
  description: One item per item of O(keys), in the same order.
  returned: success, and with some failures
  type: list
  elements: dict
  contains:
    key:
      description: The key reference.
      type: str
      returned: always
    key_id:
      description: The key ID. Empty when the key could not be read, or does not exist yet in check mode.
      type: str
      returned: always
    usage:
      description: The usage under which it is archived.
      type: str
      returned: always
    algorithm:
      description: The key's algorithm.
      type: str
      returned: always
      sample: rsa-3072
    state:
      description:
        - V(archived), V(not archived) or V(refused).
        - V(unknown) in check mode for a key that does not exist yet and has no O(keys[].usage), since nothing says
          whether it could be archived. RV(results[].changed) is then V(true).
      type: str
      returned: always
    changed:
      description: Whether this run archived it, or would.
      type: bool
      returned: always
    record:
      description: Number of the record's revision.
      type: int
      returned: when it is archived
    sealed_key:
      description: SHA-256 of the sealed key, its name in the vault.
      type: str
      returned: when it is archived
    alarm:
      description: Whether it was refused because it signs, although the vault holds an archive of it.
      type: bool
      returned: always
    refusal:
      description: Why it may not be archived.
      type: dict
      returned: always
      contains:
        class:
          description: The refusal's class, for example V(SigningCertificateRefused).
          type: str
          returned: when it is refused
        message:
          description: The reason and the remedy.
          type: str
          returned: when it is refused
warnings:
  description: >-
    Evidence on the host that could not be read, one sentence for each file or directory. The event log records the
    first warning and the total number.
  returned: when there are any
  type: list
  elements: str
lost_keys:
  description: The key ID of each lost key, by key reference.
  returned: with the error class C(KeyLost)
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: SigningOnlyTypeRefused
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.RECOVERY_GROUPS,
    **option_specs.STATE_DIR,
    **option_specs.POLICY,
    **option_specs.ARCHIVED_KEYS,
    "_standalone": {"type": "bool"},
    "_registers_declared": {"type": "bool"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_archive

    run_module(ARGUMENT_SPEC, key_archive.run)


if __name__ == "__main__":
    main()
