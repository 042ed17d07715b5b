#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recover archived keys on their owner's host."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_recovery
short_description: Recover archived keys on their owner's host
version_added: 1.0.0
description:
  - Runs on the owner's host, where M(keyops.lifecycle.recovery_request) created the recovery request. The module
    verifies the approvals, decrypts the sealed keys with the shares of a quorum, verifies that each is the requested
    key, and writes it with its usage.
  - A key that is recovered to a token is unwrapped inside the token and tested there with a challenge. By default it is
    sensitive and not extractable.
  - All keys are decrypted before the first is written. A file that holds a different key is never overwritten.
  - If a key cannot be decrypted or written, the other keys are recovered, and then the task fails and names that key.
    The recovery request and its approvals remain valid for that key.
  - Once all requested keys are recovered, the ephemeral key of the recovery request is removed.
  - Each key is recovered with all its archived certificates, because mail messages and EFS files identify the
    certificate rather than the key.
  - A disk key is verified against its hash, and written as the text that C(cryptsetup --key-file) accepts, with mode
    V(0600). A passphrase, another mode and a token are refused. The file can be deleted without being reported as lost.
options:
  request_id:
    description: ID of the recovery request.
    type: str
    required: true
  keys:
    description: The keys to recover. If omitted, O(into) is required.
    type: list
    elements: dict
    suboptions:
      key_id:
        description: The key ID.
        type: str
        required: true
      key:
        description:
          - Key reference, an absolute path or a C(pkcs11:) URI. It must match the location in the recovery request. If
            the key is already there, it is left unchanged.
          - A key file is PKCS#8 in PEM, except as described for O(keys[].format).
          - If the URI has no C(object), the key gets its original label.
        type: str
        required: true
      pin:
        description: User PIN of the token in O(keys[].key). Alternatively, use C(pin-source=file:) in the URI.
        type: str
      format:
        description:
          - V(age) adds the key to an age identity file, which several items may name. This is the default for a key
            that was archived as an age identity. With a passphrase, such a key needs another format.
          - V(der) writes DER. This is the default for a key that returns to the path at which it was in DER.
          - In DER and PEM, a key is PKCS#1 or SEC1 if the archived file was, unless it has a passphrase or goes to
            another path without this option. Otherwise it is PKCS#8.
          - V(combined) writes the key and its newest archived certificate to one PEM file.
            V(pkcs12) writes both to a keystore, and requires O(keys[].passphrase). These were added in 1.7.0.
          - If O(keys[].certificate) is the key's own path, the default is V(combined). It is V(pkcs12) for a name that
            ends in C(.p12) or C(.pfx) and, with a passphrase, for one in C(.pkcs12), C(.jks) or C(.keystore).
        type: str
        choices: [age, der, combined, pkcs12]
        version_added: 1.1.0
      alias:
        description: >-
          With O(keys[].format=pkcs12), the name of the key in a recovered keystore. The default is its former alias, or
          else the file's name without its extension.
        type: str
        version_added: 1.7.0
      profile:
        description:
          - The ciphers of a recovered keystore, as in M(keyops.lifecycle.key_export).
          - The default is V(windows), or V(modern) if the keystore had that. V(legacy) is never a default.
          - With V(legacy), a key that was PKCS#1 or SEC1 in PEM is so again although it has a passphrase.
        type: str
        choices: [modern, windows, legacy]
        version_added: 2.0.0
      extractable:
        description: >-
          Whether the token may wrap the key, which is required to archive it again. A rotation requires it only on a
          token that relabels keys by copying them, such as SoftHSM2.
        type: bool
        default: false
      unwrap:
        description: Whether a V(key_transport) key may also unwrap keys into its token (C(CKA_UNWRAP)).
        type: bool
        default: false
        version_added: 1.2.0
      certificate_on_token:
        description:
          - Store the key's certificate on its token, from O(keys[].certificate) or else from the archive.
          - Without this option, a certificate that is already on the token is still kept current.
        type: bool
        default: false
        version_added: 1.2.0
      passphrase:
        description: Encrypt the written key with this passphrase.
        type: str
      mode:
        description: Permissions of the file, in octal.
        type: str
        default: "0600"
      owner:
        description: Owner of the file. The default is the user that the module runs as.
        type: str
      group:
        description: Group of the file.
        type: str
      certificates_path:
        description:
          - Absolute path of a PEM file for all certificates of this key, newest first. Archived certificates that are
            missing from the file are added, and its mode is then set to 0644.
          - It is an error if the file contains anything other than certificates of this key.
        type: path
      certificate:
        description:
          - Absolute path of the certificate file that services read. If it does not exist, the newest archived
            certificate of this key, if any, is written to it in PEM format with mode 0644. Its chain follows,
            without the root, if the host or the vault has it; the role C(recovery) also finds it in the inventory.
          - Without this option and O(keys[].certificates_path), a key file's archived certificates and their chains
            are written to C(<key>.crt), unless the key's directory has them. If that name is taken, a dot and 16
            digits of the key ID are appended.
        type: path
  into:
    description:
      - Recover all requested keys that are not listed in O(keys) into one directory. Each key is written to C(<key
        ID>.key), and its certificates to C(<key ID>.pem).
      - Use this to recover an owner's entire key history. See O(keyops.lifecycle.recovery_request#module:keys).
    type: dict
    suboptions:
      folder:
        description: >-
          Absolute path of the directory. If it does not exist, it is created with mode 0700, owned by the user that the
          task runs as.
        type: path
        required: true
      passphrase:
        description: Encrypt the keys with this passphrase.
        type: str
      mode:
        description: Permissions of the key files, in octal.
        type: str
        default: "0600"
      owner:
        description: Owner of the files. The default is the user that the module runs as.
        type: str
      group:
        description: Group of the files.
        type: str
  recovery_groups:
    description:
      - The current recovery groups, in the same format as for M(keyops.lifecycle.key_archive).
      - If a key was requested with C(through_memory) and its archive has other groups, it is sealed to these, even if
        its token still has it. The next run of M(keyops.lifecycle.key_archive) stores the result.
    type: list
    elements: dict
    default: []
    version_added: 1.3.0
  _reads_policy:
    description: Internal. Read C(keyops_policy) instead of O(policy), so that a missing file only warns.
    type: bool
    version_added: 1.4.0
  _listed_keys:
    description: Internal. The locations of the host's items. If it is set, a key for any other location is withheld.
    type: list
    elements: str
    version_added: 1.6.0
  _listed_patterns:
    description: Internal. The directory and C(match) of the host's items that have one. Their files count as listed.
    type: list
    elements: str
    version_added: 1.6.0
  _creates_directories:
    description: Internal. Create the missing directories of the keys and their certificates, as for a new key.
    type: bool
    version_added: 1.7.0
extends_documentation_fragment:
  - keyops.lifecycle.options.agent_files
  - keyops.lifecycle.options.letters
  - keyops.lifecycle.options.recovery_policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.recovery_request
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Recover a key
  keyops.lifecycle.key_recovery:
    vault:
      path: /srv/keyops/vault.db
    request_id: "{{ request_id }}"
    keys:
      - key_id: 3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b8551
        key: /etc/keyops/mail.key
        certificates_path: /etc/keyops/mail.history.pem

- name: Recover an owner's entire key history, with all certificates
  keyops.lifecycle.key_recovery:
    vault:
      path: /srv/keyops/vault.db
    request_id: "{{ request_id }}"
    into:
      folder: /root/recovered
      passphrase: "{{ recovered_passphrase }}"
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order, followed by one per key that O(into) covers.
  returned: success, and when only some keys were recovered
  type: list
  elements: dict
  contains:
    key:
      description: The key reference.
      type: str
      returned: success
    key_id:
      description: The key ID.
      type: str
      returned: success
    changed:
      description: Whether the key or its certificates were written, or would be.
      type: bool
      returned: success
    usage:
      description: The key's usage.
      type: str
      returned: when it was recovered
    record:
      description: Revision of the archive record from which the key was recovered.
      type: int
      returned: when it was recovered
    group:
      description: The recovery group that approved the recovery.
      type: str
      returned: when it was recovered
    agents:
      description: Names of the agents whose shares were used, as given in the archive record.
      type: list
      elements: str
      returned: success
    agent_ids:
      description: IDs of these agents, in the same order. The IDs are authoritative; the names are not.
      type: list
      elements: str
      returned: success
    certificates:
      description:
        - SHA-256 digests of all archived certificates of this key, newest first. Each certificate matches the key, but
          is not otherwise validated.
      type: list
      elements: str
      returned: success
    problems:
      description: Approvals and revisions that were rejected, with the reasons. Invalid shares are reported here.
      type: list
      elements: str
      returned: success
    refusal:
      description: Why the key was not recovered, with C(class) and C(message), or null.
      type: dict
      returned: success
next_steps:
  description: For each recovered disk key, how to use it and what to do afterwards. Empty in check mode.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.POLICY,
    **option_specs.STATE_DIR,
    **option_specs.AGENT_FILES,
    **option_specs.LETTERS,
    "request_id": {"type": "str", "required": True},
    **option_specs.RECOVERED_KEYS,
    **option_specs.CURRENT_GROUPS,
    "into": {
        "type": "dict",
        "options": {
            "folder": {"type": "path", "required": True},
            "passphrase": {"type": "str", "no_log": True},
            "mode": {"type": "str", "default": "0600"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
    "_reads_policy": {"type": "bool"},
    "_creates_directories": {"type": "bool"},
    "_listed_keys": {"type": "list", "elements": "str", "no_log": False},
    "_listed_patterns": {"type": "list", "elements": "str"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_recovery

    run_module(ARGUMENT_SPEC, key_recovery.run)


if __name__ == "__main__":
    main()
