#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Export private keys for their owners."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_export
short_description: Hand private keys to their owners, as PKCS#12, as encrypted PKCS#8, by mail, or in a smart card
version_added: 1.0.0
description:
  - Writes password-protected files on the host where the keys are, in a form that mail programs and operating systems
    import. One PKCS#12 file can have several keys, if their owner needs older ones, too. Or it puts a key into the
    owner's own token.
  - You set the password, or the host generates it and hands it over separately, encrypted to the owner. It is never in
    a result.
  - A key that may not be archived is not exported either, for the same reasons and with the same error classes. The
    exception is a signing key that goes into a token, if the policy has the rule C(export) with the value C(token) for
    its usage.
  - Keys that live on a token are not exported.
  - An existing file is opened and compared, and stays as it is if it has the right content. A file that does not open,
    or has a key that would be lost, is replaced only with O(exports[].force).
  - If a key was exported before and has left this host since, that is no error, as long as the task asks for the same
    export.
  - With a vault, keys of its signing register and frozen keys are refused, and every export is an event.
options:
  exports:
    description: What to hand over, one item per file or token.
    type: list
    elements: dict
    required: true
    suboptions:
      dest:
        description: >-
          Absolute path of the file. For O(exports[].format=token) the C(pkcs11:) URI that the key is to have, with
          C(module-path), C(token) or C(serial), and C(object). Without the last, the name of its file is its label.
        type: str
        required: true
      format:
        description: >-
          V(pkcs12) holds keys with their certificates, V(pkcs8) one key alone (PEM). V(token) is the owner's smart
          card.
        type: str
        choices: [pkcs12, pkcs8, token]
        default: pkcs12
      profile:
        description:
          - V(modern) is PBES2 with AES-256-CBC and PBKDF2 with HMAC-SHA-256, 600,000 iterations.
          - V(windows) is the form that Windows 10 and Server 2019 write and import, the same algorithms with fewer
            iterations.
          - V(legacy) is triple DES with SHA-1, for programs that take nothing else.
          - The collection's C(docs/reference/delivery.md) says which program opens which.
        type: str
        choices: [modern, windows, legacy]
        default: modern
      mac:
        description: >-
          What protects a PKCS#12 file against changes. V(pbmac1) is PBMAC1 of RFC 9879, for
          O(exports[].profile=modern); OpenSSL before 3.4 and most other programs of 2025 and before do not open it.
        type: str
        choices: [hmac, pbmac1]
        default: hmac
      windows_provider:
        description:
          - The provider in which Windows is to store the keys of a PKCS#12 file, such as
            V(Microsoft Software Key Storage Provider).
          - Without it, Windows chooses. See the collection's C(docs/reference/windows.md).
        type: str
      keys:
        description: The keys; several for O(exports[].format=pkcs12) only.
        type: list
        elements: dict
        required: true
        suboptions:
          key:
            description: Absolute path of the key file.
            type: str
            required: true
          passphrase:
            description: Passphrase of an encrypted key file.
            type: str
          usage:
            description: What the key is for. A key that this collection generated carries its usage.
            type: str
            choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
          accept_declared_usage:
            description: Vouch for O(exports[].keys[].usage) where nothing else shows it.
            type: bool
            default: false
          certificate:
            description: >-
              File with the key's certificate (PEM or DER). Further certificates in it are taken as its chain. The
              certificate counts as evidence of the key's usage.
            type: path
          chain:
            description: Files with the certificates of the authorities above it.
            type: list
            elements: path
            default: []
          friendly_name:
            description: >-
              Name of the key in the file. The default is the common name of its certificate, or the name of the key
              file.
            type: str
      password:
        description: >-
          Password of the file, at least 8 printable ASCII characters. Give this or O(exports[].password_to).
        type: str
      password_to:
        description: >-
          Generate the password on the host and hand it over in a message of its own, sealed as CMS AuthEnvelopedData.
          Its first line is the password.
        type: dict
        suboptions:
          certificate:
            description: The owner's encryption certificate, PEM. Give this or O(exports[].password_to.public_key).
            type: str
          public_key:
            description: The owner's public key, PEM.
            type: str
          dest:
            description: Absolute path of the message on the host. Give this or O(exports[].password_to.vault).
            type: str
          vault:
            description: >-
              Keep the message in the vault, under the key owner (O(key_owner)). The vault cannot read it.
            type: bool
            default: false
          post_quantum_certificate:
            description: >-
              The owner's ML-KEM certificate, PEM. With O(exports[].password_to.vault), the message in the vault then
              has a post-quantum layer. The controller needs cryptography 48 or later.
            type: str
      encrypt_to:
        description: Put the file into an encrypted envelope that only the owner opens.
        type: dict
        suboptions:
          certificate:
            description: The owner's transport certificate, PEM.
            type: str
            required: true
          form:
            description: >-
              V(eml) is a mail with the file as its attachment (S/MIME EnvelopedData, AES-256-CBC), which mail programs
              open. V(cms) is DER (AuthEnvelopedData, AES-256-GCM), which C(openssl cms) opens.
            type: str
            choices: [eml, cms]
            default: eml
          from:
            description: Sender in the mail's header.
            type: str
          to:
            description: Recipient in the mail's header.
            type: str
          subject:
            description: Subject in the mail's header, which is not encrypted.
            type: str
            default: Your key
      pin:
        description: User PIN of the token. A C(pin-source=file:) in the URI does the same.
        type: str
      extractable:
        description: Whether the token may wrap the key again, as archiving from there needs. Never for signing keys.
        type: bool
        default: false
      accept_findings:
        description: >-
          Properties that the token need not enforce for a signing key, by the names in the probe of
          M(keyops.lifecycle.hsm_info).
        type: list
        elements: str
        default: []
      force:
        description: >-
          Replace a file that does not open, that another program wrote, or that has other keys. Keys that only this
          file had are lost. A private key in a form that no export has is never replaced.
        type: bool
        default: false
      mode:
        description: Permissions of the files, octal. Without it, new files get V(0600), and others keep theirs.
        type: str
      owner:
        description: Owner of the files. The default is the user that the module runs as.
        type: str
      group:
        description: Group of the files.
        type: str
  key_owner:
    description: The person or service that the keys belong to. Needed for O(exports[].password_to.vault).
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
notes:
  - A file that this host cannot open again (generated password, encrypted envelope) is recognised by its digest, which
    is kept in O(state_dir) with public facts. To get a new password, remove the file first.
  - If you change the password of a file that is sealed with O(exports[].encrypt_to), the module does not notice.
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Give Alice her mail key, and the older one that her old mail needs
  keyops.lifecycle.key_export:
    exports:
      - dest: /home/alice/alice.p12
        owner: alice
        password: "{{ alice_password }}"
        keys:
          - key: /etc/keyops/alice-2026.key
            certificate: /etc/keyops/alice-2026.pem
            chain: [/etc/keyops/ca.pem]
          - key: /etc/keyops/alice-2024.key
            certificate: /etc/keyops/alice-2024.pem

- name: As an attachment of a mail, its password in a message of its own
  keyops.lifecycle.key_export:
    exports:
      - dest: /srv/outbox/alice.eml
        profile: windows
        keys:
          - key: /etc/keyops/alice-2026.key
            certificate: /etc/keyops/alice-2026.pem
        encrypt_to:
          certificate: "{{ lookup('ansible.builtin.file', 'alice-transport.pem') }}"
          to: alice@example.com
        password_to:
          certificate: "{{ lookup('ansible.builtin.file', 'alice-card.pem') }}"
          dest: /srv/outbox/alice-password.p7m

- name: Into Alice's smart card
  keyops.lifecycle.key_export:
    exports:
      - dest: pkcs11:token=alice;object=mail?module-path=/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so
        format: token
        pin: "{{ alice_pin }}"
        keys:
          - key: /etc/keyops/alice-2026.key
            certificate: /etc/keyops/alice-2026.pem
"""

RETURN = r"""
results:
  description: One item per item of O(exports), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    dest:
      description: The file, or the URI of the key on the token.
      type: str
      returned: success
    format:
      description: The format.
      type: str
      returned: success
    profile:
      description: The profile; null for a token.
      type: str
      returned: success
    mac:
      description: >-
        What protects the PKCS#12 file, V(hmac-sha256), V(hmac-sha1) or V(pbmac1-sha256); null for other formats.
      type: str
      returned: success
    action:
      description: >-
        V(created), V(replaced), V(adjusted) (mode or owner), V(kept), or V(delivered), where the key has left this host
        since it was exported.
      type: str
      returned: success
    changed:
      description: Whether something was written, or would be.
      type: bool
      returned: success
    keys:
      description: The keys.
      type: list
      elements: dict
      returned: success
      contains:
        key:
          description: The key reference.
          type: str
        key_id:
          description: The key ID; null in check mode for a key that the same run would have made.
          type: str
        usage:
          description: The key's usage; null for a missing key.
          type: str
        algorithm:
          description: The key's algorithm; null for a missing key.
          type: str
    certificates:
      description: How many certificates go with the keys.
      type: int
      returned: success
    digest:
      description: SHA-256 of the file; null for a token, and in check mode for a new one.
      type: str
      returned: success
    password_file:
      description: The message with the generated password; null where there is none on the host.
      type: str
      returned: success
    password_object:
      description: Name of the message with the generated password in the vault.
      type: str
      returned: when it was put there
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.POLICY,
    **_options.STATE_DIR,
    "exports": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "dest": {"type": "str", "required": True},
            "format": {"type": "str", "choices": ["pkcs12", "pkcs8", "token"], "default": "pkcs12"},
            "profile": {"type": "str", "choices": ["modern", "windows", "legacy"], "default": "modern"},
            "mac": {"type": "str", "choices": ["hmac", "pbmac1"], "default": "hmac"},
            "windows_provider": {"type": "str"},
            "keys": {
                "type": "list",
                "elements": "dict",
                "required": True,
                "no_log": False,
                "options": {
                    **_options.EXISTING_KEY,
                    "usage": {"type": "str", "choices": _options.USAGES},
                    "accept_declared_usage": {"type": "bool", "default": False},
                    "certificate": {"type": "path"},
                    "chain": {"type": "list", "elements": "path", "default": []},
                    "friendly_name": {"type": "str"},
                },
            },
            "password": {"type": "str", "no_log": True},
            "password_to": {
                "type": "dict",
                "no_log": False,
                "options": {
                    "certificate": {"type": "str"},
                    "public_key": {"type": "str", "no_log": False},
                    "dest": {"type": "str"},
                    "vault": {"type": "bool", "default": False},
                    "post_quantum_certificate": {"type": "str"},
                },
            },
            "encrypt_to": {
                "type": "dict",
                "options": {
                    "certificate": {"type": "str", "required": True},
                    "form": {"type": "str", "choices": ["eml", "cms"], "default": "eml"},
                    "from": {"type": "str"},
                    "to": {"type": "str"},
                    "subject": {"type": "str", "default": "Your key"},
                },
            },
            "pin": {"type": "str", "no_log": True},
            "extractable": {"type": "bool", "default": False},
            "accept_findings": {"type": "list", "elements": "str", "default": []},
            "force": {"type": "bool", "default": False},
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
    "key_owner": {"type": "str", "no_log": False},
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.export import key_export

    run_module(ARGUMENT_SPEC, key_export.run)


if __name__ == "__main__":
    main()
