# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of private_key, and of the module that it runs for keys on tokens."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys. Everything about one key is in one item, and no two items name the same file.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description:
          - Key reference. The absolute path of the key's file, or the C(pkcs11:) URI
            (RFC 7512) of a key on a token.
          - A URI names the library (C(module-path)), the token (C(token) or C(serial)) and the key's label (C(object)).
            It may name the ID of a new key (C(id)), which otherwise is the first 20 bytes of the key ID, and the file
            with the PIN (C(pin-source=file:/path)). A PIN in the URI is rejected.
          - The folder of a file is made where only that one is missing.
          - On a token, the library python-pkcs11 is needed. No label is used twice.
        type: str
        required: true
      pin:
        description:
          - User PIN of the token. It is tried once. For keys on tokens only, unless C(pin-source) is in the URI.
        type: str
      usage:
        description:
          - What the key is for, one value per key. Required for O(keys[].state=present).
          - V(key_transport) keys decrypt keys and messages, V(key_agreement) keys agree on them. These can be archived.
          - V(signature), V(certificate_signing) and V(authentication) keys sign. These can never be archived.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      algorithm:
        description:
          - Algorithm and size. Without it, an existing key may have any, and a new one is V(rsa-3072) for
            O(keys[].usage=key_transport) and V(ec-p256) for every other usage.
          - RSA keys can have every usage but V(key_agreement), the C(ec) keys every usage but V(key_transport).
          - The C(brainpool) curves (RFC 5639) are for S/MIME in Germany. Where the host's library lacks them, the error
            says so.
          - V(ed25519) and V(ed448) can only sign, V(x25519) and V(x448) can only have O(keys[].usage=key_agreement).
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
      state:
        description:
          - V(present) makes sure that there is a key with this O(keys[].usage) and O(keys[].algorithm).
          - V(absent) removes the key. See O(keys[].destroy_unarchived).
        type: str
        choices: [present, absent]
        default: present
      certificate:
        description:
          - Absolute path of the key's certificate, which need not exist yet. Another program's key file is kept as it
            is if this certificate agrees with O(keys[].usage).
          - If it is the same as O(keys[].key), the key lives in a combined PEM file or a PKCS#12 keystore. A new file
            is a keystore if its name ends in C(.p12) or C(.pfx). A keystore holds one key, which signs or
            authenticates.
        type: path
      regenerate:
        description:
          - What happens to an existing key that is not as the options say.
          - V(never) keeps it with a warning.
          - V(fail) ends with an error that names the difference, and nothing is changed.
          - V(partial_idempotence) replaces it when algorithm or usage differ.
          - V(full_idempotence) also replaces it when its protection differs.
            That is when it is encrypted and should not be, or the other way round, when it is not in PKCS#8 format,
            or when nothing shows its usage. On a token, when its attributes are not those of its usage.
          - V(always) makes a new key on every run.
        type: str
        choices: [never, fail, partial_idempotence, full_idempotence, always]
        default: fail
      archive:
        description:
          - Whether a nonsigning key on a token can be archived later. For keys on tokens only.
          - V(required) makes no key that the token cannot wrap, because it could never be archived. An existing key
            that cannot leave the token is kept if this host's receipt shows its archive, as after
            M(keyops.lifecycle.key_recovery).
          - V(possible) lets other keys of the token wrap it, if the token can.
          - V(never) makes a key that never leaves the token, not even wrapped.
          - Keys that sign are always made like that.
        type: str
        choices: [required, possible, never]
        default: possible
      unwrap:
        description:
          - Whether a key of the usage V(key_transport) on a token may also unwrap keys into that token (C(CKA_UNWRAP)),
            for software that gets its session keys so. Its public half never wraps there.
          - A key that M(keyops.lifecycle.key_recovery) brings back only decrypts, and is kept so where this host's
            receipt shows its archive.
        type: bool
        default: false
      request:
        description:
          - Makes the certificate request of a new nonsigning key on a token. Such a key can sign nothing later.
          - The request is kept in the state folder until M(keyops.lifecycle.csr) hands it out.
          - An existing key without its request is kept, with a warning.
          - For keys on tokens only.
        type: dict
        suboptions:
          subject:
            description: The distinguished name, as in M(keyops.lifecycle.csr).
            type: raw
          subject_alt_name:
            description: Further names, as in M(keyops.lifecycle.csr).
            type: list
            elements: str
            default: []
          extended_key_usage:
            description: Purposes, as in M(keyops.lifecycle.csr).
            type: list
            elements: str
            default: []
          extensions:
            description: Further extensions, as in M(keyops.lifecycle.csr).
            type: list
            elements: dict
            default: []
            suboptions:
              oid:
                description: Dotted OID.
                type: str
                required: true
              value:
                description: Its value in DER, in hexadecimal.
                type: str
                required: true
              critical:
                description: Whether it is critical.
                type: bool
                default: false
      sealed:
        description:
          - Whether nobody can change the key's attributes any more, not even its label.
          - V(false) is for the successor of a signing key, which is sealed when it takes its place. For keys on tokens
            only.
        type: bool
        default: true
      accept_findings:
        description:
          - A signing key is made on a token only if the token enforces every property that M(keyops.lifecycle.hsm_info)
            probes. Name here the properties that it need not enforce.
          - The token is probed once, and again when its firmware or library changes. For keys on tokens only.
        type: list
        elements: str
        default: []
      passphrase:
        description:
          - For key files only, as are O(keys[].mode), O(keys[].owner) and O(keys[].group).
          - Encrypts a new key (PBES2 with PBKDF2 and AES-256-CBC), and opens an existing one.
          - A new key gets no passphrase with a line break at its end, as C(echo) adds one for C(ansible-vault). An
            existing key still opens with it, with a warning.
          - Keep it in Ansible Vault. When a template in a plain variables file fails, Ansible prints the line.
        type: str
      mode:
        description:
          - Mode of the file in octal, in quotes. It may let its owner and its group read and write, and nobody else.
          - Without it, a new file gets V(0600), and an existing file keeps its mode. The same holds for O(keys[].owner)
            and O(keys[].group), and always for the access control list and the other extended attributes. A key that
            replaces another one gets all of them from its file.
        type: str
      owner:
        description:
          - Name or number of the user that the file belongs to. Without it, a new file belongs to the user that the
            task runs as.
        type: str
      group:
        description:
          - Name or number of the group that the file belongs to. Without it, the host chooses the group of a new file.
        type: str
      destroy_unarchived:
        description:
          - Lets a key that is not known to sign be replaced or removed although its archive is not confirmed.
          - What was encrypted to such a key is then lost for good.
        type: bool
        default: false
      lost:
        description:
          - What happens when there is no key and the O(vault) says that an archived one belongs there.
          - V(fail) makes no other key in its place. The task does the other keys, then fails with the class C(KeyLost)
            and the command that asks for the lost key.
          - V(replace) makes a new key and leaves an event. So does O(keys[].regenerate=always). What was encrypted to
            the lost key stays closed until that is recovered.
        type: str
        choices: [fail, replace]
        default: fail
"""
