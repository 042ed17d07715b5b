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
          - Absolute path of the key. The successor has the same path with the suffix C(.next). A retained predecessor's
            suffix is a dot and the first 16 digits of its key ID.
          - Alternatively, the C(pkcs11:) URI of a key on a token, which must identify the key by label (C(object=))
            only. The labels of the successor and predecessors have the same suffixes.
        type: str
        required: true
      pin:
        description: User PIN of the token that the key is on.
        type: str
      certificate_on_token:
        description:
          - Store the new key's certificate on its token at the switch.
          - Without this option, a certificate that is already on the token is still kept current.
        type: bool
        default: false
        version_added: 1.2.0
      passphrase:
        description: Passphrase of the key, its successor and its predecessors.
        type: str
      format:
        description: >-
          V(age) for an age identity file. The successor becomes its first identity, and the others stay in the file.
        type: str
        choices: [age]
        version_added: 1.1.0
      usage:
        description: The key's usage. Only used if no usage is stored in the key.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      algorithm:
        description: The algorithm that the key should have. A key with a different algorithm is due for rotation.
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
      certificate:
        description:
          - Absolute path of the key's certificate (PEM, the certificate first, then any chain). The successor's
            certificate is expected at the same path with the suffix C(.next), and is renamed together with the key.
          - If omitted, the key is rotated without a certificate.
          - If it is the same as O(keys[].key), the key is stored in a combined PEM file or a PKCS#12 keystore, and the
            successor's certificate must have the suffix C(.crt.next).
        type: path
      request:
        description: >-
          Absolute path of the CSR. The successor's CSR has the suffix C(.next), and is renamed together with the key.
        type: path
      chain:
        description: A file with the CA certificates. Their expiry counts if O(keys[].certificate) has no chain.
        type: path
        version_added: 1.1.0
      fullchain:
        description: A file with the certificate and its chain, which counts like O(keys[].chain).
        type: path
        version_added: 1.1.0
      rotation_dir:
        description:
          - Absolute path of a directory on the same file system for the files of successor and predecessors.
          - The file names are prefixed with the name of the original directory, for example C(certs_site.pem.next).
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
        description: >-
          Identifier of the issuer, as in M(keyops.lifecycle.key_certificate). A certificate that was installed with a
          different identifier is due for renewal.
        type: str
      keep_ca:
        description:
          - Replace another tool's certificate only with one from the same CA, or if both are publicly trusted.
          - The roles set this for the keys whose issuer is C(keyops_issuer).
        type: bool
        default: false
        version_added: 3.0.0
      reuse_key:
        description: >-
          When only the certificate is due, renew it for the same key. By default, that is done for a decryption key.
        type: bool
      split_shared:
        description: Rotate a nonsigning key even if other hosts share it. This host then has its own key.
        type: bool
        default: false
      shared_hsm:
        description: >-
          The name of an HSM that several hosts use. Hosts whose items in C(keyops_keys) have the same name and key
          share that key, and the role C(rotate) replaces it for all of them at once.
        type: str
        version_added: 1.2.0
      old_keys:
        description:
          - What happens to the keys that rotations of this key have replaced.
          - V(auto) destroys a key that has only signed. One that may have encrypted data, such as an RSA key for SSH,
            is due for removal at the end of its retention period if the current recovery agents can recover it.
          - V(keep) keeps them all on the host, for example an Ed25519 SSH key to which age has encrypted files. A
            signing key is still never archived.
          - V(expendable) is like V(auto), but also removes a key that cannot be recovered. Its data is then lost.
          - The default is V(expendable) with O(keys[].destroy_unarchived=true), and otherwise V(auto). In
            C(keyops_keys), it is always V(auto).
        type: str
        choices: [auto, keep, expendable]
        version_added: 1.2.0
      destroy_unarchived:
        description: >-
          Whether an old key that may have encrypted data is due for removal at the end of its retention period
          although the current recovery agents cannot recover it. That data is then permanently lost.
          O(keys[].old_keys) takes precedence. This option also allows destroying such a signing key, or the key of a
          CA, on a token that cannot relabel it.
        type: bool
        default: false
        version_added: 1.1.0
      archive:
        description: Whether a nonsigning successor must be archived before it replaces the old key.
        type: bool
        default: true
      mode:
        description:
          - Permissions of the key file, in octal or as V(u=rw,g=r,o=). They are applied to the successor before it
            replaces the old key.
          - If omitted, the successor inherits the permissions of the old key file, limited to V(0660). If every user
            can read that file, the key is not rotated until this option is set.
        type: str
      owner:
        description: >-
          Owner of the key file. If omitted and the task runs as root, the successor inherits the owner of the old file.
        type: str
      group:
        description: Group of the key file. If omitted, the successor inherits the group of the old file.
        type: str
"""
