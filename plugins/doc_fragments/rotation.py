# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of key_rotation and key_rotation_info."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys to rotate.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description:
          - Absolute path of the key. Its successor has the same path with C(.next) at the end. A predecessor that is
            kept has a full stop and the first 16 digits of its key ID at the end.
          - Or the C(pkcs11:) URI of a key on a token, which names it by its label (C(object=)) alone. The labels of
            successor and predecessor have the same endings.
        type: str
        required: true
      pin:
        description: User PIN of the token that the key is on.
        type: str
      passphrase:
        description: Passphrase of the key, its successor and its predecessors.
        type: str
      usage:
        description: What the key is for. It counts only if the key does not carry its usage.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      algorithm:
        description: The algorithm that the key should have. A key of another algorithm is due.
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
      certificate:
        description:
          - Absolute path of the key's certificate (PEM, the certificate first, then any chain). The successor's
            certificate is expected at the same path with C(.next) at the end, and is renamed together with the key.
          - A key without it needs no certificate.
          - If it is the same as O(keys[].key), the key lives in a combined PEM file or a PKCS#12 keystore, and the
            successor's certificate is expected with C(.crt.next) at the end.
        type: path
      request:
        description: Absolute path of the certificate request. The successor's, with C(.next), is renamed, too.
        type: path
      rotation_dir:
        description:
          - Absolute path of a directory on the same file system for the files of successor and predecessors.
          - Their names there begin with that of their own directory, for example C(certs_site.pem.next).
        type: path
      acme:
        description: >-
          The ACME server that issues its certificate. If it offers renewal information (RFC 9773), the certificate is
          also due from the start of the window that it suggests.
        type: dict
        suboptions:
          directory:
            description: HTTPS URL of the server's directory.
            type: str
            required: true
          ca_cert:
            description: CA certificates on the controller that verify the server's TLS certificate.
            type: path
      issuer_id:
        description: As in M(keyops.lifecycle.key_certificate). A certificate installed under another one is due.
        type: str
      reuse_key:
        description: When only the certificate is due, renew it for the same key.
        type: bool
        default: false
      split_shared:
        description: Rotate a nonsigning key even if other hosts use it, too. This host then has a key of its own.
        type: bool
        default: false
      archive:
        description: Whether a nonsigning successor must be archived before it takes its place.
        type: bool
        default: true
      mode:
        description:
          - Permissions of the key file, in octal and in quotes. The successor gets them before it takes its place.
          - Without it, the successor's file gets those of the old key's file, but never more than V(0660).
        type: str
      owner:
        description: Owner of the key file. Without it, the successor's file gets the owner of the old one (as root).
        type: str
      group:
        description: Group of the key file. Without it, the successor's file gets the group of the old one.
        type: str
"""
