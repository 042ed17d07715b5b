# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of private_key, and of the module that it runs for keys on tokens."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys to manage, one item per key. No two items may refer to the same file.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description:
          - Key reference. The absolute path of the key's file, or the C(pkcs11:) URI
            (RFC 7512) of a key on a token.
          - A URI specifies the library (C(module-path)), the token (C(token) or C(serial)) and the key's label
            (C(object)). It may also specify a PIN file (C(pin-source=file:/path)) and the object ID of a new key
            (C(id), by default the first 20 bytes of the key ID). A URI that contains the PIN itself is rejected.
          - The missing directories of a new key file are created with mode V(0711). The top-level one must exist.
          - Keys on tokens require the python-pkcs11 library. Labels must be unique.
        type: str
        required: true
      pin:
        description:
          - User PIN of the token, unless the URI has C(pin-source). It is tried only once. For keys on tokens only.
        type: str
      format:
        description: >-
          V(age) for an age identity file. Its first identity is the key in use. Each identity that is lost or removed
          has a result of its own.
        type: str
        choices: [age]
        version_added: 1.1.0
      usage:
        description:
          - The key's single usage. Required for O(keys[].state=present).
          - V(key_transport) keys decrypt keys and messages, V(key_agreement) keys derive shared secrets. These can be
            archived.
          - V(signature), V(certificate_signing) and V(authentication) keys sign. These can never be archived.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      algorithm:
        description:
          - Algorithm and key size. If omitted, any existing key is accepted, and a new key is V(rsa-3072) for
            O(keys[].usage=key_transport) and V(ec-p256) for all other usages.
          - RSA keys can have every usage but V(key_agreement), the C(ec) keys every usage but V(key_transport).
          - The C(brainpool) curves (RFC 5639) are for S/MIME in Germany. The task fails if the host's cryptographic
            library does not support them.
          - V(ed25519) and V(ed448) can only sign, V(x25519) and V(x448) can only have O(keys[].usage=key_agreement).
          - The C(ml-dsa) keys can only sign, and the C(ml-kem) keys can only have O(keys[].usage=key_transport). They
            were added in version 1.1.0, need cryptography 50 on the host and the controller, and cannot be on a token.
        type: str
        choices:
          - rsa-2048
          - rsa-3072
          - rsa-4096
          - rsa-6144
          - rsa-8192
          - ec-p256
          - ec-p384
          - ec-p521
          - ec-brainpoolp256r1
          - ec-brainpoolp384r1
          - ec-brainpoolp512r1
          - ed25519
          - ed448
          - x25519
          - x448
          - ml-dsa-44
          - ml-dsa-65
          - ml-dsa-87
          - ml-kem-768
          - ml-kem-1024
      state:
        description:
          - V(present) ensures that a key with this O(keys[].usage) and O(keys[].algorithm) exists.
          - V(absent) removes the key. See O(keys[].destroy_unarchived).
        type: str
        choices: [present, absent]
        default: present
      certificate:
        description:
          - Absolute path of the key's certificate, which need not exist yet. A key file from another program is left
            unchanged if this certificate is consistent with O(keys[].usage).
          - If it is the same as O(keys[].key), the key is stored in a combined PEM file or a PKCS#12 keystore. A new
            file is a keystore if its name ends in C(.p12), C(.pfx), C(.pkcs12), C(.jks) or C(.keystore). A
            keystore holds a single signing or authentication key.
        type: path
      certificates:
        description:
          - Paths of further certificates and CSRs of the key. Files that do not exist are ignored.
          - Before the key is removed or replaced, these, O(keys[].certificate) and the certificates in the key's
            directory are examined. If one of them allows encryption, the key is treated as a decryption key.
        type: list
        elements: path
        default: []
        version_added: 1.1.0
      regenerate:
        description:
          - What to do if an existing key does not match the options.
          - V(never) keeps it with a warning.
          - V(fail) fails with an error that describes the difference, and changes nothing.
          - V(partial_idempotence) replaces it when algorithm or usage differ.
          - V(full_idempotence) also replaces a key file that is unexpectedly encrypted or unencrypted, is not in PKCS#8
            format, or has no usage evidence, and a key on a token whose attributes do not match its usage.
          - V(always) generates a new key on every run.
        type: str
        choices: [never, fail, partial_idempotence, full_idempotence, always]
        default: fail
      archive:
        description:
          - Whether a nonsigning key on a token can be archived later. For keys on tokens only.
          - V(required) refuses to generate a key that the token cannot wrap, because it could never be archived. An
            existing non-extractable key is kept if the host has an archive receipt for it, as it does after
            M(keyops.lifecycle.key_recovery).
          - V(possible) allows the key to be wrapped by other keys on the token, if the token supports that.
          - V(never) generates a non-extractable key, which cannot leave the token even in wrapped form.
          - Signing keys are never archived. They are non-extractable, except as O(keys[].extractable) describes.
        type: str
        choices: [required, possible, never]
        default: possible
      unwrap:
        description:
          - Whether a V(key_transport) key on a token may also unwrap keys into that token (C(CKA_UNWRAP)), for software
            that obtains session keys this way. The public key is never allowed to wrap keys on the token.
          - An archived key that lacks it, as after a recovery without this option, is kept with a warning.
        type: bool
        default: false
      through_memory:
        description:
          - If the token cannot wrap keys, generate this decryption key in the module's memory, seal it to the recovery
            groups, and import it as unextractable. This is weaker than a key that is generated in the token.
          - It implies O(keys[].archive=required), and is refused for signing keys.
        type: bool
        default: false
        version_added: 1.3.0
      certificate_on_token:
        description:
          - Store O(keys[].certificate) on the key's token, once that file has a certificate of the key.
          - Without this option, a certificate that is already on the token is still kept current.
        type: bool
        default: false
        version_added: 1.2.0
      request:
        description:
          - Creates the CSR while a nonsigning key is being generated on a token, because the key cannot sign
            afterwards.
          - The CSR is kept in the state directory until M(keyops.lifecycle.csr) writes it.
          - An existing key that has no such CSR is kept.
          - For keys on tokens only.
        type: dict
        suboptions:
          subject:
            description: The distinguished name, as in M(keyops.lifecycle.csr).
            type: raw
          subject_alt_name:
            description: Subject alternative names, as in M(keyops.lifecycle.csr).
            type: list
            elements: str
            default: []
          extended_key_usage:
            description: Extended key usages, as in M(keyops.lifecycle.csr).
            type: list
            elements: str
            default: []
          extensions:
            description: Additional extensions, as in M(keyops.lifecycle.csr).
            type: list
            elements: dict
            default: []
            suboptions:
              oid:
                description: Dotted OID.
                type: str
                required: true
              value:
                description: DER-encoded value of the extension, in hexadecimal.
                type: str
                required: true
              critical:
                description: Whether the extension is critical.
                type: bool
                default: false
      sealed:
        description:
          - Whether to make the key's attributes, including its label, permanently read-only.
          - Use V(false) for the successor of a signing key. Its attributes become read-only when it replaces the old
            key. For keys on tokens only.
        type: bool
        default: true
      shared_hsm:
        description:
          - A name of your choice for an HSM that several hosts use. The controller runs their tasks one at a time, so
            they get one key. For keys on tokens only. Requires a vault.
        type: str
        version_added: 1.2.0
      extractable:
        description:
          - Generate a V(certificate_signing) key on a token as extractable, so that the vendor's backup can include it.
            Anyone with the PIN may then be able to wrap the key. This collection neither archives nor exports it.
          - It takes effect only if O(policy) sets C(usages.certificate_signing.extractable) to V(allowed). Otherwise,
            and for other signing keys, no key is generated. An existing key or a successor is only reported.
          - A CA's key on a YubiHSM 2 needs V(true) or V(false), because its backup omits unextractable keys.
          - Ignored for key files, and for nonsigning keys, which follow O(keys[].archive).
        type: bool
        version_added: 1.3.0
      accept_findings:
        description:
          - Names of properties that the token is not required to enforce. By default, a signing key is generated only
            on a token that enforces every property that M(keyops.lifecycle.hsm_info) probes.
          - The token is probed once, and again when its firmware or library changes. For keys on tokens only.
        type: list
        elements: str
        default: []
      passphrase:
        description:
          - For key files only, as are O(keys[].mode), O(keys[].owner) and O(keys[].group).
          - Encrypts a new key (PBES2 with PBKDF2 and AES-256-CBC), and decrypts an existing one.
          - For a new key, a passphrase with a trailing newline is rejected (C(echo) adds one when piped to
            C(ansible-vault)). An existing key is still decrypted with such a passphrase, with a warning.
          - Keep it in Ansible Vault. When a template in a plain variables file fails, Ansible prints the line.
        type: str
      mode:
        description:
          - Permissions of the key file, in octal or as V(u=rw,g=r,o=). At most, the owner and the group may have
            read and write access.
          - If omitted, a new file has mode V(0600) and an existing file keeps its mode. An existing file also keeps its
            owner and group unless O(keys[].owner) or O(keys[].group) is set, and always keeps its ACL and other
            extended attributes. A replacement key inherits all of these from the old file.
        type: str
      owner:
        description:
          - Name or ID of the user that owns the key file. By default, a new file is owned by the user that runs the
            task.
        type: str
      group:
        description:
          - Name or ID of the group that owns the key file. By default, a new file has the system's default group.
        type: str
      destroy_unarchived:
        description:
          - Whether a key that may have encrypted data may be replaced or removed although the current recovery agents
            cannot recover it.
          - Data encrypted to such a key is then permanently lost.
        type: bool
        default: false
      certificate_authority:
        description:
          - The key is a CA's. If it is missing, but O(keys[].certificate) exists or O(vault) knows the key, it is lost;
            see O(keys[].lost).
          - The roles set this for keys with the usage C(certificate_signing).
        type: bool
        default: false
        version_added: 1.2.0
      lost:
        description:
          - What to do if the key is missing but O(vault) has an archived key for this location, or last saw a key
            there that no run has removed, and whose item is a CA's or has no O(keys[].certificate).
          - The roles also report a missing key as lost if its certificate, CSR or successor remains.
          - V(fail) does not generate a replacement. The task processes the other keys, then fails with the error class
            C(KeyLost) and shows the command that requests recovery.
          - V(replace) generates a new key and logs an event, as does O(keys[].regenerate=always). Data encrypted to the
            lost key cannot be decrypted until that key is recovered.
        type: str
        choices: [fail, replace]
        default: fail
"""
