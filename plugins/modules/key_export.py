#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Export private keys to their owners as PKCS#12 or encrypted PKCS#8, by mail, or to a smart card."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_export
short_description: Export private keys to their owners as PKCS#12 or encrypted PKCS#8, by mail, or to a smart card
version_added: 1.0.0
description:
  - Writes password-protected files on the host that has the keys, in formats that mail clients and operating systems
    import, or imports a key into the owner's token. A PKCS#12 file can hold several keys, if the owner also needs older
    ones.
  - You either set the password, or the host generates it and delivers it separately, encrypted to the owner. The
    password is never returned.
  - A key that cannot be archived cannot be exported either, for the same reasons and with the same error classes. The
    exception is a signing key that is exported to a token, if the policy sets the rule C(export) to C(token) for its
    usage.
  - Keys that are stored on a token are not exported.
  - An existing file is decrypted and compared, and is left unchanged if its content is correct. A file that cannot be
    decrypted, or that holds a key which would be lost, is replaced only with O(exports[].force).
  - It is not an error if a key was exported earlier and has since been removed from this host, provided that the task
    specifies the same export.
  - If a vault is given, frozen keys and keys in its signing register are refused, and every export is logged.
  - A PKCS#12 file or a token gets every certificate of each key and their chains, from the named files and the vault.
    A warning names a missing issuer, and what a token cannot hold. A PKCS#12 file is refused if one of its keys
    has no certificate.
  - If an export fails, the others are still written, and then the task fails.
options:
  exports:
    description: The exports, one item per file or token.
    type: list
    elements: dict
    required: true
    suboptions:
      dest:
        description: >-
          Absolute path of the file. For O(exports[].format=token), the C(pkcs11:) URI of the new key, with
          C(module-path), C(token) or C(serial), and C(object). If C(object) is omitted, the name of the key file is
          used as the label.
        type: str
        required: true
      format:
        description: >-
          V(pkcs12) holds keys with their certificates. V(pkcs8) holds a single key in PEM format. V(token) is the
          owner's smart card.
        type: str
        choices: [pkcs12, pkcs8, token]
        default: pkcs12
      profile:
        description:
          - V(modern) is PBES2 with AES-256-CBC and PBKDF2 with HMAC-SHA-256, 600,000 iterations.
          - V(windows) is the format that Windows 10 and Server 2019 write and import. It uses the same algorithms with
            fewer iterations.
          - V(legacy) is triple DES with SHA-1, for programs that support nothing else.
          - The collection's C(docs/reference/people.md) lists which programs support each profile.
        type: str
        choices: [modern, windows, legacy]
        default: modern
      mac:
        description: >-
          The integrity protection of a PKCS#12 file. V(pbmac1) is PBMAC1 (RFC 9879) and requires
          O(exports[].profile=modern). OpenSSL before 3.4 and most other programs from 2025 or earlier do not support
          it.
        type: str
        choices: [hmac, pbmac1]
        default: hmac
      windows_provider:
        description:
          - The provider in which Windows stores the keys of a PKCS#12 file, such as V(Microsoft Software Key Storage
            Provider).
          - If omitted, Windows chooses the provider. See the collection's C(docs/reference/people.md).
        type: str
      keys:
        description: The keys to export. Only O(exports[].format=pkcs12) supports more than one.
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
            description: The usage of the key. Keys that this collection generated already contain their usage.
            type: str
            choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
          accept_declared_usage:
            description: Trust O(exports[].keys[].usage) if there is no other evidence of the key's usage.
            type: bool
            default: false
          certificate:
            description: >-
              Path of the key's certificate (PEM or DER). The file may also have older ones, and their chains.
              The certificate counts as evidence of the key's usage.
            type: path
          chain:
            description: Paths of the CA certificates that form the chain.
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
          Password of the file, at least 8 printable ASCII characters, or 12 with the profile V(windows) or V(legacy).
          Specify either this or O(exports[].password_to).
        type: str
      password_to:
        description: >-
          Generate the password on the host and deliver it in a separate message, encrypted as CMS AuthEnvelopedData.
          The first line of the message is the password.
        type: dict
        suboptions:
          certificate:
            description: >-
              The owner's encryption certificate in PEM format. Specify either this or
              O(exports[].password_to.public_key).
            type: str
          public_key:
            description: The owner's public key in PEM format.
            type: str
          dest:
            description: >-
              Absolute path of the message on the host. Specify either this or O(exports[].password_to.vault).
            type: str
          vault:
            description: Store the message in the vault, under O(key_owner). The vault cannot decrypt it.
            type: bool
            default: false
          post_quantum_certificate:
            description: >-
              The owner's ML-KEM certificate in PEM format. With O(exports[].password_to.vault), it adds a post-quantum
              layer to the message in the vault. An export of an ML-KEM key needs it.
            type: str
      encrypt_to:
        description: Wrap the file in an envelope that only the owner can decrypt.
        type: dict
        suboptions:
          certificate:
            description: The owner's transport certificate in PEM format.
            type: str
            required: true
          form:
            description: >-
              V(eml) is a mail message with the file attached (S/MIME EnvelopedData, AES-256-CBC), for mail clients.
              V(cms) is DER (AuthEnvelopedData, AES-256-GCM), for C(openssl cms).
            type: str
            choices: [eml, cms]
            default: eml
          from:
            description: The C(From) header of the message.
            type: str
          to:
            description: The C(To) header of the message.
            type: str
          subject:
            description: The C(Subject) header of the message, which is not encrypted.
            type: str
            default: Your key
      pin:
        description: User PIN of the token. Alternatively, use C(pin-source=file:) in the URI.
        type: str
      extractable:
        description: >-
          Whether the token may wrap the key, which is required to archive it from the token. Never applies to signing
          keys.
        type: bool
        default: false
      accept_findings:
        description: >-
          Properties that the token is not required to enforce for a signing key, as named in the probe of
          M(keyops.lifecycle.hsm_info).
        type: list
        elements: str
        default: []
      force:
        description: >-
          Replace a file that cannot be decrypted, was written by another program, or holds other keys. Keys that exist
          only in that file are lost. A private key in a format that this module does not export is never replaced.
        type: bool
        default: false
      allow_banned:
        description: >-
          Return decryption keys that were reported as compromised to their owner, for reading old mail. The export's
          owner must be the one in their archive. They stay banned, so they are never certified or used again.
        type: bool
        default: false
        version_added: 1.4.0
      mode:
        description: >-
          Permissions of the files, in octal. If omitted, new files get V(0600) and existing files keep their mode.
        type: str
      owner:
        description: Owner of the files. The default is the user that the module runs as.
        type: str
      group:
        description: Group of the files.
        type: str
  key_owner:
    description: The person or service that the keys belong to. Required for O(exports[].password_to.vault).
    type: str
  key_owners:
    description:
      - Maps the paths of keys to their owners, where these differ from O(key_owner). One export has one owner.
      - With a vault, the exports for an owner who has left are skipped with a warning.
    type: dict
    default: {}
    version_added: 1.1.0
  _standalone:
    description: Internal. The playbook creates no key, directory or user, so check mode must not presume any.
    type: bool
    version_added: 1.4.0
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
notes:
  - A file that this host cannot decrypt (generated password, encrypted envelope) is recognized by its digest, which is
    stored in O(state_dir) with public metadata. To get a new password, remove the file first.
  - The module does not detect a changed password for a file that is encrypted with O(exports[].encrypt_to).
  - An envelope stays encrypted to its certificate after that expires. With a renewed certificate, the next run encrypts
    the file again if the key is still on the host.
  - The envelope of the form V(eml) is not authenticated, because few mail clients support that. The password
    authenticates the attached file.
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_recovery
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Export Alice's current mail key and the previous one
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

- name: Export a key as a mail attachment, with the password in a separate message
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

- name: Export a key to Alice's smart card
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
withheld:
  description: The O(exports[].dest) of the exports that were skipped, because their owners have left.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
results:
  description: One item per item of O(exports) that has not failed and is not in RV(withheld), in the same order.
  returned: success, or if only some exports have failed
  type: list
  elements: dict
  contains:
    key_owner:
      description: The owner of its keys, or an empty string.
      type: str
      version_added: 1.1.0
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
        The MAC of the PKCS#12 file, V(hmac-sha256), V(hmac-sha1) or V(pbmac1-sha256). V(null) for other formats.
      type: str
      returned: success
    action:
      description: >-
        One of V(created), V(replaced), V(adjusted) (mode, owner, or a token's certificates), V(kept) and V(delivered).
        V(delivered) means that the key was exported earlier and has since been removed from this host.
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
          description: The key ID. V(null) in check mode for a key that the same run would have generated.
          type: str
        usage:
          description: The key's usage; null for a missing key.
          type: str
        algorithm:
          description: The key's algorithm; null for a missing key.
          type: str
    certificates:
      description: Number of certificates exported with the keys.
      type: int
      returned: success
    digest:
      description: SHA-256 digest of the file. V(null) for a token, and for a new file in check mode.
      type: str
      returned: success
    password_file:
      description: Path of the message with the generated password. V(null) if there is none on the host.
      type: str
      returned: success
    _recipients:
      description: Internal. The IDs of the keys that open the export. V(null) if it is not known to be intact.
      type: list
      elements: str
      returned: success
      version_added: 1.4.0
    password_object:
      description: Name of the message with the generated password in the vault.
      type: str
      returned: when the message was stored in the vault
_finished:
  description: Internal. The O(exports[].dest) of the exports that have succeeded.
  returned: if only some exports have failed
  type: list
  elements: str
  version_added: 1.4.0
_needed_keys:
  description: Internal. The paths of the keys that must stay on the host for the exports that have failed.
  returned: if only some exports have failed
  type: list
  elements: str
  version_added: 1.4.0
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
                    **option_specs.EXISTING_KEY,
                    "usage": {"type": "str", "choices": option_specs.USAGES},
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
            "allow_banned": {"type": "bool", "default": False},
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
    "key_owner": {"type": "str", "no_log": False},
    "key_owners": {"type": "dict", "default": {}, "no_log": False},
    "_standalone": {"type": "bool"},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_export

    run_module(ARGUMENT_SPEC, key_export.run)


if __name__ == "__main__":
    main()
